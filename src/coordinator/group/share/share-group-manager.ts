import type { Uuid } from '../../../base/uuid.ts';
import { ConfigResourceType } from '../../../metadata/config-resource.ts';
import type { MetadataImage } from '../../../metadata/metadata-image.ts';
import { Errors, KafkaError } from '../../../protocol/errors.ts';
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../../protocol/messages/76-share-group-heartbeat.ts';
import type {
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
} from '../../../protocol/messages/83-initialize-share-group-state.ts';
import type { Input } from '../../../protocol/schema.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
  type Steps,
} from '../../runtime/coordinator-shard.ts';
import type { GroupRequestContext } from '../classic/classic-group-manager.ts';
import { type Assignment, sameAssignment, topicPartitionsOf } from '../assignor/assignment.ts';
import { LEFT, sameStrings } from '../consumer/consumer-member.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { topicIdsOf } from '../consumer/consumer-target-assignment.ts';
import { TopicsHash } from '../modern/topics-hash.ts';
import { elapsedMs } from '../modern/elapsed-time.ts';
import type { GroupManager } from '../group-manager.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { groupNotFound, groupOfOtherType } from '../common/group-type.ts';
import { memberTombstones, ShareGroup } from './share-group.ts';
import { type ShareGroupConfig, shareGroupTiming } from './share-group-config.ts';
import {
  newShareMember,
  sameShareMetadata,
  sameShareProgress,
  type ShareMember,
  shareMemberRecord,
  shareProgressRecord,
} from './share-member.ts';
import type { ShareStateTopics, StateTopic } from './share-state-topics.ts';
import { isAssignmentPending, shareTargetRecord, shareTargetRecords } from './share-target-assignment.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
type ShareGroupEdit = GroupEdit<ShareGroup>;
export type ShareGroupHeartbeatAnswer = Input<typeof ShareGroupHeartbeatResponse>;

export interface ShareHeartbeatResult {
  readonly answer: ShareGroupHeartbeatAnswer;
  /** Partitions that the group needs a state for. The answer of the persister goes to `completeInitialization`. */
  readonly initialization?: InitializeShareGroupStateRequest | undefined;
}

/** What share groups depend on besides their own state. */
export interface ShareGroupSurroundings {
  metadata(): MetadataImage;
  shareConfig(): ShareGroupConfig;
}

/** The start offset of a partition that begins where `share.auto.offset.reset` says. */
const BY_CONFIGURATION = -1;

/**
 * The membership of share groups (KIP-932): the heartbeats of members, and the end of their sessions.
 *
 * A heartbeat finds or makes the member; a changed subscription, changed topics and newly initialized partitions raise
 * the group epoch; a target assignment is computed for it, at most once in the assignment interval; the member takes
 * over its part of it at once. Partitions are assigned only when the share coordinator has a state of them.
 */
