import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { javaHashCode } from '../../runtime/coordinator-partition.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { Assignor, Racks } from '../assignor/assignor.ts';
import { hashOrder } from '../assignor/hash-order.ts';
import { assignRanges } from '../assignor/range-assignor.ts';
import { assignUniformly } from '../assignor/uniform-assignor.ts';
import { assignorMembers, changedTargetRecords } from '../modern/target-assignment.ts';
import type { ConsumerGroupRecord } from '../records/group-records.ts';
import type { ConsumerGroup } from './consumer-group.ts';

/** The assignors of `group.consumer.assignors`, by name. */
export const CONSUMER_ASSIGNORS: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', assignUniformly],
  ['range', assignRanges],
]);

/** The assignor that most members ask for, or `fallback` if no member asks for any. */
export function preferredAssignor(group: ConsumerGroup, fallback: string): string {
  const votes = new Map<string, number>();
  for (const { serverAssignor } of group.members) {
    if (serverAssignor !== null) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1);
  }
  let preferred = fallback;
  let most = 0;
  for (const name of hashOrder([...votes.keys()], javaHashCode)) {
    if (votes.get(name)! <= most) continue;
    preferred = name;
    most = votes.get(name)!;
  }
  return preferred;
}

type MemberTargetRecord = Extract<ConsumerGroupRecord, { type: 'consumer-member-target' }>;

/** Computes a new target assignment. Returns a record for each member that it changes. */
export function* memberTargetRecords(
  group: ConsumerGroup,
  assignor: Assignor,
  image: MetadataImage,
): Steps<MemberTargetRecord[]> {
  const { subscriptions } = group;
  const members = yield* assignorMembers(group, member => group.topicsOf(member), image.topics);
  const partitionCounts = new Map(
    subscriptions.topicsIn(image.topics).map(({ id, partitions }) => [id, partitions.length]),
  );
  const assignments = yield* assignor({
    members: hashOrder(members, ({ memberId }) => javaHashCode(memberId)),
    isHomogeneous: subscriptions.isHomogeneous,
    partitionCounts,
    racks: racksOf(group, image),
  });
  return yield* changedTargetRecords(group, members, assignments);
}

function racksOf({ members }: ConsumerGroup, { topics, cluster }: MetadataImage): Racks | undefined {
  const ofMembers = new Map<string, string>();
  for (const { memberId, rackId } of members) if (rackId !== null) ofMembers.set(memberId, rackId);
  if (ofMembers.size === 0) return undefined;
  return {
    ofMembers,
    ofReplicas: (topicId, partition) =>
      topics
        .topicById(topicId)!
        .partitions[partition]!.replicas.flatMap(id => cluster.brokers.get(id)?.rack ?? []),
  };
}
