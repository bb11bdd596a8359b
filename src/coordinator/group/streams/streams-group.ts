import type { Int64 } from '../../../base/int64.ts';
import { PersistentMap } from '../../../base/persistent-map.ts';
import { Errors, KafkaError } from '../../../protocol/errors.ts';
import type {
  StreamsGroupMetadataValue,
  StreamsGroupTopologyValue,
} from '../../../protocol/records/group-records.ts';
import { NO_PARTITIONS } from '../assignor/assignment.ts';
import { LEFT, MemberState } from '../consumer/consumer-member.ts';
import type { StreamsGroupRecord } from '../records/streams-group-records.ts';
import {
  newStreamsMember,
  type StreamsMember,
  withStreamsMetadata,
  withStreamsProgress,
} from './streams-member.ts';
import { type MemberTasks, NO_TASKS, TASK_ROLES, taskKeysOf, type TaskRole, tasksOf } from './tasks.ts';

/**
 * The states of a streams group. They follow from its epochs:
 *
 * | state       | when                                                                              |
 * |-------------|-----------------------------------------------------------------------------------|
 * | Empty       | it has no members                                                                 |
 * | NotReady    | topics that its topology needs are missing, or do not have the right partitions   |
 * | Assigning   | the target assignment is of an earlier epoch than the group                       |
 * | Reconciling | a member is not yet in the epoch of the target, or waits for tasks                |
 * | Stable      | every member has what the target gives it                                         |
 */
export type StreamsGroupState = 'Empty' | 'NotReady' | 'Assigning' | 'Reconciling' | 'Stable';

/** What the record of a group says besides its epoch. */
export type StreamsGroupMetadata = Omit<StreamsGroupMetadataValue, 'epoch'>;

interface Fields {
  readonly epoch: number;
  readonly metadata: StreamsGroupMetadata;
  readonly topology: StreamsGroupTopologyValue | undefined;
  readonly assignmentEpoch: number;
  readonly assignmentTimestampMs: Int64;
  readonly members: PersistentMap<string, StreamsMember>;
  readonly targets: PersistentMap<string, MemberTasks>;
  /** Group instance id -> member id. */
  readonly staticMembers: PersistentMap<string, string>;
  /** Key of a task -> the member that processes it, or has not yet given it up. */
  readonly owners: PersistentMap<string, string>;
  /** Role, process and key of a task -> how many members of the process have it in this role. */
  readonly processes: PersistentMap<string, number>;
}

const NEW_GROUP: Fields = {
  epoch: 1,
  metadata: {
    metadataHash: 0,
    validatedTopologyEpoch: -1,
    lastAssignmentConfigs: null,
    storedDescriptionTopologyEpoch: -1,
    failedDescriptionTopologyEpoch: -1,
  },
  topology: undefined,
  assignmentEpoch: 1,
  assignmentTimestampMs: 0,
  members: PersistentMap.empty(),
  targets: PersistentMap.empty(),
  staticMembers: PersistentMap.empty(),
  owners: PersistentMap.empty(),
  processes: PersistentMap.empty(),
};

/**
 * A group of the streams protocol (KIP-1071): a value that changes by records only, like a `ConsumerGroup`. Its members
 * are the threads of a Kafka Streams application. They send the topology of the application; the coordinator divides it
 * into tasks and assigns those.
 */
export class StreamsGroup {
  readonly type = 'streams';
  readonly protocolType = 'streams';
  readonly groupId: string;
  private readonly fields: Fields;
  private knownState: StreamsGroupState | undefined;

  private constructor(groupId: string, fields: Fields) {
    this.groupId = groupId;
    this.fields = fields;
  }

  static create(groupId: string): StreamsGroup {
    return new StreamsGroup(groupId, NEW_GROUP);
  }

  get epoch(): number {
    return this.fields.epoch;
  }

  get metadata(): StreamsGroupMetadata {
    return this.fields.metadata;
  }

  /** `undefined` until the first member has sent it. */
  get topology(): StreamsGroupTopologyValue | undefined {
    return this.fields.topology;
  }

  /** The group epoch that the target assignment is for. */
  get assignmentEpoch(): number {
    return this.fields.assignmentEpoch;
  }

  /** When the target assignment was computed, wall clock, ms; 0 if the next one need not wait. */
  get assignmentTimestampMs(): Int64 {
    return this.fields.assignmentTimestampMs;
  }

