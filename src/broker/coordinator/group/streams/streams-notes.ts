import { type Int64, INT64_MAX } from '../../../../common/base/int64.ts';
import { invalidRequest } from '../../../../common/protocol/errors.ts';
import type { StreamsGroupHeartbeatRequest } from '../../../../common/protocol/messages/88-streams-group-heartbeat.ts';
import type { ConfiguredTopology } from './configured-topology.ts';
import { taskKey } from './tasks.ts';
import type { TopologyDescription } from './topology-description.ts';
import { heapBytesOf } from '../../../../common/base/heap-bytes.ts';

type ReportedOffsets = StreamsGroupHeartbeatRequest['taskOffsets'];

/** The state of a streams group that is only in memory. Members report it again to the next coordinator. */
export class GroupNotes {
  /** The member that has requested the shutdown of the whole application. */
  shutdownRequestedBy: string | undefined;
  /** Rises when the tasks of a member with an endpoint for interactive queries change. */
  endpointEpoch = -1;
  /** The changelog offsets that members have reported for their tasks, by member id and task key. */
  readonly taskOffsets = new Map<string, ReadonlyMap<string, Int64>>();
  /** The end offsets of the changelogs, as members have reported them. */
  readonly taskEndOffsets = new Map<string, ReadonlyMap<string, Int64>>();
  /** Members whose clients are too old to report offsets. */
  readonly withoutOffsets = new Set<string>();
  /** A member's description of the topology, with the epoch of that topology. */
  description: { readonly epoch: number; readonly topology: TopologyDescription } | undefined;
  /** When a member may be asked for the description again; monotonic, ms. */
  askAgainMs = 0;
  /** The memory of the offsets and of the description. */
  heapBytes = 0;
  private readonly onResize: ((bytes: number) => void) | undefined;

  constructor(onResize?: (bytes: number) => void) {
    this.onResize = onResize;
  }

  describe(description: GroupNotes['description']): void {
    this.grow(heapBytesOf(description) - heapBytesOf(this.description));
    this.description = description;
  }

  private grow(bytes: number): void {
    this.heapBytes += bytes;
    this.onResize?.(bytes);
  }

  private replace(
    byMember: GroupNotes['taskOffsets'],
    memberId: string,
    offsets?: ReadonlyMap<string, Int64>,
  ): void {
    this.grow(heapBytesOf(offsets) - heapBytesOf(byMember.get(memberId)));
    if (offsets === undefined) byMember.delete(memberId);
    else byMember.set(memberId, offsets);
  }

  /**
   * Stores a member's reported offsets. Null keeps the previous ones. Throws `INVALID_REQUEST` for a duplicate task.
   */
  takeOffsets(
    memberId: string,
    offsets: ReportedOffsets,
    endOffsets: ReportedOffsets,
    configured: ConfiguredTopology,
  ): void {
    if (offsets !== null) this.replace(this.taskOffsets, memberId, byTask(offsets, configured));
    if (endOffsets !== null) this.replace(this.taskEndOffsets, memberId, byTask(endOffsets, configured));
  }

  /** Whether the member's state of a task is at most `lag` records behind. True if its client reports no offsets. */
  isReady(memberId: string, task: string, lag: number): boolean {
    if (this.withoutOffsets.has(memberId)) return true;
    // Clients report the largest int64 for an unknown offset.
    const offset = this.taskOffsets.get(memberId)?.get(task) ?? 0;
    const end = this.taskEndOffsets.get(memberId)?.get(task) ?? INT64_MAX;
    return offset < INT64_MAX && end < INT64_MAX && Number(end) - Number(offset) <= lag;
  }

  forgetMember(memberId: string): void {
    this.withoutOffsets.delete(memberId);
    this.replace(this.taskOffsets, memberId);
    this.replace(this.taskEndOffsets, memberId);
  }
}

/** Keeps only tasks that exist, so that a member cannot fill the broker's memory. */
function byTask(
  offsets: NonNullable<ReportedOffsets>,
  { subtopologies }: ConfiguredTopology,
): ReadonlyMap<string, Int64> {
  const known = new Map<string, Int64>();
  for (const { subtopologyId, partition, offset } of offsets) {
    const key = taskKey(subtopologyId, partition);
    if (known.has(key)) {
      throw invalidRequest(
        `Task offsets contain a duplicate entry for subtopology ${subtopologyId} and partition ${partition}.`,
      );
    }
    if (partition >= 0 && partition < (subtopologies?.get(subtopologyId)?.tasks ?? 0)) known.set(key, offset);
  }
  return known;
}

/** The notes of all groups that have members or a topology description. */
export class StreamsNotes {
  private readonly groups = new Map<string, GroupNotes>();
  private readonly onResize: (bytes: number) => void;

  /** `onResize` gets each change of the memory of all notes. */
  constructor(onResize: (bytes: number) => void) {
    this.onResize = onResize;
  }

  find(groupId: string): GroupNotes | undefined {
    return this.groups.get(groupId);
  }

  of(groupId: string): GroupNotes {
    let notes = this.groups.get(groupId);
    if (notes === undefined) this.groups.set(groupId, (notes = new GroupNotes(this.onResize)));
    return notes;
  }

  /** The last member has left the group. */
  onEmpty(groupId: string): void {
    const description = this.groups.get(groupId)?.description;
    this.delete(groupId);
    if (description !== undefined) this.of(groupId).describe(description);
  }

  /** Forgets the groups that are gone. */
  prune(exists: (groupId: string) => boolean): void {
    for (const groupId of this.groups.keys()) if (!exists(groupId)) this.delete(groupId);
  }

  private delete(groupId: string): void {
    this.onResize(-(this.groups.get(groupId)?.heapBytes ?? 0));
    this.groups.delete(groupId);
  }
}
