import { PersistentMap } from '../../../../common/base/collections/persistent-map.ts';
import type {
  StreamsGroupMetadataValue,
  StreamsGroupTopologyValue,
} from '../../../../common/protocol/records/group-records.ts';
import { NO_PARTITIONS } from '../assignor/assignment.ts';
import {
  ModernGroup,
  type ModernGroupFields,
  newGroupFields,
  reconciliationState,
} from '../modern/modern-group.ts';
import { LEFT } from '../modern/modern-member.ts';
import type { StreamsGroupRecord } from '../records/group-records.ts';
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

/** The fields of the group's record besides its epoch. */
export type StreamsGroupMetadata = Omit<StreamsGroupMetadataValue, 'epoch'>;

interface Fields extends ModernGroupFields<StreamsMember, MemberTasks> {
  readonly metadata: StreamsGroupMetadata;
  readonly topology: StreamsGroupTopologyValue | undefined;
  /** Task key -> the member that runs the task or is still revoking it. */
  readonly owners: PersistentMap<string, string>;
  /** Role, process and key of a task -> how many members of the process have it in this role. */
  readonly processes: PersistentMap<string, number>;
}

/** The memory of the entries for one task of a member, without its ids. */
const TASK_BYTES = 280;

const NEW_GROUP: Fields = {
  ...newGroupFields(),
  metadata: {
    metadataHash: 0,
    validatedTopologyEpoch: -1,
    lastAssignmentConfigs: null,
    storedDescriptionTopologyEpoch: -1,
    failedDescriptionTopologyEpoch: -1,
  },
  topology: undefined,

  owners: PersistentMap.empty(),
  processes: PersistentMap.empty(),
};

/**
 * A group of the streams protocol (KIP-1071). Its members are the threads of a Kafka Streams application. They send the
 * application's topology, which the coordinator divides into tasks.
 */
export class StreamsGroup extends ModernGroup<StreamsMember, MemberTasks, Fields> {
  readonly type = 'streams';
  readonly protocolType = 'streams';
  private knownState: StreamsGroupState | undefined;

  static create(groupId: string): StreamsGroup {
    return new StreamsGroup(groupId, NEW_GROUP);
  }

  get metadata(): StreamsGroupMetadata {
    return this.fields.metadata;
  }

  /** `undefined` until the first member has sent it. */
  get topology(): StreamsGroupTopologyValue | undefined {
    return this.fields.topology;
  }

  /** The member that runs the task or is still revoking it. `task` is a `taskKey`. */
  ownerOf(task: string): string | undefined {
    return this.fields.owners.get(task);
  }

  /** Whether a member of the process has the task in this role. `task` is a `taskKey`. */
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
    return reconciliationState(this);
  }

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

  /** Returns the group after `record`, which must have this group's id. */
  with(record: StreamsGroupRecord): StreamsGroup {
    switch (record.type) {
      case 'streams-group': {
        if (record.value === null) return StreamsGroup.create(this.groupId);
        const { epoch, ...metadata } = record.value;
        return this.change({ epoch, metadata });
      }
      case 'streams-topology':
        return this.change({
          topology: record.value ?? undefined,
          bytes: this.bytesAfter(this.topology, record.value),
        });
      case 'streams-target':
        return this.withTargetEpoch(record.value);
      case 'streams-member-target': {
        const { key, value } = record;
        if (value === null) return this.withTarget(key.memberId, null);
        const tasks = {
          active: tasksOf(value.activeTasks),
          standby: tasksOf(value.standbyTasks),
          warmup: tasksOf(value.warmupTasks),
        };
        return this.withTarget(key.memberId, tasks);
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

  private replaceMember(old: StreamsMember | undefined, member: StreamsMember | undefined): StreamsGroup {
    const { owners, processes } = this.fields;
    const changed = this.membersAfter(old, member);
    const keepsTasks =
      old?.assigned === member?.assigned &&
      old?.pendingRevocation === member?.pendingRevocation &&
      old?.processId === member?.processId;
    if (keepsTasks) return this.change(changed);
    return this.change({
      ...changed,
      bytes: changed.bytes + indexBytesOf(member) - indexBytesOf(old),
      owners: owners.mutate(draft => {
        for (const key of old === undefined ? [] : ownedKeys(old)) {
          // In a compacted log, the new owner's record can come before the record in which the old owner revokes.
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

  protected ownTombstones(): StreamsGroupRecord[] {
    return [{ type: 'streams-topology', key: { groupId: this.groupId }, value: null }];
  }
}

/** A member's fields after the tombstone of its assignment, and before the tombstone of the member. */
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

/** The memory of a member's entries in `owners` and `processes`. */
function indexBytesOf(member: StreamsMember | undefined): number {
  let bytes = 0;
  for (const tasks of member === undefined ? [] : [member.assigned, member.pendingRevocation]) {
    for (const role of TASK_ROLES) {
      for (const [subtopologyId, { length }] of tasks[role])
        bytes += length * (TASK_BYTES + 2 * subtopologyId.length + member!.processId.length);
    }
  }
  return bytes;
}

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
