import { invariant } from '../../../common/base/assert.ts';
import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';
import type { Disk, DiskError, DiskFile, OpenMode } from '../../../common/runtime/runtime.ts';
import { CLEANED_SUFFIX, LOG_SUFFIX, TRANSACTION_INDEX_SUFFIX } from '../format/log-file-names.ts';
import type { BulkUser } from './bulk-queue.ts';
import type { DeferredChange } from './deferred-changes.ts';
import type { CachedFile, DescriptorCache } from './descriptor-cache.ts';
import type { DirectoryLane } from './directory-lane.ts';
import type { DiskState } from './disk-state.ts';
import type { WorkKind } from './fair-slots.ts';
import { FilePacer } from './file-pacer.ts';
import { isNoRoom } from './log-dir-space.ts';
import type { ReadAllowance } from './read-allowance.ts';
import { UNNAMED_USER, type VolumeUser } from './volume-user.ts';

const CLOSED = Object.assign(new Error('EBADF: a file of a log is used after it was closed'), {
  code: 'EBADF',
});

/** The user of a file that stays open between its uses, and that it can open again. */
export interface FileOwner {
  usedLately: boolean;
  /** Whether an operation needs the file. */
  readonly pinned: boolean;
  /** Closes the file as soon as it is not pinned. */
  close(): void;
}

/**
 * An open file of `DirectoryLanes`. While its lane defers changes, opening, writing, truncating and closing are
 * deferred. It has a descriptor only while the {@link DescriptorCache} can spare one.
 */
export class FileInLane implements DiskFile, CachedFile {
  readonly path: string;
  pathNow: string;
  slot = -1;
  private readonly cache: DescriptorCache;
  private readonly lane: DirectoryLane;
  private mode: OpenMode;
  /** `undefined` once the owner has closed this file: it may have opened another one since. */
  private owner: FileOwner | undefined;
  private descriptor: DiskFile | undefined;
  /** The deferred open, until it has ended. */
  private opening: DeferredChange | undefined;
  /** The number of reasons not to park the file. */
  private pins = 0;
  /** The error of every further use: the file is closed, could not be opened, or has lost a write. */
  private end: Error | undefined;
  /** Only a .log and the cleaner's copy of it have one, from their first descriptor on. */
  private pacer: FilePacer | undefined;

  constructor(cache: DescriptorCache, lane: DirectoryLane, path: string, mode: OpenMode, owner?: FileOwner) {
    this.path = path;
    this.pathNow = path;
    this.cache = cache;
    this.lane = lane;
    this.mode = mode;
    this.owner = owner;
    if (this.diskState.defers) {
      this.opening = { kind: 'open', path, run: () => this.openAside() };
      lane.changes.add(this.opening);
    } else {
      this.openNow();
      cache.register(this);
    }
  }

  get diskState(): DiskState {
    return this.lane.stateAt(this.path);
  }

  get readAllowance(): ReadAllowance {
    return this.lane.readAllowance;
  }

  get isOpening(): boolean {
    return this.opening !== undefined;
  }

  get descriptorNow(): DiskFile | undefined {
    return this.descriptor;
  }

  private openNow(): DiskFile {
    const { cache } = this;
    cache.makeRoom();
    const descriptor = this.adopt(this.lane.timed(() => cache.disk.openSync(this.pathNow, this.mode)));
    cache.addHolder(this);
    return descriptor;
  }

  private async openAside(): Promise<void> {
    const { cache, mode } = this;
    cache.makeRoom();
    cache.addHolder(this);
    cache.register(this);
    try {
      this.adopt(await cache.disk.open(this.path, mode));
    } catch (error) {
      this.release(error as Error);
      // If an existing file cannot be opened, the operation that needs it gets the error. A failed creation is a failed
      // change.
      if (mode !== 'read' && mode !== 'existing') throw error;
    } finally {
      this.opening = undefined;
    }
  }

  private adopt(descriptor: DiskFile): DiskFile {
    this.descriptor = descriptor;
    if (this.mode !== 'read' && this.mode !== 'durable') this.mode = 'existing';
    const hasBatches = this.path.endsWith(LOG_SUFFIX) || this.path.endsWith(LOG_SUFFIX + CLEANED_SUFFIX);
    const paging = hasBatches ? this.lane.pagingOn(this.cache.disk) : undefined;
    if (paging !== undefined) {
      paging.stopReadAhead(descriptor);
      this.pacer ??= new FilePacer(this, this.lane, paging);
    }
    return descriptor;
  }

