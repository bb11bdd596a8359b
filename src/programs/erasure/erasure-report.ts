import type { Offset } from '../../common/base/int64.ts';

/** The records of a key that consumers can read in one partition, or could if they were committed. */
export interface ServedRecords {
  readonly partition: number;
  readonly records: number;
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  readonly lastTimestamp: number;
}

/** A place that still has records of the key. */
export interface Remainder {
  /** As `broker 2`, `the tier` or `the pin before-upgrade`. */
  readonly place: string;
  readonly partitions: readonly number[];
  /** About when the records leave it without further action, on this machine's clock; `null` if that is not known. */
  readonly untilMs: number | null;
  /** The reason why the records stay, and the event or command that removes them. */
  readonly detail: string;
}

/** A place that may have records of the key, and was not searched. */
export interface Unchecked {
  readonly place: string;
  readonly reason: string;
}

/** The result of a look at some places. */
export interface Findings {
  /** The places that were searched completely, and have no record of the key with a value. */
  readonly gone: readonly string[];
  readonly remains: readonly Remainder[];
  readonly unchecked: readonly Unchecked[];
  /** The places with tombstones of the key. These have the key itself, and no value. */
  readonly tombstones: readonly string[];
}

/** A DeleteRecords request that frees a partition of the key sooner than retention does. */
export interface SoonerDeletion {
  readonly partition: number;
  readonly before: Offset;
  /** The offsets of other records that go too. Compaction and transaction markers make the records fewer. */
  readonly otherOffsets: number;
  /** `served`: consumers no longer get the records. `stored`: their segments leave the disks too. */
  readonly ends: 'served' | 'stored';
  readonly command: string;
}

export interface ErasureReport extends Findings {
  readonly topic: string;
  /** The stored forms of the key that were looked for, in hexadecimal digits. */
  readonly keys: readonly string[];
  readonly isCompacted: boolean;
  /** Before anything was changed. */
  readonly found: readonly ServedRecords[];
  readonly written: readonly { readonly partition: number; readonly offset: Offset }[];
  readonly deletions: readonly SoonerDeletion[];
  /** Whether nothing remains, and nothing is unchecked. It says nothing of `unseen`. */
  readonly isGone: boolean;
  /** The places that the command can never search. */
  readonly unseen: readonly string[];
}

export function joinFindings(all: readonly Partial<Findings>[]): Findings {
  return {
    gone: all.flatMap(({ gone = [] }) => gone),
    remains: all.flatMap(({ remains = [] }) => remains),
    unchecked: all.flatMap(({ unchecked = [] }) => unchecked),
    tombstones: all.flatMap(({ tombstones = [] }) => tombstones),
  };
}

/** The distinct partitions of `items`, in order. */
export function partitionsOf(items: readonly { readonly partition: number }[]): number[] {
  return [...new Set(items.map(({ partition }) => partition))]
    .filter(each => each >= 0)
    .sort((a, b) => a - b);
}
