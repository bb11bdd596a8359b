import { invariant } from '../../../common/base/assert.ts';
import { type LeaderEpoch, min64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import { type EpochEntry, epochsBetween } from '../../log/state/leader-epoch-file-cache.ts';
import type { ProducerStateManager } from '../../log/producers/producer-state-manager.ts';
import { runInTurns } from '../../log/segment/read-steps.ts';
import type { FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import {
  isDeleted,
  ListOffsetsTimestamp,
  type TimestampAndOffset,
} from '../../log/read/log-offset-lookup.ts';
import type { RemoteLog, RemoteRecordSource } from './remote-log.ts';
import type { SegmentUpload, ClosedSegment } from './segment-upload.ts';
import { type FetchIsolation, isReadCommitted } from '../../log/state/read-limit.ts';
import type { RemotePart, RemoteState } from '../../log/remote-part.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { checkedSnapshot, logChangedError, snapshotAt } from './boundary-snapshots.ts';
import { beyondLocalRetention } from './local-retention.ts';
import { bestOfBoth, earliestPendingUpload, latestTiered, tierNotReadyError } from './remote-lookup.ts';
import { type RemoteReads, withoutRecords } from './remote-reads.ts';
import { closedSegments, openUpload } from './segment-uploads.ts';

/** Shared by the logs of a broker with tiered storage. */
export interface TierEnvironment {
  readonly reads: RemoteReads;
  remoteOf(log: UnifiedLog): RemoteLog | undefined;
}

/** See {@link LogTier.remote}; `undefined` also on a broker without tiered storage. */
export function remoteOf({ remotePart }: UnifiedLog): RemoteLog | undefined {
  return remotePart instanceof LogTier ? remotePart.remote : undefined;
}

/** The broker must have tiered storage. */
export function tierOf({ remotePart }: UnifiedLog): LogTier {
  invariant(remotePart instanceof LogTier, 'tier', 'the broker has no tiered storage');
  return remotePart;
}

/**
 * The work of one log that concerns the tier (KIP-405).
 *
 *     logStartOffset          localLogStartOffset                 logEndOffset
 *           ├──── only in the tier ────┼──── on this disk, and partly in the tier ────┤
 *
 * The batches below the local start cannot be replayed. So three things are durable before the local start moves: the
 * log start offset, the leader epochs, and the producer snapshot at the new local start (S14).
 */
export class LogTier implements RemotePart {
  private readonly tier: TierEnvironment;
  private readonly log: UnifiedLog;
  private deleting: Promise<number> = Promise.resolve(0);

  constructor(tier: TierEnvironment, log: UnifiedLog) {
    this.tier = tier;
    this.log = log;
  }

  /** The part of this log in the tier; `undefined` until the broker has opened the tier. */
  get remote(): RemoteLog | undefined {
    return this.tier.remoteOf(this.log);
  }

  /**
   * Whether the leader epochs cover the remote part. They do not after the loss of their file, or of the checkpoint of
   * the log start: the log then starts at 0. Until {@link restoreRemoteHistory} nothing remote may be deleted or read.
   */
  get hasAllEpochs(): boolean {
    const { logStartOffset, localLogStartOffset } = this.log;
    const { earliest } = this.log.epochs;
    return (
      logStartOffset === localLogStartOffset ||
      (earliest !== undefined && earliest.startOffset <= logStartOffset)
    );
  }

  stateAfter(offset: Offset, leaderEpoch: LeaderEpoch): Promise<RemoteState> | undefined {
    return this.remote?.stateAfter(offset, leaderEpoch);
  }

  // Reading.

  /** See `UnifiedLog.read`. `startOffset` is below the local start. */
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    connectionId?: string,
  ): FetchDataInfo {
    const { log } = this;
    const maxOffset = min64(log.readers.endOfRead(startOffset, isolation), log.highWatermark);
    const onlyCommitted = isReadCommitted(isolation);
    const request = { startOffset, maxOffset, maxBytes, minOneMessage, onlyCommitted };
    if (startOffset >= maxOffset || (maxBytes <= 0 && !minOneMessage)) return withoutRecords(request);
    const found = this.tier.reads.read(log, this.readableRemote(), request, connectionId);
    return 'continuesAt' in found
      ? this.log.read(found.continuesAt, maxBytes, isolation, minOneMessage, connectionId)
      : found;
  }

  /** The remote log, or one that refuses all reads: without all epochs, a read would take missing segments for gaps. */
  private readableRemote(): RemoteRecordSource {
    const { remote, hasAllEpochs } = this;
    if (remote !== undefined && hasAllEpochs) return remote;
    const reason = hasAllEpochs
      ? 'this broker has not opened the tier yet'
      : 'their leader epochs are not restored yet';
    const refuse = (): Promise<never> => Promise.reject(tierNotReadyError(reason));
    return { mayRead: true, read: refuse, offsetByTimestamp: refuse, offsetOfMaxTimestamp: refuse };
  }

  /** See `UnifiedLog.fetchOffsetByTimestamp`. */
  async fetchOffsetByTimestamp(
    target: Timestamp,
    isolation: FetchIsolation = 'highWatermark',
  ): Promise<TimestampAndOffset | undefined> {
    const { log } = this;
    log.disk.checkOnline();
    const { LATEST_TIERED, EARLIEST_PENDING_UPLOAD } = ListOffsetsTimestamp;
    if (target === LATEST_TIERED || target === EARLIEST_PENDING_UPLOAD) {
      const edge = (target === LATEST_TIERED ? latestTiered : earliestPendingUpload)(log, this.remote);
      // As in Apache Kafka, a consumer is not told an offset that is not committed. The delay does not hide copies.
      const committedEnd = isReadCommitted(isolation) ? log.lastStableOffset : log.highWatermark;
      return isolation === 'logEnd' || edge.offset < committedEnd ? edge : undefined;
    }
    for (;;) {
      const found = await this.findRecord(target, isolation);
      if (!isDeleted(found, log)) return found;
    }
  }

  private async findRecord(
    target: Timestamp,
    isolation: FetchIsolation,
  ): Promise<TimestampAndOffset | undefined> {
    const { log } = this;
    let found: TimestampAndOffset | undefined;
    let corruption: unknown;
    try {
      found = await log.queries.fetchOffsetByTimestamp(target, isolation);
    } catch (error) {
      if (target < 0 || errorCodeOf(error) !== Errors.CORRUPT_MESSAGE) throw error;
      corruption = error;
    }
    const bound = log.upperBound(isolation);
    if (log.logStartOffset < log.localLogStartOffset)
      found = await bestOfBoth(this.readableRemote(), target, found, bound);
    // A record in the tier precedes all local ones.
    if (found === undefined && corruption !== undefined) throw corruption;
    return found !== undefined && found.offset < bound ? found : undefined;
  }

  // Copying and local deletion.

  /**
   * The closed segments that end above `from`, oldest first. The list stops at a segment whose highest timestamp is not
   * known yet, and its indexes are read for a later call.
   */
  closedSegments(from: Offset): ClosedSegment[] {
    this.log.disk.checkOnline();
    return this.log.dir.onDisk(() => closedSegments(this.log, from));
  }

  /**
   * Opens the closed segment at `baseOffset` for an upload, with verified indexes; `undefined` if the log does not have
   * it any more. A missing producer snapshot is replayed. Records without a leader epoch get epoch 0.
   */
  openUpload(baseOffset: Offset): Promise<SegmentUpload | undefined> {
    return this.onDisk(() => {
      this.completeEpochs();
      return openUpload(this.log, baseOffset);
    });
  }

  /**
   * Lets the epochs reach back to the log start, as long as all records are local. The first records may have been
   * compacted away, or may be older than leader epochs; as in Apache Kafka, these get epoch 0.
   */
  private completeEpochs(): void {
    const { epochs, logStartOffset, localLogStartOffset, segments } = this.log;
    const { earliest } = epochs;
    if (logStartOffset < localLogStartOffset || earliest === undefined) return;
    if (earliest.startOffset <= logStartOffset) return;
    let { epoch } = earliest;
    const first = segments.all.find(segment => segment.writtenBytes > 0);
    first?.scan(0, first.writtenBytes, batch => {
      if (batch.partitionLeaderEpoch < 0) epoch = 0;
      return false;
    });
    epochs.prepend([{ epoch, startOffset: logStartOffset }]);
  }

  /**
   * Deletes the segments that are in the tier and beyond `local.retention.*` (S13), and rolls the active segment if it
   * is beyond that too. The log start offset stays. Resolves with the number of segments.
   */
  deleteCopiedSegments(): Promise<number> {
    const next = (): Promise<number> => this.onDisk(() => this.deleteCopiedNow());
    this.deleting = this.deleting.then(next, next);
    return this.deleting;
  }

  private async deleteCopiedNow(): Promise<number> {
    const { log, remote } = this;
    const { environment, life } = log;
    if (remote === undefined || !log.config.remoteStorageEnable) return 0;
    this.completeEpochs();
    const excess = () => beyondLocalRetention(log, remote, environment.runtime.clock.wallMs());
    const { upTo, cause, mustRoll } = excess();
    if (mustRoll) log.roll();
    const isOver = (): boolean => log.life !== life || upTo <= log.segments.first!.baseOffset;
    // A power loss can undo the later deletions, so each of these offsets may become the local start.
    const starts = log.segments.all
      .slice(1)
      .map(({ baseOffset }) => baseOffset)
      .filter(offset => offset <= upTo);
    const steps = [
      () =>
        log.durability.checkpointedStartOffset === undefined ? log.start.persistLogStartOffset() : undefined,
      () => log.flush(upTo),
      () => log.durability.persistBesideSegments(),
      ...starts.flatMap(offset => [
        () => snapshotAt(log, offset),
        () => log.producerState.snapshots.sync(offset),
      ]),
      () => environment.disk.syncDirectory(log.directory),
    ];
    for (const step of steps) {
      if (isOver()) return 0;
      await step();
    }
    if (isOver() || !log.config.remoteStorageEnable || excess().upTo < upTo) return 0;
    log.disk.checkOnline();
    return log.localStart.deleteLocalSegments(upTo, cause);
  }

  // Histories that come from elsewhere.

  /**
   * Puts the older ones of `epochs` in front of the known epochs, and raises the log start to `logStartOffset`, at most
   * to the local start. Resolves when both are on disk; with `false`, and without a change, if the epochs disagree.
   */
  restoreRemoteHistory(epochs: readonly EpochEntry[], logStartOffset: Offset): Promise<boolean> {
    const { log } = this;
    return this.onDisk(async () => {
      if (!log.epochs.prepend(epochs.filter(({ startOffset }) => startOffset < log.logEndOffset))) {
        return false;
      }
      log.maybeIncrementLogStartOffset(
        min64(logStartOffset, log.localLogStartOffset),
        'the start of the tier',
      );
      log.epochs.truncateFromStart(log.logStartOffset);
      await log.durability.persistBesideSegments();
      await log.start.persistLogStartOffset();
      return true;
    });
  }

  /** The state with which a copy of this log starts at `localLogStartOffset`. */
  stateAtLocalStart(): Promise<RemoteState> {
    const { log } = this;
    return this.onDisk(async () => {
      const nextOffset = log.localLogStartOffset;
      const epochs = log.epochEntries.filter(({ startOffset }) => startOffset < nextOffset);
      return { nextOffset, epochs, producerSnapshot: await snapshotAt(log, nextOffset) };
    });
  }

  /**
   * Removes all records. The log then continues at `state.nextOffset`, with a remote part from `logStartOffset` on. No
   * append may be pending. Rejects, and leaves the log empty, if it gets an append or `isWanted` turns false meanwhile.
   * A crash before the last step leaves an empty log at the log start, which begins again.
   *
   *     1 empty the log, and let it continue at the log start
   *     2 make the log start, the epochs and the producer snapshot durable
   *     3 replace the empty segment by one at the end of the state
   */
  startAfter(state: RemoteState, logStartOffset: Offset, isWanted: () => boolean): Promise<void> {
    const { log } = this;
    const { environment, producerState } = log;
    const { nextOffset } = state;
    return this.onDisk(async () => {
      const snapshot = checkedSnapshot(state.producerSnapshot, nextOffset);
      const epochs = epochsBetween(state.epochs, logStartOffset, nextOffset);
      log.truncateFullyAndStartAt(logStartOffset, logStartOffset);
      if (nextOffset <= logStartOffset) return;
      const { life } = log;
      let producers: ProducerStateManager | undefined;
      const steps = [
        () => log.settled(),
        () => (log.isFuture ? undefined : log.start.persistLogStartOffset()),
        () => {
          log.epochs.announce(epochs);
          producerState.snapshots.add(nextOffset, { snapshot });
          return log.durability.persistBesideSegments();
        },
        () => producerState.snapshots.sync(nextOffset),
        () => environment.disk.syncDirectory(log.directory),
        async () => {
          producers = await runInTurns(producerState.scratchSteps(logStartOffset, nextOffset));
          if (producers.mapEndOffset !== nextOffset) throw logChangedError();
        },
      ];
      try {
        for (const step of steps) {
          await step();
          log.disk.checkOnline();
          if (!isWanted() || log.life !== life || log.stagedEndOffset !== logStartOffset)
            throw logChangedError();
        }
      } catch (error) {
        // A truncation has removed both already, and another start may have put its own in their place.
        if (log.life === life && !log.dir.isOffline) {
          log.epochs.announce([]);
          producerState.snapshots.remove(nextOffset);
        }
        throw error;
      }
      log.dir.onDisk(() => log.localStart.skipTo(nextOffset, epochs, producers!));
      await log.durability.syncNames();
    });
  }

  /** Runs `work`, and converts its disk errors. The files of a log that was closed meanwhile may be gone. */
  private async onDisk<T>(work: () => Promise<T>): Promise<T> {
    const { log } = this;
    log.disk.checkOnline();
    try {
      return await work();
    } catch (error) {
      throw log.disk.isClosed ? logChangedError() : log.dir.roomError(error);
    }
  }
}
