import { describe, expect, test } from 'vitest';
import type { Offset } from '../../../../../src/common/base/int64.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { localLogOf } from '../../../../support/logs/local-log-of.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import {
  COMPACT,
  keyedBatch,
  type KeyValue,
  lastOf,
  readCommitted,
} from '../../log/cleaner/cleaner-fixture.ts';
import { markerOf } from '../../log/log-fixture.ts';
import { Replica, uncheckedSource } from './repair-fixture.ts';

const put = (...records: KeyValue[]): Buffer => keyedBatch(records);
const inTransaction = (baseSequence: number, ...records: KeyValue[]): Buffer =>
  keyedBatch(records, { producerId: 7, producerEpoch: 0, baseSequence, isTransactional: true });
const ABORT = markerOf(7, 0, false);
const COMMIT = markerOf(7, 0, true);

/** `cleanings`: with 1 superseded and aborted records are gone, with 2 tombstones too, with 3 markers too. */
async function replicaOf(history: readonly Buffer[], cleanings: number): Promise<Replica> {
  const replica = await Replica.open(COMPACT);
  replica.append([...history, put(['end', 'x'])]);
  if (cleanings > 0) replica.opened.manager.startCleanup();
  for (let round = 0; round < 3; round++) {
    replica.append([put([`round ${round}`, 'x'])]);
    if (round >= cleanings) continue;
    replica.log.roll();
    await replica.runtime.pass(70_000);
    await replica.runtime.pass(2_000);
  }
  await replica.until(replica.log.flush());
  return replica;
}

/** Corrupts the batch at `offset` of a replica, and lets it repair that from one with other cleanings. */
async function repaired(history: readonly Buffer[], offset: number, cleanings: [number, number], at = 62) {
  const [own, other] = await Promise.all([
    replicaOf(history, cleanings[0]),
    replicaOf(history, cleanings[1]),
  ]);
  const answers = lastOf(await readCommitted(own.log));
  own.flip(offset, at);
  await own.repairFrom(other.source);
  return { own, answers };
}

describe('a compacted log keeps its answers with a copy that has more', () => {
  test.each([6, 11, 15, 18, 62])('after a flip in byte %i', async at => {
    const history = [put(['x', '1']), put(['a', '1']), put(['b', '1']), put(['c', '1']), put(['a', null])];
    const { own, answers } = await repaired(history, 2, [2, 0], at);
    expect(lastOf(await readCommitted(own.log))).toEqual(answers);
  });
});

test('a marker that a replay has missed is taken from a copy that has compacted its transaction', async () => {
  const history = [
    put(['x', '1']),
    inTransaction(0, ['x', '2']),
    ABORT,
    inTransaction(1, ['y', '1']),
    COMMIT,
  ];
  const [own, other] = await Promise.all([replicaOf(history, 0), replicaOf(history, 2)]);
  own.flip(2, 69, 0x03);
  own.log.truncateTo(7);
  await own.repairFrom(other.source);
  expect([own.reasons, own.log.corruption.all]).toEqual(['', []]);
  const values = (await readCommitted(own.log)).slice(0, 2);
  expect(values).toMatchObject([
    { key: 'x', value: '1' },
    { key: 'y', value: '1' },
  ]);
});

