import {
  add64,
  type Int64,
  INT64_MAX,
  type Offset,
  type ProducerId,
  sub64,
  type Timestamp,
} from '../../../../common/base/int64.ts';
import { type Uuid, ZERO_UUID } from '../../../../common/base/uuid.ts';
import type { TopicPartition } from '../../../log/format/topic-partition.ts';
import { errorCodeOf, Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import type {
  OffsetCommitRequest,
  OffsetCommitResponse,
} from '../../../../common/protocol/messages/08-offset-commit.ts';
import type {
  OffsetFetchRequest,
  OffsetFetchResponse,
} from '../../../../common/protocol/messages/09-offset-fetch.ts';
import type {
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse,
} from '../../../../common/protocol/messages/28-txn-offset-commit.ts';
import type {
  OffsetDeleteRequest,
  OffsetDeleteResponse,
} from '../../../../common/protocol/messages/47-offset-delete.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import type {
  CoordinatorResult,
  CoordinatorShardContext,
  RecordPosition,
} from '../../runtime/coordinator-shard.ts';
import type { ClassicGroupManager } from '../classic/classic-group-manager.ts';
import type { GroupCoordinatorConfig } from '../common/group-coordinator-config.ts';
import { groupOfOtherType } from '../common/group-type.ts';
import { requireRestoreMark } from '../common/restore-fence.ts';
import type { ConsumerGroup } from '../consumer/consumer-group.ts';
import type { ConsumerGroupSurroundings } from '../consumer/consumer-group-manager.ts';
import type { GroupRecord, OffsetCommitRecord } from '../records/group-records.ts';
import type { AnyGroup, GroupManager } from '../registry/group-manager.ts';
import type { ShareGroup } from '../share/share-group.ts';
import type { StreamsGroup } from '../streams/streams-group.ts';
import { type CommittedPartition, validateCommit, validateFetch } from './offset-access.ts';
import {
  isOfTopic,
  type OffsetAndMetadata,
  offsetCommitRecord,
  offsetCommitTombstone,
  offsetOfRecord,
} from './offset-and-metadata.ts';
import { type OverdueOffset, overdueOffsets } from './offset-retention.ts';
import { Offsets } from './offsets.ts';
import { PendingTransactions } from './pending-transactions.ts';

export type OffsetCommitAnswer = Input<typeof OffsetCommitResponse>;
export type TxnOffsetCommitAnswer = Input<typeof TxnOffsetCommitResponse>;
export type OffsetDeleteAnswer = Input<typeof OffsetDeleteResponse>;
/** One group of an OffsetFetch request, in the form of v8 and later. */
export type OffsetFetchGroup = OffsetFetchRequest['groups'][number] & {
  /**
   * Set if all offsets are asked for by topic id: returns the present id of a topic. Offsets of deleted topics, and of
   * former topics of a name, are then left out.
   */
  readonly topicIdOf?: ((name: string) => Uuid | undefined) | undefined;
};
export type OffsetFetchGroupAnswer = NonNullable<Input<typeof OffsetFetchResponse>['groups']>[number];
type FetchedTopic = NonNullable<OffsetFetchGroupAnswer['topics']>[number];
type FetchedPartition = NonNullable<FetchedTopic['partitions']>[number];

/** A group's committed offset for one partition. */
export interface CommittedOffset extends TopicPartition {
  readonly committedOffset: Offset;
  /** Its retention time is over: the group has abandoned the partition. */
  readonly isOverdue: boolean;
}

/** An offset that a group has committed at the source of a mirror. */
export interface CopiedOffset extends TopicPartition {
  readonly topicId: Uuid;
  readonly offset: Offset;
  readonly metadata: string;
}

export interface DeletedTopic {
  readonly name: string;
  readonly topicId: Uuid;
}

/** False for a group that only commits of offsets have created. */
export function hasHadMembers(group: AnyGroup | undefined): boolean {
  return group !== undefined && (group.type !== 'classic' || group.protocolType !== undefined);
}

