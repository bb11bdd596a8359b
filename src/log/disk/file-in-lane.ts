import { invariant } from '../../base/assert.ts';
import type { DiskError, DiskFile, OpenMode } from '../../runtime/runtime.ts';
import { TRANSACTION_INDEX_SUFFIX } from '../log-file-names.ts';
import type { DeferredChange } from './deferred-changes.ts';
import type { NamedFiles } from './descriptor-budget.ts';
import type { DirectoryLane } from './directory-lane.ts';
import type { WorkKind } from './fair-slots.ts';
import { isNoRoom } from './log-dir-space.ts';
import { sameFile } from './same-file.ts';

/** A file of `DirectoryLanes`. While its lane defers changes, opening, writing, truncating and closing are deferred. */
export class FileInLane implements DiskFile {
  readonly path: string;
  private readonly disk: NamedFiles;
  private readonly lane: DirectoryLane;
  /** `undefined` until a deferred open has succeeded. */
  private file: DiskFile | undefined;
  private opening: DeferredChange | undefined;
  private openError: unknown;

  /** With `identity`, the open fails if `path` names another file by now. */
  constructor(disk: NamedFiles, lane: DirectoryLane, path: string, mode: OpenMode, identity?: string) {
    this.path = path;
    this.disk = disk;
    this.lane = lane;
    if (this.isDeferring) {
      this.opening = { kind: 'open', path, run: () => this.open(mode, identity) };
      lane.changes.add(this.opening);
    } else {
      this.file = lane.timed(() => sameFile(disk.openSync(path, mode), identity));
    }
  }

  get identity(): string | undefined {
    return this.file?.identity;
  }

  get isDeferring(): boolean {
    return this.lane.defers(this.path);
  }

  private async open(mode: OpenMode, identity: string | undefined): Promise<void> {
    try {
      this.file = sameFile(await this.disk.open(this.path, mode), identity);
    } catch (error) {
      this.openError = error;
      // If an existing file cannot be opened, the operation that needs it gets the error. A failed creation is a failed
      // change.
      if (mode !== 'read' && mode !== 'existing') throw error;
    } finally {
      this.opening = undefined;
    }
  }

  private get opened(): DiskFile {
    if (this.file !== undefined) return this.file;
    invariant(this.opening === undefined, 'deferred changes', `${this.path} is used before it is open`);
    throw this.openError;
  }

  /** Reads on the event loop. If the open is still pending, uses a handle of its own. */
  private readNow<Value>(read: (file: DiskFile) => Value): Value {
    const { opening } = this;
    if (opening === undefined) return this.lane.timed(() => read(this.opened));
    const file = openFirst(this.disk, this.lane.changes.pathsBefore(opening));
    try {
      return read(file);
    } finally {
      file.closeSync();
    }
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    return this.readNow(file => file.readSync(target, offset, length, position));
  }

  sizeSync(): number {
    return this.readNow(file => file.sizeSync());
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    return this.inOrder(() => this.opened.read(target, offset, length, position), 'read');
  }

  isCached(position: number, length: number): boolean {
    return !this.isDeferring && this.file?.isCached?.(position, length) === true;
  }

  sendCached(socket: number, position: number, length: number): number {
    if (this.isDeferring) return 0;
    return this.lane.timed(() => this.file?.sendCached?.(socket, position, length) ?? 0);
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    const { lane, path } = this;
    if (!this.isDeferring) {
      lane.writeNow(this.opened, chunks, position);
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
      await this.opened.write([bytes], position);
    } catch (error) {
      if (!isNoRoom(error) || this.path.endsWith(TRANSACTION_INDEX_SUFFIX)) throw error;
      this.lane.onNoRoom();
    }
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.lane.afterChanges(this.path, async () => this.lane.write(this.opened, chunks, position));
  }

  truncateSync(size: number): void {
    const change = { kind: 'truncate', path: this.path, run: () => this.opened.truncate(size) } as const;
    this.lane.change(change, () => this.opened.truncateSync(size));
  }

  truncate(size: number): Promise<void> {
    return this.inOrder(() => this.opened.truncate(size));
  }

  syncSync(): void {
    this.lane.checkNoChanges(this.path);
    this.lane.changes.throwIfFailed();
    this.opened.syncSync();
  }

  sync(): Promise<void> {
    return this.inOrder(async () => {
      await this.opened.sync();
      // A write that was lost when the file was parked is not reported again by the fsync.
      this.lane.changes.throwIfFailed();
    });
  }

  /** Never throws: an error takes the directory of this file offline, whichever log has caused the call. */
  closeSync(): void {
    const change = { kind: 'close', path: this.path, run: async () => this.file?.close() } as const;
    try {
      this.lane.change(change, () => this.file?.closeSync());
    } catch (error) {
      this.lane.changes.fail(error as Error);
    }
  }

  close(): Promise<void> {
    return this.inOrder(async () => this.file?.close()).catch((error: Error) => {
      this.lane.changes.fail(error);
      throw error;
    });
  }

  private inOrder<Value>(operation: () => Promise<Value>, kind?: WorkKind): Promise<Value> {
    return this.lane.afterChanges(this.path, () => this.lane.run(operation, kind));
  }
}

/** Opens the first of `paths` that exists, for reading. */
function openFirst(disk: NamedFiles, [path, ...others]: readonly string[]): DiskFile {
  try {
    return disk.openSync(path!, 'read');
  } catch (error) {
    if (others.length === 0 || (error as DiskError).code !== 'ENOENT') throw error;
    return openFirst(disk, others);
  }
}
