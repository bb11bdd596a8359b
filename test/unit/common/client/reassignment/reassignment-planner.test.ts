import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type {
  PlannedBroker,
  PlannedChange,
  PlannedPartition,
} from '../../../../../src/common/client/reassignment/placement.ts';
import * as planner from '../../../../../src/common/client/reassignment/reassignment-planner.ts';
import { PlanError } from '../../../../../src/common/client/reassignment/plan-error.ts';

interface Cluster {
  readonly brokers: readonly PlannedBroker[];
  readonly partitions: readonly PlannedPartition[];
}

const planRebalance = (brokers: Cluster['brokers'], partitions: Cluster['partitions']) =>
  planner.planRebalance({ brokers, partitions }).changes;

const planDecommission = (
  leaving: PlannedBroker,
  others: Cluster['brokers'],
  partitions: Cluster['partitions'],
) =>
  planner.planDecommission({ brokers: [{ ...leaving, isLeaving: true }, ...others], partitions }, leaving.id)
    .changes;

/** Any placement of some tiny topics, with racks of equal size, or without racks. */
function clusters(replicationFactor?: number): fc.Arbitrary<Cluster> {
  return fc
    .record({
      racks: fc.integer({ min: 1, max: 3 }),
      perRack: fc.integer({ min: 1, max: 4 }),
      hasRacks: fc.boolean(),
      topics: fc.array(
        fc.record({
          factor: fc.integer({ min: 1, max: 4 }),
          seeds: fc.array(fc.iterator(fc.nat(), { minLength: Infinity }), { minLength: 1, maxLength: 12 }),
        }),
        { minLength: 1, maxLength: 5 },
      ),
    })
    .map(({ racks, perRack, hasRacks, topics }) => {
      const brokers = Array.from({ length: racks * perRack }, (_, index) => ({
        id: index + 1,
        rack: hasRacks ? `rack-${index % racks}` : null,
      }));
      const partitions = topics.flatMap(({ factor, seeds }, topic) =>
        seeds.map((stream, partition) => {
          const left = brokers.map(({ id }) => id);
          const wanted = Math.min(replicationFactor ?? factor, left.length);
          const replicas = Array.from(
            { length: wanted },
            () => left.splice(stream.next().value! % left.length, 1)[0]!,
          );
          return { topic: `topic-${topic}`, partition, replicas, bytes: stream.next().value! % 1000 };
        }),
      );
      return { brokers, partitions };
    });
}

function apply(partitions: readonly PlannedPartition[], plan: readonly PlannedChange[]): PlannedPartition[] {
  const to = new Map(plan.map(change => [`${change.topic}-${change.partition}`, change.to]));
  return partitions.map(each => ({
    ...each,
    replicas: to.get(`${each.topic}-${each.partition}`) ?? each.replicas,
  }));
}

function tally(brokers: readonly PlannedBroker[], ids: readonly number[]): number[] {
  return brokers.map(({ id }) => ids.filter(each => each === id).length);
}

const replicaCounts = ({ brokers, partitions }: Cluster): number[] =>
  tally(
    brokers,
    partitions.flatMap(({ replicas }) => replicas),
  );
const leaderCounts = ({ brokers, partitions }: Cluster): number[] =>
  tally(
    brokers,
    partitions.map(({ replicas }) => replicas[0]!),
  );
const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function racksOf(brokers: readonly PlannedBroker[], replicas: readonly number[]): number {
  return new Set(replicas.map(id => brokers.find(broker => broker.id === id)!.rack)).size;
}

function copies(plan: readonly PlannedChange[]): number {
  return sum(plan.map(({ from, to }) => to.filter(id => !from.includes(id)).length));
}

