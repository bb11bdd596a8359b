import { invariant } from '../../../common/base/assert.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { DiskState } from '../disk/disk-state.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogWriter } from '../disk/log-writer.ts';
import type { PendingAppend } from './pending-append.ts';

/** The log that an {@link AppendQueue} belongs to. */
export interface AppendQueueOwner {
  /**
   * Whether appends must be fsynced before they are published. `unsyncedRecords` counts the written records that are
   * not synced, including those just written.
   */
  mustSync(unsyncedRecords: number): boolean;
  /** Called after each write with the number of bytes written to the segment files. */
  onBytesWritten(bytes: number): void;
  readonly diskState: DiskState;
  /** Runs `work`. Its changes are in the files when it returns. Not allowed while the disk defers changes. */
  onLoop(work: () => void): void;
  /**
   * fsyncs the directory entries of new files, without which an fsync of their data is no guarantee. Returns
   * `undefined` if they are on disk already. Rejects with a `DiskError`.
   */
  syncNames(): Promise<void> | undefined;
  /** As {@link syncNames}, on the event loop. */
  syncNamesNow(): void;
  /**
   * Called when `appends` are written, and synced if required: moves the log end offset. Their callbacks run
   * afterwards.
   */
  publish(appends: readonly PendingAppend[]): void;
  /**
   * Called when a write or fsync fails for good: the log directory goes offline, and the owner calls
   * {@link AppendQueue.failAll}.
   */
  onError(error: Error): void;
  /**
   * Called when a write fails, possibly after a part of it. `failed` has the appends of that write and all later staged
   * appends; `endOffset` is the log end offset without them. If the log can be restored to its state before them, does
   * so and returns the error that they get. Else returns `undefined`, and {@link onError} follows.
   */
  undoWrite(
    error: Error,
    failed: readonly PendingAppend[],
    endOffset: Offset | undefined,
  ): KafkaError | undefined;
}

/**
 * The pending appends of one log, which are processed in order:
 *
 *     staged ──write──▶ written ──(fsync)──▶ published, callbacks
 *
 * One gathered write takes all staged appends. With `log.durability=fsync` one fsync runs at a time; appends that are
 * written meanwhile share the next one.
 */
export class AppendQueue {
  private readonly owner: AppendQueueOwner;
  private readonly writer: LogWriter;
  private staged: PendingAppend[] = [];
  private unsynced: PendingAppend[] = [];
  private syncing = false;
  /** Set during {@link finishNow}, which syncs the written appends itself. */
  private finishing = false;
  private writing = false;
  /** The number of {@link pause}s in progress. Nothing is written meanwhile. */
  private pauses = 0;
  private scheduled = false;
  private unsyncedRecords = 0;
  private failure: KafkaError | undefined;
  private waiters: (() => void)[] = [];
  private afterSync: (() => void)[] = [];

  constructor(owner: AppendQueueOwner, writer: LogWriter) {
    this.owner = owner;
    this.writer = writer;
  }

  get isIdle(): boolean {
    return this.isWritten && !this.isPaused && this.unsynced.length === 0 && !this.syncing;
  }

