import { countWhile } from '../../common/base/collections/count-while.ts';
import { add64, compare64, max64, min64, type Offset } from '../../common/base/int64.ts';
import type { EpochEntry } from '../log/state/leader-epoch-file-cache.ts';
import type { LastCopied } from './local/remote-log.ts';
import { type RemoteSegment, SegmentState } from './remote-segment.ts';

/** The history of one replica. */
export interface ReplicaHistory {
  /** From the log start offset on. */
  readonly epochs: readonly EpochEntry[];
  readonly logEndOffset: Offset;
}

/**
 * Whether all records of a segment, from the replica's first epoch on, are records of that replica. Two logs that have
 * the same epoch at one offset are equal up to that offset, so the last record decides. The inner boundaries are
 * compared too, against corrupt metadata.
 */
export function isInLineage(segment: RemoteSegment, { epochs, logEndOffset }: ReplicaHistory): boolean {
  const own = withRecords(segment.epochs, add64(segment.endOffset, 1));
  const first = epochs[0];
  if (first === undefined || own.length === 0 || segment.endOffset >= logEndOffset) return false;
  if (epochAt(epochs, segment.endOffset) !== own.at(-1)!.epoch) return false;
  return own.every(({ epoch, startOffset }, slot) => {
    const next = own[slot + 1]?.startOffset;
    if (next === undefined) return epochAt(epochs, max64(startOffset, first.startOffset)) === epoch;
    if (next <= first.startOffset) return true;
    const isSameAtStart = epochAt(epochs, max64(startOffset, first.startOffset)) === epoch;
    return isSameAtStart && epochAt(epochs, add64(next, -1)) === epoch;
  });
}

/** The epoch of the record at `offset`; `undefined` below the first entry. */
export function epochAt(epochs: readonly EpochEntry[], offset: Offset): number | undefined {
  return epochs[countWhile(epochs.length, slot => epochs[slot]!.startOffset <= offset) - 1]?.epoch;
}

/** The history that `entries` give in any order. Where they disagree, the later leader has replaced the records. */
export function mergeEpochs(entries: readonly EpochEntry[]): EpochEntry[] {
  const merged: EpochEntry[] = [];
  for (const entry of entries.toSorted(
    (a, b) => a.epoch - b.epoch || compare64(a.startOffset, b.startOffset),
  )) {
    if (merged.at(-1)?.epoch === entry.epoch) continue;
    merged.length = merged.findLastIndex(each => each.startOffset < entry.startOffset) + 1;
    merged.push(entry);
  }
  return merged;
}

/** Leaves out the epochs in which no record was written. `endOffset` is exclusive. */
function withRecords(epochs: readonly EpochEntry[], endOffset: Offset): EpochEntry[] {
  return epochs.filter(({ startOffset }, slot) => startOffset < (epochs[slot + 1]?.startOffset ?? endOffset));
}

/** The finished remote segments that hold records of one replica. */
export class Lineage {
  /** By start offset. Segments of different leaders overlap. */
  readonly segments: readonly RemoteSegment[];
  /** The segments that no other one contains. Their start offsets and their end offsets both increase. */
  readonly chain: readonly RemoteSegment[];

  /** The lowest end offset of a segment that is left out because the replica does not reach it. */
  private readonly nextEndOffset: Offset | undefined;

  /** `all` is sorted by start offset. */
  constructor(all: readonly RemoteSegment[], history: ReplicaHistory) {
    this.segments = all.filter(
      each => each.state === SegmentState.COPY_FINISHED && isInLineage(each, history),
    );
    const chain: RemoteSegment[] = [];
    for (const segment of this.segments) {
      const last = chain.at(-1);
      if (last !== undefined && segment.endOffset <= last.endOffset) continue;
      if (last?.startOffset === segment.startOffset) chain.pop();
      chain.push(segment);
    }
    this.chain = chain;
    for (const { endOffset } of all) {
      if (endOffset >= history.logEndOffset)
        this.nextEndOffset = min64(endOffset, this.nextEndOffset ?? endOffset);
    }
  }

  /** Whether the same epochs give the same lineage with another log end offset. */
  holdsFor(logEndOffset: Offset): boolean {
    return (
      logEndOffset > (this.chain.at(-1)?.endOffset ?? -1) &&
      logEndOffset <= (this.nextEndOffset ?? logEndOffset)
    );
  }

  get lastCopied(): LastCopied | undefined {
    const last = this.chain.at(-1);
    return last && { offset: last.endOffset, leaderEpoch: epochAt(last.epochs, last.endOffset) ?? -1 };
  }

  /** The slot in {@link chain} of the first segment that ends at or above `offset`. It may start above `offset`. */
  slotFrom(offset: Offset): number {
    return countWhile(this.chain.length, slot => this.chain[slot]!.endOffset < offset);
  }

  /** The segments of {@link chain} that have offsets in [`from`, `to`), without those that only repeat the end. */
  holdersOf(from: Offset, to: Offset): RemoteSegment[] {
    const candidates = this.chain.slice(this.slotFrom(from), this.slotFrom(add64(to, -1)) + 1);
    return candidates.filter(({ startOffset }) => startOffset < to);
  }

  /**
   * The first wanted segment with offsets in [`from`, `to`). Without one, the last segment before `to` or before a gap;
   * `undefined` if no segment has `from`.
   */
  firstWanted(
    from: Offset,
    to: Offset,
    isWanted: (segment: RemoteSegment) => boolean,
  ): RemoteSegment | undefined {
    const { chain } = this;
    let found: RemoteSegment | undefined;
    for (let slot = this.slotFrom(from), next = from; slot < chain.length; slot++) {
      if (chain[slot]!.startOffset > next) break;
      found = chain[slot]!;
      next = add64(found.endOffset, 1);
      if (next >= to || isWanted(found)) break;
    }
    return found;
  }

  /** The first offset at or above `from` that no segment has. */
  firstMissingFrom(from: Offset): Offset {
    let next = from;
    for (let slot = this.slotFrom(from); slot < this.chain.length; slot++) {
      const { startOffset, endOffset } = this.chain[slot]!;
      if (startOffset > next) break;
      next = add64(endOffset, 1);
    }
    return next;
  }
}
