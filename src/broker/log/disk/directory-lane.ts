import { invariant } from '../../../common/base/assert.ts';
import type { Clock, Disk, DiskFile, Paging, Timer, Timers } from '../../../common/runtime/runtime.ts';
import { BulkQueue, type BulkTransfer, type BulkUser } from './bulk-queue.ts';
import { type DeferredChange, DeferredChanges } from './deferred-changes.ts';
import { BEHIND, DEFERRING, type DiskState, FAST, SLOW } from './disk-state.ts';
import { DiskStopwatch } from './disk-stopwatch.ts';
import { FairSlots, type WorkKind } from './fair-slots.ts';
import { ReadAllowance } from './read-allowance.ts';

/** A write on the event loop that takes this long, in ms, marks the disk as slow. */
const SLOW_WRITE_MS = 20;
/** As {@link SLOW_WRITE_MS}, for other calls on the event loop. A sound hard disk needs several seeks for some. */
const SLOW_CALL_MS = 50;
/**
 * Any operation off the event loop that takes this long, in ms, marks the disk as slow. A good disk needs part of this
 * for some fsyncs.
 */
const SLOW_OPERATION_MS = 250;
/** A write off the event loop that takes this long, in ms, keeps a slow disk marked as slow. */
const SLOW_POOLED_WRITE_MS = 50;
/** The write speed, in bytes per ms, that is allowed for when the duration of a large write is judged. */
const FAST_BYTES_PER_MS = 100_000;
/** A disk counts as slow for as long after the last slow operation as it had been slow before, within these limits. */
const RECOVERY_MIN_MS = 1_000;
const RECOVERY_MAX_MS = 10_000;

/**
 * Limits the operations off the event loop on the files of one log directory to `limit` at a time; others wait for
 * their turn ({@link FairSlots}). A disk that hangs can thus block only `limit` threads of the pool, and other
 * directories, DNS and cryptography have the rest.
 */
export class DirectoryLane {
  readonly changes: DeferredChanges;
  readonly readAllowance: ReadAllowance;
  readonly bulk: BulkQueue;
  /** The bytes of all writes that {@link writeNow} and {@link write} have finished. */
  writtenBytes = 0;
  private readonly clock: Clock;
  private readonly timers: Timers;
  private readonly slots: FairSlots;
  private readonly logDir: string;
  /** `null` if the directory has none; `undefined` before the first use of a file. */
  private paging: Paging | null | undefined;
  private readonly stopwatch: DiskStopwatch;
  /** The numbers of the running operations, in the order in which they started. */
  private readonly running = new Set<number>();
  private started = 0;
  private isWatching = false;
  private watch: Timer | undefined;
  private slowSinceMs = 0;
  private slowUntilMs = Number.NEGATIVE_INFINITY;
  private closed = false;
  /** Called repeatedly while the disk is slow, from 10 s after it became slow. */
  onSlowForLong: (() => void) | undefined;
  /** Called when a deferred write has found the disk full. */
  onNoRoom: () => void = () => {};
  /** Whether changes may be deferred when the disk is slow. */
  mayDefer: () => boolean = () => false;
  private isForcedOnLoop = false;

  constructor(clock: Clock, timers: Timers, limit: number, logDir = '') {
    this.changes = new DeferredChanges(logDir, operation => this.runChange(operation));
    this.readAllowance = new ReadAllowance(clock, timers);
    this.bulk = new BulkQueue(clock);
    this.logDir = logDir;
    this.clock = clock;
    this.timers = timers;
    this.slots = new FairSlots(limit);
    this.stopwatch = new DiskStopwatch(clock);
  }

  /** Whether the disk was slow recently, so that a write on the event loop could block the loop. */
  get isSlow(): boolean {
    if (this.slowUntilMs === Number.NEGATIVE_INFINITY) return false;
    if (this.clock.monotonicMs() < this.slowUntilMs) return true;
    this.slowUntilMs = Number.NEGATIVE_INFINITY;
    return false;
  }

  /** The state of the disk for the partition directory that is or contains `path`; without it, for all of them. */
  stateAt(path?: string): DiskState {
    if (path === undefined ? !this.changes.isEmpty : this.changes.has(path)) return BEHIND;
    if (!this.isSlow) return FAST;
    return !this.isForcedOnLoop && this.mayDefer() ? DEFERRING : SLOW;
  }

  /** Defers `change`, or makes it on the event loop by calling `now`. */
  change(change: DeferredChange, now: () => void): void {
    if (this.stateAt(change.path).defers) this.changes.add(change);
    else this.timed(now);
  }

  private runChange(operation: () => Promise<void>): Promise<void> {
    return this.run(() => this.stillSlowAfter(SLOW_POOLED_WRITE_MS, operation()), 'change');
  }

  /** Keeps a slow disk marked as slow if `operation`, which has just begun, takes `limitMs`. */
  private async stillSlowAfter(limitMs: number, operation: Promise<void>): Promise<void> {
    if (!this.isSlow) return operation;
    let isOverdue = false;
    const timer = this.afterDiskTime(limitMs, () => {
      isOverdue = true;
    });
    try {
      await operation;
    } finally {
      timer.cancel();
    }
    if (isOverdue && this.isSlow) this.noteSlow();
  }

