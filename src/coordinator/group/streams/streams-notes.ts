import { type Int64, INT64_MAX } from '../../../base/int64.ts';
import { Errors, KafkaError } from '../../../protocol/errors.ts';
import type { StreamsGroupHeartbeatRequest } from '../../../protocol/messages/88-streams-group-heartbeat.ts';
import type { ConfiguredTopology } from './configured-topology.ts';
import { taskKey } from './tasks.ts';
import type { TopologyDescription } from './topology-description.ts';

type ReportedOffsets = StreamsGroupHeartbeatRequest['taskOffsets'];

/** What a coordinator knows of a group besides its records: it is lost with the coordinator, and told again. */
export class GroupNotes {
  /** The member that has asked for the end of the whole application. */
  shutdownRequestedBy: string | undefined;
  /** Rises when the tasks of a member with an endpoint for interactive queries change. */
  endpointEpoch = -1;
  /** How far members have the state of tasks, by member id and task key. */
  readonly taskOffsets = new Map<string, ReadonlyMap<string, Int64>>();
  /** The ends of the changelogs, as members have seen them. */
  readonly taskEndOffsets = new Map<string, ReadonlyMap<string, Int64>>();
  /** Members whose clients are too old to report offsets. */
  readonly withoutOffsets = new Set<string>();
  /** What the application looks like, as a member has described it; and the epoch of that topology. */
  description: { readonly epoch: number; readonly topology: TopologyDescription } | undefined;
  /** When members may be asked for the description again, wall clock, ms. */
  askAgainMs = 0;

  /** Takes what a member reports; null says nothing new. Throws `INVALID_REQUEST` for a task that is there twice. */
  takeOffsets(
    memberId: string,
    offsets: ReportedOffsets,
    endOffsets: ReportedOffsets,
    configured: ConfiguredTopology,
  ): void {
    if (offsets !== null) this.taskOffsets.set(memberId, byTask(offsets, configured));
    if (endOffsets !== null) this.taskEndOffsets.set(memberId, byTask(endOffsets, configured));
  }

  /** Whether the member is at most `lag` records behind with the state of a task, or will never tell. */
  isReady(memberId: string, task: string, lag: number): boolean {
    if (this.withoutOffsets.has(memberId)) return true;
    // Clients report the largest number for what they do not know.
    const offset = this.taskOffsets.get(memberId)?.get(task) ?? 0;
    const end = this.taskEndOffsets.get(memberId)?.get(task) ?? INT64_MAX;
    return offset < INT64_MAX && end < INT64_MAX && Number(end) - Number(offset) <= lag;
  }

  forgetMember(memberId: string): void {
    this.withoutOffsets.delete(memberId);
    this.taskOffsets.delete(memberId);
    this.taskEndOffsets.delete(memberId);
  }
}

/** Only of tasks that there are, so that a member cannot fill the memory. */
function byTask(
  offsets: NonNullable<ReportedOffsets>,
  { subtopologies }: ConfiguredTopology,
): ReadonlyMap<string, Int64> {
  const known = new Map<string, Int64>();
  for (const { subtopologyId, partition, offset } of offsets) {
    const key = taskKey(subtopologyId, partition);
    if (known.has(key)) {
      throw new KafkaError(
        Errors.INVALID_REQUEST,
        `Task offsets contain a duplicate entry for subtopology ${subtopologyId} and partition ${partition}.`,
      );
    }
    if (partition >= 0 && partition < (subtopologies?.get(subtopologyId)?.tasks ?? 0)) known.set(key, offset);
  }
  return known;
}

/** The notes of all groups that have members, and of others that have a description. */
export class StreamsNotes {
  private readonly groups = new Map<string, GroupNotes>();

  find(groupId: string): GroupNotes | undefined {
    return this.groups.get(groupId);
  }

  of(groupId: string): GroupNotes {
    let notes = this.groups.get(groupId);
    if (notes === undefined) this.groups.set(groupId, (notes = new GroupNotes()));
    return notes;
  }

  /** The last member has left the group. */
  onEmpty(groupId: string): void {
    const description = this.groups.get(groupId)?.description;
    this.groups.delete(groupId);
    if (description !== undefined) this.of(groupId).description = description;
  }

  /** Forgets the groups that are gone. */
  prune(exists: (groupId: string) => boolean): void {
    for (const groupId of this.groups.keys()) if (!exists(groupId)) this.groups.delete(groupId);
  }
}
