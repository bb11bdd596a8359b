import { describe, expect, test } from 'vitest';
import { COMPACT, keyedBatch, type KeyValue, lastOf, readCommitted } from '../cleaner/cleaner-fixture.ts';
import { markerOf } from '../log-fixture.ts';
import { Replica } from './repair-fixture.ts';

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

/** Damages the batch at `offset` of a replica, and lets it repair that from one with other cleanings. */
async function repaired(
  history: readonly Buffer[],
  offset: number,
  cleanings: [number, number],
  at = 62,
  bits = 0x10,
) {
  const [own, other] = await Promise.all([
    replicaOf(history, cleanings[0]),
    replicaOf(history, cleanings[1]),
  ]);
  const before = own.bytes;
  const answers = lastOf(await readCommitted(own.log));
  own.flip(offset, at, bits);
  const damaged = own.bytes;
  await own.repairFrom(other.source);
  return { own, before, damaged, answers };
}

describe('a compacted log takes only its own batches from a copy that has more', () => {
  test.each([6, 11, 15, 18, 62])('after a flip in byte %i', async at => {
    const history = [put(['x', '1']), put(['a', '1']), put(['b', '1']), put(['c', '1']), put(['a', null])];
    const { own, before } = await repaired(history, 2, [2, 0], at);
    expect(own.bytes).toEqual(before);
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
  expect([own.reasons, own.log.damage.all]).toEqual(['', []]);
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
    const { own, before, answers } = await repaired(history, offset, cleanings);
    expect(own.reasons).toBe('');
    expect(own.log.damage.all).toEqual([]);
    expect(own.filesLike(/damaged-/)).toHaveLength(1);
    expect(lastOf(await readCommitted(own.log))).toEqual(answers);
    if (cleanings[0] === 0) {
      expect(own.bytes).not.toEqual(before);
      expect(own.log.removals.endOffset).toBeGreaterThan(offset);
    }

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

describe('a batch that is compacted otherwise is refused', () => {
  test.each<[string, Buffer[], number, [number, number], RegExp]>([
    [
      'if it has a value whose tombstone is gone here',
      [put(['a', '1'], ['b', '1']), put(['c', '1']), put(['a', null])],
      0,
      [2, 0],
      /deleted key: see offset 3/,
    ],
    [
      'if it lacks the tombstone of a value that is still here',
      [put(['a', '1']), put(['a', null], ['b', '1'])],
      1,
      [0, 2],
      /deleted key: see offset 0/,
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
      /marker at offset 5 is gone|outcome of the transaction at offset 3/,
    ],
    [
      'if it lacks the marker of aborted records that are still here',
      [inTransaction(0, ['a', '1']), ABORT, inTransaction(1, ['b', '1']), COMMIT],
      1,
      [0, 3],
      /lacks the marker at offset 1/,
    ],
    [
      'if it lacks the marker of committed records that are still here',
      [inTransaction(0, ['a', '1']), COMMIT, put(['a', '2']), inTransaction(1, ['b', '1']), ABORT],
      1,
      [0, 3],
      /outcome of the transaction at offset 0/,
    ],
  ])('%s', async (_, history, offset, cleanings, reason) => {
    const { own, damaged } = await repaired(history, offset, cleanings, 62, 0x30);
    expect(own.bytes).toEqual(damaged);
    expect(own.reasons).toMatch(reason);
  });
});

describe('one flipped bit is undone if the copy is refused', () => {
  const history = [put(['x', '1']), put(['a', '1'], ['b', '1']), put(['c', '1']), put(['a', null])];

  test.each([6, 7, 11, 15, 16, 18, 26, 62])('in byte %i', async at => {
    const { own, before } = await repaired(history, 1, [2, 0], at);
    expect(own.bytes).toEqual(before);
    expect(own.acts('repair')).toMatchObject([{ firstOffset: 1, setAside: own.filesLike(/damaged-/)[0] }]);
  });

  test('or if there is none', async () => {
    const own = await replicaOf(history, 2);
    const before = own.bytes;
    own.flip(1, 62);
    await own.repairFrom();
    expect(own.bytes).toEqual(before);
  });

  test('in a large batch only if a replica has its records', async () => {
    const large = history.with(1, put(['a', '1'], ['b', 'v'.repeat(40_000)]));
    const [own, other] = await Promise.all([replicaOf(large, 2), replicaOf(large, 0)]);
    const before = own.bytes;
    own.flip(1, 20_000);
    await own.repairFrom();
    expect(own.log.damage.all).toHaveLength(1);
    own.sources = [other.source];
    await own.pass(3_000);
    expect(own.bytes.equals(before)).toBe(true);
  });

  test('but not if a replica has another value for one of its records', async () => {
    const different = history.with(1, put(['a', '1'], ['b', '2']));
    const [own, other] = await Promise.all([replicaOf(history, 2), replicaOf(different, 0)]);
    own.flip(1, 62);
    await own.repairFrom(other.source);
    expect(own.log.damage.all).toHaveLength(1);
  });
});
