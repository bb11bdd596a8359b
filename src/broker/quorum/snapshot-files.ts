import { compare64, max64, type Offset, parseInt64 } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import { DELETED_SUFFIX } from '../log/format/log-file-names.ts';
import { readUpTo } from '../log/segment/disk-bytes.ts';
import type { OffsetAndEpoch } from '../raft/raft-client.ts';
import type { RawSnapshotReader, RawSnapshotWriter } from '../raft/storage/replicated-log.ts';
import { snapshotProblem } from '../raft/storage/snapshot-file.ts';
import type { Disk, DiskFile } from '../../common/runtime/runtime.ts';

const CHECKPOINT_SUFFIX = '.checkpoint';
const PART_SUFFIX = '.part';
/** The suffix of corrupt snapshots. They are ignored, but kept for inspection. */
const CORRUPT_SUFFIX = '.damaged';
const NAME = /^(\d{20})-(\d{10})\.checkpoint$/;

/** Returns the file name of a snapshot: the end offset as 20 digits and the epoch as 10 digits. */
export function snapshotFileName({ offset, epoch }: OffsetAndEpoch): string {
  return `${String(offset).padStart(20, '0')}-${String(epoch).padStart(10, '0')}${CHECKPOINT_SUFFIX}`;
}

/**
 * The bootstrap snapshot, before the first record of the metadata log. Formatting writes the cluster's initial state
 * there.
 */
export const FIRST_SNAPSHOT_FILE = snapshotFileName({ offset: 0, epoch: 0 });

export function parseSnapshotFileName(name: string): OffsetAndEpoch | undefined {
  const match = NAME.exec(name);
  if (match === null) return undefined;
  const offset = parseInt64(match[1]!);
  return offset === undefined ? undefined : { offset, epoch: Number(match[2]) };
}

/**
 * The snapshots in the directory of the metadata log. A new one is written to `<name>.part` and renamed when it is
 * complete and synced, so that a crash cannot leave an incomplete one.
 */
export class SnapshotFiles {
  private readonly disk: Disk;
  private readonly directory: string;
  private snapshots: OffsetAndEpoch[];
  /** The start of the log. Snapshots below it are deleted. */
  private floor: Offset = 0;
  private removal = Promise.resolve();
  private readonly onRemovalFailed: (error: unknown) => void;

  /** Lists the snapshots, and removes incomplete ones. */
  constructor(disk: Disk, logger: Logger, directory: string) {
    this.disk = disk;
    this.directory = directory;
    this.onRemovalFailed = error =>
      logger.warn('an old metadata snapshot cannot be removed', { error: String(error) });
    this.snapshots = [];
    for (const { name } of disk.readDirectorySync(directory)) {
      if (
        name.endsWith(CHECKPOINT_SUFFIX + PART_SUFFIX) ||
        name.endsWith(CHECKPOINT_SUFFIX + DELETED_SUFFIX)
      ) {
        disk.removeFileSync(`${directory}/${name}`);
        continue;
      }
      const id = parseSnapshotFileName(name);
      if (id !== undefined) this.snapshots.push(id);
    }
    this.sort();
  }

  /** The ids of all snapshots, by ascending offset. */
  get ids(): readonly OffsetAndEpoch[] {
    return this.snapshots;
  }

  get latest(): OffsetAndEpoch | undefined {
    return this.snapshots.at(-1);
  }

  has(id: OffsetAndEpoch): boolean {
    return this.snapshots.some(known => known.offset === id.offset && known.epoch === id.epoch);
  }

  sizeInBytes(id: OffsetAndEpoch): number {
    return this.disk.statSync(this.pathOf(id))?.size ?? 0;
  }

  /** Starts to write a snapshot. If the log start passes it while it is being written, it is deleted at the end. */
  create(id: OffsetAndEpoch): RawSnapshotWriter {
    return new FileSnapshotWriter(this.disk, id, this.pathOf(id), () => {
      this.disk.syncDirectorySync(this.directory);
      if (!this.has(id)) this.snapshots.push(id);
      this.sort();
      this.deleteBelow(this.floor);
    });
  }

  open(id: OffsetAndEpoch): RawSnapshotReader | undefined {
    return this.has(id) ? new FileSnapshotReader(this.disk, id, this.pathOf(id)) : undefined;
  }

