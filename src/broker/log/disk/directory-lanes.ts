import type {
  Disk,
  DiskEntry,
  DiskFile,
  DiskLock,
  DiskSpace,
  DiskStat,
  OpenMode,
  Runtime,
} from '../../../common/runtime/runtime.ts';
import { DescriptorCache, type DescriptorLimits } from './descriptor-cache.ts';
import { DirectoryLane } from './directory-lane.ts';
import { type DiskState, FAST } from './disk-state.ts';
import { FileInLane, type FileOwner } from './file-in-lane.ts';
import { listDirectory } from './list-directory.ts';

/** The last answer to a query of free space, or its error. */
interface KnownSpace {
  answer: DiskSpace | Error;
  /** `DirectoryLane.writtenBytes` at the time of the answer. */
  writtenBytes: number;
  isQueried: boolean;
}

/**
 * The {@link Disk} of the logs. It runs the asynchronous operations on each log directory in a {@link DirectoryLane} of
 * its own, and keeps the event loop away from a directory whose disk is slow:
 *
 * | call                                           | while the lane defers changes                                  |
 * |------------------------------------------------|----------------------------------------------------------------|
 * | synchronous open, write, truncate, close,      | returns at once and runs later, in order; an error takes the   |
 * | rename, removal of a file, new directory       | log directory offline                                          |
 * | any asynchronous operation                     | waits for the earlier changes, so an fsync includes them       |
 * | {@link spaceSync}, {@link hasDirectory}        | is answered from memory                                        |
 * | synchronous read                               | runs on the event loop: callers ask {@link diskStateAt} first  |
 * | synchronous fsync, {@link replaceFileSync}     | is allowed only within {@link DirectoryLane.onLoop}            |
 */
export class DirectoryLanes implements Disk {
  readonly parallelOperations: number;
  private readonly disk: Disk;
  private readonly cache: DescriptorCache;
  private readonly lanes: readonly { readonly prefix: string; readonly lane: DirectoryLane }[];
  private readonly otherLane: DirectoryLane;
  /** The paths of the directories in each log directory that was listed, with the deferred changes applied. */
  private readonly listings = new Map<string, Set<string>>();
  private readonly spaces = new Map<string, KnownSpace>();

