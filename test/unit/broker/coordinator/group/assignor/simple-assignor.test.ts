import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Uuid } from '../../../../../../src/common/base/uuid.ts';
import { hashOrder } from '../../../../../../src/broker/coordinator/group/assignor/hash-order.ts';
import { assignSimply } from '../../../../../../src/broker/coordinator/group/assignor/simple-assignor.ts';
import { javaHashCode } from '../../../../../../src/broker/coordinator/runtime/coordinator-partition.ts';
import { resultOf } from '../../steps.ts';

type Assigned = Readonly<Record<Uuid, number[]>>;

/** One run of the assignor of share groups of Apache Kafka 4.4.0. */
interface Run {
  /** The partitions that may be assigned. */
  readonly partitions: Assigned;
  /** Member id, topics, the assignment before, the assignment after. */
  readonly members: readonly (readonly [string, Uuid[], Assigned, Assigned])[];
}

const runs = readFileSync(new URL('./kafka-share-assignments.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map(line => JSON.parse(line) as Run);

test('members of share groups get the partitions that Apache Kafka gives them', () => {
  expect(runs.length).toBeGreaterThan(100);
  for (const run of runs) {
    const { partitions, members } = run;
    const [, [...first]] = members[0]!;
    const topicIds = new Set(members.flatMap(([, own]) => own));
    const assignments = resultOf(
      assignSimply({
        members: hashOrder(members, ([memberId]) => javaHashCode(memberId)).map(([memberId, own, had]) => ({
          memberId,
          topicIds: new Set(own),
          assignment: new Map(Object.entries(had)),
        })),
        isHomogeneous: members.every(([, own]) => own.join() === first.join()),
        partitions: new Map(Array.from(topicIds, topicId => [topicId, partitions[topicId] ?? []])),
      }),
    );
    const got = members.map(([memberId]) => sorted(Object.fromEntries(assignments.get(memberId) ?? [])));
    expect(got, JSON.stringify(run)).toEqual(members.map(([, , , expected]) => sorted(expected)));
  }
});

function sorted(assigned: Readonly<Record<string, readonly number[]>>): unknown {
  return Object.entries(assigned).sort(([a], [b]) => (a < b ? -1 : 1));
}
