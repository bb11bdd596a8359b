import type { Offset } from '../../common/base/int64.ts';
import type { Logger } from '../../common/base/logger.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { DamageSink } from './damage/damage-watch.ts';
import type { DirectoryLane } from './disk/directory-lane.ts';
import { DirectoryNames } from './disk/directory-names.ts';
import { isNoRoom, type LogDirSpace } from './disk/log-dir-space.ts';
import type { IndexMemory } from './segment/index-memory.ts';
import type { LogWriter } from './append/log-writer.ts';
import type { SegmentEnvironment } from './segment/segment-indexes.ts';
import type { TailCache } from './read/tail-cache.ts';
import type { ProducerEnvironment } from './producers/producer-state-manager.ts';
import type { RemoteLog } from './remote-log.ts';
import type { RetentionHolds } from './retention-holds.ts';
import type { RemoteReads } from './tier/remote-reads.ts';

/** Shared by the logs of a broker with tiered storage. */
export interface TierEnvironment {
  readonly reads: RemoteReads;
  /** See `LogManagerOptions.remoteOf`. */
  remoteOf(log: object): RemoteLog | undefined;
}

/** Shared by all logs of a broker. */
export interface LogEnvironment extends SegmentEnvironment, Omit<ProducerEnvironment, 'disk'> {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly indexMemory: IndexMemory;
  readonly tailCache: TailCache;
  readonly writer: LogWriter;
  /** Whether an append that begins a transaction needs a {@link VerificationGuard}. Called at each such append. */
  readonly verifiesTransactions: () => boolean;
  /** Writes the cleaner checkpoint of a log directory. Resolves when it is on disk. */
  readonly writeCleanerCheckpoint?: (logDirectory: string) => Promise<void>;
  /** Writes the recovery points of a log directory. Resolves when they are on disk. */
  readonly writeRecoveryPoints?: (logDirectory: string) => Promise<void>;
  /** Writes the log start offsets of a log directory. Resolves when they are on disk, or when the write has failed. */
  readonly writeLogStartOffsets?: (logDirectory: string) => Promise<void>;
  /** See `CleanerGuard.firstKeptDeleted`. */
  firstKeptDeleted?(log: object): Offset | undefined;
  readonly retentionHolds?: Pick<RetentionHolds, 'allowedUpTo'>;
  /** `undefined` if the broker has no tiered storage. */
  readonly tier?: TierEnvironment | undefined;
  /** `undefined` for the metadata log, whose damage is not registered. */
  readonly damage?: DamageSink | undefined;
  /** Whether reads from disk verify the checksum of each batch. They always check the framing. */
  readonly verifyChecksumsOnRead: boolean;
}

/** The state of one log directory, shared by the logs in it. */
export class LogDirectoryState {
  readonly path: string;
  /** Tracks the free space. If `undefined`, a full disk takes the directory offline as any other error does. */
  readonly space: LogDirSpace | undefined;
  /** Tracks whether the names of the partition directories are on disk. */
  readonly names: DirectoryNames;
  /** Runs the asynchronous disk operations, and knows the state of the disk. */
  readonly lane: DirectoryLane;
  private readonly onFailure: (error: Error) => void;
  private failure: Error | undefined;

  constructor(path: string, onFailure: (error: Error) => void, lane: DirectoryLane, space?: LogDirSpace) {
    this.path = path;
    this.names = new DirectoryNames(() => path);
    this.onFailure = onFailure;
    this.space = space;
    this.lane = lane;
    lane.changes.onFailure = error => this.fail(error);
    lane.onNoRoom = () => space?.onNoRoom();
  }

  /** Resolves when the deferred changes at `path` are done; `undefined` if there are none. Rejects if one has failed. */
  changesDone(path: string): Promise<void> | undefined {
    return this.lane.changes.done(path);
  }

  /** See {@link DirectoryLane.onLoop}. */
  onLoop<T>(path: string, work: () => T): T {
    return this.lane.onLoop(path, work);
  }

  get isOffline(): boolean {
    return this.failure !== undefined;
  }

  /** Takes the directory offline after an error on one of its files (S8). Failed operations are never retried. */
  fail(error: Error): void {
    if (this.failure !== undefined) return;
    this.failure = error;
    this.onFailure(error);
  }

  /** Runs a disk operation. If it fails, takes the directory offline and throws KAFKA_STORAGE_ERROR. */
  onDisk<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw this.storageError(error);
    }
  }

  /**
   * As {@link onDisk}, for an operation that can be skipped if the disk is full: throws KAFKA_STORAGE_ERROR, but the
   * directory stays online.
   */
  onDiskWithRoom<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw this.roomError(error);
    }
  }

  /** Converts an error as {@link onDiskWithRoom} does. */
  roomError(error: unknown): unknown {
    const { space } = this;
    if (space === undefined || !isNoRoom(error)) return this.storageError(error);
    space.onNoRoom();
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `the file system of ${this.path} is full`);
  }

  /**
   * Converts a disk error to KAFKA_STORAGE_ERROR, and takes the directory offline. Returns any other error unchanged.
   */
  storageError(error: unknown): unknown {
    if (error instanceof KafkaError || !isDiskError(error)) return error;
    this.fail(error);
    return new KafkaError(Errors.KAFKA_STORAGE_ERROR, `log directory ${this.path} failed: ${error.message}`);
  }
}

/** Whether an error comes from the disk: its code is the name of an errno. */
export function isDiskError(error: unknown): error is Error {
  return error instanceof Error && typeof (error as { code?: unknown }).code === 'string';
}