  get size(): number {
    return this.fields.members.size;
  }

  get isEmpty(): boolean {
    return this.fields.members.size === 0;
  }

  get members(): IterableIterator<StreamsMember> {
    return this.fields.members.values();
  }

  member(memberId: string): StreamsMember | undefined {
    return this.fields.members.get(memberId);
  }

  staticMember(instanceId: string): StreamsMember | undefined {
    const memberId = this.fields.staticMembers.get(instanceId);
    return memberId === undefined ? undefined : this.fields.members.get(memberId);
  }

  /** The tasks of a member in the target assignment; `undefined` for one that came after it was computed. */
  target(memberId: string): MemberTasks | undefined {
    return this.fields.targets.get(memberId);
  }

  /** The member that processes the task, or has not yet given it up. `task`: as of `taskKey`. */
  ownerOf(task: string): string | undefined {
    return this.fields.owners.get(task);
  }

  /** Whether a member of the process has the task in this role. `task`: as of `taskKey`. */
  isInProcess(role: TaskRole, task: string, processId: string): boolean {
    return this.fields.processes.has(processKey(role, task, processId));
  }

  get state(): StreamsGroupState {
    return (this.knownState ??= this.computeState());
  }

  private computeState(): StreamsGroupState {
    if (this.isEmpty) return 'Empty';
    if (this.topology === undefined || this.topology.epoch !== this.metadata.validatedTopologyEpoch)
      return 'NotReady';
    if (this.epoch > this.assignmentEpoch) return 'Assigning';
    for (const { state, memberEpoch } of this.members) {
      if (state !== MemberState.STABLE || memberEpoch !== this.assignmentEpoch) return 'Reconciling';
    }
    return 'Stable';
  }

  // What others may do

  /** Throws `NON_EMPTY_GROUP`. */
  validateDeleteGroup(): void {
    if (!this.isEmpty) throw new KafkaError(Errors.NON_EMPTY_GROUP);
  }

  /** Which offsets may be deleted is decided for each topic. */
  validateOffsetDelete(): void {}

  /** Whether the application reads the topic, so that its offsets are kept. */
  isSubscribedToTopic(topic: string): boolean {
    return !this.isEmpty && this.subtopologyReading(topic) !== undefined;
  }

  /** The id of the subtopology that reads the topic. */
  subtopologyReading(topic: string): string | undefined {
    return this.topology?.subtopologies.find(
      ({ sourceTopics, repartitionSourceTopics }) =>
        sourceTopics.includes(topic) || repartitionSourceTopics.some(({ name }) => name === topic),
    )?.subtopologyId;
  }

  // Records

  /** The group after `record`, which is one of its own. */
  with(record: StreamsGroupRecord): StreamsGroup {
    switch (record.type) {
      case 'streams-group': {
        if (record.value === null) return StreamsGroup.create(this.groupId);
        const { epoch, ...metadata } = record.value;
        return this.change({ epoch, metadata });
      }
      case 'streams-topology':
        return this.change({ topology: record.value ?? undefined });
      case 'streams-target':
        return this.change({
          assignmentEpoch: record.value?.assignmentEpoch ?? -1,
          assignmentTimestampMs: record.value?.assignmentTimestamp ?? 0,
        });
      case 'streams-member-target': {
        const { targets } = this.fields;
        const { key, value } = record;
        if (value === null) return this.change({ targets: targets.delete(key.memberId) });
        const tasks = {
          active: tasksOf(value.activeTasks),
          standby: tasksOf(value.standbyTasks),
          warmup: tasksOf(value.warmupTasks),
        };
        return this.change({ targets: targets.set(key.memberId, tasks) });
      }
      case 'streams-member': {
        const old = this.member(record.key.memberId);
        if (record.value === null) return old === undefined ? this : this.replaceMember(old, undefined);
        return this.replaceMember(
          old,
          withStreamsMetadata(old ?? newStreamsMember(record.key.memberId), record.value),
        );
      }
      case 'streams-member-assignment': {
        const old = this.member(record.key.memberId);
        if (record.value !== null) {
          const known = old ?? newStreamsMember(record.key.memberId);
          return this.replaceMember(old, withStreamsProgress(known, record.value));
        }
        return old === undefined ? this : this.replaceMember(old, { ...old, ...GONE });
      }
    }
  }

