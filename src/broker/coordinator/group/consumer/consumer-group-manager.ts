import { sameList } from '../../../../common/base/collections/lists.ts';
import type { Offset } from '../../../../common/base/int64.ts';
import { randomUuidString } from '../../../../common/base/uuid.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { Errors } from '../../../../common/protocol/errors.ts';
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
} from '../../../../common/protocol/messages/68-consumer-group-heartbeat.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
  type Steps,
} from '../../runtime/coordinator-shard.ts';
import {
  NO_ASSIGNMENT,
  partitionsOf,
  sameWithEpochs,
  type TopicPartitions,
  topicPartitionsOf,
  withoutEpochs,
} from '../assignor/assignment.ts';
import type { ClassicGroup } from '../classic/classic-group.ts';
import type { ClassicGroups } from '../classic/classic-groups.ts';
import { logGroupCause, memberFields } from '../common/group-causes.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import type { GroupsOfType } from '../common/groups-of-type.ts';
import { elapsedMs } from '../modern/elapsed-time.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { GroupEpochs } from '../modern/group-epochs.ts';
import { namedMember } from '../modern/member-identity.ts';
import { Membership } from '../modern/membership.ts';
import { LEFT, LEFT_FOR_A_WHILE, MemberState } from '../modern/modern-member.ts';
import { memberTombstones, targetRecord } from '../modern/modern-records.ts';
import { topicIdsOf } from '../modern/target-assignment.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { ConsumerGroup, patternTombstone, type ResolvedPattern } from './consumer-group.ts';
import type { ConsumerGroupConfig } from './consumer-group-config.ts';
import {
  type ConsumerMember,
  memberRecord,
  progressRecord,
  sameMetadata,
  sameProgress,
} from './consumer-member.ts';
import { consumerMemberOf } from './consumer-member-identity.ts';
import { CONSUMER_ASSIGNORS, memberTargetRecords, preferredAssignor } from './consumer-target-assignment.ts';
import { downgradeRecords, isDowngradeDue, upgradedGroup } from './group-migration.ts';
import { reconcile, type ReconcileInput } from './member-reconciler.ts';
import { resolvePatterns, topicPattern } from './topic-patterns.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
export type ConsumerGroupHeartbeatAnswer = Input<typeof ConsumerGroupHeartbeatResponse>;

/** The sender of a heartbeat. */
export interface ConsumerRequestContext extends GroupRequestContext {
  /** Whether the client may describe a topic that its pattern matches. Absent if it may describe all topics. */
  readonly mayDescribe?: ((topic: string) => boolean) | undefined;
}

/** The manager that takes over a consumer group when it is downgraded to a classic group. */
export interface ClassicSuccessor {
  /** The maximum number of members of a classic group. */
  readonly maxSize: number;
  /** Takes over the downgraded group. `rebalances` is true if its assignment is out of date. */
  takeOver(groupId: string, rebalances: boolean): Result;
}

/** The metadata and configuration that these groups read. */
export interface ConsumerGroupSurroundings {
  metadata(): MetadataImage;
  config(): ConsumerGroupConfig;
  /** The metadata offset at which the newest topic was created. Patterns resolved before it are resolved again. */
  newestTopicVersion(): Offset;
}

/** The minimum time between two resolutions of a group's patterns, ms. */
const PATTERN_PAUSE_MS = 10_000;
/** This many members and partitions add 1 ms to the minimum time between two assignments of a group. */
const ASSIGNED_PER_MS = 50;

/** A member before and after its request, with the partitions that it reports as owned. */
interface Subscriber {
  readonly former: ConsumerMember;
  readonly member: ConsumerMember;
  readonly owned: TopicPartitions | null;
}

/**
 * The consumer group protocol (KIP-848). Each heartbeat goes through the same steps:
 *
 * 1. Find or create the member.
 * 2. Raise the group epoch if a subscription or a subscribed topic has changed.
 * 3. Compute a target assignment for that epoch, at most once per assignment interval.
 * 4. Move the member one step towards the target.
 */
