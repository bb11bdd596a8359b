import { expect, test } from 'vitest';
import type { RemovedReplica } from '../../../../../src/broker/log/directories/removed-replicas.ts';
import { fateFor, ReplicaComparison } from '../../../../../src/broker/server/broker/replica-comparison.ts';
import { AbsentError, CorruptCopyError } from '../../../../../src/broker/log-features/repair/copy-source.ts';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { type FetchResponse, Verdict } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { batchOf, openLog, TP } from '../../log/log-fixture.ts';

test.each([
  ['WHOLE', {}, { logStartOffset: 7 }, 'delete'],
  ['WHOLE', { isKept: true }, { logStartOffset: 7 }, 'stray'],
  ['WHOLE', { isKept: true }, {}, 'delete'],
  ['WITH_GAPS', {}, {}, 'stray'],
  ['WITH_GAPS', { mayHaveGaps: true }, {}, 'delete'],
  ['LACKING', { mayHaveGaps: true }, {}, 'stray'],
  ['NONE', {}, {}, 'delete'],
  ['NONE', {}, { logStartOffset: 7 }, 'stray'],
  ['NONE', {}, { divergingEpoch: { endOffset: 8 } }, 'stray'],
  ['NONE', {}, { errorCode: Errors.OFFSET_OUT_OF_RANGE }, 'stray'],
  ['NONE', {}, { errorCode: Errors.TOPIC_AUTHORIZATION_FAILED }, undefined],
] as const)('the verdict %s for a removed replica %j, with %j, means %s', (verdict, facts, fields, fate) => {
  const partitions = [{ errorCode: 0, logStartOffset: 5, divergingEpoch: { endOffset: -1 }, ...fields }];
  const response = { verdict: Verdict[verdict], responses: [{ partitions }] } as FetchResponse;
  expect(fateFor({ start: 5, ...facts } as RemovedReplica, response)).toBe(fate);
});

/** A removed follower with the offsets 0 to 2 in three segments, and another replica that calls itself whole. */
async function start(logStartOffset = 0) {
  const { log, manager, runtime } = await openLog();
  const batches = [0, 1, 2].map(offset => {
    const batch = batchOf();
    log.appendAsLeader(Buffer.from(batch), 4);
    log.roll();
    batch.writeBigInt64BE(BigInt(offset), 0);
    return batch;
  });
  await runtime.settle();
  log.updateHighWatermark(1);
  manager.asyncDelete(TP, { electedEpoch: 5 });
  await runtime.settle();
  const replica = [...manager.removed.waiting][0]!;
  const partitions = [{ errorCode: 0, logStartOffset, divergingEpoch: { endOffset: -1 } }];
  const asked: number[] = [];
  const others = {
    fetch: async () => ({ verdict: Verdict.WHOLE, responses: [{ partitions }] }) as FetchResponse,
    epochEnd: async () => ({ errorCode: 0, leaderEpoch: 4, endOffset: 2 }),
    async read(_: number, { offset }: { offset: number | bigint }) {
      asked.push(Number(offset));
      return { records: batches[Number(offset)]! };
    },
  };
  const queues = { samples: Promise.resolve(), records: Promise.resolve() };
  const context = { logManager: manager, signal: new AbortController().signal, queues };
  const comparison = new ReplicaComparison(context, replica, { ...TP, topicId: ZERO_UUID });
  const fate = () => comparison.fateAt(others, 2).finally(() => queues.samples);
  /** The first call only starts the comparison. */
  const ask = () => fate().then(fate, fate);
  return { runtime, disk: runtime.disk, replica, batches, asked, others, comparison, ask };
}

test.each([
  ['list', 'EMFILE'],
  ['open', 'EACCES'],
  ['read', 'EIO'],
])('a removed replica is not deleted while %s fails with %s', async (failing, code) => {
  const { disk, ask } = await start();
  disk.fault = operation => (operation === failing ? { code } : undefined);
  await expect(ask()).rejects.toThrow(code);
  disk.fault = undefined;
  expect(await ask()).toBe('delete');
});

test('an empty response shows nothing', async () => {
  const { batches, ask } = await start();
  const [withheld] = batches.splice(1, 1, Buffer.alloc(0));
  await expect(ask()).rejects.toThrow('it sends no records at offset 1');
  batches[1] = withheld!;
  expect(await ask()).toBe('delete');
});

test.each([
  ['ends before', new AbsentError(0), 'unknown'],
  ['starts behind', new AbsentError(0, 2), 'unknown'],
  ['is corrupt at', new CorruptCopyError('corrupt'), 'stray'],
])('a replica that %s a sample after its verdict does not agree', async (_, error, fate) => {
  const { others, ask } = await start();
  others.read = () => Promise.reject(error);
  expect(await ask().catch(() => 'unknown')).toBe(fate);
});

test('records that the verdict shows to be deleted on purpose are not compared', async () => {
  const { asked, ask } = await start(2);
  expect([await ask(), asked]).toEqual(['delete', [2]]);
});

test('a gap in the place of a sample is a loss in a log that was never compacted', async () => {
  const { batches, ask } = await start();
  batches[1] = batches[2]!;
  expect(await ask()).toBe('stray');
});

test('an old agreement is not used', async () => {
  const { runtime, batches, ask } = await start();
  expect(await ask()).toBe('delete');
  batches[1] = batches[2]!;
  await runtime.advance(61_000);
  expect(await ask()).toBe('stray');
});

test.each([
  ['the elected leader ends earlier', 5, {}, 2],
  ['the elected leader ends later', 5, { endOffset: 9 }, 3],
  ['the elected leader ends below the high watermark', 5, { endOffset: 0 }, 3],
  ['the elected leader lacks the epoch', 5, { leaderEpoch: 3 }, 3],
  ['a later leader ends earlier', 6, {}, 3],
])('the claim of a follower if %s', async (_, currentEpoch, fields, end) => {
  const { replica, others, comparison } = await start();
  const answer = { ...(await others.epochEnd()), ...fields };
  await comparison.closeTail({ ...others, epochEnd: async () => answer }, 2, currentEpoch);
  expect(replica.end).toBe(end);
});
