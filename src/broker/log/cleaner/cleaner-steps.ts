import type { Offset } from '../../../common/base/int64.ts';
import type { UnreadableBatch } from '../../../common/record/unreadable-batch.ts';
import type { OffsetSum } from '../segment/offset-sum.ts';
import type { CleanedTransactionsState } from './cleaned-transactions.ts';
import type { Horizons } from './horizons.ts';
import type { OffsetMapState } from './offset-map.ts';

/*
 * The messages between the cleaner and its workers. A cleaning consists of short steps. Each message has all the input
 * that its step needs, so that the event loop can stop, delay or abort a cleaning between two steps.
 */

/** A part of the .log of a closed segment. */
export interface StepSource {
  readonly path: string;
  /** The start position of the first batch, and the end position of the last one. */
  readonly position: number;
  readonly end: number;
  /** The lowest base offset that the batch at `position` may have. */
  readonly lowestOffset: Offset;
  /** The base offset of the next segment. All batches must have lower offsets. */
  readonly nextSegmentOffset: Offset;
  /** The step knows the aborted transactions that begin below this offset, and ends before any batch from here on. */
  readonly abortsEnd: Offset;
  /** The most bytes to read in one step, but at least one batch. */
  readonly maxBytes: number;
  /** The size of the read buffer and of the write buffer. */
  readonly bufferBytes: number;
  /** The most bytes to which a batch is decompressed. */
  readonly maxBatchBytes: number;
}

/** The position after a step. */
export interface StepProgress {
  readonly position: number;
  readonly lowestOffset: Offset;
  /** Whether the step has ended at `abortsEnd`. */
  readonly needsAborts: boolean;
  /** The number of bytes read and written. */
  readonly bytes: number;
  readonly transactions: CleanedTransactionsState;
}

/** The segment that is being written, in `.cleaned` files. */
export interface StepTarget {
  /** The absolute path of the partition's directory. */
  readonly directory: string;
  readonly baseOffset: Offset;
  /** The bytes written so far. With 0 the files are created anew. */
  readonly logBytes: number;
  readonly hasTransactionIndex: boolean;
  readonly offsetSum: OffsetSum;
  readonly indexIntervalBytes: number;
}

/** Adds the keys of dirty batches to the offset map. */
export interface MapStep {
  readonly kind: 'map';
  readonly map: OffsetMapState;
  /** Whether to clear the map first, because its memory has entries of an earlier cleaning. */
  readonly clearMap: boolean;
  readonly source: StepSource;
  readonly transactions: CleanedTransactionsState;
}

export interface MapResult extends StepProgress {
  readonly kind: 'map';
  readonly entries: number;
  readonly latestOffset: Offset;
  readonly isFull: boolean;
}

/** Copies the records to keep from a segment to the end of the target. */
export interface CopyStep {
  readonly kind: 'copy';
  readonly map: OffsetMapState;
  readonly source: StepSource;
  /** The sum of the source's batches that earlier steps have read. It ends at `sumEnd`, as the recorded one does. */
  readonly sourceSum: OffsetSum;
  readonly sumEnd: number;
  /** The end offset of the last batch to clean, exclusive. */
  readonly endOffset: Offset;
  readonly target: StepTarget;
  readonly transactions: CleanedTransactionsState;
  /** The state of `LastBatches`. */
  readonly lastBatches: OffsetMapState;
  readonly nowMs: number;
  readonly deleteRetentionMs: number;
  readonly removalLimit: Offset | undefined;
  readonly logStartOffset: Offset;
}

export interface CopyResult extends StepProgress {
  readonly kind: 'copy';
  readonly target: StepTarget;
  readonly sourceSum: OffsetSum;
  readonly recordsRead: number;
  readonly recordsKept: number;
  /** See `BatchFilter.removedEnd`. */
  readonly removedEnd: Offset;
  /** See `BatchFilter.horizons`. */
  readonly horizons: Horizons | undefined;
  /** See `BatchFilter.unreadable`. */
  readonly unreadable: readonly UnreadableBatch[];
}

/** fsyncs the target and the names of its files. */
export interface FinishStep {
  readonly kind: 'finish';
  readonly target: StepTarget;
}

/** fsyncs the names of the files in a directory. */
export interface SyncNamesStep {
  readonly kind: 'syncNames';
  readonly directory: string;
}

export interface DoneResult {
  readonly kind: 'done';
}

/** The error of a failed step. It is returned as a value, because errors lose their class and code between threads. */
export interface StepFailure {
  readonly kind: 'failed';
  /** `corrupt`: a batch is corrupt. `malformed`: a verified batch has invalid records. `disk`: a file system error. */
  readonly reason: 'corrupt' | 'malformed' | 'disk';
  /** The position of that batch. */
  readonly position?: number;
  readonly message: string;
  /** The errno of a disk error. */
  readonly code: string | undefined;
}

export type CleanerStep = MapStep | CopyStep | FinishStep | SyncNamesStep;
export type CleanerStepResult = MapResult | CopyResult | DoneResult | StepFailure;
