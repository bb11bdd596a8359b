import type { Uuid } from '../../../../common/base/uuid.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type { ConsumerGroup } from '../consumer/consumer-group.ts';
import { knownMember } from '../modern/member-identity.ts';
import type { StreamsGroup } from '../streams/streams-group.ts';

/** Since OffsetCommit v9 a client knows that its member epoch may be stale. */
const MEMBER_EPOCH_MIN_VERSION = 9;

/** The member in whose name offsets are committed. */
export interface Committer {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly generationIdOrMemberEpoch: number;
}

export interface CommittedPartition {
  readonly topic: string;
  /** `undefined` if the topic is gone. */
  readonly topicId: Uuid | undefined;
  readonly partition: number;
}

/** The state of a consumer or streams member that decides whether its commit is valid. */
interface CommittingMember {
  readonly memberEpoch: number;
  readonly isClassic: boolean;
  /** The epoch in which the member got the partition; `undefined` if it does not own it. */
  since(partition: CommittedPartition): number | undefined;
}

/**
 * Decides whether a member may commit offsets (G3). Its current epoch is always valid. An earlier epoch is valid for
 * partitions that the member has owned since then, so that a commit does not fail because a rebalance overtook it.
 * Throws `KafkaError`: `UNKNOWN_MEMBER_ID`, `UNSUPPORTED_VERSION`, and `STALE_MEMBER_EPOCH` or, for members of the
 * classic protocol, `ILLEGAL_GENERATION`.
 */
export function validateCommit(
  group: ConsumerGroup | StreamsGroup,
  committer: Committer,
  partitions: () => Iterable<CommittedPartition>,
  { apiVersion, isTransactional }: { readonly apiVersion: number; readonly isTransactional: boolean },
): void {
  const { memberId, groupInstanceId, generationIdOrMemberEpoch: epoch } = committer;
  // An admin client, or a consumer that assigns partitions to itself.
  if (epoch < 0 && group.isEmpty) return;
  // A producer that sends no group metadata.
  if (isTransactional && epoch === -1 && memberId === '' && groupInstanceId === null) return;
  const member = memberOf(group, memberId);
  if (!isTransactional && !member.isClassic && apiVersion < MEMBER_EPOCH_MIN_VERSION) {
    throw new KafkaError(
      Errors.UNSUPPORTED_VERSION,
      `OffsetCommit version 9 or above must be used by members using the ${group.type} group protocol`,
    );
  }
  if (epoch === member.memberEpoch) return;
  if (epoch > member.memberEpoch) throw stale(member, epoch);
  for (const partition of partitions()) {
    const since = member.since(partition);
    if (since === undefined || epoch < since) throw stale(member, epoch);
  }
}

/** Checks the member of an OffsetFetch. `memberId` is null for a non-member. Throws as {@link validateCommit}. */
export function validateFetch(
  group: ConsumerGroup | StreamsGroup,
  memberId: string | null,
  memberEpoch: number,
): void {
  if (memberId === null && memberEpoch < 0) return;
  const member = memberOf(group, memberId ?? '');
  if (member.memberEpoch !== memberEpoch) throw stale(member, memberEpoch);
}

function memberOf(group: ConsumerGroup | StreamsGroup, memberId: string): CommittingMember {
  if (group.type === 'consumer') {
    const { memberEpoch, classic, assigned, pendingRevocation } = knownMember(group, memberId);
    return {
      memberEpoch,
      isClassic: classic !== null,
      since: ({ topicId, partition }) =>
        topicId === undefined
          ? undefined
          : (assigned.get(topicId)?.get(partition) ?? pendingRevocation.get(topicId)?.get(partition)),
    };
  }
  const { memberEpoch, activeEpochs, revokedEpochs } = knownMember(group, memberId);
  return {
    memberEpoch,
    isClassic: false,
    since({ topic, partition }) {
      const subtopologyId = group.subtopologyReading(topic);
      if (subtopologyId === undefined) return undefined;
      return (
        activeEpochs.get(subtopologyId)?.get(partition) ?? revokedEpochs.get(subtopologyId)?.get(partition)
      );
    },
  };
}

function stale({ isClassic, memberEpoch }: CommittingMember, received: number): KafkaError {
  return new KafkaError(
    isClassic ? Errors.ILLEGAL_GENERATION : Errors.STALE_MEMBER_EPOCH,
    `The received member epoch ${received} does not match the expected member epoch ${memberEpoch}.`,
  );
}
