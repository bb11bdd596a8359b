import type { Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Disk } from '../../../common/runtime/runtime.ts';
import type { SpareRoom } from './spare-room.ts';

/**
 * The minimum free space above the reserve before records are accepted again. The margin is a tenth of the reserve if
 * that is more.
 */
const MARGIN_MIN_BYTES = 1024 * 1024;
/** With fewer free bytes than this, even the small files of a log may not fit. */
const FULL_BYTES = 64 * 1024;
/** The least reserve of a broker with a tier, which cannot free a disk without writing to it. */
const TIER_RESERVE_BYTES = 16 * 1024 * 1024;

/**
 * The state of a log directory's file system:
 *
 * | state | entered when                       | refused appends                                                   |
 * |-------|------------------------------------|-------------------------------------------------------------------|
 * | ample | the reserve and a margin are free  | none                                                              |
 * | low   | less than the reserve is free      | records of producers; records fetched by followers, except those  |
 * |       |                                    | of internal topics                                                |
 * | full  | a write failed with ENOSPC, or     | all                                                               |
 * |       | less than 64 KiB are free          |                                                                   |
 *
 * `full` becomes `low` as soon as 1 MiB is free. The tier's catalog is written in `low` too.
 */
export type SpaceState = 'ample' | 'low' | 'full';

/**
 * Tracks the free space of the file system that holds a log directory, and decides whether records are accepted there
 * (`log.dirs.min.free.bytes`). It queries the file system on a timer, and also when the bytes written since the last
 * query could have used up the space above the reserve.
 */
export class LogDirSpace {
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly path: string;
  private readonly reserve: () => number;
  /** The reserve at the last check. {@link reserve} is not called at each write. */
  private reserveBytes: number;
  private current: SpaceState = 'ample';
  /** The free space at the last check. 0 before the first one, so that the first write triggers a check. */
  private usableBytes = 0;
  private totalBytes = 0;
  private writtenSince = 0;
  private spare: SpareRoom | undefined;
  /** Whether the disk has been full since it was ample, so that the spare room is in use. */
  private isSpareSpent = false;

  /**
   * `reserve` returns the current reserve in bytes, at each {@link check}. With 0, writes are refused only when the
   * disk is full.
   */
  constructor(disk: Disk, logger: Logger, path: string, reserve: () => number) {
    this.disk = disk;
    this.logger = logger;
    this.path = path;
    this.reserve = reserve;
    this.reserveBytes = reserve();
  }

  /** Keeps the room that a tier needs to free this disk. Call it before the first {@link check}. */
  keepRoomForTier(spare: SpareRoom): void {
    this.spare = spare;
  }

  get state(): SpaceState {
    return this.current;
  }

  /** Whether records of producers, and those that followers fetch, are refused. */
  get isLow(): boolean {
    return this.current !== 'ample';
  }

  /** The bytes that can be written before the directory is short of space; negative if it is already. */
  get roomBytes(): number {
    return this.isLow ? -1 : this.usableBytes - this.writtenSince - this.reserveBytes;
  }

  /** The free space at the last check, in % and rounded up; 0 while records are refused. */
  get freePercent(): number {
    if (this.isLow || this.totalBytes <= 0) return 0;
    return Math.min(100, Math.ceil((100 * this.usableBytes) / this.totalBytes));
  }

  /** Throws KAFKA_STORAGE_ERROR if records of producers and leaders are refused. Clients retry after this error. */
  checkNotLow(): void {
    if (this.current === 'ample') return;
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `no records are taken in ${this.path}: its file system has less than log.dirs.min.free.bytes, ` +
        `${this.reserveBytes}, left`,
    );
  }

  /** Throws KAFKA_STORAGE_ERROR if nothing can be written at all. */
  checkNotFull(): void {
    if (this.current === 'full') {
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the file system of ${this.path} is full`);
    }
  }

  /** Counts `bytes` that were written to a log. */
  onWritten(bytes: number): void {
    this.writtenSince += bytes;
    if (this.current !== 'ample' || this.reserveBytes === 0) return;
    if (this.usableBytes - this.writtenSince >= this.reserveBytes) return;
    try {
      this.check();
    } catch {
      // Ignored here: the next check on the timer gets the same error and handles it.
    }
  }

  /**
   * Queries the file system and updates the state. Call it on a timer, and when the reserve may have changed. Throws
   * the errors of {@link Disk.spaceSync}.
   */
  check(): void {
    const { spare } = this;
    this.reserveBytes = Math.max(this.reserve(), spare === undefined ? 0 : TIER_RESERVE_BYTES);
    // Ask also without a reserve: a disk that becomes slow is answered from its last query.
    ({ usableBytes: this.usableBytes, totalBytes: this.totalBytes } = this.disk.spaceSync(this.path));
    this.writtenSince = 0;
    const resumeBytes = this.reserveBytes + Math.max(this.reserveBytes / 10, MARGIN_MIN_BYTES);
    if (this.reserveBytes > 0 && this.usableBytes < FULL_BYTES) this.enter('full');
    else if (this.current === 'ample' && this.usableBytes < this.reserveBytes) this.enter('low');
    else if (this.current !== 'ample' && this.usableBytes >= resumeBytes) this.enter('ample');
    else if (this.current === 'full' && this.usableBytes >= MARGIN_MIN_BYTES) this.enter('low');
    this.updateSpare();
  }

  /** Call it when a write failed because the disk is full (ENOSPC, EDQUOT). */
  onNoRoom(): void {
    this.enter('full');
    this.updateSpare();
  }

  /** The spare room goes a little before the disk is full, because a metadata log without room leaves the quorum. */
  private updateSpare(): void {
    const isTight = this.current === 'full' || this.usableBytes < MARGIN_MIN_BYTES;
    this.isSpareSpent = this.current !== 'ample' && (this.isSpareSpent || isTight);
    // The two limits differ, so that the file is not written again and again.
    const limit = (this.spare?.isWanted === true ? 3 : 2) * this.reserveBytes;
    this.spare?.keep(!this.isSpareSpent && this.usableBytes < limit);
  }

  private enter(state: SpaceState): void {
    if (this.current === state) return;
    this.current = state;
    const fields = { logDir: this.path, usableBytes: this.usableBytes, minFreeBytes: this.reserveBytes };
    if (state === 'ample') {
      this.logger.info('a log directory has room again: records are taken', fields);
    } else if (state === 'low') {
      this.logger.error(
        'a log directory is short of space: records of producers and leaders are refused, all else goes on',
        fields,
      );
    } else {
      this.logger.error('a log directory is full: nothing can be appended until there is room', fields);
    }
  }
}

/** Whether an error says that the disk is full. That is temporary, and no data is lost. */
export function isNoRoom(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Runs a write that can wait, and ignores its error if the disk is full. */
export function unlessFull(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!isNoRoom(error)) throw error;
  }
}
