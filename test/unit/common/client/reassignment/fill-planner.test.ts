import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { planFill } from '../../../../../src/common/client/reassignment/fill-planner.ts';

const IDS = [1, 2, 3, 4, 5, 6];

test('repeated plans end, give replicas only to the targets, and put no partition on fewer racks', async () => {
  const places = fc.array(
    fc.record({ rack: fc.constantFrom('a', 'b', 'c'), host: fc.constantFrom('x', 'y') }),
    { minLength: 6, maxLength: 6 },
  );
  const lists = fc.array(fc.shuffledSubarray(IDS, { minLength: 1, maxLength: 4 }), { maxLength: 30 });
  await fc.assert(
    fc.property(places, lists, fc.subarray(IDS, { minLength: 1 }), (drawn, replicas, targets) => {
      const brokers = drawn.map(({ rack, host }, at) => ({ id: at + 1, rack, host: rack + host }));
      const racksOf = (ids: readonly number[]): number => new Set(ids.map(id => drawn[id - 1]!.rack)).size;
      const partitions = replicas.map((ids, partition) => ({
        topic: 't',
        partition,
        replicas: ids,
        bytes: 0,
      }));
      for (let round = 0; ; round++) {
        const plan = planFill(targets, { brokers, partitions }, 3);
        if (plan.length === 0) return;
        expect(round).toBeLessThan(100);
        for (const { partition, from, to } of plan) {
          expect(to.filter(id => !from.includes(id))).toEqual([expect.toBeOneOf(targets)]);
          expect(racksOf(to)).toBeGreaterThanOrEqual(racksOf(from));
          partitions[partition]!.replicas = [...to];
        }
      }
    }),
  );
});

test('replicas outside the plan count as load', () => {
  const partitions = [0, 1, 2, 3].map(partition => ({ topic: 't', partition, replicas: [1], bytes: 0 }));
  const movesWith = (otherReplicas: number): number =>
    planFill(
      [2],
      {
        brokers: [
          { id: 1, rack: null },
          { id: 2, rack: null, otherReplicas },
        ],
        partitions,
      },
      10,
    ).length;
  expect([movesWith(0), movesWith(2), movesWith(3)]).toEqual([2, 1, 0]);
});