describe('a batch that is compacted otherwise is taken, and the answers stay,', () => {
  test.each<[string, Buffer[], number, [number, number]]>([
    [
      'if the copy lacks a superseded record',
      [put(['x', '1']), put(['a', '1'], ['b', '1']), put(['a', '2'])],
      1,
      [0, 1],
    ],
    ['if the copy lacks the whole batch', [put(['x', '1']), put(['a', '1']), put(['a', '2'])], 1, [0, 1]],
    ['if the copy has a superseded record', [put(['a', '1'], ['b', '1']), put(['a', '2'])], 0, [1, 0]],
    [
      'if the copy has a value whose tombstone is still here',
      [put(['a', '1'], ['b', '1']), put(['a', null])],
      0,
      [1, 0],
    ],
    ['if the copy lacks aborted records', [put(['x', '1']), inTransaction(0, ['x', '2']), ABORT], 1, [0, 1]],
    [
      'in a committed transaction',
      [inTransaction(0, ['a', '1'], ['b', '1']), COMMIT, put(['a', '2'])],
      0,
      [1, 0],
    ],
  ])('%s', async (_, history, offset, cleanings) => {
    const { own, answers } = await repaired(history, offset, cleanings);
    expect(own.reasons).toBe('');
    expect(own.log.corruption.all).toEqual([]);
    expect(lastOf(await readCommitted(own.log))).toEqual(answers);

    own.opened.manager.startCleanup();
    for (let round = 0; round < 3; round++) {
      own.append([put(['end', 'x'])]);
      own.log.roll();
      await own.runtime.pass(70_000);
      await own.runtime.pass(2_000);
    }
    expect(lastOf(await readCommitted(own.log))).toEqual(answers);
  });
});

describe('the copy reaches beyond the corrupt batch, and the answers stay,', () => {
  test.each<[string, Buffer[], number, [number, number]]>([
    [
      'if it has a value whose tombstone is gone here',
      [put(['a', '1'], ['b', '1']), put(['c', '1']), put(['a', null])],
      0,
      [2, 0],
    ],
    [
      'if it lacks the tombstone of a value that is still here',
      [put(['a', '1']), put(['a', null], ['b', '1'])],
      1,
      [0, 2],
    ],
    [
      'if it has records of an abort that is forgotten here',
      [
        put(['x', '1']),
        put(['a', '1'], ['b', '1']),
        inTransaction(0, ['c', '1']),
        put(['y', '1']),
        ABORT,
        inTransaction(1, ['a', '2']),
        COMMIT,
      ],
      1,
      [2, 0],
    ],
    [
      'if it lacks the marker of aborted records that are still here',
      [inTransaction(0, ['a', '1']), ABORT, inTransaction(1, ['b', '1']), COMMIT],
      1,
      [0, 3],
    ],
    [
      'if it lacks the marker of committed records that are still here',
      [inTransaction(0, ['a', '1']), COMMIT, put(['a', '2']), inTransaction(1, ['b', '1']), ABORT],
      1,
      [0, 3],
    ],
  ])('%s', async (_, history, offset, cleanings) => {
    const { own, answers } = await repaired(history, offset, cleanings);
    expect([own.reasons, lastOf(await readCommitted(own.log))]).toEqual(['', answers]);
    expect(own.log.lastStableOffset).toBe(own.log.logEndOffset);
    if (cleanings[1] > 1) expect(own.log.removals.endOffset).toBeGreaterThan(offset);
  });
});

/** Compaction thins every batch, and removes the tombstone at the end. */
const THINNED = [...[...'abcdef'].map(key => put([key, '1'], ['gone', key])), put(['gone', null])];

test('a source that is not whole gives no part, and everything is kept', async () => {
  const [own, other] = await Promise.all([replicaOf(THINNED, 2), replicaOf(THINNED, 0)]);
  own.flip(2, 62);
  other.flip(12, 62);
  await other.scrub();
  const corrupt = own.bytes;
  await own.repairFrom(other.source);
  expect(own.bytes).toEqual(corrupt);
  expect(own.reasons).toContain('broker 2: KafkaError: the offsets 12');
  expect(own.runtime.disk.paths().filter(path => path.includes('-delete'))).toEqual([]);
});

test('the next source is copied whole if the first one is corrupt elsewhere', async () => {
  const [own, corrupt, whole] = await Promise.all([2, 0, 1].map(count => replicaOf(THINNED, count)));
  own!.flip(2, 62);
  corrupt!.flip(12, 62);
  await corrupt!.scrub();
  await own!.repairFrom(corrupt!.source, { ...whole!.source, name: 'broker 3' });
  expect([own!.bytes, own!.acts('repair')]).toMatchObject([whole!.bytes, [{ source: 'broker 3' }]]);
});

