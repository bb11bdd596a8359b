import { invariant } from '../../../common/base/assert.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Disk, DiskError, DiskFile } from '../../../common/runtime/runtime.ts';
import type { BulkUser } from '../disk/bulk-queue.ts';
import { diskStateAt, openFor } from '../disk/directory-lanes.ts';
import type { DirectoryNames } from '../disk/directory-names.ts';
import type { DiskState } from '../disk/disk-state.ts';
import { FileInLane, type FileOwner } from '../disk/file-in-lane.ts';
import { lostFile } from '../disk/lost-file.ts';
import { readUpToAsync } from './disk-bytes.ts';
import type { ReadSteps } from './read-steps.ts';

/** A file of a log. It is opened when it is used, and closed when the `DescriptorCache` needs its place. */
export class LogFile implements FileOwner {
  usedLately = false;
  /** Is told when the file is created. */
  names: DirectoryNames | undefined;
  /** If another program removes the file, it reads as empty: its log finds that as corruption. */
  mayGetLost = false;
  private readonly disk: Disk;
  private pathNow: string;
  private existsNow: boolean;
  private handle: DiskFile | undefined;
  private pins = 0;
  private closeWhenUnpinned = false;
  /** Why the file must not be opened again: its path may name a file of another segment or log by now. */
  private end: 'removed' | 'retired' | undefined;

  /** `exists`: whether the file is on disk. If not, it is created when it is first opened. */
  constructor(disk: Disk, path: string, exists: boolean) {
    this.disk = disk;
    this.pathNow = path;
    this.existsNow = exists;
  }

  get path(): string {
    return this.pathNow;
  }

  get exists(): boolean {
    return this.existsNow;
  }

  get diskState(): DiskState {
    return diskStateAt(this.disk, this.pathNow);
  }

  get isOpen(): boolean {
    return this.handle !== undefined;
  }

  get pinned(): boolean {
    return this.pins > 0;
  }

  /**
   * Returns the handle for use until another file is opened or this turn of the event loop ends. Throws `DiskError`, with
   * ENOENT if the file was removed; NOT_LEADER_OR_FOLLOWER after {@link retire}.
   */
  open(): DiskFile {
    this.usedLately = true;
    if (this.handle !== undefined) return this.handle;
    if (this.end === 'retired') throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, 'the log is closed');
    if (this.end === 'removed')
      throw Object.assign(new Error(`ENOENT: ${this.pathNow} was removed`), { code: 'ENOENT' });
    try {
      this.handle = openFor(this, this.disk, this.pathNow, this.existsNow ? 'existing' : 'write');
    } catch (error) {
      if (this.mayGetLost && this.existsNow && this.isRemoved(error)) return lostFile(this.pathNow, error);
      throw error;
    }
    if (!this.existsNow) this.names?.onChanged();
    this.existsNow = true;
    return this.handle;
  }

  /** Whether `error` shows that another program has removed the file, and not its whole directory. */
  private isRemoved(error: unknown): boolean {
    if ((error as DiskError).code !== 'ENOENT' || this.end !== undefined) return false;
    return this.disk.statSync(this.pathNow.slice(0, this.pathNow.lastIndexOf('/'))) !== undefined;
  }

  /** Returns whether `error` shows that another program has removed the file. The next write then creates it. */
  forgetIfRemoved(error: unknown): boolean {
    if (!this.isRemoved(error)) return false;
    this.close();
    this.existsNow = false;
    return true;
  }

  /** Returns the handle for asynchronous I/O. It stays open until {@link unpin}. */
  pin(): DiskFile {
    const handle = this.open();
    this.pins++;
    return handle;
  }

  /** Fills `target` with the bytes at `position`. Returns their count, which is lower only at the end of the file. */
  *readSteps(target: Buffer, position: number): ReadSteps<number> {
    const file = this.pin();
    try {
      return yield { file, target, length: target.length, position };
    } finally {
      this.unpin();
    }
  }

  /** As {@link readSteps}, off the event loop. If the file cannot be opened, it throws at once. */
  read(target: Buffer, position: number): Promise<number> {
    return readUpToAsync(this.pin(), target, target.length, position).finally(() => this.unpin());
  }

  async sync(): Promise<void> {
    const file = this.pin();
    try {
      await file.sync();
    } finally {
      this.unpin();
    }
  }

  /** See `FilePacer.writeBack`. */
  writeBack(user: BulkUser): Promise<void> | undefined {
    return this.handle instanceof FileInLane ? this.handle.writeBack(user) : undefined;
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
    handle.closeSync();
  }

  /** Closes the file for good, because its log has ended. I/O that has begun continues. */
  retire(): void {
    this.end = 'retired';
    this.close();
  }

  /** Replaces the content atomically, and syncs it. Returns `false` without a change while the file is in use. */
  replace(content: Uint8Array): boolean {
    this.close();
    if (this.end !== undefined || this.pinned || this.diskState.isBehind) return false;
    this.disk.replaceFileSync(this.pathNow, content);
    this.existsNow = true;
    return true;
  }

  /** Renames the file, unless another program has removed it. An open handle stays valid. */
  rename(path: string): void {
    try {
      if (this.existsNow) this.disk.renameSync(this.pathNow, path);
    } catch (error) {
      if (!this.isRemoved(error)) throw error;
    }
    this.pathNow = path;
  }

  /** Updates the path after the directory was renamed. */
  relocate(path: string): void {
    this.pathNow = path;
  }

  remove(): void {
    this.end = 'removed';
    this.close();
    this.disk.removeFileSync(this.pathNow);
    this.existsNow = false;
  }

  removeAside(): Promise<void> {
    this.end = 'removed';
    this.close();
    this.existsNow = false;
    return this.disk.removeTree(this.pathNow);
  }
}
