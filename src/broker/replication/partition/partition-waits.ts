import type { Offset } from '../../../common/base/int64.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';

/**
 * The kind of change in a partition. `logEnd`: followers can read more. `highWatermark`: consumers can read more.
 * `logStart`: the oldest records were deleted. `role`: the role or leader epoch changed, so reads may now fail.
 */
export type PartitionProgress = 'logEnd' | 'highWatermark' | 'logStart' | 'role';

/** A fetch that waits for more records in a partition. */
export interface PartitionWatcher {
  /** Called inside an append or a metadata change, so it must only note the event. */
  onPartitionProgress(progress: PartitionProgress): void;
}

export type HighWatermarkCallback = (error: KafkaError | undefined) => void;

interface HighWatermarkWait {
  /** The high watermark to wait for. */
  readonly offset: Offset;
  readonly callback: HighWatermarkCallback;
}

/** The requests waiting on a partition: produce requests for the high watermark, fetches for more records. */
export class PartitionWaits {
  /** In the order of their offsets. */
  private highWatermarkWaits: HighWatermarkWait[] = [];
  private readonly followerWatchers = new Set<PartitionWatcher>();
  private readonly watchers = new Set<PartitionWatcher>();
  private readonly highWatermarkListeners = new Set<(offset: Offset) => void>();

  /** Whether any append waits for the high watermark. */
  get hasWrites(): boolean {
    return this.highWatermarkWaits.length > 0;
  }

  /** Calls `callback` once: when the high watermark has come to `offset`, or when it never will. */
  awaitHighWatermark(offset: Offset, callback: HighWatermarkCallback): void {
    // A duplicate batch waits for its original offset, which may be below the offsets of other waits.
    const waits = this.highWatermarkWaits;
    let at = waits.length;
    while (at > 0 && waits[at - 1]!.offset > offset) at--;
    if (at === waits.length) waits.push({ offset, callback });
    else waits.splice(at, 0, { offset, callback });
  }

  /** Registers a watcher. A follower watches the log end offset, a consumer the high watermark. */
  watch(watcher: PartitionWatcher, isFollower: boolean): void {
    (isFollower ? this.followerWatchers : this.watchers).add(watcher);
  }

  unwatch(watcher: PartitionWatcher): void {
    this.followerWatchers.delete(watcher);
    this.watchers.delete(watcher);
  }

  addHighWatermarkListener(listener: (offset: Offset) => void): void {
    this.highWatermarkListeners.add(listener);
  }

  removeHighWatermarkListener(listener: (offset: Offset) => void): void {
    this.highWatermarkListeners.delete(listener);
  }

  onLogEnd(): void {
    for (const watcher of this.followerWatchers) watcher.onPartitionProgress('logEnd');
  }

  /** Completes the waits up to `highWatermark`. `makeError` returns their error, or undefined for success. */
  onHighWatermark(highWatermark: Offset, makeError: () => KafkaError | undefined): void {
    const waits = this.highWatermarkWaits;
    let done = 0;
    while (done < waits.length && waits[done]!.offset <= highWatermark) done++;
    if (done > 0) {
      this.highWatermarkWaits = waits.slice(done);
      const error = makeError();
      for (let i = 0; i < done; i++) waits[i]!.callback(error);
    }
    this.tell('highWatermark');
    for (const listener of this.highWatermarkListeners) listener(highWatermark);
  }

  /** Wakes only the consumers: records have come from the tier, or have become due. */
  onReadable(): void {
    for (const watcher of this.watchers) watcher.onPartitionProgress('highWatermark');
  }

  onLogStart(): void {
    this.tell('logStart');
  }

  /** Fails all high watermark waits and wakes all watchers after a role change. */
  onRole(makeError: () => KafkaError): void {
    const waits = this.highWatermarkWaits;
    if (waits.length > 0) {
      this.highWatermarkWaits = [];
      const error = makeError();
      for (const wait of waits) wait.callback(error);
    }
    this.tell('role');
  }

  /** Wakes the watchers when the same leader starts a new epoch: fetches with the old epoch must get an error. */
  onLeaderEpoch(): void {
    this.tell('role');
  }

  private tell(progress: PartitionProgress): void {
    for (const watcher of this.watchers) watcher.onPartitionProgress(progress);
    for (const watcher of this.followerWatchers) watcher.onPartitionProgress(progress);
  }
}