/** Metadata up to this length may always replace shorter metadata. That of Kafka Streams varies below it. */
const SHORT_METADATA_LENGTH = 32;
const INVALID_OFFSET = -1;
/** The retention time of a commit that uses the broker's retention. */
const NO_RETENTION_TIME = -1;
const NO_LEADER_EPOCH = -1;
/** A copied offset then outlasts its source by nine tenths of `offsets.retention.minutes`. */
const RENEWALS_PER_RETENTION = 10;
/** From OffsetCommit v9 on, a missing group is `GROUP_ID_NOT_FOUND` instead of `ILLEGAL_GENERATION`. */
const GROUP_ID_NOT_FOUND_MIN_VERSION = 9;
/** From TxnOffsetCommit v6 on, clients know `GROUP_ID_NOT_FOUND` and `STALE_MEMBER_EPOCH`. */
const TXN_GROUP_ID_NOT_FOUND_MIN_VERSION = 6;

/** The committed offsets of a shard's groups: commit, fetch, delete, expire. */
export class OffsetManager {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly config: GroupCoordinatorConfig;
  private readonly groups: GroupManager;
  private readonly classic: ClassicGroupManager;
  private readonly surroundings: Pick<ConsumerGroupSurroundings, 'metadata'>;
  private readonly offsets: Offsets;
  private readonly pending: PendingTransactions;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    config: GroupCoordinatorConfig,
    groups: GroupManager,
    classic: ClassicGroupManager,
    surroundings: Pick<ConsumerGroupSurroundings, 'metadata'>,
  ) {
    this.context = context;
    this.config = config;
    this.groups = groups;
    this.classic = classic;
    this.surroundings = surroundings;
    this.offsets = new Offsets(context.registry);
    this.pending = new PendingTransactions(context.registry);
  }

  // OffsetCommit

  /**
   * Throws `KafkaError` where nothing can be committed: `ILLEGAL_GENERATION`, `STALE_MEMBER_EPOCH`,
   * `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `REBALANCE_IN_PROGRESS`, `GROUP_ID_NOT_FOUND`,
   * `COORDINATOR_NOT_AVAILABLE`; for a restore also `INVALID_TOPIC_EXCEPTION`.
   */
  commit(
    request: OffsetCommitRequest,
    apiVersion: number,
  ): CoordinatorResult<OffsetCommitAnswer, GroupRecord> {
    this.admit(request);
    this.validateCommit(request, apiVersion);
    if (request.restoreMark !== '') this.validateRestore(request);
    return this.commitTopics(request, request.retentionTimeMs);
  }

  /** A commit that only replaces offsets is never refused for a lack of memory. */
  private admit({ groupId, topics }: OffsetCommitRequest | TxnOffsetCommitRequest): void {
    const { memory } = this.context;
    if (memory.hasRoom()) return;
    if (this.groups.find(groupId) === undefined) memory.admitNew('a new group');
    const grows = topics.some(({ name, partitions }) =>
      partitions.some(({ partitionIndex, committedMetadata }) => {
        const present = this.offsets.get(groupId, name, partitionIndex);
        if (present === undefined) return true;
        return (committedMetadata?.length ?? 0) > Math.max(present.metadata.length, SHORT_METADATA_LENGTH);
      }),
    );
    if (grows) memory.admitGrowth('more offsets');
  }

  /** This broker may not know yet that the topic is open, so a restore replaces only the offset that it has read. */
  private validateRestore({ groupId, topics, restoreMark }: OffsetCommitRequest): void {
    for (const { name, partitions } of topics) {
      requireRestoreMark(this.surroundings.metadata(), name, restoreMark);
      for (const { partitionIndex, committedOffset, replacedOffset } of partitions) {
        const present = this.offsets.get(groupId, name, partitionIndex)?.committedOffset;
        if (present !== undefined && present !== replacedOffset && present !== committedOffset)
          throw new KafkaError(
            Errors.INVALID_TOPIC_EXCEPTION,
            'the group has committed another offset meanwhile',
          );
      }
    }
  }

  private validateCommit(request: OffsetCommitRequest, apiVersion: number): void {
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch } = request;
    if (generationIdOrMemberEpoch >= 0 && apiVersion >= GROUP_ID_NOT_FOUND_MIN_VERSION)
      this.groups.group(groupId);
    const group = this.groupOfCommit(groupId, generationIdOrMemberEpoch);
    if (group.type !== 'classic') {
      this.validateMemberCommit(group, request, { apiVersion, isTransactional: false });
      return;
    }
    group.validateOffsetCommit(memberId, groupInstanceId, generationIdOrMemberEpoch);
    this.classic.rescheduleHeartbeat(group, memberId);
  }

  private validateMemberCommit(
    group: ConsumerGroup | StreamsGroup,
    request: OffsetCommitRequest | TxnOffsetCommitRequest,
    options: { readonly apiVersion: number; readonly isTransactional: boolean },
  ): void {
    const { topics } = this.surroundings.metadata();
    const partitions = (): CommittedPartition[] =>
      request.topics.flatMap(topic => {
        const topicId = topic.topicId === ZERO_UUID ? topics.topic(topic.name)?.id : topic.topicId;
        return topic.partitions.map(({ partitionIndex }) => ({
          topic: topic.name,
          topicId,
          partition: partitionIndex,
        }));
      });
    validateCommit(group, request, partitions, options);
  }

  /**
   * Returns the group of a commit. A commit without a generation creates a missing group. Throws `ILLEGAL_GENERATION`,
   * and `GROUP_ID_NOT_FOUND` for a share group.
   */
  private groupOfCommit(groupId: string, generationId: number): Exclude<AnyGroup, ShareGroup> {
    const group = this.groups.find(groupId);
    if (group?.type === 'share') throw groupOfOtherType(group, 'consumer');
    if (group !== undefined) return group;
    if (generationId >= 0) throw new KafkaError(Errors.ILLEGAL_GENERATION);
    return this.groups.classic.create(groupId);
  }

  // Mirrors

  /**
   * Commits the offsets that a group has in another cluster. A group that was used here keeps its own: the result then
   * has the topics in which it is behind. An unchanged offset is renewed long before it is overdue. Throws
   * `OFFSET_METADATA_TOO_LARGE`.
   */
  commitCopies(groupId: string, copies: readonly CopiedOffset[]): CoordinatorResult<string[], GroupRecord> {
    const group = this.groups.find(groupId);
    const presentOf = ({ topic, partition }: CopiedOffset) => this.offsets.get(groupId, topic, partition);
    // A consumer that is no member of its group shows only by the leader epochs of its commits.
    if (hasHadMembers(group) || copies.some(each => (presentOf(each)?.leaderEpoch ?? NO_LEADER_EPOCH) >= 0)) {
      const behind = copies.filter(each => (presentOf(each)?.committedOffset ?? -1) < each.offset);
      return { records: [], response: [...new Set(behind.map(({ topic }) => topic))] };
    }
    if (copies.some(({ metadata }) => metadata.length > this.config.offsetMetadataMaxBytes))
      throw new KafkaError(Errors.OFFSET_METADATA_TOO_LARGE);
    const nowMs = this.context.runtime.clock.wallMs();
    const renewedSinceMs = nowMs - this.config.offsetsRetentionMs / RENEWALS_PER_RETENTION;
    const due = copies.filter(each => {
      const present = presentOf(each);
      const isSame = present?.committedOffset === each.offset && present.metadata === each.metadata;
      return !isSame || present.topicId !== each.topicId || present.commitTimestampMs < renewedSinceMs;
    });
    if (due.some(each => presentOf(each) === undefined)) this.context.memory.admitNew('copied offsets');
    if (due.length > 0) this.groupOfCommit(groupId, -1);
    const records = due.map(({ topic, topicId, partition, offset, metadata }) =>
      offsetCommitRecord(groupId, topic, partition, {
        committedOffset: offset,
        // The epochs of the source mean nothing here, and a higher one would make consumers wait.
        leaderEpoch: NO_LEADER_EPOCH,
        metadata,
        commitTimestampMs: nowMs,
        expireTimestampMs: expiryOf(nowMs, NO_RETENTION_TIME),
        topicId,
        recordOffset: -1,
      }),
    );
    return { records, response: [], atomic: false };
  }

  // TxnOffsetCommit

  /**
   * Offsets that a producer sends to its open transaction: they are pending until its marker comes (T7). Throws
   * `KafkaError`: `ILLEGAL_GENERATION`, `UNKNOWN_MEMBER_ID`, `FENCED_INSTANCE_ID`, `GROUP_ID_NOT_FOUND`,
   * `COORDINATOR_NOT_AVAILABLE`.
   */
  commitTransactional(
    request: TxnOffsetCommitRequest,
    apiVersion: number,
  ): CoordinatorResult<TxnOffsetCommitAnswer, GroupRecord> {
    const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch } = request;
    this.admit(request);
    // Each producer has a copy of its pending offsets, so even a commit that replaces offsets takes memory.
    if (this.pending.hasPendingInGroup(groupId)) this.context.memory.admitGrowth('more pending offsets');
    if (generationIdOrMemberEpoch >= 0 && apiVersion >= TXN_GROUP_ID_NOT_FOUND_MIN_VERSION)
      this.groups.group(groupId);
    const group = this.groupOfCommit(groupId, generationIdOrMemberEpoch);
    if (group.type === 'classic') {
      group.validateOffsetCommit(memberId, groupInstanceId, generationIdOrMemberEpoch, true);
    } else {
      try {
        this.validateMemberCommit(group, request, { apiVersion, isTransactional: true });
      } catch (error) {
        const isKnown = apiVersion >= TXN_GROUP_ID_NOT_FOUND_MIN_VERSION;
        if (isKnown || errorCodeOf(error) !== Errors.STALE_MEMBER_EPOCH) throw error;
        throw new KafkaError(Errors.ILLEGAL_GENERATION);
      }
    }
    return this.commitTopics(request, NO_RETENTION_TIME);
  }

  // OffsetCommit and TxnOffsetCommit

  /** Returns the answer, and a record for each partition whose metadata is not too large. */
  private commitTopics(
    request: OffsetCommitRequest | TxnOffsetCommitRequest,
    retentionTimeMs: Int64,
  ): CoordinatorResult<TxnOffsetCommitAnswer, GroupRecord> {
    const commitTimestampMs = this.context.runtime.clock.wallMs();
    const expireTimestampMs = expiryOf(commitTimestampMs, retentionTimeMs);
    const records: GroupRecord[] = [];
    const topics = request.topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(partition => {
        const metadata = partition.committedMetadata ?? '';
        // Kafka counts UTF-16 units here, not bytes.
        if (metadata.length > this.config.offsetMetadataMaxBytes) {
          return { partitionIndex: partition.partitionIndex, errorCode: Errors.OFFSET_METADATA_TOO_LARGE };
        }
        const offset: OffsetAndMetadata = {
          committedOffset: partition.committedOffset,
          leaderEpoch: partition.committedLeaderEpoch,
          metadata,
          commitTimestampMs,
          expireTimestampMs,
          topicId,
          recordOffset: -1,
        };
        records.push(offsetCommitRecord(request.groupId, name, partition.partitionIndex, offset));
        return { partitionIndex: partition.partitionIndex, errorCode: Errors.NONE };
      }),
    }));
    return { records, response: { topics } };
  }

  // OffsetFetch

  /**
   * Returns the offsets of the requested topics, or of all topics if they are null. With `requireStable`, it reads the
   * latest state and reports partitions with pending offsets as unstable. Otherwise it reads as of `committedOffset`.
   * Throws `UNKNOWN_MEMBER_ID` or `STALE_MEMBER_EPOCH` if the request's member id or epoch is not current.
   */
  fetch(request: OffsetFetchGroup, requireStable: boolean, committedOffset: Offset): OffsetFetchGroupAnswer {
    const { groupId } = request;
    const epoch = requireStable ? undefined : committedOffset;
    const group = this.groups.find(groupId, epoch);
    if (group?.type === 'consumer' || group?.type === 'streams')
      validateFetch(group, request.memberId, request.memberEpoch);
    if (request.topics === null) return { groupId, topics: this.fetchAll(request, requireStable, epoch) };
    const known = group !== undefined;
    const topics = request.topics.map(({ name, topicId, partitionIndexes }) => ({
      name,
      topicId,
      partitions: partitionIndexes.map((partitionIndex): FetchedPartition => {
        if (requireStable && this.pending.hasPending(groupId, name, partitionIndex))
          return unstable(partitionIndex);
        const offset = known ? this.offsets.get(groupId, name, partitionIndex, epoch) : undefined;
        // Leave out the offset of a deleted topic that had the same name.
        return fetched(partitionIndex, offset && isOfTopic(offset, topicId) ? offset : undefined);
      }),
    }));
    return { groupId, topics };
  }

  /**
   * Returns stable offsets while the latest records cannot be committed. A partition that an uncommitted record changes
   * gets `UNSTABLE_OFFSET_COMMIT`.
   */
  fetchSettled(request: OffsetFetchGroup, committedOffset: Offset): OffsetFetchGroupAnswer {
    const { groupId } = request;
    const { topics } = this.fetch(request, true, committedOffset);
    // A list of all offsets would leave out an offset that an uncommitted record deletes.
    for (const { topic, partition } of request.topics === null
      ? this.committed(groupId, committedOffset)
      : []) {
      if (this.offsets.get(groupId, topic, partition) === undefined)
        throw new KafkaError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    }
    return {
      groupId,
      topics: (topics ?? []).map(({ name, topicId, partitions }) => ({
        name,
        topicId,
        partitions: (partitions ?? []).map(partition => {
          const partitionIndex = partition.partitionIndex!;
          const latest = this.offsets.get(groupId, name!, partitionIndex);
          const committed = this.offsets.get(groupId, name!, partitionIndex, committedOffset);
          return latest === committed ? partition : unstable(partitionIndex);
        }),
      })),
    };
  }

  private fetchAll(
    { groupId, topicIdOf }: OffsetFetchGroup,
    requireStable: boolean,
    epoch: Int64 | undefined,
  ): FetchedTopic[] {
    const topics: FetchedTopic[] = [];
    if (this.groups.find(groupId, epoch) === undefined) return topics;
    for (const [name, byPartition] of this.offsets.ofGroup(groupId, epoch)?.entries(epoch) ?? []) {
      const topicId = topicIdOf === undefined ? ZERO_UUID : topicIdOf(name);
      if (topicId === undefined) continue;
      const partitions: FetchedPartition[] = [];
      for (const [partitionIndex, offset] of byPartition.entries(epoch)) {
        if (requireStable && this.pending.hasPending(groupId, name, partitionIndex))
          partitions.push(unstable(partitionIndex));
        else if (isOfTopic(offset, topicId)) partitions.push(fetched(partitionIndex, offset));
      }
      if (partitions.length > 0) topics.push({ name, topicId, partitions });
    }
    return topics;
  }

  /** The committed offsets of a group, as of `epoch`. */
  *committed(groupId: string, epoch: Offset): Iterable<CommittedOffset> {
    const overdue = new Set(this.overdue(groupId).map(({ offset }) => offset));
    for (const [topic, partitions] of this.offsets.ofGroup(groupId, epoch)?.entries(epoch) ?? []) {
      for (const [partition, offset] of partitions.entries(epoch)) {
        yield { topic, partition, committedOffset: offset.committedOffset, isOverdue: overdue.has(offset) };
      }
    }
  }

  /** The time of a group's last commit in each existing topic, also in open transactions. A topic may come again. */
  *lastCommits(groupId: string): Iterable<{ readonly topicId: Uuid; readonly atMs: number }> {
    const { topics } = this.surroundings.metadata();
    for (const offsets of [this.offsets.ofGroup(groupId), ...this.pending.ofGroup(groupId)]) {
      for (const [name, partitions] of offsets?.entries() ?? []) {
        const topicId = topics.topic(name)?.id;
        if (topicId === undefined) continue;
        let atMs = -1;
        for (const offset of partitions.values())
          if (isOfTopic(offset, topicId)) atMs = Math.max(atMs, Number(offset.commitTimestampMs));
        if (atMs >= 0) yield { topicId, atMs };
      }
    }
  }

  // OffsetDelete

  /** Throws `KafkaError`: `GROUP_ID_NOT_FOUND`, `NON_EMPTY_GROUP`. */
  delete(request: OffsetDeleteRequest): CoordinatorResult<OffsetDeleteAnswer, GroupRecord> {
    const group = this.groups.group(request.groupId);
    if (group.type === 'share') throw groupOfOtherType(group, 'consumer');
    if (group.type === 'classic') group.validateOffsetDelete();
    const records: GroupRecord[] = [];
    const topics = request.topics.map(({ name, partitions }) => {
      const errorCode = group.isSubscribedToTopic(name) ? Errors.GROUP_SUBSCRIBED_TO_TOPIC : Errors.NONE;
      if (errorCode === Errors.NONE) {
        for (const { partitionIndex } of partitions) {
          if (this.isKept(request.groupId, name, partitionIndex)) {
            records.push(offsetCommitTombstone(request.groupId, name, partitionIndex));
          }
        }
      }
      return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) };
    });
    return { records, response: { topics }, atomic: false };
  }

  private isKept(groupId: string, topic: string, partition: number): boolean {
    return (
      this.offsets.get(groupId, topic, partition) !== undefined ||
      this.pending.hasPending(groupId, topic, partition)
    );
  }

  /** Adds tombstones for all offsets of a group to `records`, including pending offsets. */
  deleteAll(groupId: string, records: GroupRecord[]): void {
    for (const [topic, partitions] of this.offsets.ofGroup(groupId)?.entries() ?? []) {
      for (const partition of partitions.keys())
        records.push(offsetCommitTombstone(groupId, topic, partition));
    }
    for (const { topic, partition } of this.pending.partitionsOf(groupId)) {
      if (this.offsets.get(groupId, topic, partition) === undefined) {
        records.push(offsetCommitTombstone(groupId, topic, partition));
      }
    }
  }

  /**
   * Returns tombstones for the offsets of deleted topics, including pending offsets. An offset with another topic id
   * stays: it belongs to a new topic of the same name.
   */
  deleteTopics(topics: readonly DeletedTopic[]): GroupRecord[] {
    const records: GroupRecord[] = [];
    for (const groupId of this.offsets.groupIds()) {
      const byTopic = this.offsets.ofGroup(groupId)!;
      for (const { name, topicId } of topics) {
        for (const [partition, offset] of byTopic.get(name)?.entries() ?? []) {
          if (isOfTopic(offset, topicId)) records.push(offsetCommitTombstone(groupId, name, partition));
        }
      }
    }
    for (const { name, topicId } of topics) {
      for (const { group, partition, offsets } of this.pending.writesTo(name)) {
        if (this.offsets.get(group, name, partition) !== undefined) continue;
        if (offsets.every(offset => isOfTopic(offset, topicId)))
          records.push(offsetCommitTombstone(group, name, partition));
      }
    }
    return records;
  }

  // Expiry (G6)

  /** The offsets of a group whose retention time is over. An offset with a pending transactional commit is not. */
  overdue(groupId: string): OverdueOffset[] {
    const [group, offsets] = [this.groups.find(groupId), this.offsets.ofGroup(groupId)];
    if (group === undefined || offsets === undefined) return [];
    return overdueOffsets(group, offsets, this.config, this.context.runtime.clock.wallMs()).filter(
      ({ topic, partition }) => !this.pending.hasPending(groupId, topic, partition),
    );
  }

  /** Whether a group has neither members nor pending offsets, and no more than `count` committed ones. */
  isUnusedWithout(groupId: string, count: number): boolean {
    const group = this.groups.find(groupId);
    // The start offsets of share groups are not kept here, and do not expire.
    if (!group?.isEmpty || group.type === 'share' || this.pending.hasPendingInGroup(groupId)) return false;
    let left = count;
    for (const partitions of this.offsets.ofGroup(groupId)?.values() ?? []) left -= partitions.size;
    return left >= 0;
  }

  /** Removes those of `offsets` that are still overdue, and then the group if it is unused. Responds with their number. */
  expire(groupId: string, offsets: readonly OverdueOffset[]): CoordinatorResult<number, GroupRecord> {
    if (this.config.isExpiryPaused?.()) return { records: [], response: 0 };
    const chosen = new Set(offsets.map(({ offset }) => offset));
    const expired = this.overdue(groupId).filter(({ offset }) => chosen.has(offset));
    const records: GroupRecord[] = expired.map(({ topic, partition }) =>
      offsetCommitTombstone(groupId, topic, partition),
    );
    if (this.isUnusedWithout(groupId, expired.length)) records.push(...this.groups.deletion(groupId));
    return { records, response: expired.length, atomic: false };
  }

  // Replay

  replay({ key, value }: OffsetCommitRecord, { offset, producerId }: RecordPosition): void {
    const { group, topic, partition } = key;
    if (value === null) {
      this.offsets.delete(group, topic, partition);
      this.pending.deletePartition(group, topic, partition);
      return;
    }
    // For a consumer that only commits, the first offset creates the group.
    this.groups.getOrCreate(group);
    const committed = offsetOfRecord(value, offset);
    if (producerId === -1) {
      this.offsets.set(group, topic, partition, committed);
    } else {
      this.pending.add(producerId, group, topic, partition, committed);
    }
  }

  /** A transaction's offsets take effect with its commit marker, unless a later commit has replaced them (T7). */
  replayEndTransactionMarker(producerId: ProducerId, committed: boolean): void {
    const written = this.pending.end(producerId);
    if (written === undefined || !committed) return;
    for (const group of written.groupIds()) {
      for (const [topic, partitions] of written.ofGroup(group)!.entries()) {
        for (const [partition, offset] of partitions.entries()) {
          const present = this.offsets.get(group, topic, partition);
          if (present === undefined || offset.recordOffset > present.recordOffset) {
            this.offsets.set(group, topic, partition, offset);
          }
        }
      }
    }
  }
}

/** The expiry time of an offset with its own retention time; `undefined` for a retention time of -1. */
function expiryOf(commitTimestampMs: number, retentionTimeMs: Int64): Timestamp | undefined {
  if (retentionTimeMs === NO_RETENTION_TIME) return undefined;
  return retentionTimeMs > sub64(INT64_MAX, commitTimestampMs)
    ? INT64_MAX
    : add64(commitTimestampMs, retentionTimeMs);
}

function fetched(partitionIndex: number, offset: OffsetAndMetadata | undefined): FetchedPartition {
  return {
    partitionIndex,
    committedOffset: offset?.committedOffset ?? INVALID_OFFSET,
    committedLeaderEpoch: offset?.leaderEpoch ?? NO_LEADER_EPOCH,
    metadata: offset?.metadata ?? '',
    errorCode: Errors.NONE,
  };
}

function unstable(partitionIndex: number): FetchedPartition {
  return { ...fetched(partitionIndex, undefined), errorCode: Errors.UNSTABLE_OFFSET_COMMIT };
}
