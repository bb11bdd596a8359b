import type { Offset } from '../../../../common/base/int64.ts';
import { ConfigResourceType } from '../../../metadata/config-resource.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import { Errors, invalidRequest, KafkaError } from '../../../../common/protocol/errors.ts';
import type {
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse,
} from '../../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { StreamsGroupTopologyDescriptionUpdateRequest } from '../../../../common/protocol/messages/93-streams-group-topology-description-update.ts';
import type { Input } from '../../../../common/protocol/schema.ts';
import {
  type CoordinatorResult,
  type CoordinatorShardContext,
  emptyResult,
  type Steps,
} from '../../runtime/coordinator-shard.ts';
import { sameWithEpochs } from '../assignor/assignment.ts';
import type { GroupRequestContext } from '../common/group-request-context.ts';
import type { GroupsOfType } from '../common/groups-of-type.ts';
import { elapsedMs } from '../modern/elapsed-time.ts';
import { GroupEdit } from '../modern/group-edit.ts';
import { knownMember, namedMember } from '../modern/member-identity.ts';
import { Membership } from '../modern/membership.ts';
import { LEFT, LEFT_FOR_A_WHILE } from '../modern/modern-member.ts';
import { memberTombstones, targetRecord } from '../modern/modern-records.ts';
import type { GroupRecord } from '../records/group-records.ts';
import {
  type ConfiguredTopology,
  HeartbeatStatus,
  type InternalTopic,
  type StatusEntry,
} from './configured-topology.ts';
import { type DescribedStreamsGroup, describeStreamsGroup } from './describe-streams-group.ts';
import { EndpointLists } from './endpoint-partitions.ts';
import { StreamsGroup } from './streams-group.ts';
import {
  type AssignmentConfigs,
  assignmentConfigsOf,
  type StreamsGroupConfig,
  streamsGroupValue,
} from './streams-group-config.ts';
import {
  sameStreamsMetadata,
  sameStreamsProgress,
  type StreamsMember,
  streamsMemberRecord,
  streamsProgressRecord,
} from './streams-member.ts';
import { awayMember, streamsMemberOf } from './streams-member-identity.ts';
import { GroupNotes, StreamsNotes } from './streams-notes.ts';
import { streamsTargetRecords } from './streams-target-assignment.ts';
import { reconcileTasks } from './task-reconciler.ts';
import { type MemberTasks, NO_TASKS, sameTasks, taskIdsOf, taskKeysOf, tasksOf } from './tasks.ts';
import { TopologyChecker } from './topology-checker.ts';
import { DescriptionStatus } from './topology-description.ts';
import { sameTopology, topologyOf } from './topology-record.ts';

type Result<T = void> = CoordinatorResult<T, GroupRecord>;
export type StreamsGroupHeartbeatAnswer = Input<typeof StreamsGroupHeartbeatResponse>;

/** The answer to a heartbeat, and the topics that the broker must create. */
export interface StreamsHeartbeatResult {
  readonly answer: StreamsGroupHeartbeatAnswer;
  /** Internal topics of the application that are missing: to be created with the rights of the member's client. */
  readonly topicsToCreate: readonly InternalTopic[];
}

/** The metadata and configuration that these groups read. */
export interface StreamsGroupSurroundings {
  metadata(): MetadataImage;
  streamsConfig(): StreamsGroupConfig;
}

/** The first version whose clients report those offsets. */
const OFFSETS_MIN_VERSION = 1;
/** The first version that reports missing client tags. */
const TAGS_MIN_VERSION = 1;
/** The first version that asks for a description of the topology. */
const DESCRIPTIONS_MIN_VERSION = 1;
/** How long a member has to send the description before another one is asked, ms. */
const DESCRIPTION_PAUSE_MS = 30_000;

/** The state that the steps of one heartbeat share. */
interface Beat {
  readonly context: GroupRequestContext;
  readonly request: StreamsGroupHeartbeatRequest;
  readonly edit: GroupEdit<StreamsGroup>;
  readonly owned: MemberTasks | null;
  readonly notes: GroupNotes;
  readonly statuses: StatusEntry[];
}

