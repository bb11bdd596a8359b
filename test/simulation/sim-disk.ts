import type { BatchSearch, CheckedRun } from '../../src/common/runtime/checked-run.ts';
import { checkByReading } from '../support/logs/check-by-reading.ts';
import type {
  Disk,
  DiskEntry,
  DiskError,
  DiskFile,
  DiskLock,
  DiskSpace,
  DiskStat,
  OpenMode,
} from '../../src/common/runtime/runtime.ts';
import {
  type DiskOperation,
  type Fault,
  MemoryDisk,
  type MemoryFile,
} from '../support/runtime/memory-disk.ts';
import { turnReads } from '../support/runtime/turn-reads.ts';
import type { SimProcess } from './sim-process.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';

/** Operations that change something. */
const CHANGES: ReadonlySet<DiskOperation> = new Set<DiskOperation>([
  'open',
  'write',
  'truncate',
  'rename',
  'remove',
  'replace',
]);

const LIMITS_FILE = '/proc/self/limits';

/** How the disk of a node misbehaves from now on. Everything is off at first. */
export interface DiskFaults {
  /** So many more bytes can be written, then ENOSPC, in the middle of a write if it comes so. */
  bytesLeft: number;
  /** What is written under this path does not count: it is as if on a disk of its own. Undefined: all counts. */
  sparedPath: string | undefined;
  /** EIO for what is done under this path; undefined for none. */
  failingPath: string | undefined;
  /** The next so many syncs fail, and what they were to sync is lost. */
  failingSyncs: number;
  /** An operation off the loop takes this long at most, one on the loop keeps the loop busy so long. */
  slowMs: number;
  /** Only what is under this path is slow; undefined: everything. */
  slowPath: string | undefined;
  /** Each write to a file whose path matches takes `ms`, on the loop or off it. */
  slowWrites: { readonly path: RegExp; readonly ms: number } | undefined;
  /** The process dies before the operation that changes something of this number from now on. */
  crashAfterChanges: number;
}

/** The disk of one node, which outlives the processes on it. */
export class SimDisk {
  readonly storage = new MemoryDisk();
  readonly faults: DiskFaults = {
    bytesLeft: Number.POSITIVE_INFINITY,
    sparedPath: undefined,
    failingPath: undefined,
    failingSyncs: 0,
    slowMs: 0,
    slowPath: undefined,
    slowWrites: undefined,
    crashAfterChanges: Number.POSITIVE_INFINITY,
  };
  /** Called when {@link DiskFaults.crashAfterChanges} has run down: the process dies in the middle of its turn. */
  onCrashPoint: (() => void) | undefined;
  /** Sees the result of each read past the page cache, and may change it or throw. */
  onUncachedRead: ((path: string, bytes: Buffer) => void) | undefined;
  /** How many of {@link DiskFaults.slowWrites} have begun off the loop. */
  slowWriteCount = 0;
  private readonly random: SimRandom;

  constructor(random: SimRandom, nowMs: () => number) {
    this.random = random;
    this.storage.nowMs = nowMs;
    this.storage.machine = random.fork('machine').bytes(8).toString('hex');
    this.mount();
  }

  private mount(): void {
    this.storage.fault = (operation, path, bytes) => this.fault(operation, path, bytes);
  }

  /** Everything works from now on; what is lost stays lost. */
  heal(): void {
    this.faults.bytesLeft = Number.POSITIVE_INFINITY;
    this.faults.sparedPath = undefined;
    this.faults.failingPath = undefined;
    this.faults.failingSyncs = 0;
    this.faults.slowMs = 0;
    this.faults.slowPath = undefined;
    this.faults.slowWrites = undefined;
    this.faults.crashAfterChanges = Number.POSITIVE_INFINITY;
  }

  /** Whether operations fail, or are about to. */
  get isFailing(): boolean {
    const { bytesLeft, failingPath, failingSyncs } = this.faults;
    return bytesLeft < Number.POSITIVE_INFINITY || failingPath !== undefined || failingSyncs > 0;
  }

  /** Whether the process on it is to die between two operations. */
  get isDoomed(): boolean {
    return this.faults.crashAfterChanges < Number.POSITIVE_INFINITY;
  }

  /** The process has died: the page cache lives. */
  processDied(): void {
    this.storage.crash('keep');
    this.mount();
  }

  /** Each unsynced sector and name is there or not. `losesAll`: none of them. */
  losePower(losesAll: boolean): void {
    this.storage.crash(losesAll ? 'lose' : this.random.next);
    this.mount();
  }

  /** An empty disk in its place. */
  wipe(): void {
    for (const { name, isDirectory } of this.storage.readDirectorySync('')) {
      if (isDirectory) this.storage.removeTreeSync(`/${name}`);
      else this.storage.removeFileSync(`/${name}`);
    }
    this.storage.syncDirectorySync('');
  }

  /** Of all files, sorted. */
  paths(): string[] {
    return this.storage.paths();
  }

