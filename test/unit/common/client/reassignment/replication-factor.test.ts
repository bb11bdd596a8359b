import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { PlannedCluster } from '../../../../../src/common/client/reassignment/placement.ts';
import { planReplicationFactor } from '../../../../../src/common/client/reassignment/reassignment-planner.ts';

type Partition = { replicas: number[]; isr?: number[]; topic?: string };

/** Broker n is on the rack `racks[n - 1]`. */
function viewOf(racks: string, partitions: Partition[], down: number[] = []): PlannedCluster {
  return {
    brokers: [...racks].map((rack, index) => ({
      id: index + 1,
      host: `h${index}`,
      rack,
      isDown: down.includes(index + 1),
    })),
    partitions: partitions.map(({ replicas, isr = replicas, topic = 't' }, partition) => ({
      topic,
      partition,
      replicas,
      bytes: 0,
      isr,
      leader: isr[0] ?? -1,
    })),
  };
}

const targets = (view: PlannedCluster, factor: number, minimum = 1) =>
  planReplicationFactor(view, new Map([['t', minimum]]), factor).changes.map(({ to }) => to);

test('new replicas go to other racks, and there to the emptiest running broker', () => {
  const view = viewOf(
    'aabbb',
    [{ replicas: [1] }, { replicas: [2] }, { replicas: [3], topic: 'other' }],
    [5],
  );
  expect(targets(view, 2)).toEqual([
    [1, 4],
    [2, 3],
  ]);
});

test('a lower factor keeps the racks, then the preferred leader', () => {
  expect(targets(viewOf('aab', [{ replicas: [1, 2, 3] }, { replicas: [2, 3, 1] }]), 2)).toEqual([
    [1, 3],
    [2, 3],
  ]);
});

test('a lower factor never drops an in-sync replica for one that is not', async () => {
  const partition = fc.record({
    replicas: fc.shuffledSubarray([1, 2, 3, 4, 5], { minLength: 4 }),
    isr: fc.shuffledSubarray([1, 2, 3, 4, 5], { minLength: 2 }),
  });
  await fc.assert(
    fc.property(fc.array(partition, { minLength: 1 }), fc.integer({ min: 1, max: 3 }), (drawn, factor) => {
      const partitions = drawn.map(({ replicas, isr }) => ({
        replicas,
        isr: isr.filter(id => replicas.includes(id)),
      }));
      const planned = targets(viewOf('aabbc', partitions), factor);
      for (const [index, { replicas, isr }] of partitions.entries()) {
        expect(planned[index]!.filter(id => replicas.includes(id))).toHaveLength(factor);
        expect(planned[index]!.filter(id => isr.includes(id))).toHaveLength(Math.min(factor, isr.length));
      }
    }),
  );
});

test('a partition that has the factor already is left alone', () => {
  expect(targets(viewOf('abc', [{ replicas: [1, 2] }, { replicas: [3] }]), 2)).toEqual([[3, 1]]);
});

test.each([
  ['below min.insync.replicas', [{ replicas: [1, 2, 3] }], [], 1, 'has min.insync.replicas=2'],
  ['above the running brokers', [{ replicas: [1, 2] }], [4], 4, '3 brokers are running'],
  ['without a leader', [{ replicas: [1, 2], isr: [] }], [], 3, 'has no leader'],
  [
    'that keeps a broker that is down',
    [{ replicas: [1, 2, 3], isr: [1] }],
    [2, 3],
    2,
    'broker 2, which is not running',
  ],
])('a factor %s is refused', (_, partitions, down, factor, message) => {
  expect(() => targets(viewOf('abcd', partitions, down), factor, 2)).toThrow(message);
});

test('a further replica waits for the zone that is down, unless crowding is accepted', () => {
  const view = viewOf('aabc', [{ replicas: [1, 3] }], [4]);
  expect(() => targets(view, 3)).toThrow(
    'share a zone or a host with another replica, because broker 4 is not running',
  );
  expect(
    planReplicationFactor(view, new Map([['t', 1]]), 3, { acceptCrowding: true }).changes[0]!.to,
  ).toEqual([1, 3, 2]);
});