test('a source that removes a tombstone during the copy brings back no key', async () => {
  const [own, early, late] = await Promise.all([2, 0, 2].map(count => replicaOf(THINNED, count)));
  const answers = lastOf(await readCommitted(own!.log));
  own!.flip(2, 62);
  let source = early!.source;
  await own!.repairFrom({
    name: 'broker 2',
    read(offset) {
      if (offset > 4) source = late!.source;
      return source.read(offset);
    },
  });
  expect(lastOf(await readCommitted(own!.log))).toEqual(answers);
});

test('a whole source repairs several ranges, and earlier bytes stay set aside', async () => {
  const [own, other] = await Promise.all([replicaOf(THINNED, 0), replicaOf(THINNED, 2)]);
  const answers = lastOf(await readCommitted(own.log));
  own.runtime.disk.openSync(`${own.log.directory}/set-aside-0-1.bytes`, 'write').closeSync();
  for (const offset of [2, 12]) own.flip(offset, 62);
  const read = async (offset: Offset) => {
    const copy = await other.source.read(offset);
    return { ...copy, records: [...batchesOf(copy.records)][0]!.bytes };
  };
  await own.repairFrom({ name: 'broker 2', read });
  expect(lastOf(await readCommitted(own.log))).toEqual(answers);
  expect(own.filesLike(/\.bytes$/)).toHaveLength(1);
});

test('a follower of a log that was once compacted is repaired across its gaps', async () => {
  const [own, other] = await Promise.all([Replica.open(), replicaOf(THINNED, 2)]);
  own.log.appendAsFollower(other.bytes);
  await own.until(own.log.flush());
  own.flip(13, 62);
  await own.repairFrom(uncheckedSource(other.bytes));
  expect(own.bytes).toEqual(other.bytes);
});

test('a flipped bit stays without a source', async () => {
  const own = await replicaOf(THINNED, 2);
  own.flip(2, 62);
  const corrupt = own.bytes;
  await own.repairFrom();
  expect([own.bytes, own.reasons]).toEqual([corrupt, expect.stringContaining('no other replica')]);
});

test('a leader is repaired from an older backup, and keeps its later records and its epoch', async () => {
  const [own, backup] = await Promise.all([replicaOf(THINNED, 2), replicaOf(THINNED, 0)]);
  own.append([put(['a', '2'])], 1);
  localLogOf(own.log).assignEpochStartOffset(2, own.log.logEndOffset);
  const stateOf = async ({ log }: Replica) => [lastOf(await readCommitted(log)), [...log.epochEntries]];
  const before = await stateOf(own);
  own.flip(2, 62);
  await own.repairFrom(uncheckedSource(backup.bytes));
  expect(await stateOf(own)).toEqual(before);
  expect(own.acts('repair')).toMatchObject([{ source: 'broker 3' }]);
});

test('a power failure during the copy leaves the old log or a whole one', async () => {
  const other = await replicaOf(THINNED, 0);
  const answers = lastOf(await readCommitted(other.log));
  const outcomes = new Set<boolean>();
  for (let steps = 0, left = -1; left < 0; steps += 3) {
    const own = await replicaOf(THINNED, 1);
    await own.runtime.pass(60_000);
    own.flip(2, 62);
    await own.scrub();
    const { bytes: corrupt, runtime } = own;
    left = steps;
    runtime.disk.fault = operation => (operation !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined);
    own.sources = [other.source];
    own.repairer.start();
    await own.pass(200);
    runtime.die();
    runtime.disk.crash('lose');
    const { bytes, log } = await Replica.open(COMPACT, new ManualRuntime({ disk: runtime.disk }));
    outcomes.add(bytes.equals(corrupt));
    log.updateHighWatermark(log.logEndOffset);
    if (!bytes.equals(corrupt)) expect(lastOf(await readCommitted(log))).toEqual(answers);
  }
  expect(outcomes.size).toBe(2);
});
