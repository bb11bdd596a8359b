import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { PlannedCluster } from '../../../../../src/common/client/reassignment/placement.ts';
import {
  planDecommission,
  planRebalance,
} from '../../../../../src/common/client/reassignment/reassignment-planner.ts';
import {
  after,
  brokersIn,
  copiedBy,
  deviationOf,
  disk,
  MB,
  megabytesOf,
  partitionsOf,
  times,
} from './planned-clusters.ts';

function clusters(
  zones: readonly string[],
  partitionsMin: number,
  partitionsMax: number,
): fc.Arbitrary<PlannedCluster> {
  return fc.constantFrom(...zones).chain(own => {
    const ids = times(own.length, at => at + 1);
    const row = fc.tuple(
      fc.shuffledSubarray(ids, { minLength: 1, maxLength: Math.min(3, ids.length - 1) }),
      fc.integer({ min: 1, max: 100 }),
    );
    return fc
      .array(row, { minLength: partitionsMin, maxLength: partitionsMax, size: 'max' })
      .map(rows => ({ brokers: brokersIn(own), partitions: partitionsOf(...rows) }));
  });
}

/** The number of pairs of replicas that share a zone. */
function pairsOf({ brokers }: PlannedCluster, replicas: readonly number[]): number {
  const zones = replicas.map(id => brokers[id - 1]!.rack);
  return zones.flatMap((zone, at) => zones.slice(0, at).filter(other => other === zone)).length;
}

/** All sets of `factor` brokers that are spread over the zones as well as any. */
function bestSets(cluster: PlannedCluster, factor: number): number[][] {
  const ids = cluster.brokers.map(({ id }) => id);
  const all = times(1 << ids.length, bits => ids.filter((_, at) => bits & (1 << at))).filter(
    set => set.length === factor,
  );
  const least = Math.min(...all.map(set => pairsOf(cluster, set)));
  return all.filter(set => pairsOf(cluster, set) === least);
}

/** The fewest MB that any assignment within 10 % of the mean copies; infinite if there is none. */
function bruteForce(cluster: PlannedCluster): number {
  const { brokers, partitions } = cluster;
  const sets = partitions.map(({ replicas }) => bestSets(cluster, replicas.length));
  const loads = brokers.map(() => 0);
  const most = (1.1 * megabytesOf(cluster).reduce((a, b) => a + b)) / brokers.length;
  let least = Number.POSITIVE_INFINITY;
  const assign = (at: number, copied: number): void => {
    if (copied >= least || loads.some(load => load > most)) return;
    if (at === partitions.length) {
      if (deviationOf(loads) <= 0.1) least = copied;
      return;
    }
    const { replicas, bytes } = partitions[at]!;
    for (const set of sets[at]!) {
      for (const id of set) loads[id - 1]! += bytes / MB;
      assign(at + 1, copied + (set.filter(id => !replicas.includes(id)).length * bytes) / MB);
      for (const id of set) loads[id - 1]! -= bytes / MB;
    }
  };
  assign(0, 0);
  return least;
}

test('small clusters end with the best zones, and nearly always within 10 % if brute force finds a way', async () => {
  const found = { possible: 0, reached: 0, copied: 0, least: 0, worst: 0 };
  for (const cluster of await fc.sample(clusters(['--', '---', '----', 'aabb', 'aab', 'abcc'], 3, 9), {
    numRuns: 1_000,
  })) {
    const { changes } = planRebalance(cluster);
    const result = after(cluster, changes);
    for (const { replicas } of result.partitions)
      expect(bestSets(cluster, replicas.length)).toContainEqual(replicas.toSorted());
    expect(planRebalance(result).changes).toEqual([]);
    const least = bruteForce(cluster);
    if (least === Number.POSITIVE_INFINITY) continue;
    const deviation = deviationOf(megabytesOf(result));
    found.possible++;
    found.reached += Number(deviation <= 0.1 + 1e-9);
    found.worst = Math.max(found.worst, deviation);
    found.copied += copiedBy(changes);
    found.least += least;
  }
  console.log(JSON.stringify(found));
  expect(found.possible).toBeGreaterThan(300);
  expect(found.reached / found.possible).toBeGreaterThan(0.99);
  expect(found.copied / found.least).toBeLessThan(1.5);
}, 120_000);

test('with many partitions every broker ends within 10 %, and a plan after sizes and traffic have drifted is empty', async () => {
  const drifts = fc.iterator(fc.noBias(fc.integer({ min: -100, max: 100 })), { minLength: Infinity });
  await fc.assert(
    fc.property(fc.noBias(clusters(['----', '-------', 'aabbcc'], 60, 120)), drifts, (idle, drift) => {
      const cluster = {
        ...idle,
        partitions: idle.partitions.map(each => ({ ...each, traffic: each.bytes / 100 })),
      };
      const first = planRebalance(cluster);
      const result = after(cluster, first.changes);
      expect(deviationOf(megabytesOf(result))).toBeLessThanOrEqual(0.1);
      const partitions = result.partitions.map(each => ({
        ...each,
        bytes: each.bytes * (1 + drift.next().value! / 2_000),
        traffic: each.traffic! * (1 + drift.next().value! / 1_000),
      }));
      if (first.changes.length > 0) expect(planRebalance({ ...result, partitions }).changes).toEqual([]);
    }),
  );
}, 120_000);

// BROKERS=1000 times the planner with 200,000 partitions.
test('a large cluster is planned', async () => {
  const count = Number(process.env['BROKERS'] ?? 60);
  const sizes = await fc.sample(fc.noBias(fc.integer({ min: 0, max: 1 << 20 })), { numRuns: 200 * count });
  // A tenth of the brokers is new, a fifth of the partitions is empty, and the sizes of the others are skewed.
  const brokers = brokersIn(times(count, at => 'abc'[at % 3]).join('')).map(each => ({
    ...each,
    directories: [disk(`d${each.id}`, 4e6)],
  }));
  const partitions = sizes.map((drawn, at) => {
    const megabytes = at % 5 === 0 ? 0 : Math.round(5_000 * (drawn / (1 << 20)) ** 4);
    const replicas = times(
      3,
      zone => 1 + ((at + zone) % 3) + 3 * ((at * 7 + zone * (drawn % 97)) % (0.3 * count)),
    );
    const more = { topic: `t${Math.floor(at / 50)}`, partition: at % 50, traffic: megabytes * 100 };
    return partitionsOf([replicas, megabytes, more])[0]!;
  });
  const timed = <T>(what: string, work: () => T): T => {
    const start = process.cpuUsage();
    const result = work();
    console.log(`${what}: ${Math.round(process.cpuUsage(start).user / 1000)} ms of CPU time`);
    return result;
  };
  const plan = timed('rebalance', () => planRebalance({ brokers, partitions }));
  expect(deviationOf(plan.brokers.map(each => each.after.bytes))).toBeLessThanOrEqual(0.1);
  const result = after({ brokers, partitions }, plan.changes);
  expect(timed('second rebalance', () => planRebalance(result)).changes).toHaveLength(0);
  const leaving = brokers.map(each => ({ ...each, isLeaving: each.id === 1 }));
  expect(
    timed('decommission', () => planDecommission({ ...result, brokers: leaving }, 1)).brokers[0]!.after
      .replicas,
  ).toBe(0);
}, 600_000);
