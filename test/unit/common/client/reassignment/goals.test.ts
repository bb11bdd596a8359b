import { describe, expect, test } from 'vitest';
import type {
  PlannedBroker,
  PlannedCluster,
} from '../../../../../src/common/client/reassignment/placement.ts';
import {
  planDecommission,
  planFewerReplicas,
  planRebalance,
} from '../../../../../src/common/client/reassignment/reassignment-planner.ts';
import {
  after,
  brokersIn,
  copiedBy,
  disk,
  MB,
  megabytesOf,
  partitionsOf,
  times,
} from './planned-clusters.ts';

/** Also checks that a second plan is empty. */
function rebalanced(cluster: PlannedCluster): PlannedCluster {
  const result = after(cluster, planRebalance(cluster).changes);
  expect(planRebalance(result).changes).toEqual([]);
  return result;
}

const replicasOf = ({ partitions }: PlannedCluster) => partitions.map(({ replicas }) => replicas);
const LEAVING = { isLeaving: true };
const REFUSALS: [string, Partial<PlannedBroker>][] = [
  ['not running', { isDown: true, directories: [] }],
  ['cordoned', { isCordoned: true }],
  ['unhealthy', { isUnhealthy: true }],
  ['short of space', { directories: [disk('d3', 10_000, -1)] }],
];

describe.each(REFUSALS)('a broker that is %s', (refusal, state) => {
  test('gets nothing from a rebalance or a decommission', () => {
    const partitions = partitionsOf(...times(8, at => [[1], at % 2 === 0 ? 10 : 0] as [number[], number]));
    expect(megabytesOf(rebalanced({ brokers: brokersIn('---', { 3: state }), partitions }))).toEqual([
      20, 20, 0,
    ]);
    const { changes } = planDecommission(
      { brokers: brokersIn('---', { 1: LEAVING, 3: state }), partitions },
      1,
    );
    expect(changes.map(({ to }) => to)).toEqual(times(8, () => [2]));
  });

  test('is named if it is the only place', () => {
    const cluster = {
      brokers: brokersIn('---', { 1: LEAVING, 3: state }),
      partitions: partitionsOf([[1, 2], 1]),
    };
    expect(() => planDecommission(cluster, 1)).toThrow(
      `has no other place (it needs 1.0 MB): broker 3 is ${refusal}`,
    );
  });

  test('is waited for if only it keeps the zones apart', () => {
    const cluster = {
      brokers: brokersIn('abba', { 2: LEAVING, 3: state }),
      partitions: partitionsOf([[1, 2], 1]),
    };
    expect(() => planDecommission(cluster, 2)).toThrow(`because broker 3 is ${refusal}`);
    expect(planDecommission(cluster, 2, { acceptCrowding: true })).toMatchObject({
      changes: [{ to: [1, 4] }],
      notes: ['t-0 will have more replicas in one zone or on one host.'],
    });
    const crowded = { brokers: brokersIn('aab', { 3: state }), partitions: partitionsOf([[1, 2], 0]) };
    expect(planRebalance(crowded).notes[0]).toContain(`more zones or hosts, but broker 3 is ${refusal}`);
  });
});

describe('a decommission', () => {
  test('counts the zone of a replica whose broker is down', () => {
    const brokers = brokersIn('abbcc', { 2: LEAVING, 4: { isDown: true } });
    const partitions = partitionsOf([[1, 2, 4], 1], [[3], 100]);
    expect(planDecommission({ brokers, partitions }, 2).changes.map(({ to }) => to)).toEqual([[1, 3, 4]]);
  });

  test('names no cordoned broker in a reassignment, because the controller would refuse it', () => {
    const brokers = brokersIn('----', { 3: { isCordoned: true }, 4: { isCordoned: true, ...LEAVING } });
    const { changes } = planDecommission({ brokers, partitions: partitionsOf([[3, 4], 1], [[3, 1], 1]) }, 4);
    expect(changes.map(({ to }) => to.toSorted())).toEqual([[1, 2]]);
  });

  test('counts the room of a disk once, however many brokers share it', () => {
    const withDisks = (other: string) => ({
      brokers: brokersIn('---', {
        1: LEAVING,
        2: { directories: [disk('x', 1000, 100)] },
        3: { directories: [disk(other, 1000, 100)] },
      }),
      partitions: partitionsOf([[1], 60], [[1], 60]),
    });
    expect(planDecommission(withDisks('y'), 1).changes).toHaveLength(2);
    expect(() => planDecommission(withDisks('x'), 1)).toThrow(
      'broker 2 is short of space, broker 3 is short of space',
    );
  });

  test('of several brokers drops no replica if the rest could not move', () => {
    const brokers = brokersIn('--', { 1: { directories: [disk('d1', 100, 5)] }, 2: LEAVING });
    expect(planFewerReplicas({ brokers, partitions: partitionsOf([[2, 1], 9]) }, 1).changes[0]!.to).toEqual([
      1,
    ]);
    const partitions = partitionsOf([[2, 1], 9], [[2], 9]);
    expect(() => planFewerReplicas({ brokers, partitions }, 1)).toThrow('broker 1 is short of space');
  });
});

