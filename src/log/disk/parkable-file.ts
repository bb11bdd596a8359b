import type { Disk, DiskFile, OpenMode } from '../../runtime/runtime.ts';
import { sameFile } from './same-file.ts';

/** The part of a `DescriptorBudget` that its files use. */
export interface Descriptors {
  readonly disk: Pick<Disk, 'openSync' | 'open'>;
  /** The files that have a descriptor or are getting one, oldest first. */
  readonly holders: Set<ParkableFile>;
  readonly parked: Set<ParkableFile>;
  /** Parks files until one more can have a descriptor, or none is idle. */
  makeRoom(): void;
  /** Called when parking the file at `path` has reported a lost write. */
  onCloseError(path: string, error: Error): void;
}

const CLOSED = Object.assign(new Error('EBADF: a file of a log is used after it was closed'), {
  code: 'EBADF',
});

/** An open file that has a descriptor only while its `DescriptorBudget` can spare one. */
export class ParkableFile implements DiskFile {
  readonly path: string;
  /** {@link path} after the renames since the file was opened. */
  pathNow: string;
  identity: string | undefined;
  isOpening = false;
  private readonly descriptors: Descriptors;
  private mode: OpenMode;
  private file: DiskFile | undefined;
  /** The number of reasons not to park the file. */
  private holds = 0;
  /** The error of every further use: the file is closed, or it could not be opened again in time. */
  private end: Error | undefined;

  constructor(descriptors: Descriptors, path: string, mode: OpenMode) {
    this.descriptors = descriptors;
    this.path = path;
    this.pathNow = path;
    this.mode = mode;
  }

  openSync(): DiskFile {
    const { descriptors } = this;
    descriptors.makeRoom();
    this.file = sameFile(descriptors.disk.openSync(this.pathNow, this.mode), this.identity);
    this.identity ??= this.file.identity;
    descriptors.parked.delete(this);
    descriptors.holders.add(this);
    return this.file;
  }

  async open(): Promise<void> {
    const { descriptors } = this;
    descriptors.makeRoom();
    descriptors.holders.add(this);
    this.isOpening = true;
    try {
      this.file = await descriptors.disk.open(this.pathNow, this.mode);
      this.identity = this.file.identity;
    } catch (error) {
      descriptors.holders.delete(this);
      throw error;
    } finally {
      this.isOpening = false;
    }
  }

  parkIfIdle(): void {
    const { descriptors, file } = this;
    if (file === undefined || this.holds > 0) return;
    this.file = undefined;
    if (this.mode !== 'read') this.mode = 'existing';
    descriptors.holders.delete(this);
    descriptors.parked.add(this);
    try {
      file.closeSync();
    } catch (error) {
      // A network file system may report a lost write here. That is an error of this file, not of the one that opens.
      this.release(error as Error);
      descriptors.onCloseError(this.pathNow, error as Error);
    }
  }

  /** Gives the file a descriptor until the returned function is called. */
  hold(): () => void {
    this.holds++;
    try {
      if (this.descriptors.parked.has(this)) this.openSync();
    } catch (error) {
      // Later the path may name another file.
      this.release(error as Error);
    }
    return () => void this.holds--;
  }

  /** Gives the file a descriptor until it is closed. */
  keep(): void {
    this.hold();
  }

  /** Call it when `from`, which is or contains the file, has been renamed. */
  follow(from: string, to: string): void {
    this.pathNow = to + this.pathNow.slice(from.length);
  }

  private get opened(): DiskFile {
    if (this.end !== undefined) throw this.end;
    return this.file ?? this.openSync();
  }

  private async run<Value>(operation: (file: DiskFile) => Promise<Value>): Promise<Value> {
    this.holds++;
    try {
      return await operation(this.opened);
    } finally {
      this.holds--;
    }
  }

  /** Takes the file out of the budget. Returns the descriptor that is still to be closed, if there is one. */
  private release(end: Error): DiskFile | undefined {
    const { descriptors, file } = this;
    this.end = end;
    this.file = undefined;
    descriptors.holders.delete(this);
    descriptors.parked.delete(this);
    return file;
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    return this.opened.readSync(target, offset, length, position);
  }

  read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    return this.run(file => file.read(target, offset, length, position));
  }

  isCached(position: number, length: number): boolean {
    return this.file?.isCached?.(position, length) === true;
  }

  sendCached(socket: number, position: number, length: number): number {
    return this.file?.sendCached?.(socket, position, length) ?? 0;
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    this.opened.writeSync(chunks, position);
  }

  write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    return this.run(file => file.write(chunks, position));
  }

  truncateSync(size: number): void {
    this.opened.truncateSync(size);
  }

  truncate(size: number): Promise<void> {
    return this.run(file => file.truncate(size));
  }

  sizeSync(): number {
    return this.opened.sizeSync();
  }

  syncSync(): void {
    this.opened.syncSync();
  }

  sync(): Promise<void> {
    return this.run(file => file.sync());
  }

  closeSync(): void {
    this.release(CLOSED)?.closeSync();
  }

  async close(): Promise<void> {
    await this.release(CLOSED)?.close();
  }
}