export class ShareGroupManager {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: GroupManager;
  private readonly surroundings: ShareGroupSurroundings;
  private readonly hash = new TopicsHash();
  /** The topics that the hash of a group was last compared with. A changed group is another object. */
  private readonly checked = new WeakMap<ShareGroup, MetadataImage['topics']>();
  /** For the partitions of a group: the epoch of a target assignment that is known to have all initialized ones. */
  private readonly settled = new WeakMap<ShareStateTopics, number>();
  /** Groups whose partitions are being initialized, with the time when that began: monotonic, ms. */
  private readonly initializing = new Map<string, number>();

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: GroupManager,
    surroundings: ShareGroupSurroundings,
  ) {
    this.context = context;
    this.groups = groups;
    this.surroundings = surroundings;
  }

  /** The members of all groups get a full session timeout: the former coordinator's timers are lost. */
  onLoaded(): void {
    for (const group of this.groups.all()) {
      if (group.type !== 'share') continue;
      for (const { memberId } of group.members) this.scheduleSession(group.groupId, memberId);
    }
  }

  /** Throws `GROUP_ID_NOT_FOUND`, for a group of another type too. */
  group(groupId: string): ShareGroup {
    const group = this.groups.find(groupId);
    if (group === undefined) throw groupNotFound(groupId);
    if (group.type !== 'share') throw groupOfOtherType(group, 'share');
    return group;
  }

  /** The group, or a new one if no group has the id. Throws `GROUP_ID_NOT_FOUND` for a group of another type. */
  groupOrNew(groupId: string): ShareGroup {
    return this.groups.find(groupId) === undefined ? ShareGroup.create(groupId) : this.group(groupId);
  }

  // ShareGroupHeartbeat

  /** Throws `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `GROUP_MAX_SIZE_REACHED`. */
  *heartbeat(
    context: GroupRequestContext,
    request: ShareGroupHeartbeatRequest,
  ): Steps<Result<ShareHeartbeatResult>> {
    const { groupId, memberId, memberEpoch, subscribedTopicNames: topics } = request;
    if (memberEpoch === LEFT) return this.leave(groupId, memberId);
    const edit: ShareGroupEdit = new GroupEdit(
      memberEpoch === 0 ? this.groupOrNew(groupId) : this.group(groupId),
    );
    this.refuseIfFull(edit.group, memberId);
    const former = memberOf(edit.group, memberId, memberEpoch);
    const member: ShareMember = {
      ...former,
      rackId: request.rackId ?? former.rackId,
      clientId: context.clientId,
      clientHost: context.clientHost,
      subscribedTopics: topics === null ? former.subscribedTopics : [...new Set(topics)].sort(),
    };
    if (edit.group.member(memberId) === undefined || !sameShareMetadata(former, member))
      edit.write(shareMemberRecord(groupId, member));
    const { before } = edit;
    this.raiseEpoch(
      edit,
      !sameStrings(former.subscribedTopics, member.subscribedTopics) || this.hasNewPartitions(before),
    );
    yield* this.assign(edit);
    const next = this.reconcile(edit, memberId);
    const initialization = this.initialization(edit);
    this.scheduleSession(groupId, memberId);
    const tellsAssignment =
      memberEpoch === 0 || topics !== null || !sameAssignment(former.assigned, next.assigned);
    return {
      records: edit.records,
      // An assignment may exceed a batch. Its epoch is its last record, so an incomplete one is computed again.
      atomic: edit.group.assignmentEpoch === before.assignmentEpoch,
      response: {
        answer: {
          memberId,
          memberEpoch: next.memberEpoch,
          heartbeatIntervalMs: this.timing(groupId, 'heartbeatIntervalMs'),
          assignment: tellsAssignment ? { topicPartitions: topicPartitionsOf(next.assigned) } : null,
        },
        initialization,
      },
      ...(initialization !== undefined && { onCompleted: code => this.onInitializingWritten(groupId, code) }),
    };
  }

  /** Throws `GROUP_MAX_SIZE_REACHED`. */
  private refuseIfFull(group: ShareGroup, memberId: string): void {
    const { maxSize } = this.surroundings.shareConfig();
    if (group.size < maxSize || group.member(memberId) !== undefined) return;
    throw new KafkaError(
      Errors.GROUP_MAX_SIZE_REACHED,
      `The share group has reached its maximum capacity of ${maxSize} members.`,
    );
  }

  /** Whether partitions have been initialized since the target assignment was computed. */
  private hasNewPartitions(group: ShareGroup): boolean {
    const { stateTopics, assignmentEpoch } = group;
    if (assignmentEpoch < group.epoch || this.settled.get(stateTopics) === assignmentEpoch) return false;
    if (isAssignmentPending(group)) return true;
    this.settled.set(stateTopics, assignmentEpoch);
    return false;
  }

  /** Begins a new epoch of the group if `isChanged`, or if the topics that members subscribe to have changed. */
  private raiseEpoch(edit: ShareGroupEdit, isChanged: boolean): void {
    const { group, groupId } = edit;
    const image = this.surroundings.metadata();
    if (!isChanged && this.checked.get(group) === image.topics) return;
    const metadataHash = this.hash.of(group.subscriptions.topics, image);
    if (isChanged || metadataHash !== group.metadataHash)
      edit.write({ type: 'share-group', key: { groupId }, value: { epoch: group.epoch + 1, metadataHash } });
    else if (edit.records.length === 0) this.checked.set(group, image.topics);
  }

  /** Computes a target assignment for the epoch of the group, if there is none and the last one is old enough. */
  private *assign(edit: ShareGroupEdit): Steps<void> {
    const { group, groupId } = edit;
    if (group.assignmentEpoch >= group.epoch) return;
    const { clock } = this.context.runtime;
    const intervalMs = this.timing(groupId, 'assignmentIntervalMs');
    if (elapsedMs(group.assignmentTimestampMs, clock.wallMs()) < intervalMs) return;
    yield* edit.writeInSteps(yield* shareTargetRecords(group, this.surroundings.metadata().topics, clock));
  }

  /** Gives the member its part of the target assignment. */
  private reconcile(edit: ShareGroupEdit, memberId: string): ShareMember {
    const { group, groupId, before } = edit;
    const member = group.member(memberId)!;
    const { assignmentEpoch } = group;
    const isReconciled = member.memberEpoch === assignmentEpoch;
    if (isReconciled && group.epoch === before.epoch) return member;
    const subscribed = topicIdsOf(member.subscribedTopics, this.surroundings.metadata().topics);
    const assigned: Assignment = new Map([...group.target(memberId)].filter(([id]) => subscribed.has(id)));
    const next: ShareMember = isReconciled
      ? { ...member, assigned }
      : { ...member, assigned, memberEpoch: assignmentEpoch, previousMemberEpoch: member.memberEpoch };
    if (sameShareProgress(member, next)) return member;
    edit.write(shareProgressRecord(groupId, next));
    return next;
  }

  // The state of partitions

  /** The request that makes a state for the partitions that members subscribe to and that have none yet. */
  private initialization(edit: ShareGroupEdit): InitializeShareGroupStateRequest | undefined {
    const { group, groupId } = edit;
    const nowMs = this.context.runtime.clock.monotonicMs();
    const begunMs = this.initializing.get(groupId);
    if (begunMs !== undefined && nowMs - begunMs < this.surroundings.shareConfig().initializeRetryIntervalMs)
      return undefined;
    const { topics } = this.surroundings.metadata();
    const { stateTopics } = group;
    const missing = new Map<Uuid, StateTopic>();
    for (const name of group.subscriptions.topics) {
      const topic = topics.topic(name);
      const known = topic && stateTopics.initialized.get(topic.id)?.partitions;
      if (topic === undefined || known?.length === topic.partitions.length) continue;
      const partitions = [...topic.partitions.keys()].filter(
        partition => known?.includes(partition) !== true,
      );
      if (partitions.length > 0) missing.set(topic.id, { name, partitions });
    }
    if (missing.size === 0) return undefined;
    const isNew = Array.from(missing).some(([topicId, { partitions }]) => {
      const begun = stateTopics.initializing.get(topicId)?.partitions;
      return !partitions.every(partition => begun?.includes(partition) === true);
    });
    if (isNew) edit.write(stateTopics.initialize(missing).record(groupId));
    this.initializing.set(groupId, nowMs);
    return {
      groupId,
      topics: Array.from(missing, ([topicId, { partitions }]) => {
        // Partitions that are added to a topic are consumed from their first record on: none may be skipped.
        const startOffset = stateTopics.initialized.has(topicId) ? 0 : BY_CONFIGURATION;
        return {
          topicId,
          partitions: partitions.map(partition => ({ partition, stateEpoch: group.epoch, startOffset })),
        };
      }),
    };
  }

  private onInitializingWritten(groupId: string, errorCode: number | undefined): void {
    // The group does not know of the initialization, so the next heartbeat begins it again.
    if (errorCode !== undefined) this.initializing.delete(groupId);
  }

  /** Takes the answer of the persister to a {@link ShareHeartbeatResult.initialization}. */
  completeInitialization(groupId: string, answer: InitializeShareGroupStateResponse): Result {
    this.initializing.delete(groupId);
    return this.initialized(groupId, answer);
  }

  /** Partitions have a state now, or could not get one: those are tried again with the next heartbeat. */
  initialized(groupId: string, { results }: InitializeShareGroupStateResponse): Result {
    const group = this.groups.find(groupId);
    if (group?.type !== 'share') return emptyResult();
    const { stateTopics } = group;
    const done = new Map<Uuid, StateTopic>();
    const failed = new Map<Uuid, readonly number[]>();
    for (const { topicId, partitions } of results) {
      // The topic may have been deleted in the meantime.
      const topic = stateTopics.initializing.get(topicId);
      if (topic === undefined) continue;
      const own = partitions.filter(({ partition }) => topic.partitions.includes(partition));
      const succeeded = own.filter(({ errorCode }) => errorCode === Errors.NONE);
      if (succeeded.length > 0)
        done.set(topicId, { name: topic.name, partitions: succeeded.map(({ partition }) => partition) });
      const others = own.filter(({ errorCode }) => errorCode !== Errors.NONE);
      if (others.length > 0)
        failed.set(
          topicId,
          others.map(({ partition }) => partition),
        );
    }
    if (done.size === 0 && failed.size === 0) return emptyResult();
    return { records: [stateTopics.complete(done, failed).record(groupId)], response: undefined };
  }

  // Leaving

  private leave(groupId: string, memberId: string): Result<ShareHeartbeatResult> {
    const group = this.group(groupId);
    if (group.member(memberId) === undefined) throw unknownMember(groupId, memberId);
    return { ...this.remove(group, memberId), response: { answer: { memberId, memberEpoch: LEFT } } };
  }

  private remove(group: ShareGroup, memberId: string): Result {
    const { groupId } = group;
    // The session timer stays: if the removal cannot be written, it removes the member later.
    const edit: ShareGroupEdit = new GroupEdit(group);
    edit.write(...memberTombstones(groupId, memberId));
    this.raiseEpoch(edit, true);
    if (edit.group.isEmpty) edit.write(shareTargetRecord(groupId, edit.group.epoch, 0));
    return { records: edit.records, response: undefined };
  }

  private scheduleSession(groupId: string, memberId: string): void {
    const timeoutMs = this.timing(groupId, 'sessionTimeoutMs');
    this.context.timer.schedule(sessionKey(groupId, memberId), timeoutMs, () => {
      const group = this.groups.find(groupId);
      if (group?.type !== 'share' || group.member(memberId) === undefined) return emptyResult();
      const reason = 'its session has expired';
      this.context.logger.info('a member is removed from its share group', { groupId, memberId, reason });
      return this.remove(group, memberId);
    });
  }

  private timing(groupId: string, name: Parameters<typeof shareGroupTiming>[1]): number {
    const own = this.surroundings.metadata().configs.values(ConfigResourceType.GROUP, groupId);
    return shareGroupTiming(this.surroundings.shareConfig(), name, own);
  }
}

/**
 * The member that sends a heartbeat; a new one if it joins. It may have missed the answer that gave it its present
 * epoch. Throws `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`.
 */
function memberOf(group: ShareGroup, memberId: string, memberEpoch: number): ShareMember {
  const member = group.member(memberId);
  if (memberEpoch === 0) return member ?? newShareMember(memberId);
  if (member === undefined) throw unknownMember(group.groupId, memberId);
  if (memberEpoch === member.memberEpoch || memberEpoch === member.previousMemberEpoch) return member;
  const relation = memberEpoch > member.memberEpoch ? 'greater' : 'smaller';
  throw new KafkaError(
    Errors.FENCED_MEMBER_EPOCH,
    `The share group member has a ${relation} member epoch (${memberEpoch}) than the one known by the group ` +
      `coordinator (${member.memberEpoch}). The member must abandon all its partitions and rejoin.`,
  );
}

function unknownMember(groupId: string, memberId: string): KafkaError {
  return new KafkaError(Errors.UNKNOWN_MEMBER_ID, `Member ${memberId} is not a member of group ${groupId}.`);
}

const sessionKey = (groupId: string, memberId: string): string => `share-session\0${groupId}\0${memberId}`;
