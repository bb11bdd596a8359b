import { sameList } from '../../../../common/base/collections/lists.ts';
import type { Uuid } from '../../../../common/base/uuid.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import type {
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
} from '../../../../common/protocol/messages/76-share-group-heartbeat.ts';
import type {
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
} from '../../../../common/protocol/messages/83-initialize-share-group-state.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
  type Steps,
} from '../../runtime/coordinator-shard.ts';
import { type Assignment, sameAssignment, topicPartitionsOf } from '../assignor/assignment.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import type { GroupsOfType } from '../common/groups-of-type.ts';
import { elapsedMs } from '../modern/elapsed-time.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { GroupEpochs } from '../modern/group-epochs.ts';
import { fenceMember, knownMember } from '../modern/member-identity.ts';
import { Membership } from '../modern/membership.ts';
import { LEFT } from '../modern/modern-member.ts';
import { memberTombstones, targetRecord } from '../modern/modern-records.ts';
import { topicIdsOf } from '../modern/target-assignment.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { ShareGroup } from './share-group.ts';
import type { ShareGroupConfig } from './share-group-config.ts';
import {
  newShareMember,
  sameShareMetadata,
  sameShareProgress,
  type ShareMember,
  shareMemberRecord,
  shareProgressRecord,
} from './share-member.ts';
import type { ShareStateTopics, StateTopic } from './share-state-topics.ts';
import { isAssignmentPending, shareTargetRecords } from './share-target-assignment.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
type ShareGroupEdit = GroupEdit<ShareGroup>;
export type ShareGroupHeartbeatAnswer = Input<typeof ShareGroupHeartbeatResponse>;

export interface ShareHeartbeatResult {
  readonly answer: ShareGroupHeartbeatAnswer;
  /** The request for partitions that have no state yet. Its answer goes to `completeInitialization`. */
  readonly initialization?: InitializeShareGroupStateRequest | undefined;
}

/** The metadata and configuration that share groups read. */
export interface ShareGroupSurroundings {
  metadata(): MetadataImage;
  shareConfig(): ShareGroupConfig;
}

/** The start offset that lets the partition's leader apply `share.auto.offset.reset`. */
const BY_CONFIGURATION = -1;

/**
 * The membership of share groups (KIP-932). Each heartbeat goes through the same steps:
 *
 * 1. Find or create the member.
 * 2. Raise the group epoch if a subscription or a subscribed topic has changed, or partitions were initialized.
 * 3. Compute a target assignment for that epoch, at most once per assignment interval.
 * 4. Give the member its part of the target at once.
 *
 * A partition is assigned only after the share coordinator has initialized its state.
 */