/**
 * The streams group protocol (KIP-1071). Each heartbeat goes through the same steps:
 *
 * 1. Find or create the member.
 * 2. Check the topology against the topics of the cluster.
 * 3. Raise the group epoch if the member, the topics or the configuration have changed.
 * 4. Compute a target assignment for that epoch, at most once per assignment interval. When the first member joins, a
 *    timer postpones this by the initial rebalance delay.
 * 5. Move the member one step towards the target.
 */
export class StreamsGroupManager {
  private readonly context: CoordinatorShardContext<GroupRecord>;
  private readonly groups: GroupsOfType<StreamsGroup>;
  private readonly surroundings: StreamsGroupSurroundings;
  private readonly membership: Membership<StreamsGroup, StreamsMember>;
  private readonly topologies = new TopologyChecker();
  private readonly notes: StreamsNotes;
  private readonly endpoints = new EndpointLists();

  constructor(
    context: CoordinatorShardContext<GroupRecord>,
    groups: GroupsOfType<StreamsGroup>,
    surroundings: StreamsGroupSurroundings,
  ) {
    this.context = context;
    this.notes = new StreamsNotes(bytes => context.registry.grow(bytes));
    this.groups = groups;
    this.surroundings = surroundings;
    this.membership = new Membership(context, groups, {
      metadata: () => surroundings.metadata(),
      config: () => surroundings.streamsConfig(),
      remove: (group, member) => this.remove(group, member),
    });
  }

  /** Gives all members a full session timeout, because the former coordinator's timers are lost. */
  onLoaded(): void {
    for (const group of this.groups.all()) {
      for (const member of group.members) {
        this.membership.scheduleSession(group.groupId, member);
        this.membership.watchRevocation(group.groupId, member);
      }
    }
  }

  // StreamsGroupHeartbeat

  /**
   * Throws `KafkaError`: `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `FENCED_MEMBER_EPOCH`, `FENCED_INSTANCE_ID`,
   * `UNRELEASED_INSTANCE_ID`, `GROUP_MAX_SIZE_REACHED`, `STREAMS_INVALID_TOPOLOGY`, `INVALID_REQUEST`.
   */
  *heartbeat(
    context: GroupRequestContext,
    request: StreamsGroupHeartbeatRequest,
  ): Steps<Result<StreamsHeartbeatResult>> {
    const { groupId, memberId, memberEpoch, instanceId } = request;
    if (memberEpoch === LEFT || memberEpoch === LEFT_FOR_A_WHILE) return this.leave(request);
    const isJoining = memberEpoch === 0;
    const edit = this.open(groupId, isJoining);
    if (isJoining) this.membership.refuseIfFull(edit.group, memberId, instanceId);
    const owned = ownedTasksOf(request);
    // Use temporary notes until the group is written, so that only existing groups have notes.
    const notes = this.groups.find(groupId) !== undefined ? this.notes.of(groupId) : new GroupNotes();
    const beat = { context, request, edit, owned, notes, statuses: [] };
    const formerId = instanceId === null ? undefined : edit.group.staticMember(instanceId)?.memberId;
    const former = streamsMemberOf(edit, memberId, instanceId, memberEpoch, owned);
    if (formerId !== undefined && formerId !== memberId) notes.forgetMember(formerId);
    const isMemberChanged = this.updateMember(beat, former);
    this.membership.admit(edit, memberId);
    const configured = this.updateTopology(beat);
    const configs = this.assignmentConfigs(groupId);
    this.raiseEpoch(beat, configured, configs, isMemberChanged || hasWarmedUp(beat, configs));
    yield* this.assign(beat, configured, configs);
    this.membership.admit(edit, memberId);
    const next = this.reconcile(beat, edit.group.member(memberId)!);
    // The first member of a group gets all its tasks, which is a long step.
    yield;
    this.membership.scheduleSession(groupId, next);
    if (request.shutdownApplication) beat.notes.shutdownRequestedBy ??= memberId;
    const answer = this.answer(beat, former, next, configured, configs);
    const response = { answer, topicsToCreate: configured.topicsToCreate };
    // A target assignment may need several batches.
    return { records: edit.records, atomic: false, response };
  }

