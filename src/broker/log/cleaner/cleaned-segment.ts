import { invariant } from '../../../common/base/assert.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import { IndexMemory } from '../segment/index-memory.ts';
import { CLEANED_SUFFIX } from '../format/log-file-names.ts';
import { LogSegment, NEW_SEGMENT_FILES, type SegmentFiles } from '../segment/log-segment.ts';
import type { AbortedTxn } from '../segment/transaction-index.ts';
import type { StepTarget } from './cleaner-steps.ts';

/** The files of `target`, once a step has written it. */
export function filesOf({ logBytes, hasTransactionIndex, offsetSum }: StepTarget): SegmentFiles {
  return { logBytes, hasLog: true, hasOffsetIndex: true, hasTimeIndex: true, hasTransactionIndex, offsetSum };
}

/**
 * The segment that a cleaning writes: a {@link LogSegment} with `.cleaned` files. Each step opens it again, which works
 * only if the previous step has completed: else the file does not have the expected size.
 */
export class CleanedSegment {
  private readonly target: StepTarget;
  private readonly segment: LogSegment;
  private readonly buffer: Buffer;
  private buffered = 0;

  constructor(disk: Disk, target: StepTarget, bufferBytes: number) {
    const { directory, baseOffset, logBytes } = target;
    const isNew = logBytes === 0;
    const files = isNew ? NEW_SEGMENT_FILES : filesOf(target);
    const environment = { disk, indexMemory: new IndexMemory(Number.POSITIVE_INFINITY) };
    this.target = target;
    this.buffer = Buffer.allocUnsafeSlow(bufferBytes);
    this.segment = new LogSegment(environment, directory, baseOffset, files, 0, 0);
    for (const file of this.segment.files) {
      file.relocate(file.path + CLEANED_SUFFIX);
      if (isNew) disk.removeFileSync(file.path);
    }
    const bytes = this.segment.log.open().sizeSync();
    invariant(bytes === logBytes, 'cleaned segment', () => `${this.segment.log.path} holds ${bytes} bytes`);
  }

  /** Appends whole batches. The bytes are copied. */
  append(batches: Buffer): void {
    if (this.buffered + batches.length > this.buffer.length) this.flush();
    if (batches.length > this.buffer.length) {
      this.write(batches);
      return;
    }
    batches.copy(this.buffer, this.buffered);
    this.buffered += batches.length;
  }

  appendAbortedTxn(txn: AbortedTxn): void {
    this.segment.indexes.appendAbortedTxn(txn);
  }

  private flush(): void {
    if (this.buffered > 0) this.write(this.buffer.subarray(0, this.buffered));
    this.buffered = 0;
  }

  private write(batches: Buffer): void {
    const { segment } = this;
    const position = segment.stage(batches, this.target.indexIntervalBytes);
    segment.log.open().writeSync([batches], position);
    segment.writtenBytes = segment.stagedBytes;
  }

  /** Writes all buffered batches and the indexes. Returns the target for the next step. */
  persist(): StepTarget {
    const { segment } = this;
    this.flush();
    segment.indexes.persist(true);
    return {
      ...this.target,
      logBytes: segment.writtenBytes,
      hasTransactionIndex: segment.indexes.transactions.file.exists,
      offsetSum: segment.offsetSum,
    };
  }

  /** fsyncs all files, because they will replace files that were synced. */
  sync(): void {
    for (const file of this.segment.files) if (file.exists) file.open().syncSync();
  }

  close(): void {
    this.segment.closeFiles();
  }
}
