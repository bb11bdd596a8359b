/** A record that was written or read. An offset, and the partition of a write, may be left out if they are not known. */
export interface Entry {
  /** A number, or a name such as `orders-0` if there are several topics. */
  readonly partition?: number | string | undefined;
  readonly offset?: number | undefined;
  readonly key?: string | undefined;
  /** `null` for a tombstone. */
  readonly value: string | null;
}

/**
 * The result that the producer got for a write.
 * - `acknowledged`: the record must be read. In a transaction, the commit was acknowledged.
 * - `aborted`: the transaction was aborted or is still open, so the record must not be read.
 * - `refused`: the broker answered that it has not stored the record, so it must not be read.
 * - `unknown`: there was no answer, or an error such as a timeout. The record may be read.
 */
export type Outcome = 'acknowledged' | 'aborted' | 'refused' | 'unknown';

/** Writes without offsets are told apart by key and value, so two with different outcomes must differ in one of them. */
export interface Write extends Entry {
  /** Default: `acknowledged`. */
  readonly outcome?: Outcome;
  /** The writes of one transaction with an unknown outcome must all be read, or none of them. */
  readonly transaction?: number | string;
}

/**
 * Without a policy, a reader must get each acknowledged record once, at its offset, in the order of the writes, and no
 * record that was aborted, refused or never written. Each field relaxes one of these rules. Under every policy, the
 * offsets that are read from a partition must rise, and an offset must not have two different records.
 */
export interface Policy {
  /** The producer is not idempotent, so further copies of a record may be at other offsets. */
  readonly mayRepeat?: boolean;
  /** The list of writes is not in the order of the log, for example because there are several producers. */
  readonly mayReorder?: boolean;
  /** The reader has not read everything, so any record may be missing. */
  readonly mayMiss?: boolean;
  /** The list of writes is incomplete, for example because the producer still runs, so other records may be read. */
  readonly mayHaveOthers?: boolean;
  /** The reader uses `read_uncommitted`, so it may get aborted records, and a part of a transaction. */
  readonly isUncommitted?: boolean;
  /** A record may be missing if its key has a later one. A tombstone may be missing if its key has no record left. */
  readonly isCompacted?: boolean;
  /** The records below this offset are deleted in each partition. They may be missing, and must not be read. */
  readonly startOffset?: number;
  /** No write needs to be acknowledged. Otherwise that is a problem, because no loss could be found. */
  readonly mayBeEmpty?: boolean;
}

export function outcomeOf(write: Write): Outcome {
  return write.outcome ?? 'acknowledged';
}

export function hasSameContent(left: Entry, right: Entry): boolean {
  return left.key === right.key && left.value === right.value;
}
