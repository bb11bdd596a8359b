import type { Disk, DiskFile } from '../../../common/runtime/runtime.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import { journalPartName } from '../format/log-file-names.ts';

/** A part is filled with zeros in pieces of this size, so that a frame never waits behind more at the volume. */
const ZEROS = Buffer.alloc(256 * 1024);
/** A write that ends inside a page would have to read that page first, if it has left the cache. */
const PAGE_BYTES = 4096;
/** A new part may take at most this share of the free space. */
const FREE_SPACE_SHARE = 1 / 4;
const SPARE_PARTS = 2;

interface Part {
  readonly path: string;
  readonly bytes: number;
  /** The file has batches, from this use or an earlier one. */
  hasRecords: boolean;
  /** The sequence of the first frame of this use. */
  sequence: number;
}

/**
 * The files of one journal. A part is filled with zeros and fsynced before its first use. So a frame changes no
 * metadata of the file system, and its write is one operation of the volume.
 *
 *     new ──▶ free ──▶ active ──▶ closed ──release──▶ free ──purge──▶ removed, or erased
 */
export class JournalParts {
  private readonly disk: Disk;
  private readonly dir: LogDirectoryState;
  private readonly journalId: string;
  private readonly partBytes: () => number;
  /** The parts with needed frames, the oldest first. The last one is active while {@link file} is open. */
  private readonly used: Part[] = [];
  private free: Part[] = [];
  private file: DiskFile | undefined;
  private position = 0;
  private created = 0;
  private creating: Promise<void> | undefined;

  constructor(disk: Disk, dir: LogDirectoryState, journalId: string, partBytes: () => number) {
    this.disk = disk;
    this.dir = dir;
    this.journalId = journalId;
    this.partBytes = partBytes;
  }

  get usedCount(): number {
    return this.used.length;
  }

  get hasRecords(): boolean {
    return [...this.used, ...this.free].some(part => part.hasRecords);
  }

  /** The size of the largest frame that {@link write} takes. */
  get roomBytes(): number {
    return this.file === undefined ? 0 : this.used.at(-1)!.bytes - this.position;
  }

  /** The sequence of the first frame in the newest part. */
  get newestSequence(): number {
    return this.used.at(-1)!.sequence;
  }

  /** Closes the active part, and opens a free one for the frames from `sequence` on. Rejects with a `DiskError`. */
  async beginNext(sequence: number): Promise<void> {
    this.closeActive();
    while (this.free.length === 0) await this.create();
    const part = this.free.pop()!;
    part.sequence = sequence;
    this.used.push(part);
    this.file = await this.disk.open(part.path, 'durable');
    this.position = 0;
  }

  /** Resolves when the frame is on disk. After a `DiskError`, the next frame takes its place. */
  async write(header: Buffer, entries: Buffer, hasRecords: boolean): Promise<void> {
    const part = this.used.at(-1)!;
    const end = this.position + header.length + entries.length;
    const padding = ZEROS.subarray(0, Math.min(part.bytes, Math.ceil(end / PAGE_BYTES) * PAGE_BYTES) - end);
    part.hasRecords ||= hasRecords;
    await this.file!.write([header, entries, padding], this.position);
    this.position = end;
    // Records can leave only when a checkpoint has a part to go on in, also if the disk is full by then.
    const spares = end > part.bytes / 4 ? SPARE_PARTS : Number(hasRecords);
    // Without room for a spare part, the frame that needs it gets the error.
    if (this.free.length < spares && this.creating === undefined)
      this.create().catch(error => isNoRoom(error) || this.dir.storageError(error));
  }

  /** Resolves when {@link beginNext} need not wait for a new part. Rejects with a `DiskError`. */
  async prepareNext(): Promise<void> {
    if (this.free.length === 0) await this.create();
  }

  private create(work = () => this.createNow()): Promise<void> {
    this.creating ??= work().finally(() => {
      this.creating = undefined;
    });
    return this.creating;
  }

  private async createNow(): Promise<void> {
    const { disk, dir } = this;
    const bytes = this.partBytes();
    const path = `${dir.path}/${journalPartName(this.journalId, this.created++)}`;
    if ((await disk.space(dir.path)).usableBytes * FREE_SPACE_SHARE < bytes)
      throw Object.assign(new Error(`ENOSPC: no room for ${path}`), { code: 'ENOSPC' });
    await this.fillWithZeros(path, bytes);
    dir.space?.onWritten(bytes);
    dir.names.onChanged();
    await dir.names.sync(disk);
    this.free.unshift({ path, bytes, hasRecords: false, sequence: 0 });
  }

  /** Removes the file if the disk has no room. */
  private async fillWithZeros(path: string, bytes: number): Promise<void> {
    let file: DiskFile | undefined;
    try {
      file = await this.disk.open(path, 'durable');
      for (let position = 0; position < bytes; position += ZEROS.length)
        await file.write([ZEROS.subarray(0, bytes - position)], position);
    } catch (error) {
      if (isNoRoom(error)) await this.disk.removeTree(path);
      throw error;
    } finally {
      file?.closeSync();
    }
  }

  /** Frees the parts before the one that begins at `sequence`. A frame on disk must say that they are not needed. */
  release(sequence: number): void {
    const count = this.used.findIndex(part => part.sequence >= sequence);
    this.free.push(...this.used.splice(0, count));
  }

  /** Removes the free parts that have batches. The last free one is filled with zeros instead. Rejects with a `DiskError`. */
  async purge(): Promise<void> {
    const spent = this.free.filter(part => part.hasRecords);
    this.free = this.free.filter(part => !part.hasRecords);
    const kept = this.free.length === 0 && this.creating === undefined ? spent.pop() : undefined;
    await Promise.all([
      kept && this.create(() => this.erase(kept)),
      ...spent.map(({ path }) => this.disk.removeTree(path)),
    ]);
  }

  private async erase(part: Part): Promise<void> {
    await this.fillWithZeros(part.path, part.bytes);
    this.free.unshift({ ...part, hasRecords: false });
  }

  /** Resolves when no file is open or being created. */
  async close(): Promise<void> {
    this.closeActive();
    await this.creating?.catch(() => {});
  }

  private closeActive(): void {
    this.file?.closeSync();
    this.file = undefined;
  }
}
