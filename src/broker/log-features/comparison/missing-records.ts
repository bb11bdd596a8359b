import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import { ControlRecordType } from '../../../common/record/control-records.ts';
import { NULL_HASH, type RecordDigest } from './digest-task.ts';

/** The last offset of each key of an open transaction, if that key has a missing record. */
type Transaction = Map<number, Offset>;

interface Missing {
  readonly offset: Offset;
  readonly isTombstone: boolean;
  readonly transaction: Transaction | undefined;
}

/**
 * The records that another replica lacks, until compaction explains that: a later committed record has the same key,
 * or their transaction is aborted.
 */
export class MissingRecords {
  /** By key: at most one committed record, and one of each open transaction. */
  private readonly byKey = new Map<number, Missing[]>();
  private readonly open = new Map<ProducerId, Transaction>();
  private readonly replacesKeys: boolean;

  /** Without `replacesKeys`, as in a topic that is no longer compacted, only an abort explains a missing record. */
  constructor(replacesKeys: boolean) {
    this.replacesKeys = replacesKeys;
  }

  /** The number of keys. */
  get size(): number {
    return this.byKey.size;
  }

  get areTombstones(): boolean {
    for (const records of this.byKey.values()) if (records.some(each => !each.isTombstone)) return false;
    return true;
  }

  /** Whether one of them replaces the value of `record`. */
  replace({ key, value, offset, isControl }: RecordDigest): boolean {
    return (
      !isControl && value !== NULL_HASH && this.byKey.get(key)?.some(each => each.offset > offset) === true
    );
  }

  /** Takes the records of both replicas, in the order of their offsets. */
  take(record: RecordDigest, isMissing: boolean): void {
    const { offset, producerId } = record;
    if (record.isControl) {
      if (producerId !== undefined) this.end(producerId, record.key);
      return;
    }
    // Records that nothing replaces share one key, so that a missing one stands for those before it.
    const key = this.replacesKeys ? record.key : NULL_HASH;
    if (!isMissing && (key === NULL_HASH || !this.byKey.has(key))) return;
    let transaction: Transaction | undefined;
    if (producerId !== undefined) {
      transaction = (this.open.get(producerId) ?? new Map()).set(key, offset);
      this.open.set(producerId, transaction);
    }
    this.explain(key, each => transaction === undefined || each.transaction === transaction);
    const isTombstone = record.value === NULL_HASH && key !== NULL_HASH;
    if (isMissing)
      this.byKey.set(key, (this.byKey.get(key) ?? []).concat({ offset, isTombstone, transaction }));
    else if (!this.byKey.has(key)) transaction?.delete(key);
  }

  private end(producerId: ProducerId, type: number): void {
    const transaction = this.open.get(producerId);
    for (const [key, offset] of transaction ?? []) {
      if (type === ControlRecordType.COMMIT) this.explain(key, each => each.offset < offset);
      else if (type === ControlRecordType.ABORT) this.explain(key, each => each.transaction === transaction);
    }
    transaction?.clear();
    this.open.delete(producerId);
  }

  private explain(key: number, isExplained: (record: Missing) => boolean): void {
    const rest = this.byKey.get(key)?.filter(each => !isExplained(each));
    if (rest?.length) this.byKey.set(key, rest);
    else this.byKey.delete(key);
  }
}