  evict(isUrgent: boolean): void {
    const { owner } = this;
    if (this.isOpening) return;
    if (owner?.usedLately === true) {
      owner.usedLately = false;
      return;
    }
    const parks = isUrgent && this.pins === 0;
    if (parks) this.park();
    if (parks || owner?.pinned === false) owner?.close();
  }

  private park(): void {
    const { descriptor } = this;
    this.descriptor = undefined;
    this.cache.removeHolder(this);
    try {
      descriptor?.closeSync();
    } catch (error) {
      // A network file system may report a lost write here. That is an error of this file, not of the one that opens.
      this.release(error as Error);
      this.lane.changes.fail(error as Error);
    }
  }

  pin(): () => void {
    this.pins++;
    try {
      if (this.slot < 0 && this.end === undefined) this.openNow();
    } catch (error) {
      // Later the path may name another file.
      this.release(error as Error);
    }
    return () => void this.pins--;
  }

  /** Takes the file out of the cache. Returns the descriptor that is still to be closed, if there is one. */
  private release(end: Error): DiskFile | undefined {
    const { cache, descriptor } = this;
    this.end = end;
    this.descriptor = undefined;
    cache.removeHolder(this);
    cache.files.delete(this.pathNow, this);
    return descriptor;
  }

  /** The descriptor, for one call on the event loop. */
  private get opened(): DiskFile {
    if (this.descriptor !== undefined) return this.descriptor;
    invariant(!this.isOpening, 'deferred changes', () => `${this.path} is used before it is open`);
    if (this.end !== undefined) throw this.end;
    return this.openNow();
  }

  /** Runs an operation off the event loop. The file is not parked meanwhile. */
  private async use<Value>(operation: (descriptor: DiskFile) => Promise<Value>): Promise<Value> {
    this.pins++;
    try {
      return await operation(this.opened);
    } finally {
      this.pins--;
    }
  }

  /** Reads on the event loop. If the open is still pending, uses a descriptor of its own. */
  private readNow<Value>(read: (descriptor: DiskFile) => Value): Value {
    const { opening } = this;
    if (opening === undefined) {
      const { opened } = this;
      return this.lane.timed(() => read(opened));
    }
    this.cache.makeRoom();
    const descriptor = openFirst(this.cache.disk, this.lane.changes.pathsBefore(opening));
    try {
      return read(descriptor);
    } finally {
      descriptor.closeSync();
    }
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    return this.readNow(file => file.readSync(target, offset, length, position));
  }

  sizeSync(): number {
    return this.readNow(file => file.sizeSync());
  }

  read(
    target: Buffer,
    offset: number,
    length: number,
    position: number,
    user = UNNAMED_USER,
  ): Promise<number> {
    return this.readAside(user, position, length, file => file.read(target, offset, length, position));
  }

  /** Bytes that are not in the page cache wait for their turn at the volume, and hold no thread meanwhile. */
  private readAside<Value>(
    user: VolumeUser,
    position: number,
    length: number,
    read: (descriptor: DiskFile) => Promise<Value>,
  ): Promise<Value> {
    const { lane } = this;
    const run = () => lane.run(() => this.use(read), 'read');
    return lane.afterChanges(this.path, async () => {
      const { descriptor } = this;
      return (descriptor && this.pacer?.prepareRead(user, descriptor, position, length))?.then(run) ?? run();
    });
  }

  readUncached(target: Buffer, length: number, position: number): Promise<number> {
    const read = (file: DiskFile) =>
      file.readUncached?.(target, length, position) ?? file.read(target, 0, length, position);
    return this.inOrder(() => this.use(read), 'read');
  }

  checkBatches(
    search: BatchSearch,
    target: Buffer | undefined,
    user = UNNAMED_USER,
  ): Promise<CheckedRun | undefined> | undefined {
    if (this.descriptor?.checkBatches === undefined) return undefined;
    return this.readAside(user, search.position, search.length, async file =>
      file.checkBatches?.(search, target),
    );
  }

  canSend(): boolean {
    return !this.diskState.defers && this.descriptor?.canSend?.() === true;
  }