describe('a rebalance', () => {
  test('spreads a partition over the hosts of one zone, even if that makes the bytes less even', () => {
    const brokers = brokersIn('aaab', { 2: { host: 'host-1' } });
    const partitions = partitionsOf([[1, 2, 4], 10], [[3], 10]);
    expect(replicasOf(rebalanced({ brokers, partitions }))[0]!.toSorted()).toEqual([1, 3, 4]);
  });

  test('evens out bytes where the numbers of replicas are even already', () => {
    const partitions = partitionsOf(
      ...times(8, at => (at < 4 ? [[1, 2], 10] : [[3, 4], 0.5]) as [number[], number]),
    );
    const cluster = { brokers: brokersIn('----'), partitions };
    expect(megabytesOf(rebalanced(cluster))).toEqual(times(4, () => expect.closeTo(21, -0.5)));
    expect(copiedBy(planRebalance(cluster).changes)).toBeLessThanOrEqual(42);
  });

  test('gives each broker the same share of its disks, and divides a disk among the brokers on it', () => {
    const shared = { directories: [disk('x')] };
    const brokers = brokersIn('----', { 2: { directories: [disk('d2', 20_000)] }, 3: shared, 4: shared });
    const partitions = partitionsOf(...times(16, () => [[1], 10] as [number[], number]));
    expect(megabytesOf(rebalanced({ brokers, partitions }))).toEqual([40, 80, 20, 20]);
  });

  test('moves replicas off a disk that other files have nearly filled, and none to one', () => {
    const tight = (name: string, free: number) => ({ directories: [disk(name, 1000, free)] });
    const brokers = brokersIn('---', { 1: tight('d1', 20), 2: tight('d2', 800), 3: tight('d3', 60) });
    const partitions = partitionsOf(...times(20, at => [[1 + (at % 2)], 10] as [number[], number]));
    const plan = planRebalance({ brokers, partitions });
    expect(megabytesOf(after({ brokers, partitions }, plan.changes))).toEqual([20, 180, 0]);
    expect(plan.relieved).toEqual([{ broker: 1, path: 'd1' }]);
  });

  test('evens out the disks of one broker, and leaves a cordoned one empty', () => {
    const directories = [disk('d1'), disk('new', 30_000), { ...disk('cordoned'), isCordoned: true }];
    const partitions = partitionsOf(...times(8, () => [[1], 10] as [number[], number]));
    const result = rebalanced({ brokers: brokersIn('-', { 1: { directories } }), partitions });
    const countIn = (path: string) => result.partitions.filter(each => each.directories![0] === path).length;
    expect(['d1', 'new', 'cordoned'].map(countIn)).toEqual([2, 6, 0]);
  });

  test('spreads empty partitions beside large ones', () => {
    const partitions = partitionsOf(
      ...times(12, at => (at < 4 ? [[1], 10] : [[1], 0, { topic: 'new' }]) as [number[], number]),
    );
    const replicas = replicasOf(rebalanced({ brokers: brokersIn('--'), partitions })).flat();
    expect([replicas.slice(0, 4).toSorted(), replicas.slice(4).toSorted()]).toEqual([
      [1, 1, 2, 2],
      [1, 1, 1, 1, 2, 2, 2, 2],
    ]);
  });

  test('evens out the traffic of the leaders, and copies nothing for it', () => {
    const partitions = partitionsOf(
      ...times(8, at => (at < 4 ? [[1, 2], 10, { traffic: MB }] : [[2, 1], 10]) as [number[], number]),
    );
    const cluster = { brokers: brokersIn('--'), partitions };
    const { brokers, changes } = planRebalance(cluster);
    expect(
      brokers.map(each => [each.before.traffic / MB, each.after.traffic / MB, each.after.leaders]),
    ).toEqual([
      [4, 2, 4],
      [0, 2, 4],
    ]);
    expect(copiedBy(changes)).toBe(0);
    rebalanced(cluster);
  });

  test('says so if the partitions are too large to be even', () => {
    const plan = planRebalance({ brokers: brokersIn('--'), partitions: partitionsOf([[1], 100], [[2], 10]) });
    expect(plan).toMatchObject({
      changes: [],
      notes: [expect.stringContaining('from the mean on broker 1, 2')],
    });
  });
});
