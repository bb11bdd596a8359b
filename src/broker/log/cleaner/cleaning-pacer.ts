import { isPacedAt } from '../disk/directory-lanes.ts';
import { FileInLane } from '../disk/file-in-lane.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import type { VolumeUser } from '../disk/volume-user.ts';
import { CLEANED_SUFFIX, LOG_SUFFIX, offsetPrefix } from '../format/log-file-names.ts';
import type { UnifiedLog } from '../unified-log.ts';
import type { StepSource, StepTarget } from './cleaner-steps.ts';

/** Each has its own turns, so that the write-back of one step does not wait behind the read-ahead for the next. */
const READER: VolumeUser = { kind: 'upkeep', name: 'cleaner reads' };
const WRITER: VolumeUser = { kind: 'upkeep', name: 'cleaner writes' };
/** A step finishes its last batch. The kernel would read far ahead if the worker missed those bytes. */
const LAST_BATCH_BYTES = 1024 * 1024;

/**
 * Passes the transfers of one cleaning through the queue of its log directory, so that its workers touch only the page
 * cache. Does nothing where the kernel decides on the transfers.
 */
export class CleaningPacer {
  private readonly log: UnifiedLog;
  private readonly isPaced: boolean;
  private writingBack: Promise<void> | undefined;

  constructor(log: UnifiedLog) {
    this.log = log;
    this.isPaced = isPacedAt(log.environment.disk, log.directory);
  }

  /** Resolves when the bytes of a step are in the page cache, and begins to load those of the next step. */
  async load({ path, position, maxBytes, bufferBytes }: StepSource): Promise<void> {
    const source = this.isPaced && this.log.segments.all.find(each => each.log.path === path)?.log;
    if (!source) return;
    try {
      const file = source.pin();
      const bytes = maxBytes + bufferBytes + LAST_BATCH_BYTES;
      try {
        if (file instanceof FileInLane) await file.load(READER, position, bytes, maxBytes);
      } finally {
        source.unpin();
      }
    } catch (error) {
      // The step meets the same error, and reports it.
      if (!isDiskError(error)) throw error;
    }
  }

  /** Waits for the write-back of the step before, and begins that of the bytes which the latest step has added. */
  async onCopied(before: StepTarget, after: StepTarget): Promise<void> {
    await this.writingBack;
    if (this.isPaced && after.logBytes > before.logBytes)
      // If the file cannot be opened, its fsync writes the bytes.
      this.writingBack = this.writeBack(before.logBytes, after).catch(() => {});
  }

  /** Resolves when the write-backs have ended. If one has failed, the log is offline. Never rejects. */
  writtenBack(): Promise<void> | undefined {
    return this.writingBack;
  }

  private async writeBack(start: number, { directory, baseOffset, logBytes }: StepTarget): Promise<void> {
    const path = `${directory}/${offsetPrefix(baseOffset)}${LOG_SUFFIX}${CLEANED_SUFFIX}`;
    const file = this.log.environment.disk.openSync(path, 'read') as FileInLane;
    try {
      await file.writeBackRange(WRITER, start, logBytes);
    } finally {
      file.closeSync();
    }
  }
}