  sendCached(socket: number, position: number, length: number): number {
    if (this.diskState.defers) return 0;
    return this.lane.timed(() => this.descriptor?.sendCached?.(socket, position, length) ?? 0);
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    const { lane, path } = this;
    if (!this.diskState.defers) {
      const bytes = lane.writeNow(this.opened, chunks, position);
      this.pacer?.onWritten(position, bytes);
      return;
    }
    const bytes = Buffer.concat(chunks);
    const run = () => this.writeSmall(bytes, position);
    lane.changes.add({ kind: 'write', path, run, ...(position === 0 && { content: bytes }) });
  }

  /**
   * A full disk may leave an index, a producer snapshot or `partition.metadata` incomplete: that is noticed when the
   * file is read. Missing entries of a transaction index would not be noticed.
   */
  private async writeSmall(bytes: Buffer, position: number): Promise<void> {
    try {
      await this.use(file => file.write([bytes], position));
    } catch (error) {
      if (!isNoRoom(error) || this.path.endsWith(TRANSACTION_INDEX_SUFFIX)) throw error;
      this.lane.onNoRoom();
    }
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    const { lane } = this;
    return lane.afterChanges(this.path, async () => {
      const bytes = await lane.write(chunks, () => this.use(file => file.write(chunks, position)));
      this.pacer?.onWritten(position, bytes);
    });
  }

  /** See {@link FilePacer.writeBack}. */
  writeBack(user: BulkUser): Promise<void> | undefined {
    return this.pacer?.writeBack(user);
  }

  /** See {@link FilePacer.writeBackRange}. Rejects if a deferred change has failed. */
  writeBackRange(user: VolumeUser, start: number, end: number): Promise<void> {
    return this.lane.afterChanges(this.path, async () => this.pacer?.writeBackRange(user, start, end));
  }

  /** See {@link FilePacer.load}. Rejects if a deferred change has failed. */
  load(user: VolumeUser, position: number, length: number, aheadBytes: number): Promise<unknown> {
    return this.lane.afterChanges(this.path, async () => {
      const { descriptor } = this;
      return descriptor && this.pacer?.load(user, descriptor, position, length, aheadBytes);
    });
  }

  truncateSync(size: number): void {
    const run = () => this.use(file => file.truncate(size));
    this.lane.change({ kind: 'truncate', path: this.path, run }, () => this.opened.truncateSync(size));
  }

  truncate(size: number): Promise<void> {
    return this.inOrder(() => this.use(file => file.truncate(size)));
  }

  syncSync(): void {
    this.lane.checkNoChanges(this.path);
    this.lane.changes.throwIfFailed();
    this.pacer?.onSync();
    this.opened.syncSync();
  }

  sync(): Promise<void> {
    return this.inOrder(async () => {
      this.pacer?.onSync();
      await this.use(file => file.sync());
      // A write that was lost when the file was parked is not reported again by the fsync.
      this.lane.changes.throwIfFailed();
    });
  }

  /** Never throws: an error takes the directory of this file offline, whichever log has caused the call. */
  closeSync(): void {
    this.owner = undefined;
    const change = {
      kind: 'close',
      path: this.path,
      run: async () => this.release(CLOSED)?.close(),
    } as const;
    try {
      this.lane.change(change, () => this.release(CLOSED)?.closeSync());
      this.cache.noteClosing(this);
    } catch (error) {
      this.lane.changes.fail(error as Error);
    }
  }

  close(): Promise<void> {
    return this.inOrder(async () => this.release(CLOSED)?.close()).catch((error: Error) => {
      this.lane.changes.fail(error);
      throw error;
    });
  }

  private inOrder<Value>(operation: () => Promise<Value>, kind?: WorkKind): Promise<Value> {
    return this.lane.afterChanges(this.path, () => this.lane.run(operation, kind));
  }
}

/** The reads of a file off the event loop. */
export type FileReads = Pick<DiskFile, 'read' | 'checkBatches'>;

/** Returns the reads of `file` that wait for the turns of `user` if their bytes are not in the page cache. */
export function readsFor(user: VolumeUser, file: DiskFile): FileReads {
  if (!(file instanceof FileInLane)) return file;
  return {
    read: (target, offset, length, position) => file.read(target, offset, length, position, user),
    checkBatches: (search, target) => file.checkBatches(search, target, user),
  };
}

/** Opens the first of `paths` that exists, for reading. */
function openFirst(disk: Disk, [path, ...others]: readonly string[]): DiskFile {
  try {
    return disk.openSync(path!, 'read');
  } catch (error) {
    if (others.length === 0 || (error as DiskError).code !== 'ENOENT') throw error;
    return openFirst(disk, others);
  }
}