export class ShareGroupManager {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: GroupsOfType<ShareGroup>;
  private readonly surroundings: ShareGroupSurroundings;
  private readonly membership: Membership<ShareGroup, ShareMember>;
  private readonly epochs = new GroupEpochs();
  /** For each set of initialized partitions, the epoch of a target assignment that is known to contain all of them. */
  private readonly settled = new WeakMap<ShareStateTopics, number>();
  /** The groups whose partitions are being initialized, with the start time: monotonic, ms. */
  private readonly initializing = new Map<string, number>();

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: GroupsOfType<ShareGroup>,
    surroundings: ShareGroupSurroundings,
  ) {
    this.context = context;
    this.groups = groups;
    this.surroundings = surroundings;
    this.membership = new Membership(context, groups, {
      metadata: () => surroundings.metadata(),
      config: () => surroundings.shareConfig(),
      remove: (group, { memberId }) => this.remove(group, memberId),
    });
  }

  /** Gives all members a full session timeout, because the former coordinator's timers are lost. */
  onLoaded(): void {
    for (const group of this.groups.all()) {
      for (const member of group.members) this.membership.scheduleSession(group.groupId, member);
    }
  }

  // ShareGroupHeartbeat

  /** Throws `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `GROUP_MAX_SIZE_REACHED`. */
  *heartbeat(
    context: GroupRequestContext,
    request: ShareGroupHeartbeatRequest,
  ): Steps<Result<ShareHeartbeatResult>> {
    const { groupId, memberId, memberEpoch, subscribedTopicNames: topics } = request;
    if (memberEpoch === LEFT) return yield* this.leave(groupId, memberId);
    const edit: ShareGroupEdit = new GroupEdit(
      memberEpoch === 0
        ? (this.groups.getUnlessFree(groupId) ?? ShareGroup.create(groupId))
        : this.groups.get(groupId),
    );
    this.membership.refuseIfFull(edit.group, memberId, null);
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
    yield* this.epochs.raise(
      edit,
      this.surroundings.metadata(),
      !sameList(former.subscribedTopics, member.subscribedTopics) || this.hasNewPartitions(before),
    );
    yield* this.assign(edit);
    const next = this.reconcile(edit, memberId);
    this.membership.admit(edit, memberId);
    const initialization = this.initialization(edit);
    this.membership.scheduleSession(groupId, next);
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
          heartbeatIntervalMs: this.membership.timing(groupId, 'heartbeatIntervalMs'),
          assignment: tellsAssignment ? { topicPartitions: topicPartitionsOf(next.assigned) } : null,
        },
        initialization,
      },
      ...(initialization !== undefined && { onCompleted: code => this.onInitializingWritten(groupId, code) }),
    };
  }

  /** Whether partitions have been initialized since the target assignment was computed. */
  private hasNewPartitions(group: ShareGroup): boolean {
    const { stateTopics, assignmentEpoch } = group;
    if (assignmentEpoch < group.epoch || this.settled.get(stateTopics) === assignmentEpoch) return false;
    if (isAssignmentPending(group)) return true;
    this.settled.set(stateTopics, assignmentEpoch);
    return false;
  }

  /** Computes a target assignment if the group epoch has none and the assignment interval has passed. */
  private *assign(edit: ShareGroupEdit): Steps<void> {
    const { group, groupId } = edit;
    if (group.assignmentEpoch >= group.epoch) return;
    const { clock } = this.context.runtime;
    const intervalMs = this.membership.timing(groupId, 'assignmentIntervalMs');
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
    const assigned: Assignment = new Map(
      [...(group.target(memberId) ?? [])].filter(([id]) => subscribed.has(id)),
    );
    const next: ShareMember = isReconciled
      ? { ...member, assigned }
      : { ...member, assigned, memberEpoch: assignmentEpoch, previousMemberEpoch: member.memberEpoch };
    if (sameShareProgress(member, next)) return member;
    edit.write(shareProgressRecord(groupId, next));
    return next;
  }

  // The state of partitions

  /** Returns the request that initializes the subscribed partitions without a state, if there are any. */
  private initialization(edit: ShareGroupEdit): InitializeShareGroupStateRequest | undefined {
    const { group, groupId } = edit;
    const nowMs = this.context.runtime.clock.monotonicMs();
    const begunMs = this.initializing.get(groupId);
    if (begunMs !== undefined && nowMs - begunMs < this.surroundings.shareConfig().initializeRetryIntervalMs)
      return undefined;
    const { topics } = this.surroundings.metadata();
    const { stateTopics } = group;
    const missing = new Map<Uuid, StateTopic>();
    for (const topic of group.subscriptions.topicsIn(topics)) {
      const known = stateTopics.initialized.get(topic.id)?.partitions;
      if (known?.length === topic.partitions.length) continue;
      const partitions = [...topic.partitions.keys()].filter(
        partition => known?.includes(partition) !== true,
      );
      if (partitions.length > 0) missing.set(topic.id, { name: topic.name, partitions });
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
    // The record was not written, so the next heartbeat must start the initialization again.
    if (errorCode !== undefined) this.initializing.delete(groupId);
  }

  /** Takes the answer of the persister to a {@link ShareHeartbeatResult.initialization}. */
  completeInitialization(groupId: string, answer: InitializeShareGroupStateResponse): Result {
    this.initializing.delete(groupId);
    return this.initialized(groupId, answer);
  }

  /**
   * Records which partitions now have a state. Failed ones stay initializing, because a later request for them may
   * still succeed. The next heartbeat tries them again.
   */
  initialized(groupId: string, { results }: InitializeShareGroupStateResponse): Result {
    const group = this.groups.find(groupId);
    if (group === undefined) return emptyResult();
    const { stateTopics } = group;
    const done = new Map<Uuid, StateTopic>();
    for (const { topicId, partitions } of results) {
      // The topic may have been deleted in the meantime.
      const topic = stateTopics.initializing.get(topicId);
      if (topic === undefined) continue;
      const own = partitions.filter(({ partition }) => topic.partitions.includes(partition));
      const succeeded = own.filter(({ errorCode }) => errorCode === Errors.NONE);
      if (succeeded.length > 0)
        done.set(topicId, { name: topic.name, partitions: succeeded.map(({ partition }) => partition) });
    }
    if (done.size === 0) return emptyResult();
    return { records: [stateTopics.complete(done).record(groupId)], response: undefined };
  }

  // Leaving

  private *leave(groupId: string, memberId: string): Steps<Result<ShareHeartbeatResult>> {
    const group = this.groups.get(groupId);
    knownMember(group, memberId);
    return {
      ...(yield* this.remove(group, memberId)),
      response: { answer: { memberId, memberEpoch: LEFT } },
    };
  }

  private *remove(group: ShareGroup, memberId: string): Steps<Result> {
    const { groupId } = group;
    const edit = new GroupEdit(group);
    edit.write(...memberTombstones('share', groupId, memberId));
    yield* this.epochs.raise(edit, this.surroundings.metadata(), true);
    if (edit.group.isEmpty) edit.write(targetRecord('share', groupId, edit.group.epoch, 0));
    return { records: edit.records, response: undefined };
  }
}

/**
 * Returns the sender of a heartbeat, or a new member if it joins. The previous epoch is accepted, because the answer
 * with the current one may have been lost. Throws `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`.
 */
function memberOf(group: ShareGroup, memberId: string, memberEpoch: number): ShareMember {
  if (memberEpoch === 0) return group.member(memberId) ?? newShareMember(memberId);
  const member = knownMember(group, memberId);
  // Share members own no partition exclusively, so the previous epoch is always safe.
  if (memberEpoch !== member.previousMemberEpoch) fenceMember('share', member, memberEpoch, () => false);
  return member;
}
