import type { KafkaError } from '../../../common/protocol/errors.ts';
import type { DiskState } from '../disk/disk-state.ts';
import type { LogWriter } from '../disk/log-writer.ts';
import type { WrittenRun } from './append-syncs.ts';
import type { WrittenCallback } from './log-append-info.ts';
import type { PendingAppend } from './pending-append.ts';

/** The log that an {@link AppendQueue} belongs to. */
export interface AppendQueueOwner {
  /**
   * Whether `flush.messages` lets the callbacks of a write wait until it is durable. `unsyncedRecords` counts the
   * written records that are not synced, including those just written.
   */
  isFlushDue(unsyncedRecords: number): boolean;
  /** Called after each write with the number of bytes written to the segment files. */
  onBytesWritten(bytes: number): void;
  readonly diskState: DiskState;
  /** Runs `work`. Its changes are in the files when it returns. Not allowed while the disk defers changes. */
  onLoop(work: () => void): void;
  /** Called when `appends` are written: moves the log end offset. Their callbacks run afterwards. */
  publish(appends: readonly PendingAppend[], runs: readonly WrittenRun[], isFlushDue: boolean): void;
  /** See `AppendSyncs.whenDurable`. */
  whenDurable(callback: WrittenCallback): void;
  /**
   * Called when a write fails for good: the log directory goes offline, and the owner calls
   * {@link AppendQueue.failAll}.
   */
  onError(error: Error): void;
  /**
   * Called when a write fails, possibly after a part of it. `failed` has the appends of that write and all later staged
   * appends. If the log can be restored to its state before them, does so and returns the error that they get. Else
   * returns `undefined`, and {@link onError} follows.
   */
  undoWrite(error: Error, failed: readonly PendingAppend[]): KafkaError | undefined;
}

/**
 * The pending appends of one log, which are processed in order:
 *
 *     staged ──write──▶ published ──(`flush.messages`: durable)──▶ callbacks
 *
 * One gathered write takes all staged appends. `AppendSyncs` then makes them durable.
 */
export class AppendQueue {
  private readonly owner: AppendQueueOwner;
  private readonly writer: LogWriter;
  private staged: PendingAppend[] = [];
  /** The number of writes whose callbacks wait for `flush.messages`. Later ones wait behind them. */
  private flushes = 0;
  private writing = false;
  /** The number of {@link pause}s in progress. Nothing is written meanwhile. */
  private pauses = 0;
  private scheduled = false;
  private unsyncedRecords = 0;
  private failure: KafkaError | undefined;
  private waiters: (() => void)[] = [];

  constructor(owner: AppendQueueOwner, writer: LogWriter) {
    this.owner = owner;
    this.writer = writer;
  }

  get isIdle(): boolean {
    return this.isWritten && !this.isPaused;
  }

  /** Whether all appends are written. They may not be durable yet. */
  get isWritten(): boolean {
    return this.staged.length === 0 && !this.writing;
  }

  /** Whether a {@link pause} delays the writes. */
  get isPaused(): boolean {
    return this.pauses > 0;
  }

  /**
   * Delays all writes until `work` is done, because their data must not be on disk before it. If `work` fails, the log
   * is lost, as after a failed write.
   */
  pause(work: Promise<void>): void {
    this.pauses++;
    const release = (): void => {
      this.pauses--;
      this.write();
      this.wake();
    };
    work.then(release, (error: Error) => {
      this.owner.onError(error);
      release();
    });
  }

  stage(append: PendingAppend): void {
    this.staged.push(append);
    if (this.scheduled || this.writing || this.isPaused) return;
    this.scheduled = true;
    this.writer.schedule(this);
  }

  /** Writes the staged appends, on or off the event loop as the {@link WriteMode} says. */
  write(): void {
    this.scheduled = false;
    if (this.staged.length === 0 || this.writing || this.isPaused) return;
    const { mode } = this.writer;
    if (mode === 'pooled' || (mode === 'adaptive' && !this.owner.diskState.isFast)) this.writePooled();
    else this.writeNow();
  }

