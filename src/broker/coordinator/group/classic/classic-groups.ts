import { invariant } from '../../../../common/base/assert.ts';
import type { TimelineMap } from '../../../../common/base/collections/timeline-map.ts';
import { type Group, GroupsOfType } from '../common/groups-of-type.ts';
import type { GroupMetadataRecord } from '../records/group-records.ts';
import { ClassicGroup } from './classic-group.ts';
import type { SnapshotRegistry } from '../../../../common/base/collections/snapshot-registry.ts';

/** The classic groups of a shard. They change in place, so the timeline only records that a group exists. */
export class ClassicGroups extends GroupsOfType<ClassicGroup> {
  private readonly nowMs: () => number;
  private readonly onResize: (group: ClassicGroup, bytes: number) => void;

  constructor(registry: SnapshotRegistry, groups: TimelineMap<string, Group>, nowMs: () => number) {
    super('classic', groups);
    this.nowMs = nowMs;
    this.onResize = (group, bytes) => {
      if (groups.get(group.groupId) === group) registry.grow(bytes);
    };
  }

  /** Creates a classic group. It replaces an empty group of another type with the same id. */
  create(groupId: string): ClassicGroup {
    const former = this.groups.get(groupId);
    invariant(
      former === undefined || (former.type !== 'classic' && former.isEmpty),
      'group-new',
      'a group is created twice',
    );
    return this.add(new ClassicGroup(groupId, this.nowMs));
  }

  private add(group: ClassicGroup): ClassicGroup {
    group.onResize = this.onResize;
    this.groups.set(group.groupId, group);
    return group;
  }

  replay({ key, value }: GroupMetadataRecord): void {
    if (value !== null) this.add(ClassicGroup.fromRecord(key.group, value, this.nowMs));
    else if (this.find(key.group) !== undefined) this.groups.delete(key.group);
  }
}
