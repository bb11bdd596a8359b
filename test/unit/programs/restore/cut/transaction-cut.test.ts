import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  cutTransactions,
  type Decision,
  type Marker,
} from '../../../../../src/programs/restore/cut/transaction-cut.ts';
import { checkCut, type WorldOptions, worldOf } from './transaction-model.ts';

const START_MS = 1_000_000;

describe('no transaction is half there, none outlives an earlier one of its producer, and old ones stay', () => {
  test.each<[string, WorldOptions]>([
    ['version 2, with clocks that differ', { versionTwo: 1, skewMs: 900, repeatsMarkers: true }],
    ['both versions, with repeated markers', { versionTwo: 0.3, skewMs: 1, repeatsMarkers: true }],
    ['both versions, with clocks that differ', { versionTwo: 0.3, skewMs: 900, repeatsMarkers: false }],
  ])('%s', async (_, options) => {
    let doubts = 0;
    const property = fc.property(fc.noBias(fc.nat()), seed => {
      if (!checkCut(worldOf(seed, options))) doubts++;
    });
    await fc.assert(property, { numRuns: 150, endOnFailure: true });
    expect(doubts).toBeLessThan(8);
  });

  test.each([
    ['looks like a difference of the clocks', 637_553_468, 0.3],
    ['comes just before the next decision', 3_959_094_966, 0],
  ])('with a repeated marker that %s', (_, seed, versionTwo) => {
    expect(checkCut(worldOf(seed, { versionTwo, skewMs: 0, repeatsMarkers: true }))).toBe(true);
  });
});

describe('the cut', () => {
  const decision = (decidedMs: number, partitions: string[], completedMs = decidedMs + 2): Decision => ({
    producerEpoch: 0,
    recordEpoch: 0,
    isCommit: true,
    decidedMs,
    completedMs,
    partitions,
  });
  const marker = (producerId: number, timeMs: number): Marker => ({
    producerId,
    producerEpoch: 0,
    isCommit: true,
    timeMs,
    offset: timeMs,
  });
  const cutOf = (decisions: Decision[][], partitions: Record<string, [number, Marker[], number?]>) =>
    cutTransactions({
      oldestMs: START_MS,
      coordinatorsMs: START_MS,
      producers: new Map(decisions.map((own, id) => [id, { decisions: own, knownUntilMs: START_MS + 99 }])),
      partitions: new Map(
        Object.entries(partitions).map(([name, [capturedMs, markers, remoteUntilMs]]) => [
          name,
          { capturedMs, markers, markersSinceMs: Infinity, remoteUntilMs },
        ]),
      ),
    });

  test('undoes nothing if every transaction has all its markers', () => {
    const markers = [marker(0, START_MS - 4)];
    expect(
      cutOf([[decision(START_MS - 5, ['a', 'b'])]], { a: [START_MS, markers], b: [START_MS, markers] }).cutMs,
    ).toBe(Infinity);
  });

  test.each([
    { name: 'may be in the tier', remoteUntilMs: START_MS - 400, earlier: [], doubts: ['a'] },
    { name: 'is newer than the tier', remoteUntilMs: START_MS - 9_000, earlier: [], doubts: [] },
    { name: 'would follow one in the backup', remoteUntilMs: START_MS - 400, earlier: [-5_000], doubts: [] },
  ])(
    'names a partition whose marker it cannot undo: the marker $name',
    ({ remoteUntilMs, earlier, doubts }) => {
      const decisions = [...earlier, 10].map(ms => decision(START_MS + ms, ['a']));
      const markers = earlier.map(ms => marker(0, START_MS + ms + 1));
      const { cutMs, doubtful } = cutOf([decisions], { a: [START_MS, markers, remoteUntilMs] });
      expect([cutMs, [...doubtful]]).toEqual([START_MS + 10, doubts]);
    },
  );

  test('also undoes the complete transaction of another producer, which may have read the incomplete one', () => {
    const { partitions } = cutOf([[decision(START_MS + 10, ['a', 'b'])], [decision(START_MS + 50, ['c'])]], {
      a: [START_MS, []],
      b: [START_MS + 99, [marker(0, START_MS + 11)]],
      c: [START_MS + 99, [marker(1, START_MS + 51)]],
    });
    expect([...partitions.get('c')!.aborts]).toEqual([START_MS + 51]);
  });

  test('commits a transaction that has waited long for a marker', () => {
    const { partitions } = cutOf([[decision(5_000, ['a', 'b'], Infinity)]], {
      a: [START_MS, [marker(0, 5_001)]],
      b: [START_MS, []],
    });
    expect(['a', 'b'].map(name => [...partitions.get(name)!.commits])).toEqual([[], [[0, 0]]]);
  });

  test('does not go back for a stale partition, and names it', () => {
    const { cutMs, doubtful } = cutOf([[decision(5_000, ['a', 'b'])]], {
      a: [START_MS, [marker(0, 5_001)]],
      b: [4_000, []],
    });
    expect([cutMs, [...doubtful]]).toEqual([Infinity, ['b']]);
  });

  test('names a partition whose marker is in a remote segment', () => {
    const { doubtful } = cutOf([[decision(START_MS + 10, ['a', 'b'])]], {
      a: [START_MS, []],
      b: [START_MS + 9_000, [], START_MS],
    });
    expect([...doubtful]).toEqual(['b']);
  });
});

test('a recent commit whose marker is in the tier undoes nothing if a marker of a later epoch follows it', () => {
  const decisions = [0, 1].map(epoch => ({
    producerEpoch: epoch,
    recordEpoch: epoch,
    isCommit: true,
    decidedMs: 10_000 + 500 * epoch,
    completedMs: 10_010 + 500 * epoch,
    partitions: ['events-0'],
  }));
  const markers = [{ producerId: 7, producerEpoch: 1, isCommit: true, timeMs: 10_505, offset: 6 }];
  const partition = { capturedMs: 11_000, remoteUntilMs: 10_005, markersSinceMs: Infinity, markers };
  const cut = cutTransactions({
    oldestMs: 11_000,
    coordinatorsMs: 11_000,
    producers: new Map([[7, { decisions, knownUntilMs: 11_000 }]]),
    partitions: new Map([['events-0', partition]]),
  });
  expect([cut.cutMs, cut.doubtful.size, cut.partitions.get('events-0')!.aborts.size]).toEqual([
    Infinity,
    0,
    0,
  ]);
});
