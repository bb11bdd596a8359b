import type { Steps } from '../../runtime/coordinator-shard.ts';
import type { GroupRecord } from '../records/group-records.ts';

/** An immutable group, which changes only through records of its type. */
interface ValueGroup {
  readonly groupId: string;
  with(record: never): unknown;
}

type RecordOf<G extends ValueGroup> = Parameters<G['with']>[0];

/** The records of one operation on a group, and the group as it will be when they are written. */
export class GroupEdit<G extends ValueGroup> {
  readonly groupId: string;
  readonly before: G;
  readonly records: GroupRecord[];
  private present: G;

  /** `records` are written first, for example the tombstones of a group that this one replaces. */
  constructor(group: G, records: readonly GroupRecord[] = []) {
    this.groupId = group.groupId;
    this.before = group;
    this.present = group;
    this.records = [...records];
  }

  get group(): G {
    return this.present;
  }

  write(...records: readonly (RecordOf<G> & GroupRecord)[]): void {
    for (const record of records) {
      this.records.push(record);
      this.present = this.present.with(record as never) as G;
    }
  }

  /** {@link write} for many records. */
  *writeInSteps(records: readonly (RecordOf<G> & GroupRecord)[]): Steps<void> {
    for (const record of records) {
      this.write(record);
      yield;
    }
  }
}