  /**
   * Writes the staged appends on the event loop. Does nothing during a pooled write or a {@link pause}: see
   * {@link settled}. Starts a pooled write instead if the disk defers changes.
   */
  writeNow(): void {
    if (this.staged.length === 0 || this.writing || this.isPaused) return;
    if (this.owner.diskState.defers) {
      this.writePooled();
      return;
    }
    const appends = this.staged;
    const runs = runsOf(appends);
    this.staged = [];
    try {
      this.owner.onLoop(() => {
        for (const run of runs) run.segment.log.open().writeSync(run.chunks, run.position);
      });
    } catch (error) {
      this.onWriteFailed(appends, error as Error);
      return;
    }
    this.onWritten(appends, runs);
    this.wake();
  }

  private onWriteFailed(appends: readonly PendingAppend[], error: Error): void {
    const failed = [...appends, ...this.staged];
    this.staged = [];
    const refusal = this.owner.undoWrite(error, failed);
    if (refusal === undefined) {
      // The owner fails them.
      this.staged = failed;
      this.owner.onError(error);
    } else settle(failed, refusal);
    this.wake();
  }

  private writePooled(): void {
    const appends = this.staged;
    this.staged = [];
    this.writing = true;
    const runs = runsOf(appends);
    void this.runPooled(runs).then(
      () => {
        this.writing = false;
        this.onWritten(appends, runs);
        this.write();
        this.wake();
      },
      error => {
        this.writing = false;
        this.onWriteFailed(appends, error as Error);
      },
    );
  }

  private async runPooled(runs: readonly WrittenRun[]): Promise<void> {
    for (const { segment, position, chunks } of runs) {
      const handle = segment.log.pin();
      try {
        await handle.write(chunks, position);
      } finally {
        segment.log.unpin();
      }
    }
  }

  private onWritten(appends: readonly PendingAppend[], runs: readonly WrittenRun[]): void {
    const { owner, failure } = this;
    let bytes = 0;
    for (const run of runs) {
      run.segment.writtenBytes = run.position + run.bytes;
      bytes += run.bytes;
    }
    owner.onBytesWritten(bytes);
    if (failure !== undefined) {
      settle(appends, failure);
      return;
    }
    for (const append of appends) if (!append.duplicate) this.unsyncedRecords += append.recordCount;
    const isFlushDue = owner.isFlushDue(this.unsyncedRecords);
    if (isFlushDue) this.unsyncedRecords = 0;
    owner.publish(appends, runs, isFlushDue);
    if (!isFlushDue && this.flushes === 0) {
      settle(appends);
      return;
    }
    this.flushes++;
    owner.whenDurable(error => {
      this.flushes--;
      settle(appends, error);
    });
  }

  /** Call it after all written records were synced outside of this queue. */
  resetUnsyncedRecords(): void {
    this.unsyncedRecords = 0;
  }

  /** Resolves when no write or pause is pending; returns `undefined` if there is none now. */
  settled(): Promise<void> | undefined {
    if (this.isIdle) return undefined;
    return new Promise(resolve => this.waiters.push(resolve));
  }

  private wake(): void {
    if (!this.isIdle || this.waiters.length === 0) return;
    const { waiters } = this;
    this.waiters = [];
    for (const wake of waiters) wake();
  }

  /** Fails all pending appends, and all later ones, because the log is lost. */
  failAll(error: KafkaError): void {
    this.failure = error;
    const appends = this.staged;
    this.staged = [];
    settle(appends, error);
    this.wake();
  }
}

function settle(appends: readonly PendingAppend[], error?: KafkaError): void {
  for (const append of appends) append.settle(error);
}

/** Groups consecutive appends to the same segment, each group for one gathered write. */
function runsOf(appends: readonly PendingAppend[]): WrittenRun[] {
  const runs: WrittenRun[] = [];
  let last: WrittenRun | undefined;
  for (const { segment, position, records, endOffset } of appends) {
    if (segment === undefined || records === undefined) continue;
    if (last === undefined || last.segment !== segment) {
      last = { segment, position, chunks: [], bytes: 0, endOffset };
      runs.push(last);
    }
    last.chunks.push(records);
    last.bytes += records.length;
    last.endOffset = endOffset;
  }
  return runs;
}
