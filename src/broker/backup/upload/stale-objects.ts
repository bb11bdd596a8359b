import type { Offset } from '../../../common/base/int64.ts';
import type { BackupSurvey } from '../format/backup-folder.ts';
import { type PartitionEntry, SEALED } from '../format/backup-format.ts';

/** No restore from the entry reads a record below this offset. */
export function firstNeededOffset(entry: Pick<PartitionEntry, 'earlierStarts' | 'logStartOffset'>): Offset {
  return entry.earlierStarts[0]?.offset ?? entry.logStartOffset;
}

/**
 * Finds the objects that the newest state needs only in part: shared ones that have lost a piece, and those in which a
 * log starts now. Their other bytes may be deleted records, which would stay as long as the object.
 */
export class StaleObjects {
  /** The objects that have been so for `patienceMs`. Most end sooner, when their other pieces are merged or deleted. */
  due: ReadonlySet<string> = new Set();
  private readonly patienceMs: number;
  /** By name, on the monotonic clock. */
  private seenSince = new Map<string, number>();

  constructor(patienceMs: number) {
    this.patienceMs = patienceMs;
  }

  /** `isLive` tells the entries of existing topics. */
  async update(
    { entries, objects }: BackupSurvey,
    isLive: (entry: PartitionEntry) => boolean,
    nowMs: number,
    pause: () => Promise<void>,
  ): Promise<void> {
    const neededBytes = new Map<string, number>();
    for (const entry of entries.values().filter(isLive)) {
      const neededFrom = firstNeededOffset(entry);
      for (const { object, level, startOffset, sizeInBytes } of entry.pieces) {
        const isWhole = startOffset >= neededFrom;
        if (isWhole && level === SEALED) continue;
        neededBytes.set(object, (neededBytes.get(object) ?? 0) + (isWhole ? sizeInBytes : 0));
      }
      await pause();
    }
    const stale = objects.filter(
      ({ name, sizeInBytes }) => (neededBytes.get(name) ?? Infinity) < sizeInBytes,
    );
    this.seenSince = new Map(stale.map(({ name }) => [name, this.seenSince.get(name) ?? nowMs]));
    this.due = new Set(
      this.seenSince.keys().filter(name => nowMs - this.seenSince.get(name)! >= this.patienceMs),
    );
  }
}
