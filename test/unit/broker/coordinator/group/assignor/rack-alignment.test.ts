import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Uuid } from '../../../../../../src/common/base/uuid.ts';
import { type Lot, tradeLots } from '../../../../../../src/broker/coordinator/group/assignor/rack-trade.ts';
import { assignRanges } from '../../../../../../src/broker/coordinator/group/assignor/range-assignor.ts';
import { assignUniformly } from '../../../../../../src/broker/coordinator/group/assignor/uniform-assignor.ts';
import { resultOf } from '../../steps.ts';

const MEMBER_RACKS = new Map(Object.entries({ a: 'A', a2: 'A', b: 'B', c: 'C' }));
const isNear = ({ racks, owner }: Lot) => racks.includes(MEMBER_RACKS.get(owner) ?? 'none');

/** Tries every way to give the lots to the owners. */
function mostNear([lot, ...rest]: readonly Lot[], owners: readonly string[]): number {
  if (lot === undefined) return 0;
  return Math.max(
    ...owners.map((owner, at) => Number(isNear({ ...lot, owner })) + mostNear(rest, owners.toSpliced(at, 1))),
  );
}

test('a trade brings as many lots near as brute force, keeps the numbers, and moves nothing in vain', async () => {
  const lot = fc.record({
    racks: fc.array(fc.constantFrom('A', 'B', 'C', 'D'), { maxLength: 3 }),
    owner: fc.constantFrom(...MEMBER_RACKS.keys(), 'rackless'),
  });
  const property = fc.property(fc.array(lot, { maxLength: 6 }), before => {
    const owners = before.map(({ owner }) => owner);
    const lots = structuredClone(before);
    tradeLots(lots, MEMBER_RACKS);
    expect(lots.map(({ owner }) => owner).sort()).toEqual(owners.toSorted());
    expect(lots.filter(isNear)).toHaveLength(mostNear(before, owners));
    const again = structuredClone(lots);
    tradeLots(again, MEMBER_RACKS);
    expect(again).toEqual(lots);
  });
  await fc.assert(property, { numRuns: 1_000 });
});

describe('with racks', () => {
  const [T, U] = ['AAAAAAAAAAAAAAAAAAAABA', 'AAAAAAAAAAAAAAAAAAAACA'] as [Uuid, Uuid];

  /** `replicas`: for each partition a letter for the rack of each replica. */
  function assign(assignor: typeof assignUniformly, replicas: Record<Uuid, string[]>, topicsOfB = [T, U]) {
    const member = (memberId: string, topics: Uuid[]) => ({
      memberId,
      instanceId: null,
      topicIds: new Set(topics),
      assignment: new Map(),
    });
    const steps = assignor({
      members: [member('a', [T, U]), member('b', topicsOfB)],
      isHomogeneous: topicsOfB.length === 2,
      partitionCounts: new Map([T, U].map(topic => [topic, replicas[topic]!.length])),
      racks: { ofMembers: MEMBER_RACKS, ofReplicas: (topic, partition) => [...replicas[topic]![partition]!] },
    });
    const assignments = resultOf(steps);
    return ['a', 'b'].map(id => Object.fromEntries(assignments.get(id)!));
  }

  test('uniform gives members the partitions of their rack', () => {
    expect(assign(assignUniformly, { [T]: ['B', 'A', 'B'], [U]: ['A', 'B', 'A'] })).toEqual([
      { [T]: [1], [U]: [0, 2] },
      { [T]: [0, 2], [U]: [1] },
    ]);
  });

  test('uniform gives nobody a topic without a subscription', () => {
    expect(assign(assignUniformly, { [T]: ['B'], [U]: ['A'] }, [U])).toEqual([{ [T]: [0] }, { [U]: [0] }]);
  });

  test('range keeps partitions of one number together', () => {
    expect(assign(assignRanges, { [T]: ['B', 'B', 'A', 'A'], [U]: ['AB', 'A', 'AB', 'B'] })).toEqual([
      { [T]: [1, 2], [U]: [1, 2] },
      { [T]: [0, 3], [U]: [0, 3] },
    ]);
  });
});