  contentOf(path: string): Buffer {
    return this.storage.contentOf(path);
  }

  private fault(operation: DiskOperation, path: string, bytes: number): Fault | undefined {
    const { faults } = this;
    if (CHANGES.has(operation) && faults.crashAfterChanges !== Number.POSITIVE_INFINITY) {
      if (--faults.crashAfterChanges < 0) {
        faults.crashAfterChanges = Number.POSITIVE_INFINITY;
        this.onCrashPoint?.();
        throw diedError(path);
      }
    }
    if (faults.failingPath !== undefined && path.startsWith(faults.failingPath)) return { code: 'EIO' };
    if (operation === 'sync' && faults.failingSyncs > 0) {
      faults.failingSyncs--;
      return { code: 'EIO', dropPages: true };
    }
    const isSpared = faults.sparedPath !== undefined && path.startsWith(faults.sparedPath);
    if ((operation === 'write' || operation === 'replace') && !isSpared) {
      if (bytes > faults.bytesLeft) {
        const writtenBytes = faults.bytesLeft;
        faults.bytesLeft = 0;
        return operation === 'write' ? { code: 'ENOSPC', writtenBytes } : { code: 'ENOSPC' };
      }
      faults.bytesLeft -= bytes;
    }
    return undefined;
  }
}

function diedError(path: string): DiskError {
  return Object.assign(new Error(`EIO: the process is dead and has no file ${path}`), { code: 'EIO' });
}

/** The disk as one incarnation of a process reaches it. After its death every call throws, and no promise settles. */
export class MountedDisk implements Disk {
  readonly parallelOperations = 4;
  readonly process: SimProcess;
  readonly disk: SimDisk;
  readonly incarnation: number;

  constructor(process: SimProcess, disk: SimDisk, incarnation: number) {
    this.process = process;
    this.disk = disk;
    this.incarnation = incarnation;
  }

  /** For an operation on `path`. On a slow disk one that `stalls` keeps the loop from all else. */
  use(path: string, stalls: boolean): MemoryDisk {
    if (!this.process.isCurrent(this.incarnation)) throw diedError(path);
    const slowMs = stalls ? this.slowMsOf(path) : 0;
    if (slowMs > 0) this.process.stall(this.process.random.next() * slowMs * 0.1);
    return this.disk.storage;
  }

  /** Throws EMFILE if the process cannot open one more file. */
  private checkDescriptor(path: string): void {
    const { process } = this;
    if (!process.isCurrent(this.incarnation) || process.hasFreeDescriptor) return;
    process.onNoDescriptor?.(path);
    throw Object.assign(new Error(`EMFILE: too many open files, open ${path}`), { code: 'EMFILE' });
  }

  /** The content of `path` if it is Linux's list of the limits of a process that has one. */
  private limitsAt(path: string): Buffer | undefined {
    const limit = this.process.descriptorLimit;
    if (path !== LIMITS_FILE || limit === undefined) return undefined;
    return Buffer.from(`Max open files            ${limit}                 ${limit}                 files\n`);
  }

  private slowMsOf(path: string): number {
    const { slowMs, slowPath } = this.disk.faults;
    return slowPath === undefined || path.startsWith(slowPath) ? slowMs : 0;
  }

  /** What runs off the loop: it takes effect, and `run`'s result is handed over, some time from now. */
  later<Value>(label: string, path: string, run: () => Value, extraMs = 0): Promise<Value> {
    const { process, incarnation } = this;
    const slowMs = this.slowMsOf(path);
    const delayMs = extraMs + 0.03 + process.random.next() * (slowMs > 0 ? slowMs : 0.4);
    return new Promise((resolve, reject) => {
      process.scheduler.after(delayMs, `${process.name} disk ${label}`, () => {
        if (!process.isCurrent(incarnation)) return;
        let settle: () => void;
        try {
          const value = turnReads.offLoop(run);
          settle = () => resolve(value);
        } catch (error) {
          settle = () => reject(error as Error);
        }
        process.deliver(incarnation, settle);
      });
    });
  }

  openSync(path: string, mode: OpenMode): DiskFile {
    this.checkDescriptor(path);
    return new MountedFile(this, this.use(path, true).openSync(path, mode));
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    const storage = this.use(path, false);
    return this.later('open', path, () => {
      this.checkDescriptor(path);
      return new MountedFile(this, storage.openSync(path, mode));
    });
  }

  readFileSync(path: string): Buffer {
    this.checkDescriptor(path);
    return this.limitsAt(path) ?? this.use(path, true).readFileSync(path);
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    this.checkDescriptor(path);
    this.use(path, true).replaceFileSync(path, content);
  }

  statSync(path: string): DiskStat | undefined {
    if (this.limitsAt(path) !== undefined) return { isDirectory: false, size: 0, modifiedMs: 0 };
    return this.use(path, false).statSync(path);
  }

  readDirectorySync(path: string): DiskEntry[] {
    this.checkDescriptor(path);
    return this.use(path, false).readDirectorySync(path);
  }

