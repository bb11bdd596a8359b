import { max64, type Offset } from '../../../common/base/int64.ts';
import type { PartitionEntry } from '../format/backup-format.ts';
import { type DeletedRecords, RECENT_MS } from './upload-plan.ts';

/*
 * Kafka Streams deletes the records of a repartition topic when it has committed their results, and the share
 * coordinator deletes states when it has written later ones. A restore may lack or undo these commits and states. So
 * an entry lists the log starts that DeleteRecords has left in the last minutes, and its pieces go back to the lowest.
 * A round reads deleted records that no round has seen from their segments, which are still on the disk. The entry of a
 * tiered log has the list without the records, so that a restore can name them.
 */

/** The start of a log when a round has read its high watermark. */
export interface CapturedStart {
  readonly offset: Offset;
  /** The leader epochs from there on. A later deletion cuts those of the log. */
  readonly epochs: PartitionEntry['epochs'];
  /** When it has last moved, on the wall clock; `undefined` if that was before this process. */
  readonly movedMs: number | undefined;
  /** The highest start that DeleteRecords has set in this process. Retention may have moved the start further. */
  readonly requestedOffset: Offset;
  /**
   * Whether DeleteRecords may have set it. Retention removes the segments of an untiered log at once. Of a tiered log,
   * only the leader that has applied retention can tell.
   */
  readonly isDeleted: boolean;
  /** Whether the log still has its first segment, and the broker's last round has succeeded without it. */
  readonly isNew: boolean;
}

export interface Starts extends DeletedRecords {
  readonly earlierStarts: PartitionEntry['earlierStarts'];
}

/** The starts of the next entry of a log whose first segment begins at `firstOffset` now. */
export function startsOf(
  start: CapturedStart,
  firstOffset: Offset,
  previous: PartitionEntry | undefined,
  capturedMs: number,
): Starts {
  const baseOffset = max64(start.offset, firstOffset);
  const earlierStarts = (previous?.earlierStarts ?? []).filter(
    ({ offset, untilMs }) => offset < baseOffset && capturedMs - untilMs < RECENT_MS,
  );
  const before = previous?.logStartOffset ?? (start.isNew ? 0 : start.offset);
  const untilMs = Math.min(start.movedMs ?? capturedMs, capturedMs);
  const isDeleted = start.isDeleted || start.requestedOffset > before;
  if (isDeleted && before < start.offset && capturedMs - untilMs < RECENT_MS)
    earlierStarts.push({ offset: before, untilMs });
  const keptFrom = earlierStarts[0]?.offset ?? baseOffset;
  return { earlierStarts, baseOffset, keptFrom, readableFrom: max64(keptFrom, firstOffset) };
}

/** The log start of an entry at a time in its last {@link RECENT_MS}. Its pieces may not go back so far. */
export function startAt({ earlierStarts, logStartOffset }: PartitionEntry, timeMs: number): Offset {
  return earlierStarts.find(({ untilMs }) => untilMs > timeMs)?.offset ?? logStartOffset;
}