export class ConsumerGroupManager {
  readonly membership: Membership<ConsumerGroup, ConsumerMember>;
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: GroupsOfType<ConsumerGroup>;
  private readonly classicGroups: ClassicGroups;
  private readonly surroundings: ConsumerGroupSurroundings;
  private readonly successor: ClassicSuccessor;
  private readonly epochs = new GroupEpochs();
  /** The groups whose patterns are being resolved. */
  private readonly resolving = new Set<string>();
  /** By group, the epoch that members reach only after they have revoked all partitions. See {@link revokeAll}. */
  private readonly revokingEpochs = new Map<string, number>();
  private isActive = true;

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: { readonly consumer: GroupsOfType<ConsumerGroup>; readonly classic: ClassicGroups },
    surroundings: ConsumerGroupSurroundings,
    successor: ClassicSuccessor,
  ) {
    this.context = context;
    this.groups = groups.consumer;
    this.classicGroups = groups.classic;
    this.surroundings = surroundings;
    this.successor = successor;
    this.membership = new Membership(context, groups.consumer, {
      metadata: () => surroundings.metadata(),
      config: () => surroundings.config(),
      remove: (group, member) => this.remove(group, [member]),
      ownSessionTimeoutMs: ({ classic }) => classic?.sessionTimeoutMs,
    });
  }

  /** Gives all members a full session timeout, because the former coordinator's timers are lost. */
  onLoaded(): void {
    for (const group of this.groups.all()) {
      for (const member of group.members) {
        this.membership.scheduleSession(group.groupId, member);
        this.watchRevocation(group.groupId, member);
      }
    }
  }

  onUnloaded(): void {
    this.isActive = false;
  }

  // ConsumerGroupHeartbeat

  /**
   * Throws `KafkaError`: `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`,
   * `UNRELEASED_INSTANCE_ID`, `GROUP_MAX_SIZE_REACHED`, `INVALID_REGULAR_EXPRESSION`.
   */
  *heartbeat(
    context: ConsumerRequestContext,
    request: ConsumerGroupHeartbeatRequest,
  ): Steps<Result<ConsumerGroupHeartbeatAnswer>> {
    const { groupId, memberEpoch, instanceId, topicPartitions: owned } = request;
    if (memberEpoch === LEFT || memberEpoch === LEFT_FOR_A_WHILE) return yield* this.leave(request);
    const upgraded = this.classicGroups.find(groupId);
    const edit = this.open(groupId, memberEpoch === 0);
    const memberId =
      request.memberId === ''
        ? randomUuidString(size => this.context.runtime.random.bytes(size))
        : request.memberId;
    this.membership.refuseIfFull(edit.group, memberId, instanceId);
    const former = consumerMemberOf(edit, memberId, instanceId, memberEpoch, owned);
    const topics = request.subscribedTopicNames;
    const member: ConsumerMember = {
      ...former,
      instanceId: instanceId ?? former.instanceId,
      rackId: request.rackId ?? former.rackId,
      rebalanceTimeoutMs:
        request.rebalanceTimeoutMs === -1 ? former.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
      serverAssignor: request.serverAssignor ?? former.serverAssignor,
      subscribedTopics: topics === null ? former.subscribedTopics : [...new Set(topics)].sort(),
      subscribedPattern: request.subscribedTopicRegex ?? former.subscribedPattern,
      clientId: context.clientId,
      clientHost: context.clientHost,
      classic: null,
    };
    const next = yield* this.update(edit, context, { former, member, owned });
    this.membership.scheduleSession(groupId, next);
    const isFullRequest =
      request.rebalanceTimeoutMs !== -1 &&
      (topics !== null || request.subscribedTopicRegex !== null) &&
      owned !== null;
    const tellsAssignment =
      memberEpoch === 0 || isFullRequest || !sameWithEpochs(former.assigned, next.assigned);
    return {
      records: edit.records,
      // A target assignment may need several batches. A classic group must be replaced as a whole.
      atomic: upgraded?.isEmpty === false,
      onCompleted: code => {
        if (code === undefined && upgraded !== undefined) this.takeOver(upgraded);
      },
      response: {
        memberId,
        memberEpoch: next.memberEpoch,
        heartbeatIntervalMs: this.membership.timing(groupId, 'heartbeatIntervalMs'),
        assignment: tellsAssignment
          ? { topicPartitions: topicPartitionsOf(partitionsOf(next.assigned)) }
          : null,
      },
    };
  }

  /** After an upgrade: tells waiting classic members to join again, and starts their session timers. */
  private takeOver(classic: ClassicGroup): void {
    classic.completeAllJoins(Errors.REBALANCE_IN_PROGRESS);
    classic.completeAllSyncs(Errors.REBALANCE_IN_PROGRESS);
    const group = this.groups.find(classic.groupId);
    if (group === undefined) return;
    for (const member of group.members)
      if (member.classic !== null) this.membership.scheduleSession(group.groupId, member);
  }

  /**
   * Returns the records that downgrade the group to a classic one, if only classic members remain after `leaving` have
   * left. Otherwise returns `undefined`.
   */
  downgrade(group: ConsumerGroup, leaving: ReadonlySet<string>): readonly GroupRecord[] | undefined {
    const { metadata, config } = this.surroundings;
    if (!isDowngradeDue(group, leaving, config(), this.successor.maxSize)) return undefined;
    const { groupId } = group;
    const rebalances = leaving.size > 0 || group.assignmentEpoch < group.epoch;
    // The timer fires after the records are replayed, when the classic group exists.
    this.context.timer.schedule(`consumer-downgrade\0${groupId}`, 0, () =>
      this.successor.takeOver(groupId, rebalances),
    );
    return downgradeRecords(group, leaving, metadata().topics, () => this.context.runtime.clock.wallMs());
  }

  /** Starts an edit of the group. A joining member creates the group, or converts a classic group with that id. */
  private open(groupId: string, isJoining: boolean): GroupEdit<ConsumerGroup> {
    if (!isJoining) return new GroupEdit(this.groups.get(groupId));
    const classic = this.classicGroups.find(groupId);
    if (classic === undefined)
      return new GroupEdit(this.groups.getUnlessFree(groupId) ?? ConsumerGroup.create(groupId));
    if (classic.isEmpty) return new GroupEdit(ConsumerGroup.create(groupId), classic.tombstones());
    return upgradedGroup(classic, this.surroundings.config(), this.surroundings.metadata().topics);
  }

  /** Runs the steps of a heartbeat that are the same for both protocols. Returns the updated member. */
  *update(
    edit: GroupEdit<ConsumerGroup>,
    context: ConsumerRequestContext,
    subscriber: Subscriber,
  ): Steps<ConsumerMember> {
    const { former, member, owned } = subscriber;
    const { groupId, before } = edit;
    const { assignors } = this.surroundings.config();
    const namesDiffer = !sameList(former.subscribedTopics, member.subscribedTopics);
    const patternDiffers = former.subscribedPattern !== member.subscribedPattern;
    if (
      patternDiffers &&
      member.subscribedPattern !== '' &&
      !before.subscriptions.patterns.has(member.subscribedPattern)
    )
      topicPattern(member.subscribedPattern);
    const known = edit.group.member(member.memberId);
    if (known === undefined) {
      logGroupCause(this.context.logger, groupId, 'a member joins its group', memberFields(member), 'debug');
    }
    if (known === undefined || !sameMetadata(known, member)) edit.write(memberRecord(groupId, member));
    if (patternDiffers) removeUnusedPatterns(edit, [former.subscribedPattern]);
    this.membership.admit(edit, member.memberId);
    this.resolvePatterns(edit.group, context);
    // An unresolved pattern does not raise the epoch yet. That happens when it is resolved.
    const patternCounts =
      patternDiffers &&
      (member.subscribedPattern === '' || edit.group.resolvedPattern(member.subscribedPattern) !== undefined);
    const assignorDiffers =
      former.serverAssignor !== member.serverAssignor &&
      preferredAssignor(before, assignors[0]!) !== preferredAssignor(edit.group, assignors[0]!);
    yield* this.updateTarget(edit, namesDiffer || patternCounts || assignorDiffers);
    this.membership.admit(edit, member.memberId);
    return this.reconcile(edit, edit.group.member(member.memberId)!, namesDiffer || patternDiffers, owned);
  }

  /** Updates the group epoch and the target assignment. `isChanged`: a subscription or the assignor has changed. */
  *updateTarget(edit: GroupEdit<ConsumerGroup>, isChanged: boolean): Steps<void> {
    yield* this.raiseEpoch(edit, isChanged);
    yield* this.assign(edit);
  }

  /** Raises the group epoch if `isChanged`, or if the subscribed topics have changed. */
  private *raiseEpoch(edit: GroupEdit<ConsumerGroup>, isChanged: boolean): Steps<void> {
    yield* this.epochs.raise(edit, this.surroundings.metadata(), isChanged);
    if (edit.group.hasPartitionMetadata)
      edit.write({ type: 'consumer-partitions', key: { groupId: edit.groupId }, value: null });
  }

  /** Computes a target assignment if the group epoch has none and the assignment interval has passed. */
  private *assign(edit: GroupEdit<ConsumerGroup>): Steps<void> {
    const { group, groupId } = edit;
    if (group.assignmentEpoch >= group.epoch) return;
    const { clock } = this.context.runtime;
    const intervalMs = this.membership.timing(groupId, 'assignmentIntervalMs');
    const { topics } = this.surroundings.metadata();
    if (
      elapsedMs(group.assignmentTimestampMs, clock.wallMs()) <
      Math.max(intervalMs, leastIntervalMs(group, topics))
    )
      return;
    const { assignors } = this.surroundings.config();
    const name = preferredAssignor(group, assignors[0]!);
    const assignor = CONSUMER_ASSIGNORS.get(name) ?? CONSUMER_ASSIGNORS.get(assignors[0]!)!;
    const records = yield* memberTargetRecords(group, assignor, this.surroundings.metadata());
    yield* edit.writeInSteps(records);
    // The interval counts from the end, so that a long assignment is not followed by the next one at once.
    edit.write(targetRecord('consumer', groupId, group.epoch, clock.wallMs()));
    logGroupCause(this.context.logger, groupId, 'a group has a new assignment', {
      epoch: group.epoch,
      assignor: name,
      members: group.size,
      changedFor: records.map(({ key }) => key.memberId),
    });
  }

  private reconcile(
    edit: GroupEdit<ConsumerGroup>,
    member: ConsumerMember,
    hasSubscriptionChanged: boolean,
    owned: TopicPartitions | null,
  ): ConsumerMember {
    const { group, groupId } = edit;
    const isReconciled = member.state === MemberState.STABLE && member.memberEpoch === group.assignmentEpoch;
    if (isReconciled && !hasSubscriptionChanged) return member;
    const input = {
      targetEpoch: group.assignmentEpoch,
      target: group.target(member.memberId) ?? NO_ASSIGNMENT,
      hasSubscriptionChanged,
      subscribedTopicIds: topicIdsOf(group.topicsOf(member), this.surroundings.metadata().topics),
      owned,
    };
    const next = this.forcedRevocation(group, member, input) ?? reconcile(group, member, input);
    if (sameProgress(member, next)) return member;
    edit.write(progressRecord(groupId, next));
    this.watchRevocation(groupId, next);
    return next;
  }

  /**
   * Starts a rebalance in which each member revokes all of its partitions before it gets its target. For tests: the
   * assignors are sticky, so members would not notice a new epoch alone. The next coordinator knows only the epoch.
   */
  *revokeAll(group: ConsumerGroup): Steps<Result> {
    const edit = new GroupEdit(group);
    yield* this.raiseEpoch(edit, true);
    this.revokingEpochs.set(group.groupId, edit.group.epoch);
    return { records: edit.records, response: undefined };
  }

  /** The member's next step if {@link revokeAll} still takes partitions from it. */
  private forcedRevocation(
    group: ConsumerGroup,
    member: ConsumerMember,
    input: ReconcileInput,
  ): ConsumerMember | undefined {
    const epoch = this.revokingEpochs.get(group.groupId);
    if (epoch === undefined || member.memberEpoch >= epoch || input.targetEpoch < epoch) return undefined;
    const next = reconcile(group, member, { ...input, target: NO_ASSIGNMENT });
    return next.state === MemberState.UNREVOKED ? next : undefined;
  }

  // Patterns

  /** Resolves a group's patterns if one is new, if there are new topics, or if the refresh interval has passed. */
  private resolvePatterns(group: ConsumerGroup, context: ConsumerRequestContext): void {
    const { groupId, subscriptions, resolvedPatterns } = group;
    if (subscriptions.patterns.size === 0 || this.resolving.has(groupId)) return;
    const { runtime, logger, timer } = this.context;
    const [last] = resolvedPatterns.values();
    const ageMs = elapsedMs(last?.timestampMs ?? 0, runtime.clock.wallMs());
    if (ageMs <= PATTERN_PAUSE_MS) return;
    const isDue =
      subscriptions.patterns.size !== resolvedPatterns.size ||
      last!.version < this.surroundings.newestTopicVersion() ||
      ageMs > this.surroundings.config().patternRefreshIntervalMs;
    if (!isDue || !this.context.memory.hasRoomToGrow()) return;
    this.resolving.add(groupId);
    const patterns = [...subscriptions.patterns.keys()];
    void resolvePatterns(runtime, logger, patterns, this.surroundings.metadata(), context.mayDescribe).then(
      resolved => {
        this.resolving.delete(groupId);
        if (!this.isActive) return;
        timer.run(`consumer-patterns\0${groupId}`, () => this.storePatterns(groupId, resolved));
      },
    );
  }

  private *storePatterns(groupId: string, resolved: ReadonlyMap<string, ResolvedPattern>): Steps<Result> {
    const group = this.groups.find(groupId);
    if (group === undefined) return emptyResult();
    const edit = new GroupEdit(group);
    let isChanged = false;
    for (const [regularExpression, { topics, version, timestampMs }] of resolved) {
      if (!group.subscriptions.patterns.has(regularExpression)) continue;
      isChanged ||= !sameList(group.resolvedPattern(regularExpression)?.topics ?? [], topics);
      edit.write({
        type: 'consumer-pattern',
        key: { groupId, regularExpression },
        value: { topics: [...topics], version, timestamp: timestampMs },
      });
    }
    yield* this.raiseEpoch(edit, isChanged);
    return { records: edit.records, response: undefined };
  }

  // Leaving

  private *leave(request: ConsumerGroupHeartbeatRequest): Steps<Result<ConsumerGroupHeartbeatAnswer>> {
    const { groupId, memberId, memberEpoch, instanceId } = request;
    const { group } = this.open(groupId, false);
    const member = namedMember(group, memberId, instanceId);
    const response = { memberId, memberEpoch };
    if (instanceId !== null && memberEpoch === LEFT_FOR_A_WHILE) {
      // The static member keeps its partitions until it returns or its session ends.
      this.logLeaving(groupId, member, 'it may come back and keeps its partitions until its session ends');
      const away = {
        ...member,
        memberEpoch,
        pendingRevocation: new Map(),
        assigned: withoutEpochs(member.assigned),
      };
      return { records: [progressRecord(groupId, away)], response };
    }
    this.logLeaving(groupId, member);
    return { ...(yield* this.remove(group, [member])), response };
  }

  private logLeaving(groupId: string, member: ConsumerMember, note?: string): void {
    const fields = { ...memberFields(member), note };
    logGroupCause(this.context.logger, groupId, 'a member leaves its group', fields, 'debug');
  }

  /** Removes members from a group, with the patterns that no other member uses. */
  *remove(group: ConsumerGroup, members: readonly ConsumerMember[]): Steps<Result> {
    const { groupId } = group;
    const edit = new GroupEdit(group);
    for (const { memberId } of members) this.membership.cancelRevocation(groupId, memberId);
    const downgrade = this.downgrade(group, new Set(members.map(({ memberId }) => memberId)));
    if (downgrade !== undefined) return { records: downgrade, response: undefined };
    for (const { memberId } of members)
      yield* edit.writeInSteps(memberTombstones('consumer', groupId, memberId));
    removeUnusedPatterns(
      edit,
      members.map(({ subscribedPattern }) => subscribedPattern),
    );
    yield* this.raiseEpoch(edit, true);
    if (edit.group.isEmpty) edit.write(targetRecord('consumer', groupId, edit.group.epoch, 0));
    return { records: edit.records, response: undefined };
  }

  private watchRevocation(groupId: string, member: ConsumerMember): void {
    // A member of the classic protocol has a join timer instead.
    if (member.classic === null) this.membership.watchRevocation(groupId, member);
    else this.membership.cancelRevocation(groupId, member.memberId);
  }
}

/**
 * The minimum time between two assignments of a group regardless of the configuration, ms. If many members join a large
 * group at once, an assignment for each would hold up the event loop, and only the last one would be used.
 */
function leastIntervalMs({ size, subscriptions }: ConsumerGroup, topics: MetadataImage['topics']): number {
  let total = size;
  for (const { partitions } of subscriptions.topicsIn(topics)) total += partitions.length;
  return Math.floor(total / ASSIGNED_PER_MS);
}

/** Writes tombstones for the `patterns` that no member subscribes to any more. */
function removeUnusedPatterns(edit: GroupEdit<ConsumerGroup>, patterns: readonly string[]): void {
  for (const pattern of new Set(patterns)) {
    if (pattern !== '' && !edit.group.subscriptions.patterns.has(pattern))
      edit.write(patternTombstone(edit.groupId, pattern));
  }
}
