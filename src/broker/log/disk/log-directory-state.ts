import { Slots } from '../../../common/base/slots.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { DirectoryLane } from './directory-lane.ts';
import { DirectoryNames } from './directory-names.ts';
import { type LogDirSpace, isNoRoom } from './log-dir-space.ts';
import { WaitingRemovals } from './waiting-removals.ts';

const MANIFEST_WRITES_AT_ONCE = 16;
const IDLE_SYNCS_AT_ONCE = 1;
const TIME_SEARCHES_AT_ONCE = 8;

/** The state of one log directory, shared by the logs in it. */
export class LogDirectoryState {
  readonly path: string;
  /** Tracks the free space. If `undefined`, a full disk takes the directory offline as any other error does. */
  readonly space: LogDirSpace | undefined;
  /** Tracks whether the names of the partition directories are on disk. */
  readonly names: DirectoryNames;
  /** Runs the asynchronous disk operations, and knows the state of the disk. */
  readonly lane: DirectoryLane;
  /** One request can change thousands of manifests, and each write holds a file open. */
  readonly manifestWrites = new Slots(MANIFEST_WRITES_AT_ONCE);
  /** Limits the syncs of topic ids and tokens that nothing waits for, so that they leave the threads to appends. */
  readonly idleSyncs = new Slots(IDLE_SYNCS_AT_ONCE);
  /** Each search for a timestamp holds a whole batch in memory while it waits for the disk. */
  readonly timeSearches = new Slots(TIME_SEARCHES_AT_ONCE);
  readonly waitingRemovals = new WaitingRemovals();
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