  /** Whether all appends are written. An fsync may still be in progress. */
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
    this.staged = [];
    try {
      this.owner.onLoop(() => {
        for (const run of runsOf(appends)) run.segment.log.open().writeSync(run.chunks, run.position);
      });
    } catch (error) {
      this.onWriteFailed(appends, error as Error);
      return;
    }
    this.onWritten(appends);
  }

  private onWriteFailed(appends: readonly PendingAppend[], error: Error): void {
    const failed = [...appends, ...this.staged];
    this.staged = [];
    // A duplicate has the end offset of its original.
    const written = this.unsynced.findLast(append => !append.duplicate);
    const refusal = this.owner.undoWrite(error, failed, written?.endOffset);
    if (refusal === undefined) {
      this.unsynced.push(...failed);
      this.owner.onError(error);
    } else {
      for (const append of failed) append.settle(refusal);
    }
    this.wake();
  }

  private writePooled(): void {
    const appends = this.staged;
    this.staged = [];
    this.writing = true;
    void this.runPooled(appends).then(
      () => {
        this.writing = false;
        this.onWritten(appends);
        this.write();
        this.wake();
      },
      error => {
        this.writing = false;
        this.onWriteFailed(appends, error as Error);
      },
    );
  }

  private async runPooled(appends: readonly PendingAppend[]): Promise<void> {
    for (const { segment, position, chunks } of runsOf(appends)) {
      const handle = segment.log.pin();
      try {
        await handle.write(chunks, position);
      } finally {
        segment.log.unpin();
      }
    }
  }

  private onWritten(appends: readonly PendingAppend[]): void {
    let bytes = 0;
    for (const append of appends) {
      const { segment } = append;
      if (segment === undefined) continue;
      segment.writtenBytes = append.position + append.validBytes;
      bytes += append.validBytes;
      this.unsyncedRecords += append.recordCount;
    }
    this.owner.onBytesWritten(bytes);
    if (!this.syncing && this.unsynced.length === 0 && !this.owner.mustSync(this.unsyncedRecords)) {
      this.complete(appends);
      this.wake();
      return;
    }
    this.unsynced.push(...appends);
    if (!this.syncing && !this.finishing) this.startSync();
  }

  private startSync(): void {
    const appends = [...this.unsynced];
    const segments = new Map<LogSegment, number>();
    for (const { segment, position, validBytes } of appends) {
      if (segment !== undefined) segments.set(segment, position + validBytes);
    }
    this.syncing = true;
    this.unsyncedRecords = 0;
    void this.sync(segments).then(
      () => {
        this.syncing = false;
        // Complete only the appends that are still in the list: a truncation may have removed some during the fsync.
        const synced = new Set(appends);
        const done = this.unsynced.filter(append => synced.has(append));
        this.unsynced = this.unsynced.filter(append => !synced.has(append));
        this.complete(done);
        const { afterSync } = this;
        this.afterSync = [];
        for (const callback of afterSync) callback();
        if (this.unsynced.length > 0 && !this.syncing) this.startSync();
        this.wake();
      },
      error => {
        this.syncing = false;
        this.owner.onError(error as Error);
        this.wake();
      },
    );
  }

  private async sync(segments: ReadonlyMap<LogSegment, number>): Promise<void> {
    const names = this.owner.syncNames();
    if (names !== undefined) await names;
    for (const [segment, bytes] of segments) {
      // A truncation or the end of the log may have deleted this segment while the others were synced.
      if (!segment.deleted) await segment.syncLog(bytes);
    }
  }

  private complete(appends: readonly PendingAppend[]): void {
    if (appends.length === 0) return;
    const { failure } = this;
    if (failure !== undefined) {
      for (const append of appends) append.settle(failure);
      return;
    }
    this.owner.publish(appends);
    for (const append of appends) append.settle();
  }

  /** Calls `callback` when no fsync is in progress, possibly at once. Never calls it if the log is lost before that. */
  whenNotSyncing(callback: () => void): void {
    if (this.syncing) this.afterSync.push(callback);
    else callback();
  }

  /**
   * Writes the staged appends and fsyncs those that need it, on the event loop, so that none is pending afterwards.
   * Does less if an fsync or a pooled write is already in progress, or if the disk defers changes.
   */
  finishNow(): void {
    if (this.owner.diskState.defers) this.write();
    else this.owner.onLoop(() => this.finishOnLoop());
  }

  private finishOnLoop(): void {
    this.finishing = true;
    this.writeNow();
    this.finishing = false;
    if (this.syncing || this.writing || this.unsynced.length === 0) return;
    const appends = this.unsynced;
    try {
      this.owner.syncNamesNow();
      for (const segment of new Set(appends.map(append => append.segment))) segment?.flushSync();
    } catch (error) {
      this.owner.onError(error as Error);
      return;
    }
    this.unsynced = [];
    this.unsyncedRecords = 0;
    this.complete(appends);
    this.wake();
  }

  /** Call it after all written records were synced outside of this queue. */
  resetUnsyncedRecords(): void {
    this.unsyncedRecords = 0;
  }

  /** Resolves when no append or pause is pending; returns `undefined` if there is none now. */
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

  /** Fails the appends that end above `offset`, after a truncation to `offset`. All appends must be written. */
  dropFrom(offset: Offset): void {
    invariant(this.isWritten, 'truncate', 'a write is in flight');
    const dropped = this.unsynced.filter(append => append.endOffset > offset);
    if (dropped.length === 0) return;
    this.unsynced = this.unsynced.filter(append => append.endOffset <= offset);
    const error = new KafkaError(
      Errors.NOT_LEADER_OR_FOLLOWER,
      'the records were truncated before they were durable',
    );
    for (const append of dropped) append.settle(error);
  }

  /** Fails all pending appends, and all later ones, because the log is lost. */
  failAll(error: KafkaError): void {
    this.failure = error;
    const appends = [...this.unsynced, ...this.staged];
    this.unsynced = [];
    this.staged = [];
    for (const append of appends) append.settle(error);
    this.wake();
  }
}

interface Run {
  readonly segment: LogSegment;
  readonly position: number;
  readonly chunks: Buffer[];
}

/** Groups consecutive appends to the same segment, each group for one gathered write. */
function runsOf(appends: readonly PendingAppend[]): Run[] {
  const runs: Run[] = [];
  let last: Run | undefined;
  for (const { segment, position, records } of appends) {
    if (segment === undefined || records === undefined) continue;
    if (last === undefined || last.segment !== segment) {
      last = { segment, position, chunks: [] };
      runs.push(last);
    }
    last.chunks.push(records);
  }
  return runs;
}