describe('the plan of a rebalance', () => {
  test('keeps every partition whole: as many replicas as before, each on another broker', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const after = apply(partitions, planRebalance(brokers, partitions));
        after.forEach(({ replicas }, index) => {
          expect(replicas.length).toBe(partitions[index]!.replicas.length);
          expect(new Set(replicas).size).toBe(replicas.length);
        });
      }),
    );
  });

  test('leaves brokers with equal numbers of replicas, give or take one', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const after = apply(partitions, planRebalance(brokers, partitions));
        expect(spread(replicaCounts({ brokers, partitions: after }))).toBeLessThanOrEqual(1);
      }),
    );
  });

  test('leaves brokers with equal numbers of leaders, give or take one, where partitions have equal numbers of replicas', async () => {
    const anyFactor = fc.integer({ min: 1, max: 4 }).chain(factor => clusters(factor));
    await fc.assert(
      fc.property(anyFactor, ({ brokers, partitions }) => {
        const after = apply(partitions, planRebalance(brokers, partitions));
        expect(spread(leaderCounts({ brokers, partitions: after }))).toBeLessThanOrEqual(1);
      }),
    );
  });

  test('puts every partition on as many racks as it can be', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const after = apply(partitions, planRebalance(brokers, partitions));
        const racks = new Set(brokers.map(({ rack }) => rack)).size;
        for (const { replicas } of after) {
          expect(racksOf(brokers, replicas)).toBe(Math.min(racks, replicas.length));
        }
      }),
    );
  });

  test('treats the brokers of one host as a rack where there are no racks', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const racks = brokers.map(({ id }) => ({ id, rack: `h${id % 2}` }));
        const hosts = brokers.map(({ id }) => ({
          id,
          rack: null,
          host: id < 3 ? `H${id % 2}` : `h${id % 2}`,
        }));
        const skewOf = (plan: readonly PlannedChange[]): number[] =>
          apply(partitions, plan).map(({ replicas }) => Math.abs(sum(replicas.map(id => (id % 2 ? 1 : -1)))));
        expect(skewOf(planRebalance(hosts, partitions))).toEqual(skewOf(planRebalance(racks, partitions)));
      }),
    );
  });

  test('moves nothing when it is carried out and asked for again', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const after = apply(partitions, planRebalance(brokers, partitions));
        expect(planRebalance(brokers, after)).toEqual([]);
      }),
    );
  });

  test('copies no replica that could have stayed: with one replica each, only what is above the even share moves', async () => {
    await fc.assert(
      fc.property(clusters(1), ({ brokers, partitions }) => {
        const counts = replicaCounts({ brokers, partitions });
        const share = Math.floor(partitions.length / brokers.length);
        const larger = partitions.length % brokers.length;
        const sorted = [...counts].sort((a, b) => b - a);
        const needed = sum(sorted.map((count, at) => Math.max(0, count - share - (at < larger ? 1 : 0))));
        expect(copies(planRebalance(brokers, partitions))).toBe(needed);
      }),
    );
  });

  test('fills a broker that is new from all others', () => {
    const partitions = Array.from({ length: 24 }, (_, partition) => ({
      topic: 'events',
      partition,
      replicas: [1, 2, 3].map((_, at) => ((partition + at) % 3) + 1),
      bytes: 10,
    }));
    const brokers = [1, 2, 3, 4].map(id => ({ id, rack: null }));
    const plan = planRebalance(brokers, partitions);
    expect(copies(plan)).toBe(18);
    const after = { brokers, partitions: apply(partitions, plan) };
    expect(replicaCounts(after)).toEqual([18, 18, 18, 18]);
    expect(leaderCounts(after)).toEqual([6, 6, 6, 6]);
    expect(sum(plan.map(({ bytes }) => bytes))).toBe(180);
  });

  test('evens out a rack of one broker as far as it goes: it holds one replica of each partition', () => {
    const brokers = [
      { id: 1, rack: 'a' },
      { id: 2, rack: 'b' },
      { id: 3, rack: 'b' },
    ];
    const partitions = Array.from({ length: 8 }, (_, partition) => ({
      topic: 'events',
      partition,
      replicas: [2, 3],
      bytes: 1,
    }));
    const after = { brokers, partitions: apply(partitions, planRebalance(brokers, partitions)) };
    expect(replicaCounts(after)).toEqual([8, 4, 4]);
  });

  test('is made in seconds for 10,000 partitions and a broker that is new', () => {
    const brokers = Array.from({ length: 7 }, (_, index) => ({ id: index + 1, rack: null }));
    const partitions = Array.from({ length: 10_000 }, (_, index) => ({
      topic: `topic-${index % 100}`,
      partition: Math.floor(index / 100),
      replicas: [0, 1, 2].map(at => ((index + at) % 6) + 1),
      bytes: index % 10,
    }));
    const after = { brokers, partitions: apply(partitions, planRebalance(brokers, partitions)) };
    expect(spread(replicaCounts(after))).toBeLessThanOrEqual(1);
  });

  test('says which broker is not there', () => {
    const partitions = [{ topic: 'events', partition: 3, replicas: [1, 9], bytes: 1 }];
    expect(planner.planRebalance({ brokers: [{ id: 1, rack: null }], partitions })).toMatchObject({
      changes: [],
      notes: ['The replicas of broker 9 stay, because it is unregistered.'],
    });
  });
});

describe('the plan of a decommission', () => {
  test('empties the broker and moves nothing else', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const [leaving, ...others] = brokers;
        fc.pre(partitions.every(({ replicas }) => replicas.length <= others.length));
        const plan = planDecommission(leaving!, others, partitions);
        for (const { from, to } of plan) {
          expect(from).toContain(leaving!.id);
          expect(to).not.toContain(leaving!.id);
          expect(to.filter(id => !from.includes(id)).length).toBe(1);
          expect(new Set(to).size).toBe(from.length);
        }
        const after = apply(partitions, plan);
        expect(after.flatMap(({ replicas }) => replicas)).not.toContain(leaving!.id);
      }),
    );
  });

  test('keeps as many racks as there are without the broker', async () => {
    await fc.assert(
      fc.property(clusters(), ({ brokers, partitions }) => {
        const [leaving, ...others] = brokers;
        fc.pre(partitions.every(({ replicas }) => replicas.length <= others.length));
        const racks = new Set(others.map(({ rack }) => rack)).size;
        for (const { from, to } of planDecommission(leaving!, others, partitions)) {
          const kept = racksOf(
            others,
            from.filter(id => id !== leaving!.id),
          );
          expect(racksOf(others, to)).toBe(Math.min(racks, kept + 1));
        }
      }),
    );
  });

  test('spreads what moves over the brokers that stay', () => {
    const brokers = [1, 2, 3, 4].map(id => ({ id, rack: null }));
    const partitions = Array.from({ length: 12 }, (_, partition) => ({
      topic: 'events',
      partition,
      replicas: [4],
      bytes: 5,
    }));
    const plan = planDecommission(brokers[3]!, brokers.slice(0, 3), partitions);
    expect(replicaCounts({ brokers, partitions: apply(partitions, plan) })).toEqual([4, 4, 4, 0]);
  });

  test('refuses when the replication factor cannot be kept', () => {
    const brokers = [1, 2, 3].map(id => ({ id, rack: null }));
    const partitions = [{ topic: 'events', partition: 0, replicas: [1, 2, 3], bytes: 1 }];
    const plan = (): unknown => planDecommission(brokers[0]!, brokers.slice(1), partitions);
    expect(plan).toThrow(PlanError);
    expect(plan).toThrow(/events-0 has 3 replicas and 2 other brokers are running: without broker 1/);
  });
});
