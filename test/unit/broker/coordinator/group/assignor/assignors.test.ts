import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Uuid } from '../../../../../../src/common/base/uuid.ts';
import { hashOrder } from '../../../../../../src/broker/coordinator/group/assignor/hash-order.ts';
import { CONSUMER_ASSIGNORS } from '../../../../../../src/broker/coordinator/group/consumer/consumer-target-assignment.ts';
import { javaHashCode } from '../../../../../../src/broker/coordinator/runtime/coordinator-partition.ts';
import { resultOf } from '../../steps.ts';

type Assigned = Readonly<Record<string, number[]>>;

/** One run of an assignor of Apache Kafka 4.4.0. */
interface Run {
  readonly assignor: string;
  /** Partitions by topic id. */
  readonly topics: Readonly<Record<string, number>>;
  /** Member id, instance id, topics, what it had, what it got. */
  readonly members: readonly (readonly [string, string | null, Uuid[], Assigned, Assigned])[];
}

const runs = readFileSync(new URL('./kafka-assignments.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map(line => JSON.parse(line) as Run);

test('members get the partitions that Apache Kafka gives them', () => {
  expect(runs.length).toBeGreaterThan(50);
  for (const { assignor, topics, members } of runs) {
    const [, , [...first]] = members[0]!;
    const steps = CONSUMER_ASSIGNORS.get(assignor)!({
      members: hashOrder(members, ([memberId]) => javaHashCode(memberId)).map(
        ([memberId, instanceId, topicIds, had]) => ({
          memberId,
          instanceId,
          topicIds: new Set(topicIds),
          assignment: new Map(Object.entries(had)),
        }),
      ),
      isHomogeneous: members.every(([, , topicIds]) => topicIds.join() === first.join()),
      partitionCounts: new Map(Object.entries(topics)),
    });
    const assignments = resultOf(steps);
    const got = members.map(([memberId]) => sorted(Object.fromEntries(assignments.get(memberId) ?? [])));
    expect(got, JSON.stringify({ assignor, topics, members })).toEqual(members.map(run => sorted(run[4])));
  }
});

function sorted(assigned: Readonly<Record<string, readonly number[]>>): unknown {
  return Object.entries(assigned).sort(([a], [b]) => (a < b ? -1 : 1));
}