  /** Starts an edit of the group. A joining member creates the group, or replaces an empty classic group. */
  private open(groupId: string, isJoining: boolean): GroupEdit<StreamsGroup> {
    const present = this.groups.findAny(groupId);
    if (isJoining && (present === undefined || (present.type === 'classic' && present.isEmpty)))
      return new GroupEdit(StreamsGroup.create(groupId), present?.tombstones());
    if (present === undefined)
      throw new KafkaError(Errors.GROUP_ID_NOT_FOUND, `Streams group ${groupId} not found.`);
    return new GroupEdit(this.groups.get(groupId));
  }

  /** Writes the member's metadata if it has changed. Returns whether that needs a new assignment. */
  private updateMember({ edit, request, context, statuses }: Beat, former: StreamsMember): boolean {
    const { rebalanceTimeoutMs, clientTags, userEndpoint, topology } = request;
    const member: StreamsMember = {
      ...former,
      instanceId: request.instanceId ?? former.instanceId,
      rackId: request.rackId ?? former.rackId,
      rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? former.rebalanceTimeoutMs : rebalanceTimeoutMs,
      topologyEpoch: topology?.epoch ?? former.topologyEpoch,
      clientId: context.clientId,
      clientHost: context.clientHost,
      processId: request.processId ?? former.processId,
      clientTags:
        clientTags === null ? former.clientTags : new Map(clientTags.map(({ key, value }) => [key, value])),
      userEndpoint: request.memberEpoch === 0 ? userEndpoint : (userEndpoint ?? former.userEndpoint),
    };
    const known = edit.group.topology;
    if (known !== undefined && member.topologyEpoch < known.epoch) {
      statuses.push({
        statusCode: HeartbeatStatus.STALE_TOPOLOGY,
        statusDetail: `The member's topology epoch ${member.topologyEpoch} is behind the group's topology epoch ${known.epoch}.`,
      });
    }
    if (edit.group.member(member.memberId) !== undefined && sameStreamsMetadata(former, member)) return false;
    edit.write(streamsMemberRecord(edit.groupId, member));
    // A static member that returns from another address keeps its tasks.
    return request.instanceId === null || !hasSameTasksToDo(former, member);
  }