  makeDirectorySync(path: string): void {
    this.use(path, true).makeDirectorySync(path);
  }

  makeDirectory(path: string): Promise<void> {
    const storage = this.use(path, false);
    return this.later('makeDirectory', path, () => storage.makeNewDirectory(path));
  }

  rename(from: string, to: string): Promise<void> {
    const storage = this.use(from, false);
    return this.later('rename', from, () => storage.renameSync(from, to));
  }

  renameSync(from: string, to: string): void {
    this.use(from, true).renameSync(from, to);
  }

  removeFileSync(path: string): void {
    this.use(path, true).removeFileSync(path);
  }

  removeTreeSync(path: string): void {
    this.use(path, true).removeTreeSync(path);
  }

  removeTree(path: string): Promise<void> {
    this.use(path, false);
    return this.later('removeTree', path, () => this.disk.storage.removeTreeSync(path));
  }

  syncDirectorySync(path: string): void {
    this.checkDescriptor(path);
    this.use(path, true).syncDirectorySync(path);
  }

  syncDirectory(path: string): Promise<void> {
    this.use(path, false);
    return this.later('syncDirectory', path, this.disk.storage.beginDirectorySync(path));
  }

  space(path: string): Promise<DiskSpace> {
    this.use(path, false);
    return this.later('space', path, () => this.spaceSync(path));
  }

  spaceSync(path: string): DiskSpace {
    const { totalBytes, usableBytes } = this.use(path, false).spaceSync(path);
    return { totalBytes, usableBytes: Math.min(usableBytes, this.disk.faults.bytesLeft) };
  }

  placeOfSync(directory: string): string {
    return this.use(directory, false).placeOfSync(directory);
  }

  siteOfSync(directory: string): string {
    return this.use(directory, false).siteOfSync(directory);
  }

  lockSync(path: string): DiskLock {
    return this.use(path, true).lockSync(path);
  }
}

class MountedFile implements DiskFile {
  readonly path: string;
  private readonly mount: MountedDisk;
  private readonly file: MemoryFile;

  constructor(mount: MountedDisk, file: MemoryFile) {
    this.mount = mount;
    this.file = file;
    this.path = file.path;
  }

  private use(): MemoryFile {
    this.mount.use(this.path, true);
    return this.file;
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    this.mount.use(this.path, false);
    return this.file.readSync(target, offset, length, position);
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    this.mount.use(this.path, false);
    return this.mount.later('read', this.path, () => this.file.readSync(target, offset, length, position));
  }

  readUncached(target: Buffer, length: number, position: number): Promise<number> {
    this.mount.use(this.path, false);
    return this.mount.later('read', this.path, () => {
      const count = this.file.readSync(target, 0, length, position);
      this.mount.disk.onUncachedRead?.(this.path, target.subarray(0, count));
      return count;
    });
  }

  checkBatches(search: BatchSearch, target: Buffer | undefined): Promise<CheckedRun> {
    return checkByReading(this, search, target);
  }

  canSend(): boolean {
    return this.mount.disk.faults.slowMs === 0;
  }

  sendCached(socket: number, position: number, length: number): number {
    const { network } = this.mount.process;
    const { sendingSocket } = network;
    if (sendingSocket?.localPort !== socket || !this.canSend()) return 0;
    try {
      return sendingSocket.sendPages(this.file.pages(position, Math.min(length, sendingSocket.roomBytes)));
    } catch {
      return 0;
    }
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.use().writeSync(chunks, position);
    if (this.writeMs > 0) this.mount.process.stall(this.writeMs);
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    this.mount.use(this.path, false);
    const { writeMs } = this;
    if (writeMs > 0) this.mount.disk.slowWriteCount++;
    const written = this.mount.later(
      'write',
      this.path,
      () => this.file.writeSync(chunks, position),
      writeMs,
    );
    return this.file.isDurable ? written.then(() => this.sync()) : written;
  }

  private get writeMs(): number {
    const { slowWrites } = this.mount.disk.faults;
    return slowWrites?.path.test(this.path) === true ? slowWrites.ms : 0;
  }

  truncateSync(size: number): void {
    this.use().truncateSync(size);
  }

  truncate(size: number): Promise<void> {
    this.mount.use(this.path, false);
    return this.mount.later('truncate', this.path, () => this.file.truncateSync(size));
  }

  sizeSync(): number {
    this.mount.use(this.path, false);
    return this.file.sizeSync();
  }

  syncSync(): void {
    this.use().syncSync();
  }

  sync(): Promise<void> {
    this.mount.use(this.path, false);
    return this.mount.later('sync', this.path, this.file.beginSync());
  }

  closeSync(): void {
    // A dead process has closed everything.
    if (this.mount.process.isCurrent(this.mount.incarnation)) this.file.closeSync();
  }

  close(): Promise<void> {
    this.mount.use(this.path, false);
    return this.mount.later('close', this.path, () => this.file.closeSync());
  }
}
