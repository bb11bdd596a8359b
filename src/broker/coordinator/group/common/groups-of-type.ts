import type { Offset } from '../../../../common/base/int64.ts';
import type { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import type { GroupRecord } from '../records/group-records.ts';
import { groupNotFound, groupOfOtherType, type GroupType } from './group-type.ts';

/** The fields and methods that groups of all types have. */
export interface Group {
  readonly groupId: string;
  readonly type: GroupType;
  readonly isEmpty: boolean;
  /** The memory of the group with its members and their timers, without its id and offsets. */
  readonly heapBytes: number;
  /** The records that remove the group. */
  tombstones(): readonly GroupRecord[];
}

/**
 * A shard's groups of one type. All types share one map, because a group id belongs to one type only. Methods with an
 * `offset` read the state as of that offset of the log.
 */
export class GroupsOfType<G extends Group> {
  readonly type: G['type'];
  protected readonly groups: TimelineMap<string, Group>;

  constructor(type: G['type'], groups: TimelineMap<string, Group>) {
    this.type = type;
    this.groups = groups;
  }

  /** Returns `undefined` also for a group of another type. */
  find(groupId: string, offset?: Offset): G | undefined {
    const group = this.groups.get(groupId, offset);
    return group?.type === this.type ? (group as G) : undefined;
  }

  /** The group with this id, of any type. */
  findAny(groupId: string): Group | undefined {
    return this.groups.get(groupId);
  }

  /** Throws `GROUP_ID_NOT_FOUND`, also for a group of another type. */
  get(groupId: string, offset?: Offset): G {
    const group = this.groups.get(groupId, offset);
    if (group === undefined) throw groupNotFound(groupId);
    if (group.type !== this.type) throw groupOfOtherType(group, this.type);
    return group as G;
  }

  /** Returns `undefined` if the id is free. Throws `GROUP_ID_NOT_FOUND` for a group of another type. */
  getUnlessFree(groupId: string): G | undefined {
    return this.groups.has(groupId) ? this.get(groupId) : undefined;
  }

  *all(): IterableIterator<G> {
    for (const group of this.groups.values()) if (group.type === this.type) yield group as G;
  }
}