  /** Stores the topology that the first member sends. Returns the topology, checked against the cluster's topics. */
  private updateTopology({ context, edit, request, owned, notes }: Beat): ConfiguredTopology {
    const { groupId, group } = edit;
    const sent = request.topology && topologyOf(request.topology);
    if (group.topology === undefined) {
      if (sent === null) throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, 'the group has no topology');
      edit.write({ type: 'streams-topology', key: { groupId }, value: sent });
    } else if (sent !== null && sent.epoch >= group.topology.epoch && !sameTopology(sent, group.topology)) {
      throw invalidRequest('Topology updates are not supported yet.');
    }
    const configured = this.topologies.check(edit.group.topology!, this.surroundings.metadata());
    if (configured.problem === undefined && owned !== null) refuseUnknownTasks(owned, configured);
    // Without offsets, the assignor only takes longer to move a task.
    const hasOffsets = request.taskOffsets !== null || request.taskEndOffsets !== null;
    if (hasOffsets && this.context.memory.hasRoomToGrow())
      notes.takeOffsets(request.memberId, request.taskOffsets, request.taskEndOffsets, configured);
    if (context.apiVersion < OFFSETS_MIN_VERSION) notes.withoutOffsets.add(request.memberId);
    return configured;
  }

  /** Begins a new epoch of the group if its members, topology, topics or configuration have changed. */
  private raiseEpoch(
    { edit }: Beat,
    { epoch: topologyEpoch, metadataHash, problem }: ConfiguredTopology,
    { entries }: AssignmentConfigs,
    isMemberChanged: boolean,
  ): void {
    const { groupId, group } = edit;
    const { metadata } = group;
    const validatedTopologyEpoch = problem === undefined ? topologyEpoch : -1;
    const isChanged =
      isMemberChanged ||
      metadataHash !== metadata.metadataHash ||
      validatedTopologyEpoch !== metadata.validatedTopologyEpoch ||
      JSON.stringify(entries) !== JSON.stringify(metadata.lastAssignmentConfigs ?? []);
    if (!isChanged) return;
    edit.write({
      type: 'streams-group',
      key: { groupId },
      value: {
        ...metadata,
        epoch: group.epoch + 1,
        metadataHash,
        validatedTopologyEpoch,
        lastAssignmentConfigs: [...entries],
      },
    });
  }

  /** Computes a target assignment if the group epoch has none and the assignment interval has passed. */
  private *assign(
    { edit, notes, statuses }: Beat,
    configured: ConfiguredTopology,
    configs: AssignmentConfigs,
  ): Steps<void> {
    const { group, groupId, before } = edit;
    const { timer, runtime } = this.context;
    const delayed = (why: string): StatusEntry => ({
      statusCode: HeartbeatStatus.ASSIGNMENT_DELAYED,
      statusDetail: `Assignment delayed due to the configured ${why}.`,
    });
    const key = firstKey(groupId);
    if (before.isEmpty && !timer.isScheduled(key)) {
      const delayMs = this.valueOf(groupId, 'initialRebalanceDelayMs');
      if (delayMs > 0) timer.schedule(key, delayMs, () => this.assignFirst(groupId));
    }
    if (timer.isScheduled(key)) {
      statuses.push(delayed('initial rebalance delay'));
      return;
    }
    if (group.assignmentEpoch >= group.epoch) return;
    const nowMs = () => runtime.clock.wallMs();
    const intervalMs = this.membership.timing(groupId, 'assignmentIntervalMs');
    if (elapsedMs(group.assignmentTimestampMs, nowMs()) < intervalMs) {
      statuses.push(delayed('assignment interval'));
      return;
    }
    yield* edit.writeInSteps(yield* streamsTargetRecords(group, configured, configs, notes, nowMs));
  }

  /** Computes the first target assignment, after the initial rebalance delay. */
  private *assignFirst(groupId: string): Steps<Result> {
    const group = this.groups.find(groupId);
    if (group === undefined || group.isEmpty || group.epoch <= group.assignmentEpoch) return emptyResult();
    if (group.topology === undefined) return emptyResult();
    const records = yield* streamsTargetRecords(
      group,
      this.topologies.check(group.topology, this.surroundings.metadata()),
      this.assignmentConfigs(groupId),
      this.notes.of(groupId),
      () => this.context.runtime.clock.wallMs(),
    );
    return { records, atomic: false, response: undefined };
  }

  private reconcile({ edit, owned }: Beat, member: StreamsMember): StreamsMember {
    const { group, groupId } = edit;
    // During the initial rebalance delay, no member gets tasks.
    const target = this.context.timer.isScheduled(firstKey(groupId))
      ? NO_TASKS
      : (group.target(member.memberId) ?? NO_TASKS);
    const next = reconcileTasks(group, member, { targetEpoch: group.assignmentEpoch, target, owned });
    if (sameStreamsProgress(member, next)) return member;
    edit.write(streamsProgressRecord(groupId, next));
    this.membership.watchRevocation(groupId, next);
    return next;
  }

  private answer(
    beat: Beat,
    former: StreamsMember,
    next: StreamsMember,
    configured: ConfiguredTopology,
    { tags, acceptableRecoveryLag }: AssignmentConfigs,
  ): StreamsGroupHeartbeatAnswer {
    const { edit, request, context, notes, statuses } = beat;
    const { groupId, group } = edit;
    const hasOtherTasks =
      !sameTasks(former.assigned, next.assigned) || !sameWithEpochs(former.activeEpochs, next.activeEpochs);
    const hasOtherEndpoint =
      former.userEndpoint?.host !== next.userEndpoint?.host ||
      former.userEndpoint?.port !== next.userEndpoint?.port;
    if (hasOtherEndpoint || (hasOtherTasks && next.userEndpoint !== null)) notes.endpointEpoch++;
    const knowsEndpoints = notes.endpointEpoch === request.endpointInformationEpoch;
    if (configured.problem !== undefined) statuses.push(configured.problem);
    if (notes.shutdownRequestedBy !== undefined) {
      statuses.push({
        statusCode: HeartbeatStatus.SHUTDOWN_APPLICATION,
        statusDetail: `Streams group member ${notes.shutdownRequestedBy} encountered a fatal error and requested a shutdown for the entire application.`,
      });
    }
    const missingTags = tags.filter(tag => !next.clientTags.has(tag));
    if (context.apiVersion >= TAGS_MIN_VERSION && missingTags.length > 0) {
      statuses.push({
        statusCode: HeartbeatStatus.MISSING_CLIENT_TAGS,
        statusDetail: `Missing required client tags for rack-aware standby assignment: [${missingTags.join(', ')}]. Configure them via 'client.tag.<tagKey>' in your Streams config.`,
      });
    }
    const tellsTasks = request.memberEpoch === 0 || hasOtherTasks;
    return {
      ...(this.wantsDescription(beat) ? { topologyDescriptionRequired: true } : {}),
      memberId: next.memberId,
      memberEpoch: next.memberEpoch,
      heartbeatIntervalMs: this.membership.timing(groupId, 'heartbeatIntervalMs'),
      taskOffsetIntervalMs: this.valueOf(groupId, 'taskOffsetIntervalMs'),
      acceptableRecoveryLag,
      activeTasks: tellsTasks ? taskIdsOf(next.assigned.active) : null,
      standbyTasks: tellsTasks ? taskIdsOf(next.assigned.standby) : null,
      warmupTasks: tellsTasks ? taskIdsOf(next.assigned.warmup) : null,
      endpointInformationEpoch: this.groups.find(groupId) !== undefined ? notes.endpointEpoch : 0,
      partitionsByUserEndpoint: knowsEndpoints
        ? null
        : this.endpoints.of(group.members, configured, this.surroundings.metadata().topics),
      status: statuses,
    };
  }

  // Descriptions

  /** A group and its members. Throws `GROUP_ID_NOT_FOUND`. */
  describe(groupId: string, withDescription: boolean, committedOffset: Offset): DescribedStreamsGroup {
    const group = this.groups.get(groupId, committedOffset);
    const notes = this.notes.find(groupId);
    const described = describeStreamsGroup(group, notes, this.surroundings.metadata().topics);
    if (!withDescription) return described;
    const { description } = notes ?? {};
    return description === undefined || description.epoch !== described.topology?.epoch
      ? { ...described, topologyDescriptionStatus: DescriptionStatus.NOT_STORED }
      : {
          ...described,
          topologyDescriptionStatus: DescriptionStatus.AVAILABLE,
          topologyDescription: description.topology,
        };
  }

  /** Throws `GROUP_ID_NOT_FOUND`, `UNKNOWN_MEMBER_ID`, `INVALID_REQUEST`. */
  updateDescription(request: StreamsGroupTopologyDescriptionUpdateRequest): void {
    const { groupId, memberId, topologyEpoch } = request;
    const { group } = this.open(groupId, false);
    knownMember(group, memberId);
    const epoch = group.topology?.epoch ?? -1;
    if (topologyEpoch !== epoch) {
      throw invalidRequest(
        `Topology epoch ${topologyEpoch} does not match the group's current topology epoch ${epoch}.`,
      );
    }
    this.context.memory.admitNew('the description of a topology');
    this.notes.of(groupId).describe({ epoch, topology: request.topologyDescription });
  }

  /** Whether the member is to send the description of its topology. One member is asked at a time. */
  private wantsDescription({ context, edit, notes, statuses }: Beat): boolean {
    if (context.apiVersion < DESCRIPTIONS_MIN_VERSION || !this.surroundings.streamsConfig().keepsDescriptions)
      return false;
    const nowMs = this.context.runtime.clock.monotonicMs();
    const isStale = statuses.some(({ statusCode }) => statusCode === HeartbeatStatus.STALE_TOPOLOGY);
    if (isStale || notes.description?.epoch === edit.group.topology?.epoch || nowMs < notes.askAgainMs)
      return false;
    notes.askAgainMs = nowMs + DESCRIPTION_PAUSE_MS;
    return true;
  }

  /** Drops the notes of deleted groups. */
  cleanup(): void {
    this.notes.prune(groupId => this.groups.find(groupId) !== undefined);
  }

  // Leaving

  private leave(request: StreamsGroupHeartbeatRequest): Result<StreamsHeartbeatResult> {
    const { groupId, memberId, memberEpoch, instanceId } = request;
    const { group } = this.open(groupId, false);
    const member = namedMember(group, memberId, instanceId);
    if (request.shutdownApplication) this.notes.of(groupId).shutdownRequestedBy ??= memberId;
    const response = { answer: { memberId, memberEpoch, status: [] }, topicsToCreate: [] };
    if (instanceId !== null && memberEpoch === LEFT_FOR_A_WHILE) {
      return { records: [streamsProgressRecord(groupId, awayMember(member))], response };
    }
    return { ...this.remove(group, member), response };
  }

  private remove(group: StreamsGroup, { memberId }: StreamsMember): Result {
    const { groupId, metadata } = group;
    const epoch = group.epoch + 1;
    this.membership.cancelRevocation(groupId, memberId);
    const records: GroupRecord[] = [
      ...memberTombstones('streams', groupId, memberId),
      { type: 'streams-group', key: { groupId }, value: { ...metadata, epoch } },
    ];
    if (group.size === 1) {
      records.push(targetRecord('streams', groupId, epoch, 0));
      this.notes.onEmpty(groupId);
    } else {
      this.notes.of(groupId).forgetMember(memberId);
    }
    return { records, response: undefined };
  }

  // Configuration

  private ownConfig(groupId: string): ReadonlyMap<string, string> {
    return this.surroundings.metadata().configs.values(ConfigResourceType.GROUP, groupId);
  }

  private valueOf(groupId: string, name: Parameters<typeof streamsGroupValue>[1]): number {
    return streamsGroupValue(this.surroundings.streamsConfig(), name, this.ownConfig(groupId));
  }

  private assignmentConfigs(groupId: string): AssignmentConfigs {
    return assignmentConfigsOf(this.surroundings.streamsConfig(), this.ownConfig(groupId));
  }
}

