import { invariant } from '../../../../common/base/assert.ts';
import type { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import { type Group, GroupsOfType } from '../common/groups-of-type.ts';
import type { GroupMetadataRecord } from '../records/group-records.ts';
import { ClassicGroup } from './classic-group.ts';

/** The classic groups of a shard. They change in place, so the timeline only records that a group exists. */
export class ClassicGroups extends GroupsOfType<ClassicGroup> {
  private readonly nowMs: () => number;

  constructor(groups: TimelineMap<string, Group>, nowMs: () => number) {
    super('classic', groups);
    this.nowMs = nowMs;
  }

  /** Creates a classic group. It replaces an empty group of another type with the same id. */
  create(groupId: string): ClassicGroup {
    const former = this.groups.get(groupId);
    invariant(
      former === undefined || (former.type !== 'classic' && former.isEmpty),
      'group-new',
      'a group is created twice',
    );
    const group = new ClassicGroup(groupId, this.nowMs);
    this.groups.set(groupId, group);
    return group;
  }

  replay({ key, value }: GroupMetadataRecord): void {
    if (value !== null) this.groups.set(key.group, ClassicGroup.fromRecord(key.group, value, this.nowMs));
    else if (this.find(key.group) !== undefined) this.groups.delete(key.group);
  }
}