  private change(fields: Partial<Fields>): StreamsGroup {
    return new StreamsGroup(this.groupId, { ...this.fields, ...fields });
  }

  private replaceMember(old: StreamsMember | undefined, member: StreamsMember | undefined): StreamsGroup {
    const { owners, processes } = this.fields;
    const changed = {
      members: this.changedMembers(old, member),
      staticMembers: this.changedStatic(old, member),
    };
    const keepsTasks =
      old?.assigned === member?.assigned &&
      old?.pendingRevocation === member?.pendingRevocation &&
      old?.processId === member?.processId;
    if (keepsTasks) return this.change(changed);
    return this.change({
      ...changed,
      owners: owners.mutate(draft => {
        for (const key of old === undefined ? [] : ownedKeys(old)) {
          // In a compacted log the next owner may stand before the record that gave the task up.
          if (draft.get(key) === old!.memberId) draft.delete(key);
        }
        for (const key of member === undefined ? [] : ownedKeys(member)) draft.set(key, member!.memberId);
      }),
      processes: processes.mutate(draft => {
        for (const key of old === undefined ? [] : heldKeys(old)) {
          const count = draft.get(key) ?? 0;
          if (count > 1) draft.set(key, count - 1);
          else draft.delete(key);
        }
        for (const key of member === undefined ? [] : heldKeys(member))
          draft.set(key, (draft.get(key) ?? 0) + 1);
      }),
    });
  }

  private changedMembers(
    old: StreamsMember | undefined,
    member: StreamsMember | undefined,
  ): Fields['members'] {
    const { members } = this.fields;
    return member === undefined ? members.delete(old!.memberId) : members.set(member.memberId, member);
  }

  private changedStatic(
    old: StreamsMember | undefined,
    member: StreamsMember | undefined,
  ): Fields['staticMembers'] {
    const { staticMembers } = this.fields;
    if (member !== undefined)
      return member.instanceId === null
        ? staticMembers
        : staticMembers.set(member.instanceId, member.memberId);
    const instanceId = old?.instanceId ?? null;
    const isReplaced = instanceId === null || staticMembers.get(instanceId) !== old?.memberId;
    return isReplaced ? staticMembers : staticMembers.delete(instanceId);
  }

  /** What removes the group, in the order in which Kafka expects it. */
  tombstones(): StreamsGroupRecord[] {
    const { groupId } = this;
    const memberIds = [...this.fields.members.keys()];
    const targetIds = new Set([...memberIds, ...this.fields.targets.keys()]);
    return [
      ...memberIds.map(memberId => streamsTombstone('streams-member-assignment', groupId, memberId)),
      ...Array.from(targetIds, memberId => streamsTombstone('streams-member-target', groupId, memberId)),
      { type: 'streams-target', key: { groupId }, value: null },
      ...memberIds.map(memberId => streamsTombstone('streams-member', groupId, memberId)),
      { type: 'streams-topology', key: { groupId }, value: null },
      { type: 'streams-group', key: { groupId }, value: null },
    ];
  }
}

/** A member between the record that takes its tasks and the one that removes it. */
const GONE = {
  memberEpoch: LEFT,
  previousMemberEpoch: LEFT,
  assigned: NO_TASKS,
  activeEpochs: NO_PARTITIONS,
  pendingRevocation: NO_TASKS,
  revokedEpochs: NO_PARTITIONS,
} as const;

const processKey = (role: TaskRole, task: string, processId: string): string =>
  `${role}\0${processId}\0${task}`;

function* ownedKeys({ assigned, pendingRevocation }: StreamsMember): IterableIterator<string> {
  yield* taskKeysOf(assigned.active);
  yield* taskKeysOf(pendingRevocation.active);
}

function* heldKeys({ assigned, pendingRevocation, processId }: StreamsMember): IterableIterator<string> {
  for (const tasks of [assigned, pendingRevocation]) {
    for (const role of TASK_ROLES)
      for (const task of taskKeysOf(tasks[role])) yield processKey(role, task, processId);
  }
}

/** What removes one of the records that a group has for each member. */
export function streamsTombstone(
  type: 'streams-member' | 'streams-member-target' | 'streams-member-assignment',
  groupId: string,
  memberId: string,
): StreamsGroupRecord {
  return { type, key: { groupId, memberId }, value: null };
}