  /** Reads a whole snapshot. Returns the reason if it is corrupt, else `undefined`. */
  problemOf(id: OffsetAndEpoch): string | undefined {
    const reader = new FileSnapshotReader(this.disk, id, this.pathOf(id));
    try {
      return snapshotProblem(reader);
    } finally {
      reader.close();
    }
  }

  /** Renames a corrupt snapshot, so that it is no longer used. */
  setAside(id: OffsetAndEpoch): void {
    this.disk.renameSync(this.pathOf(id), this.pathOf(id) + CORRUPT_SUFFIX);
    this.disk.syncDirectorySync(this.directory);
    this.snapshots = this.snapshots.filter(known => known !== id);
  }

  /**
   * Deletes the snapshots whose end offset is below `offset`. Returns whether there were any. Their files are removed
   * off the event loop, because a week has 168. A file that outlasts a crash or an error is an old snapshot at the next
   * start.
   */
  deleteBelow(offset: Offset): boolean {
    this.floor = max64(this.floor, offset);
    const old = this.snapshots.filter(id => id.offset < offset);
    if (old.length === 0) return false;
    this.snapshots = this.snapshots.filter(id => id.offset >= offset);
    this.removal = this.removal.then(async () => {
      for (const id of old) await this.disk.removeTree(this.pathOf(id)).catch(this.onRemovalFailed);
    });
    return true;
  }

  /** Resolves when the files of all deleted snapshots are removed. */
  settled(): Promise<void> {
    return this.removal;
  }

  pathOf(id: OffsetAndEpoch): string {
    return `${this.directory}/${snapshotFileName(id)}`;
  }

  private sort(): void {
    this.snapshots.sort((a, b) => compare64(a.offset, b.offset) || a.epoch - b.epoch);
  }
}

class FileSnapshotWriter implements RawSnapshotWriter {
  readonly id: OffsetAndEpoch;
  private readonly disk: Disk;
  private readonly path: string;
  private readonly onFrozen: () => void;
  private readonly file: DiskFile;
  private size = 0;
  private state: 'open' | 'freezing' | 'closed' = 'open';

  constructor(disk: Disk, id: OffsetAndEpoch, path: string, onFrozen: () => void) {
    this.disk = disk;
    this.id = id;
    this.path = path;
    this.onFrozen = onFrozen;
    this.file = disk.openSync(path + PART_SUFFIX, 'write');
    this.file.truncateSync(0);
  }

  get sizeInBytes(): number {
    return this.size;
  }

  append(bytes: Buffer): void {
    this.file.writeSync([bytes], this.size);
    this.size += bytes.length;
  }

  read(position: number, length: number): Buffer {
    return bytesAt(this.file, position, Math.min(length, this.size - position));
  }

  async freeze(): Promise<void> {
    this.state = 'freezing';
    await this.file.sync();
    this.publish();
  }

  freezeSync(): void {
    this.file.syncSync();
    this.publish();
  }

  close(): void {
    if (this.state !== 'open') return;
    this.state = 'closed';
    this.file.closeSync();
    this.disk.removeFileSync(this.path + PART_SUFFIX);
  }

  private publish(): void {
    this.file.closeSync();
    this.state = 'closed';
    this.disk.renameSync(this.path + PART_SUFFIX, this.path);
    this.onFrozen();
  }
}

class FileSnapshotReader implements RawSnapshotReader {
  readonly id: OffsetAndEpoch;
  readonly sizeInBytes: number;
  private readonly file: DiskFile;

  constructor(disk: Disk, id: OffsetAndEpoch, path: string) {
    this.id = id;
    this.file = disk.openSync(path, 'read');
    this.sizeInBytes = this.file.sizeSync();
  }

  read(position: number, length: number): Buffer {
    return bytesAt(this.file, position, Math.min(length, this.sizeInBytes - position));
  }

  close(): void {
    this.file.closeSync();
  }
}

/** Reads `length` bytes, or fewer at the end of the file. */
function bytesAt(file: DiskFile, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(Math.max(0, length));
  return bytes.subarray(0, readUpTo(file, bytes, bytes.length, position));
}
