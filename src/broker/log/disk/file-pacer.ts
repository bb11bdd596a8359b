import type { DiskFile, Paging } from '../../../common/runtime/runtime.ts';
import { BORDER_BYTES, type BulkTransfer, type BulkUser } from './bulk-queue.ts';
import type { DirectoryLane } from './directory-lane.ts';
import type { VolumeUser } from './volume-user.ts';

/** A file is written back whenever it has grown by this much. */
export const WRITE_BACK_BYTES = 1024 * 1024;
/** The size of a load for a reader that does not keep the volume busy. */
export const PIECE_BYTES = 512 * 1024;
/**
 * A smaller read costs the volume no more than any other operation. It looks at the page cache only if it crosses a
 * multiple of this size, as a sequential reader does regularly.
 */
const BULK_READ_BYTES_MIN = 32 * 1024;
/** A read is sequential if this many bytes in front of it are in the page cache. That needs no table of readers. */
const TRAIL_BYTES = 16 * 1024;
/** The bytes that a file has just received are taken to be in the page cache. */
const RECENT_BYTES = 256 * 1024;
/** The next load of a sequential reader begins at least this far ahead of its read. */
const AHEAD_BYTES_MIN = PIECE_BYTES;
/**
 * A user with so many waiting transfers is not treated as sequential. Otherwise one fetch of a few bytes from each of a
 * thousand partitions would wait for a gigabyte.
 */
const WAITING_LOADS_MAX = 32;

/** The bytes in [`start`, `end`) are on their way into the page cache. */
interface Load {
  readonly start: number;
  readonly end: number;
  readonly transfer: BulkTransfer;
}

/** The file that a {@link FilePacer} serves. */
export interface PacedFile {
  /** `undefined` while the file is parked, and after its close. Its transfers are then left to the kernel. */
  readonly descriptorNow: DiskFile | undefined;
}

/**
 * Passes the large transfers between one open file and its volume through the directory's `BulkQueue`. Left to itself,
 * the kernel writes hundreds of megabytes at once, and reads megabytes ahead for each reader.
 */
export class FilePacer {
  private readonly file: PacedFile;
  private readonly lane: DirectoryLane;
  private readonly paging: Paging;
  /** The bytes in [`dirtyFrom`, `writtenEnd`) are written, and their write-back has not been asked for. */
  private dirtyFrom = 0;
  private writtenEnd = 0;
  /** An fsync has taken over all write-backs that were asked for before it. */
  private syncs = 0;
  /** The last write-back that was asked for, until it has ended. */
  private writingBack: Promise<void> | undefined;
  private readonly loads: Load[] = [];

  constructor(file: PacedFile, lane: DirectoryLane, paging: Paging) {
    this.file = file;
    this.lane = lane;
    this.paging = paging;
  }

  onWritten(position: number, bytes: number): void {
    if (position !== this.writtenEnd) this.dirtyFrom = position;
    this.writtenEnd = position + bytes;
    if (this.writtenEnd - this.dirtyFrom >= WRITE_BACK_BYTES + BORDER_BYTES && this.writingBack === undefined)
      void this.writeBack('live');
  }

  onSync(): void {
    this.syncs++;
    this.dirtyFrom = this.writtenEnd;
  }

  /** Resolves when the written bytes have reached the volume, except for the last few. Never rejects. */
  writeBack(user: BulkUser): Promise<void> | undefined {
    const { lane, paging, file, syncs } = this;
    // The next append must not change a page that is being written.
    const end = this.writtenEnd - (this.writtenEnd % BORDER_BYTES);
    if (end <= this.dirtyFrom) return this.writingBack;
    const transfers = [this.writingBack];
    const step = lane.bulk.transferBytesOf(user);
    for (let position = this.dirtyFrom; position < end; position += step) {
      const length = Math.min(step, end - position);
      const transfer = async (): Promise<void> => {
        const descriptor = file.descriptorNow;
        if (descriptor && this.syncs === syncs) await paging.writeBack(descriptor, position, length);
      };
      // The kernel reports a lost write only to the descriptors that are open now. A later fsync might succeed (S8).
      transfers.push(
        lane.runBulk(user, length, transfer).done.catch((error: Error) => lane.changes.fail(error)),
      );
    }
    this.dirtyFrom = end;
    const writingBack = Promise.all(transfers).then(() => {
      if (this.writingBack !== writingBack) return;
      this.writingBack = undefined;
      this.onWritten(this.writtenEnd, 0);
    });
    this.writingBack = writingBack;
    return writingBack;
  }

