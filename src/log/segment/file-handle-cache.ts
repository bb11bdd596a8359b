import { invariant } from '../../base/assert.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import type { Disk, DiskFile } from '../../runtime/runtime.ts';
import { hasDeferredChanges, isSlowAt, reopen } from '../disk/directory-lanes.ts';
import { DELETED_SUFFIX } from '../log-file-names.ts';

/**
 * Keeps at most `maxOpenFiles` files of all logs open, so that a broker with 10,000 partitions runs with `ulimit -n
 * 1024`. Files are opened when they are used. The ones that were not used lately are closed first (second-chance
 * algorithm).
 */
export class FileHandleCache {
  readonly disk: Disk;
  readonly onCloseError: (error: Error) => void;
  private readonly maxOpenFiles: number;
  private readonly open: LogFile[] = [];
  private hand = 0;

  /**
   * `DirectoryLanes` gives an error of close() to the log directory of the file. With another `disk` all files must
   * belong to one owner: `onCloseError` gets the error, and the call that has caused the close throws it.
   */
  constructor(disk: Disk, maxOpenFiles: number, onCloseError: (error: Error) => void = () => {}) {
    this.onCloseError = onCloseError;
    this.disk = disk;
    this.maxOpenFiles = Math.max(1, maxOpenFiles);
  }

  get openFiles(): number {
    return this.open.length;
  }

  /** For {@link LogFile}: counts a file that was opened, and closes another one if there are too many. */
  add(file: LogFile): void {
    // Files with running I/O cannot be closed. Two rounds over all files find a closable one if there is any.
    for (let steps = this.open.length * 2; this.open.length >= this.maxOpenFiles && steps > 0; steps--) {
      if (this.hand >= this.open.length) this.hand = 0;
      const candidate = this.open[this.hand]!;
      if (candidate.usedLately) {
        candidate.usedLately = false;
        this.hand++;
      } else if (candidate.pinned) {
        this.hand++;
      } else {
        candidate.close();
      }
    }
    this.open.push(file);
  }

  /** For {@link LogFile}: stops counting a file that was closed. */
  remove(file: LogFile): void {
    const index = this.open.indexOf(file);
    if (index < 0) return;
    const last = this.open.pop()!;
    if (index < this.open.length) this.open[index] = last;
  }
}

/** A file of a log. {@link FileHandleCache} decides whether it is open. */
export class LogFile {
  usedLately = false;
  private readonly handles: FileHandleCache;
  private pathNow: string;
  private existsNow: boolean;
  private handle: DiskFile | undefined;
  /** The identity of the file when it was last open. */
  private identity: string | undefined;
  private pins = 0;
  private closeWhenUnpinned = false;
  /** Why the file must not be opened again: its path may name a file of another segment or log by now. */
  private end: 'removed' | 'retired' | undefined;

  /** `exists`: whether the file is on disk. If not, it is created when it is first opened. */
  constructor(handles: FileHandleCache, path: string, exists: boolean) {
    this.handles = handles;
    this.pathNow = path;
    this.existsNow = exists;
  }

  get path(): string {
    return this.pathNow;
  }

  get exists(): boolean {
    return this.existsNow;
  }

  /** Whether the file must be read off the event loop. */
  get isOnSlowDisk(): boolean {
    return isSlowAt(this.handles.disk, this.pathNow);
  }

  /** Whether the file may lack bytes that were written to it, so that a synchronous read would miss them. */
  get hasDeferredChanges(): boolean {
    return hasDeferredChanges(this.handles.disk, this.pathNow);
  }

  get isOpen(): boolean {
    return this.handle !== undefined;
  }

  get pinned(): boolean {
    return this.pins > 0;
  }

  /**
   * Returns the handle for use in this turn of the event loop only. Throws `DiskError`, with ENOENT if the file was
   * removed; NOT_LEADER_OR_FOLLOWER after {@link retire}.
   */
  open(): DiskFile {
    this.usedLately = true;
    if (this.handle !== undefined) return this.handle;
    if (this.end === 'retired') throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the log is closed');
    if (this.end === 'removed')
      throw Object.assign(new Error(`ENOENT: ${this.pathNow} was removed`), { code: 'ENOENT' });
    this.handles.add(this);
    const { disk } = this.handles;
    // The broker itself replaces a `.deleted` file, when it compacts the same offsets again.
    const identity = this.pathNow.endsWith(DELETED_SUFFIX) ? undefined : this.identity;
    try {
      this.handle = this.existsNow
        ? reopen(disk, this.pathNow, identity)
        : disk.openSync(this.pathNow, 'write');
    } catch (error) {
      this.handles.remove(this);
      throw error;
    }
    this.existsNow = true;
    return this.handle;
  }

  /** Returns the handle for asynchronous I/O. It stays open until {@link unpin}. */
  pin(): DiskFile {
    const handle = this.open();
    this.pins++;
    return handle;
  }

  unpin(): void {
    invariant(this.pins > 0, 'handle pins', `${this.pathNow} is not pinned`);
    this.pins--;
    if (this.pins === 0 && this.closeWhenUnpinned) this.close();
  }

  close(): void {
    if (this.pins > 0) {
      this.closeWhenUnpinned = true;
      return;
    }
    this.closeWhenUnpinned = false;
    if (this.handle === undefined) return;
    const { handle } = this;
    this.handle = undefined;
    this.handles.remove(this);
    this.identity = handle.identity ?? this.identity;
    try {
      handle.closeSync();
    } catch (error) {
      this.handles.onCloseError(error as Error);
      throw error;
    }
  }

  /** Closes the file for good, because its log has ended. I/O that has begun continues. */
  retire(): void {
    this.end = 'retired';
    this.close();
  }

  /** Renames the file. An open handle stays valid. */
  rename(path: string): void {
    if (this.existsNow) this.handles.disk.renameSync(this.pathNow, path);
    this.pathNow = path;
  }

  /** Updates the path after the directory was renamed. */
  relocate(path: string): void {
    this.pathNow = path;
  }

  remove(): void {
    this.end = 'removed';
    this.close();
    this.handles.disk.removeFileSync(this.pathNow);
    this.existsNow = false;
  }

  removeAside(): Promise<void> {
    this.end = 'removed';
    this.close();
    this.existsNow = false;
    return this.handles.disk.removeTree(this.pathNow);
  }
}
