import type {
  Clock,
  Disk,
  DiskEntry,
  DiskFile,
  DiskLock,
  DiskStat,
  OpenMode,
  Runtime,
  Timer,
  Timers,
} from '../../runtime/runtime.ts';

/** A write on the event loop that takes this long, in ms, marks the disk as slow. */
const SLOW_WRITE_MS = 20;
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
 * have the rest. If `limit` is 2 or more, one place is reserved for writes, which the system accepts during an fsync.
 */
export class DirectoryLane {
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

  constructor(clock: Clock, timers: Timers, limit: number) {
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
    const startMs = this.clock.monotonicMs();
    file.writeSync(chunks, position);
    if (this.clock.monotonicMs() - startMs >= SLOW_WRITE_MS) this.noteSlow();
  }

  /** Writes off the event loop, and measures the time. */
  write(file: DiskFile, chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.run(async () => {
      const startMs = this.clock.monotonicMs();
      await file.write(chunks, position);
      if (!this.isSlow) return;
      let bytes = 0;
      for (const chunk of chunks) bytes += chunk.length;
      const tookMs = this.clock.monotonicMs() - startMs;
      if (tookMs >= SLOW_POOLED_WRITE_MS + bytes / FAST_BYTES_PER_MS) this.noteSlow();
    }, true);
  }

  close(): void {
    this.closed = true;
    this.watch?.cancel();
  }
}

/** A {@link Disk} that runs the asynchronous operations on each log directory in a {@link DirectoryLane} of its own. */
export class DirectoryLanes implements Disk {
  readonly parallelOperations: number;
  private readonly disk: Disk;
  private readonly lanes: readonly { readonly prefix: string; readonly lane: DirectoryLane }[];
  private readonly otherLane: DirectoryLane;

  constructor({ disk, clock, timers }: Runtime, logDirs: readonly string[]) {
    // Reserve one thread, if there are enough, for work that has nothing to do with log directories.
    const limit = Math.max(1, Math.floor((disk.parallelOperations - 1) / Math.max(1, logDirs.length)));
    this.disk = disk;
    this.parallelOperations = disk.parallelOperations;
    this.lanes = logDirs.map(path => ({ prefix: `${path}/`, lane: new DirectoryLane(clock, timers, limit) }));
    this.otherLane = new DirectoryLane(clock, timers, limit);
  }

  /** The lane of the log directory at `path`, or of the one that contains it. */
  laneOf(path: string): DirectoryLane {
    let best: { readonly prefix: string; readonly lane: DirectoryLane } | undefined;
    for (const each of this.lanes) {
      if (!path.startsWith(each.prefix) && `${path}/` !== each.prefix) continue;
      if (best === undefined || each.prefix.length > best.prefix.length) best = each;
    }
    return best?.lane ?? this.otherLane;
  }

  /** Stops watching for slow operations, so that no timer keeps the process alive. */
  close(): void {
    for (const { lane } of this.lanes) lane.close();
    this.otherLane.close();
  }

  openSync(path: string, mode: OpenMode): DiskFile {
    return new FileInLane(this.disk.openSync(path, mode), this.laneOf(path));
  }

  readFileSync(path: string): Buffer {
    return this.disk.readFileSync(path);
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    this.disk.replaceFileSync(path, content);
  }

  statSync(path: string): DiskStat | undefined {
    return this.disk.statSync(path);
  }

  readDirectorySync(path: string): DiskEntry[] {
    return this.disk.readDirectorySync(path);
  }

  makeDirectorySync(path: string): void {
    this.disk.makeDirectorySync(path);
  }

  renameSync(from: string, to: string): void {
    this.disk.renameSync(from, to);
  }

  removeFileSync(path: string): void {
    this.disk.removeFileSync(path);
  }

  removeTreeSync(path: string): void {
    this.disk.removeTreeSync(path);
  }

  removeTree(path: string): Promise<void> {
    return this.laneOf(path).run(() => this.disk.removeTree(path));
  }

  syncDirectorySync(path: string): void {
    this.disk.syncDirectorySync(path);
  }

  syncDirectory(path: string): Promise<void> {
    return this.laneOf(path).run(() => this.disk.syncDirectory(path));
  }

  spaceSync(path: string): { totalBytes: number; usableBytes: number } {
    return this.disk.spaceSync(path);
  }

  lockSync(path: string): DiskLock {
    return this.disk.lockSync(path);
  }
}

class FileInLane implements DiskFile {
  readonly path: string;
  private readonly file: DiskFile;
  private readonly lane: DirectoryLane;

  constructor(file: DiskFile, lane: DirectoryLane) {
    this.path = file.path;
    this.file = file;
    this.lane = lane;
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    return this.file.readSync(target, offset, length, position);
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    return this.lane.run(() => this.file.read(target, offset, length, position));
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.lane.writeNow(this.file, chunks, position);
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.lane.write(this.file, chunks, position);
  }

  truncateSync(size: number): void {
    this.file.truncateSync(size);
  }

  sizeSync(): number {
    return this.file.sizeSync();
  }

  syncSync(): void {
    this.file.syncSync();
  }

  sync(): Promise<void> {
    return this.lane.run(() => this.file.sync());
  }

  closeSync(): void {
    this.file.closeSync();
  }
}
