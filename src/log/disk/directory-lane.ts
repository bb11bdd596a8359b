import { invariant } from '../../base/assert.ts';
import type { Clock, DiskFile, Timer, Timers } from '../../runtime/runtime.ts';
import { type DeferredChange, DeferredChanges } from './deferred-changes.ts';

/** A write on the event loop that takes this long, in ms, marks the disk as slow. */
const SLOW_WRITE_MS = 20;
/** As {@link SLOW_WRITE_MS}, for other calls on the event loop. A sound hard disk needs several seeks for some. */
const SLOW_CALL_MS = 50;
/**
 * Any operation off the event loop that takes this long, in ms, marks the disk as slow. A good disk needs part of this
 * for some fsyncs.
 */
const SLOW_OPERATION_MS = 250;
/**
 * As {@link SLOW_WRITE_MS}, for a write off the event loop. Higher, because its end is noticed only when the loop is
 * free.
 */
const SLOW_POOLED_WRITE_MS = 50;
/** The write speed, in bytes per ms, that is allowed for when the duration of a large write is judged. */
const FAST_BYTES_PER_MS = 100_000;
/** A disk counts as slow for as long after the last slow operation as it had been slow before, within these limits. */
const RECOVERY_MIN_MS = 1_000;
const RECOVERY_MAX_MS = 10_000;

/**
 * Limits the operations off the event loop on the files of one log directory to `limit` at a time; others wait in
 * order. A disk that hangs can thus block only `limit` threads of the pool, and other directories, DNS and cryptography
 * have the rest. If `limit` is 2 or more, one slot is reserved for writes, which the system accepts during an fsync.
 */
export class DirectoryLane {
  readonly changes: DeferredChanges;
  /** The bytes of all writes that {@link writeNow} and {@link write} have finished. */
  writtenBytes = 0;
  private readonly clock: Clock;
  private readonly timers: Timers;
  private readonly limit: number;
  /** The numbers of the running operations, in the order in which they started. */
  private readonly running = new Set<number>();
  private runningWrites = 0;
  private readonly waiting: (() => void)[] = [];
  private readonly waitingWrites: (() => void)[] = [];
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
  private isHeldOnLoop = false;

  constructor(clock: Clock, timers: Timers, limit: number, logDir = '') {
    this.changes = new DeferredChanges(logDir, operation => this.runChange(operation));
    this.clock = clock;
    this.timers = timers;
    this.limit = limit;
  }

  /** Whether the disk was slow recently, so that a write on the event loop could block the loop. */
  get isSlow(): boolean {
    if (this.slowUntilMs === Number.NEGATIVE_INFINITY) return false;
    if (this.clock.monotonicMs() < this.slowUntilMs) return true;
    this.slowUntilMs = Number.NEGATIVE_INFINITY;
    return false;
  }

  /** Whether a change at `path` would be deferred: the disk is slow, or the change must wait for earlier ones. */
  defers(path: string): boolean {
    return this.changes.has(path) || (this.isSlow && !this.isHeldOnLoop && this.mayDefer());
  }

  /** Defers `change`, or makes it on the event loop by calling `now`. */
  change(change: DeferredChange, now: () => void): void {
    if (this.defers(change.path)) this.changes.add(change);
    else this.timed(now);
  }

  /** Runs a deferred change in a write slot of the lane, and measures the time. */
  private runChange(operation: () => Promise<void>): Promise<void> {
    return this.run(async () => {
      const startMs = this.clock.monotonicMs();
      await operation();
      if (this.isSlow && this.clock.monotonicMs() - startMs >= SLOW_POOLED_WRITE_MS) this.noteSlow();
    }, true);
  }

  /** Starts `operation` when the deferred changes that concern `path` are done. */
  afterChanges<Value>(path: string, operation: () => Promise<Value>): Promise<Value> {
    return this.changes.done(path)?.then(operation) ?? operation();
  }

  /** Runs `work` without deferring its changes, even if the disk turns out to be slow in the middle of it. */
  onLoop<Value>(path: string, work: () => Value): Value {
    this.checkNoChanges(path);
    const { isHeldOnLoop } = this;
    this.isHeldOnLoop = true;
    try {
      return work();
    } finally {
      this.isHeldOnLoop = isHeldOnLoop;
    }
  }

  /** Checks that no change at `path` is still deferred. Used by calls that guarantee that earlier changes are done. */
  checkNoChanges(path: string): void {
    invariant(!this.changes.has(path), 'deferred changes', () => `changes of ${path} are pending`);
  }

  /** Makes a call on the event loop, and measures the time. */
  timed<Value>(call: () => Value): Value {
    const startMs = this.clock.monotonicMs();
    const value = call();
    if (this.clock.monotonicMs() - startMs >= SLOW_CALL_MS) this.noteSlow();
    return value;
  }

  /** Runs `operation` now, or when the limit allows it. */
  run<Value>(operation: () => Promise<Value>, isWrite = false): Promise<Value> {
    if (this.hasRoomFor(isWrite)) return this.start(operation, isWrite);
    return new Promise((resolve, reject) => {
      const waiting = isWrite ? this.waitingWrites : this.waiting;
      waiting.push(() => this.start(operation, isWrite).then(resolve, reject));
    });
  }

  private hasRoomFor(isWrite: boolean): boolean {
    const { limit, running, runningWrites } = this;
    if (running.size >= limit) return false;
    return isWrite || running.size - runningWrites < Math.max(1, limit - 1);
  }

  private async start<Value>(operation: () => Promise<Value>, isWrite: boolean): Promise<Value> {
    const number = ++this.started;
    this.running.add(number);
    if (isWrite) this.runningWrites++;
    if (!this.isWatching) void this.watchRunning();
    try {
      return await operation();
    } finally {
      this.running.delete(number);
      if (isWrite) this.runningWrites--;
      if (this.waitingWrites.length > 0) this.waitingWrites.shift()!();
      else if (this.hasRoomFor(false)) this.waiting.shift()?.();
    }
  }

  /**
   * Checks periodically whether an operation runs for too long. After each timer it yields once, so that operations
   * that ended while the loop was busy are not counted.
   */
  private async watchRunning(): Promise<void> {
    this.isWatching = true;
    await Promise.resolve();
    while (this.running.size > 0 && !this.closed) {
      const last = this.started;
      await new Promise<void>(resolve => {
        this.watch = this.timers.after(SLOW_OPERATION_MS, () => this.timers.soon(resolve));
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

  /** Writes on the event loop, and measures the time. */
  writeNow(file: DiskFile, chunks: readonly Uint8Array[], position: number): void {
    this.changes.throwIfFailed();
    const startMs = this.clock.monotonicMs();
    file.writeSync(chunks, position);
    for (const chunk of chunks) this.writtenBytes += chunk.length;
    if (this.clock.monotonicMs() - startMs >= SLOW_WRITE_MS) this.noteSlow();
  }

  /** Writes off the event loop, and measures the time. */
  write(file: DiskFile, chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.run(async () => {
      this.changes.throwIfFailed();
      const startMs = this.clock.monotonicMs();
      await file.write(chunks, position);
      let bytes = 0;
      for (const chunk of chunks) bytes += chunk.length;
      this.writtenBytes += bytes;
      if (!this.isSlow) return;
      const tookMs = this.clock.monotonicMs() - startMs;
      if (tookMs >= SLOW_POOLED_WRITE_MS + bytes / FAST_BYTES_PER_MS) this.noteSlow();
    }, true);
  }

  close(): void {
    this.closed = true;
    this.watch?.cancel();
  }
}
