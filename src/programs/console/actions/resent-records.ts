import type { ResentRecord } from '../api.ts';

/** The largest replay of the page. */
const RECORDS_MAX = 10_000;

type Source = Pick<ResentRecord, 'partition' | 'offset' | 'way'>;

/** The latest records that a session has sent again. Topics are known by id, because a name may be used anew. */
export class ResentRecords {
  private readonly records = new Map<string, { readonly topicId: string; readonly record: ResentRecord }>();

  of(topicId: string): ResentRecord[] {
    return [...this.records.values()].filter(each => each.topicId === topicId).map(({ record }) => record);
  }

  has(topicId: string, source: Source): boolean {
    return this.records.has(keyOf(topicId, source));
  }

  /** A record that is known to be written stays so. */
  note(topicId: string, record: ResentRecord): void {
    const key = keyOf(topicId, record);
    if (!record.isWritten && this.records.has(key)) return;
    this.records.delete(key);
    this.records.set(key, { topicId, record });
    if (this.records.size > RECORDS_MAX) this.records.delete(this.records.keys().next().value!);
  }

  /** Forgets a record whose write has been refused. */
  withdraw(topicId: string, record: ResentRecord): void {
    const key = keyOf(topicId, record);
    if (this.records.get(key)?.record === record) this.records.delete(key);
  }
}

function keyOf(topicId: string, { partition, offset, way }: Source): string {
  return `${topicId} ${partition} ${offset} ${way}`;
}
