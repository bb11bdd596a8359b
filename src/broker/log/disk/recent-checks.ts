import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';

/**
 * For how long a check counts, ms. The broker does not notice if a page leaves the cache and another program reads it
 * in again. The kernel drops pages that were in use this recently only if it has no others.
 */
export const CHECK_LIFE_MS = 10_000;
/** With fetches of 1 MiB, that is 4 GiB of records. A check takes less than 400 bytes. */
export const CHECKS_MAX = 4096;

interface Check extends Pick<BatchSearch, 'position' | 'length' | 'expected' | 'startOffset'> {
  readonly epochCount: number;
  readonly run: CheckedRun;
  readonly changedMs: number;
  readonly checkedMs: number;
  /** The checks of its file, by their positions. */
  readonly ofFile: Map<number, Check>;
}

/**
 * The latest successful checks of batches in one log directory, so that consumers who read the same range share one.
 * Their ranges are the same if their fetches have the same size, at the latest from the start of the next segment on.
 *
 * `changedMs` is the time of the file's last change before the check. Any write, also by another program, changes it.
 */
export class RecentChecks {
  private readonly clock: Clock;
  private readonly byFile = new WeakMap<object, Map<number, Check>>();
  private readonly ring: Check[] = [];
  private nextSlot = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(file: object, changedMs: number, search: BatchSearch, run: CheckedRun): void {
    if (run.to === run.from || (run.stop !== 'end' && run.stop !== 'limit')) return;
    const oldest = this.ring[this.nextSlot];
    if (oldest !== undefined && oldest.ofFile.get(oldest.position) === oldest)
      oldest.ofFile.delete(oldest.position);
    const { position, length, expected, startOffset } = search;
    const ofFile = this.byFile.getOrInsertComputed(file, () => new Map());
    const [epochCount, checkedMs] = [search.epochs.length, this.clock.monotonicMs()];
    const check = { position, length, expected, startOffset, epochCount, run, changedMs, checkedMs, ofFile };
    ofFile.set(position, check);
    this.ring[this.nextSlot] = check;
    this.nextSlot = (this.nextSlot + 1) % CHECKS_MAX;
  }

  /** A result for `search`. It counts only if its bytes are still in the page cache. */
  find(file: object, changedMs: number, search: BatchSearch): CheckedRun | undefined {
    const check = this.byFile.get(file)?.get(search.position);
    if (check?.changedMs !== changedMs || this.clock.monotonicMs() - check.checkedMs > CHECK_LIFE_MS)
      return undefined;
    const { run } = check;
    const fits =
      check.length === search.length &&
      check.expected === search.expected &&
      check.startOffset === search.startOffset &&
      check.epochCount === search.epochs.length &&
      run.to - run.from <= search.maxBytes &&
      run.nextOffset <= search.maxOffset;
    return fits ? run : undefined;
  }

  /** Call it when the bytes in [`start`, `end`) are cut off, or may come from the volume again. */
  forget(file: object, start: number, end: number): void {
    const ofFile = this.byFile.get(file);
    for (const { position, run } of ofFile?.values() ?? [])
      if (position < end && run.to > start) ofFile!.delete(position);
  }
}
