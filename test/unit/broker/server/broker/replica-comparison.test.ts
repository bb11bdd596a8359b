import { expect, test } from 'vitest';
import type { RemovedReplica } from '../../../../../src/broker/log/directories/removed-replicas.ts';
import { fateFor, ReplicaComparison } from '../../../../../src/broker/server/broker/replica-comparison.ts';
import { AbsentError, CorruptCopyError } from '../../../../../src/broker/log-features/repair/copy-source.ts';
import { ZERO_UUID } from '../../../../../src/common/base/uuid.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { type FetchResponse, Verdict } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { oldMessage } from '../../../../oracle/raw-batch.ts';
import { batchOf, openLog, TP } from '../../log/log-fixture.ts';

test.each([
  ['WHOLE', {}, { logStartOffset: 7 }, 'delete'],
  ['WHOLE', { isKept: true }, { logStartOffset: 7 }, 'stray'],
  ['WHOLE', { isKept: true }, {}, 'delete'],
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
  const broker = { epoch: 1 };
  const fate = () => comparison.fateAt(others, 2, broker.epoch).finally(() => queues.samples);
  /** The first call only starts the comparison. */
  const ask = () => fate().then(fate, fate);
  const files = runtime.disk.paths().filter(path => path.endsWith('.log'));
  return { files, broker, runtime, disk: runtime.disk, replica, batches, asked, others, comparison, ask };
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

test.each([
  [0, 'same', 'delete'],
  [0, 'other', 'stray'],
  [1, 'same', 'delete'],
  [1, 'other', 'stray'],
] as const)('a segment of the format v%d with the %s message means %s', async (magic, value, fate) => {
  const { disk, files, batches, ask } = await start();
  disk.setContent(files[1]!, oldMessage(magic, 1, null, 'same'));
  batches[1] = oldMessage(magic, 1, null, value);
  expect(await ask()).toBe(fate);
});

test.each([
  ['a corrupt batch', 0],
  ['the log start offset', 1],
])('a segment is compared behind %s', async (_, logStartOffset) => {
  const { disk, files, batches, asked, ask } = await start(logStartOffset);
  disk.setContent(files[0]!, Buffer.concat(batches.slice(0, 2)));
  disk.removeFileSync(files[1]!);
  if (logStartOffset === 0) disk.damage(files[0]!, 16, Buffer.of(9));
  expect([await ask(), asked]).toEqual(['delete', [1, 2]]);
});

test('a segment without a verified batch is kept', async () => {
  const { disk, files, ask } = await start();
  disk.damage(files[1]!, 4, Buffer.of(9));
  expect(await ask()).toBe('stray');
});

test('an agreement from before a restart of the other broker is not used', async () => {
  const { broker, batches, ask } = await start();
  expect(await ask()).toBe('delete');
  batches[1] = batches[2]!;
  broker.epoch++;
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