  constructor({ disk, clock, timers }: Runtime, logDirs: readonly string[], limits: DescriptorLimits = {}) {
    // Reserve one thread, if there are enough, for work that has nothing to do with log directories.
    const limit = Math.max(1, Math.floor((disk.parallelOperations - 1) / Math.max(1, logDirs.length)));
    this.disk = disk;
    this.cache = new DescriptorCache(disk, limits);
    this.parallelOperations = disk.parallelOperations;
    this.lanes = logDirs.map(path => ({
      prefix: `${path}/`,
      lane: new DirectoryLane(clock, timers, limit, path),
    }));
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

  /** See {@link isPacedAt}. */
  isPacedAt(path: string): boolean {
    return this.laneOf(path).pagingOn(this.disk) !== undefined;
  }

  /** Stops watching for slow operations, so that no timer keeps the process alive. */
  close(): void {
    for (const { lane } of this.lanes) lane.close();
    this.otherLane.close();
  }

  /** With an `owner`, the cache has the file closed when others need its place. */
  openSync(path: string, mode: OpenMode, owner?: FileOwner): DiskFile {
    return new FileInLane(this.cache, this.laneOf(path), path, mode, owner);
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = this.openSync(path, mode);
    await this.laneOf(path).changes.done(path);
    return file;
  }

  /** Sees a deferred write if it has the whole content of the file. */
  readFileSync(path: string): Buffer {
    const lane = this.laneOf(path);
    return lane.changes.contentOf(path) ?? lane.timed(() => this.disk.readFileSync(path));
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    this.laneOf(path).checkNoChanges(path);
    this.cache.replaceFileSync(path, content);
  }

  /** Does not see deferred changes. */
  statSync(path: string): DiskStat | undefined {
    return this.laneOf(path).timed(() => this.disk.statSync(path));
  }

  /** Whether a log directory has the partition directory `path`. */
  hasDirectory(path: string): boolean {
    const listing = this.listingAround(path);
    if (listing !== undefined && this.laneOf(path).stateAt(path).defers) return listing.has(path);
    return this.statSync(path) !== undefined;
  }

  private listingAround(path: string): Set<string> | undefined {
    return this.listings.get(path.slice(0, path.lastIndexOf('/')));
  }

  readDirectory(path: string): Promise<DiskEntry[]> {
    const { disk } = this;
    return this.inOrder(path, () => listDirectory(disk, path));
  }

  /** Does not see deferred changes. */
  readDirectorySync(path: string): DiskEntry[] {
    const entries = this.disk.readDirectorySync(path);
    if (this.lanes.some(({ prefix }) => prefix === `${path}/`)) {
      const directories = entries.filter(entry => entry.isDirectory);
      this.listings.set(path, new Set(directories.map(({ name }) => `${path}/${name}`)));
    }
    return entries;
  }

  makeDirectorySync(path: string): void {
    const { disk } = this;
    const change = { kind: 'makeDirectory', path, run: () => disk.makeDirectory(path) } as const;
    this.laneOf(path).change(change, () => disk.makeDirectorySync(path));
    this.listingAround(path)?.add(path);
  }

  async makeDirectory(path: string): Promise<void> {
    await this.inOrder(path, () => this.disk.makeDirectory(path));
    this.listingAround(path)?.add(path);
  }

  renameSync(from: string, to: string): void {
    const { cache } = this;
    const change = { kind: 'rename', path: from, to, run: () => cache.rename(from, to) } as const;
    this.laneOf(from).change(change, () => cache.renameSync(from, to));
    if (this.listingAround(from)?.delete(from) === true) this.listingAround(to)?.add(to);
  }

  async rename(from: string, to: string): Promise<void> {
    this.renameSync(from, to);
    await this.laneOf(to).changes.done(to);
  }

  removeFileSync(path: string): void {
    const { cache } = this;
    const change = { kind: 'remove', path, run: () => cache.removeTree(path) } as const;
    this.laneOf(path).change(change, () => cache.removeFileSync(path));
  }

  removeTreeSync(path: string): void {
    const { cache } = this;
    const change = { kind: 'remove', path, run: () => cache.removeTree(path) } as const;
    this.laneOf(path).change(change, () => cache.removeTreeSync(path));
    this.listingAround(path)?.delete(path);
  }

  removeTree(path: string): Promise<void> {
    this.listingAround(path)?.delete(path);
    return this.inOrder(path, () => this.cache.removeTree(path));
  }

  syncDirectorySync(path: string): void {
    this.laneOf(path).checkNoChanges(path);
    this.laneOf(path).changes.throwIfFailed();
    this.disk.syncDirectorySync(path);
  }

  syncDirectory(path: string): Promise<void> {
    return this.inOrder(path, () => this.disk.syncDirectory(path));
  }

  /** For a slow disk, returns the last answer less the bytes written since, and asks again off the event loop. */
  spaceSync(path: string): DiskSpace {
    const lane = this.laneOf(path);
    const known = this.spaces.get(path);
    if (known === undefined || !lane.stateAt(path).defers) {
      const answer = lane.timed(() => this.disk.spaceSync(path));
      this.spaces.set(path, { answer, writtenBytes: lane.writtenBytes, isQueried: false });
      return answer;
    }
    if (!known.isQueried) void this.querySpace(path, known);
    if (known.answer instanceof Error) throw known.answer;
    const usableBytes = known.answer.usableBytes - (lane.writtenBytes - known.writtenBytes);
    return { ...known.answer, usableBytes: Math.max(0, usableBytes) };
  }

  private async querySpace(path: string, known: KnownSpace): Promise<void> {
    known.isQueried = true;
    const lane = this.laneOf(path);
    await lane.run(async () => {
      const { writtenBytes } = lane;
      known.answer = await this.disk.space(path).catch((error: Error) => error);
      known.writtenBytes = writtenBytes;
    }, 'space');
    known.isQueried = false;
  }

  space(path: string): Promise<DiskSpace> {
    return this.laneOf(path).run(() => this.disk.space(path), 'space');
  }

  placeOfSync(directory: string): string {
    return this.disk.placeOfSync(directory);
  }

  siteOfSync(directory: string): string {
    return this.disk.siteOfSync(directory);
  }

  lockSync(path: string): DiskLock {
    return this.disk.lockSync(path);
  }

  private inOrder<Value>(path: string, operation: () => Promise<Value>): Promise<Value> {
    const lane = this.laneOf(path);
    return lane.afterChanges(path, () => lane.run(operation));
  }
}

/** Opens a file that stays open between its uses. Only {@link DirectoryLanes} limit the number of such files. */
export function openFor(owner: FileOwner, disk: Disk, path: string, mode: OpenMode): DiskFile {
  if (disk instanceof DirectoryLanes) return disk.openSync(path, mode, owner);
  return disk.openSync(path, mode);
}

/** The state of `disk` at `path`. Only {@link DirectoryLanes} are ever slow. */
export function diskStateAt(disk: Disk, path: string): DiskState {
  return disk instanceof DirectoryLanes ? disk.laneOf(path).stateAt(path) : FAST;
}

/** Whether the large transfers of the segments at `path` pass a `BulkQueue`. */
export function isPacedAt(disk: Disk, path: string): boolean {
  return disk instanceof DirectoryLanes && disk.isPacedAt(path);
}