/** The tasks that the member reports as owned, or null. A request has either all three lists or none. */
function ownedTasksOf({
  activeTasks,
  standbyTasks,
  warmupTasks,
}: StreamsGroupHeartbeatRequest): MemberTasks | null {
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return null;
  return { active: tasksOf(activeTasks), standby: tasksOf(standbyTasks), warmup: tasksOf(warmupTasks) };
}

/** Whether a warm-up task of the member is ready to become active, and no new assignment is due anyway. */
function hasWarmedUp(
  { edit: { group }, request: { memberId }, notes }: Beat,
  { acceptableRecoveryLag }: AssignmentConfigs,
): boolean {
  if (group.epoch > group.assignmentEpoch) return false;
  const { warmup } = group.target(memberId) ?? NO_TASKS;
  return [...taskKeysOf(warmup)].some(task => notes.isReady(memberId, task, acceptableRecoveryLag));
}

/** Whether the member's fields that affect the assignment are unchanged. */
function hasSameTasksToDo(former: StreamsMember, member: StreamsMember): boolean {
  const { clientId, clientHost, instanceId, rebalanceTimeoutMs, userEndpoint } = member;
  const same = { ...former, clientId, clientHost, instanceId, rebalanceTimeoutMs, userEndpoint };
  return sameStreamsMetadata(same, member);
}

function refuseUnknownTasks(owned: MemberTasks, { subtopologies }: ConfiguredTopology): void {
  for (const tasks of Object.values(owned)) {
    for (const [subtopologyId, partitions] of tasks) {
      const count = subtopologies?.get(subtopologyId)?.tasks;
      if (count === undefined) {
        throw invalidRequest(`Subtopology ${subtopologyId} does not exist in the topology.`);
      }
      const unknown = partitions.find(partition => partition < 0 || partition >= count);
      if (unknown !== undefined) {
        throw invalidRequest(
          `Task ${unknown} for subtopology ${subtopologyId} is invalid. Number of tasks for this subtopology: ${count}`,
        );
      }
    }
  }
}

const firstKey = (groupId: string): string => `streams-first\0${groupId}`;