  /**
   * Calls `callback` when the disk has had `limitMs`, and the operations that ended while the event loop was busy have
   * been noticed.
   */
  private afterDiskTime(limitMs: number, callback: () => void): Timer {
    const { stopwatch, timers } = this;
    const start = stopwatch.start();
    let timer: Timer | undefined;
    const check = (): void => {
      if (timer === undefined) return;
      const leftMs = stopwatch.leftMs(start, limitMs);
      if (leftMs > 0) timer = timers.after(Math.ceil(leftMs), () => timers.soon(check));
      else callback();
    };
    timer = timers.after(limitMs, () => timers.soon(check));
    return {
      cancel() {
        timer?.cancel();
        timer = undefined;
      },
    };
  }

  /** Starts `operation` when the deferred changes that concern `path` are done. */
  afterChanges<Value>(path: string, operation: () => Promise<Value>): Promise<Value> {
    return this.changes.done(path)?.then(operation) ?? operation();
  }

  /** Runs `work` without deferring its changes, even if the disk turns out to be slow in the middle of it. */
  onLoop<Value>(path: string, work: () => Value): Value {
    this.checkNoChanges(path);
    const { isForcedOnLoop } = this;
    this.isForcedOnLoop = true;
    try {
      return work();
    } finally {
      this.isForcedOnLoop = isForcedOnLoop;
    }
  }

  /** Checks that no change at `path` is still deferred. Used by calls that guarantee that earlier changes are done. */
  checkNoChanges(path: string): void {
    invariant(!this.changes.has(path), 'deferred changes', () => `changes of ${path} are pending`);
  }

  /** Makes a call on the event loop, and measures the time. */
  timed<Value>(call: () => Value): Value {
    const start = this.stopwatch.start();
    const value = call();
    if (this.stopwatch.hasPassed(start, SLOW_CALL_MS)) this.noteSlow();
    return value;
  }

  /** Runs `operation` now, or when its turn has come. */
  run<Value>(operation: () => Promise<Value>, kind: WorkKind = 'other'): Promise<Value> {
    return new Promise((resolve, reject) => {
      this.slots.take(kind, () => void this.start(operation, kind).then(resolve, reject));
    });
  }

  /** As {@link run}, for a transfer of `bytes` that first waits for its turn in the {@link BulkQueue}. */
  runBulk(user: BulkUser, bytes: number, transfer: () => Promise<void>): BulkTransfer {
    return this.bulk.add(user, bytes, () => this.run(transfer, 'bulk'));
  }

  /** Call it only when the directory exists. */
  pagingOn(disk: Disk): Paging | undefined {
    if (this.paging === undefined) this.paging = disk.pagingAt?.(this.logDir) ?? null;
    return this.paging ?? undefined;
  }

  private async start<Value>(operation: () => Promise<Value>, kind: WorkKind): Promise<Value> {
    const number = ++this.started;
    this.running.add(number);
    if (!this.isWatching) void this.watchRunning();
    try {
      return await operation();
    } finally {
      this.running.delete(number);
      this.slots.release(kind);
    }
  }

  /** Checks periodically whether an operation runs for too long. */
  private async watchRunning(): Promise<void> {
    this.isWatching = true;
    await Promise.resolve();
    while (this.running.size > 0 && !this.closed) {
      const last = this.started;
      await new Promise<void>(resolve => {
        this.watch = this.afterDiskTime(SLOW_OPERATION_MS, resolve);
      });
      const [oldest] = this.running;
      if (oldest !== undefined && oldest <= last) this.noteSlow();
    }
    this.isWatching = false;
  }

  private noteSlow(): void {
    const nowMs = this.clock.monotonicMs();
    if (!this.isSlow) this.slowSinceMs = nowMs;
    const slowForMs = nowMs - this.slowSinceMs;
    // One slow write can be due to a busy machine. Count the disk as slow for a short time first.
    this.slowUntilMs = nowMs + Math.min(RECOVERY_MAX_MS, Math.max(RECOVERY_MIN_MS, slowForMs));
    if (slowForMs >= RECOVERY_MAX_MS) this.onSlowForLong?.();
  }

  /** Writes on the event loop, and measures the time. Returns the number of bytes. */
  writeNow(file: DiskFile, chunks: readonly Uint8Array[], position: number): number {
    this.changes.throwIfFailed();
    const start = this.stopwatch.start();
    file.writeSync(chunks, position);
    const bytes = bytesOf(chunks);
    this.writtenBytes += bytes;
    if (this.stopwatch.hasPassed(start, SLOW_WRITE_MS)) this.noteSlow();
    return bytes;
  }

  /** Runs `operation`, which writes `chunks` off the event loop, and measures the time. Resolves with their size. */
  write(chunks: readonly Uint8Array[], operation: () => Promise<void>): Promise<number> {
    return this.run(async () => {
      this.changes.throwIfFailed();
      const bytes = bytesOf(chunks);
      await this.stillSlowAfter(SLOW_POOLED_WRITE_MS + bytes / FAST_BYTES_PER_MS, operation());
      this.writtenBytes += bytes;
      return bytes;
    }, 'write');
  }

  close(): void {
    this.closed = true;
    this.watch?.cancel();
  }
}

function bytesOf(chunks: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const chunk of chunks) bytes += chunk.length;
  return bytes;
}