  /** As {@link writeBack}, for the bytes in [`start`, `end`) that another thread has written. */
  writeBackRange(user: VolumeUser, start: number, end: number): Promise<void> | undefined {
    this.dirtyFrom = start - (start % BORDER_BYTES);
    this.writtenEnd = end;
    return this.writeBack(user);
  }

  /** As {@link prepareRead}, for a range that another thread will read. Also begins to load `aheadBytes` more. */
  load(
    user: VolumeUser,
    descriptor: DiskFile,
    position: number,
    length: number,
    aheadBytes: number,
  ): Promise<unknown> | undefined {
    const [missing, end] = this.uncachedPart(descriptor, position, position + length + aheadBytes);
    return this.loadRange(user, missing, position + length, end, this.lane.bulk.transferBytesOf(user));
  }

  /**
   * Resolves when a read of this range will not wait for the volume; returns `undefined` if it will not now. Also begins
   * to load the bytes that follow. Never rejects: the read itself meets any error.
   */
  prepareRead(
    user: VolumeUser,
    descriptor: DiskFile,
    position: number,
    length: number,
  ): Promise<unknown> | undefined {
    const isRecent = position < this.writtenEnd && this.writtenEnd - position <= RECENT_BYTES;
    if (isRecent) return undefined;
    const readEnd = position + length;
    const isSmall = length < BULK_READ_BYTES_MIN;
    const crossesBorder = (position % BULK_READ_BYTES_MIN) + length >= BULK_READ_BYTES_MIN;
    if (!crossesBorder && this.loadAt(position) === undefined) return undefined;
    const aheadBytes = Math.min(this.lane.bulk.sizeInBytes() / 2, 4 * length);
    const wantedEnd = readEnd + Math.max(AHEAD_BYTES_MIN, aheadBytes);
    const [missing, end] = this.uncachedPart(descriptor, position, wantedEnd);
    if (missing >= end) return undefined;
    if (this.lane.bulk.waitingFor(user) < WAITING_LOADS_MAX && this.followsCachedBytes(descriptor, position))
      return this.loadRange(user, missing, readEnd, end, this.sequentialStep(user, length));
    if (isSmall) return undefined;
    const step = Math.min(PIECE_BYTES, this.lane.bulk.transferBytesOf(user));
    return this.loadRange(user, missing, readEnd, Math.min(end, readEnd + aheadBytes), step);
  }

  /** The part of [`start`, `end`) from the first byte that is not in the page cache, up to the end of the file. */
  private uncachedPart(descriptor: DiskFile, start: number, end: number): [start: number, end: number] {
    const missing = start + this.paging.cachedBytes(descriptor, start, end - start);
    return [missing, missing < end ? Math.min(end, descriptor.sizeSync()) : missing];
  }

  private followsCachedBytes(descriptor: DiskFile, position: number): boolean {
    const bytes = Math.min(TRAIL_BYTES, position);
    return bytes > 0 && this.paging.cachedBytes(descriptor, position - bytes, bytes) === bytes;
  }

  /** The size of the loads of a sequential reader. A lone reader with short reads gains nothing from two at a time. */
  private sequentialStep(user: VolumeUser, readBytes: number): number {
    const { bulk } = this.lane;
    const step = bulk.transferBytesOf(user);
    const isLone = readBytes < step && !bulk.hasBacklog;
    return isLone && step < PIECE_BYTES ? 2 * step : step;
  }

  /** Loads [`start`, `end`) in aligned transfers of `step` bytes. Resolves when it has reached `neededEnd`. */
  private loadRange(
    user: VolumeUser,
    start: number,
    neededEnd: number,
    end: number,
    step: number,
  ): Promise<unknown> | undefined {
    const needed: Promise<void>[] = [];
    for (let position = start; position < end;) {
      const load = this.loadAt(position) ?? this.startLoad(user, position - (position % step), step);
      load.transfer.shareWith(user);
      if (position < neededEnd) needed.push(load.transfer.done);
      position = load.end;
    }
    return needed.length === 0 ? undefined : Promise.all(needed);
  }

  private loadAt(position: number): Load | undefined {
    return this.loads.find(({ start, end }) => start <= position && position < end);
  }

  private startLoad(user: VolumeUser, start: number, length: number): Load {
    const { file, lane, paging, loads } = this;
    const transfer = lane.runBulk(user, length, async () => {
      if (file.descriptorNow) await paging.load(file.descriptorNow, start, length);
      loads.splice(loads.indexOf(load), 1);
    });
    const load = { start, end: start + length, transfer };
    loads.push(load);
    return load;
  }
}
