import type { DiskFile, Paging } from '../../../common/runtime/runtime.ts';
import type { BulkKind } from './bulk-queue.ts';
import type { DirectoryLane } from './directory-lane.ts';

/** A file is written back whenever it has grown by this much. */
export const WRITE_BACK_BYTES = 1024 * 1024;
/** A write-back ends at a multiple of this, so that the next append does not change a page that is being written. */
const BORDER_BYTES = 64 * 1024;
/** Old records are loaded in aligned pieces of this size. */
export const PIECE_BYTES = 512 * 1024;
/** A smaller read costs the volume no more than any other operation. */
const BULK_READ_BYTES_MIN = 32 * 1024;
/** The bytes that a file has just received are taken to be in the page cache. */
const RECENT_BYTES = 256 * 1024;
/** The most bytes that are loaded beyond a read. */
const AHEAD_BYTES_MAX = 1024 * 1024;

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
  /** The pieces that are being loaded, by their position. */
  private readonly loading = new Map<number, Promise<void>>();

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
  writeBack(kind: BulkKind): Promise<void> | undefined {
    const { lane, paging, file, syncs } = this;
    const end = this.writtenEnd - (this.writtenEnd % BORDER_BYTES);
    if (end <= this.dirtyFrom) return this.writingBack;
    const transfers = [this.writingBack];
    for (const [position, length] of this.transfersOf(kind, this.dirtyFrom, end)) {
      const transfer = async (): Promise<void> => {
        const descriptor = file.descriptorNow;
        if (descriptor && this.syncs === syncs) await paging.writeBack(descriptor, position, length);
      };
      // The kernel reports a lost write only to the descriptors that are open now. A later fsync might succeed (S8).
      transfers.push(lane.runBulk(kind, length, transfer).catch((error: Error) => lane.changes.fail(error)));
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

  /**
   * Resolves when a read of this range will not wait for the volume; returns `undefined` if it will not now. Also begins
   * to load the bytes that follow. Never rejects: the read itself meets any error.
   */
  prepareRead(descriptor: DiskFile, position: number, length: number): Promise<unknown> | undefined {
    const isRecent = position < this.writtenEnd && this.writtenEnd - position <= RECENT_BYTES;
    if (length < BULK_READ_BYTES_MIN || isRecent) return undefined;
    const readEnd = position + length;
    const wantedEnd = readEnd + Math.min(AHEAD_BYTES_MAX, 4 * length);
    const missing = position + this.paging.cachedBytes(descriptor, position, wantedEnd - position);
    const end = missing < wantedEnd ? Math.min(wantedEnd, descriptor.sizeSync()) : missing;
    if (missing >= end) return undefined;
    const needed: Promise<void>[] = [];
    for (let start = missing - (missing % PIECE_BYTES); start < end; start += PIECE_BYTES) {
      const loaded = this.loading.get(start) ?? this.load(start);
      if (Math.max(start, missing) < readEnd) needed.push(loaded);
    }
    return needed.length === 0 ? undefined : Promise.all(needed);
  }

  /** Splits a range so that the queue runs two transfers at a time, and the volume is not idle between them. */
  private *transfersOf(
    kind: BulkKind,
    start: number,
    end: number,
  ): Generator<[position: number, length: number]> {
    const step = this.lane.bulk.limitOf(kind) / 2;
    for (let position = start; position < end; position += step)
      yield [position, Math.min(step, end - position)];
  }

  private load(start: number): Promise<void> {
    const { file, lane, paging } = this;
    const transfers = this.transfersOf('backlog', start, start + PIECE_BYTES).map(([position, length]) =>
      lane.runBulk('backlog', length, async () => {
        if (file.descriptorNow) await paging.load(file.descriptorNow, position, length);
      }),
    );
    const loaded = Promise.all(transfers).then(() => {
      this.loading.delete(start);
    });
    this.loading.set(start, loaded);
    return loaded;
  }
}
