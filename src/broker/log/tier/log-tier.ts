import { min64, type Offset, type Timestamp } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { type EpochEntry, epochsBetween } from '../leader-epoch-file-cache.ts';
import type { LocalLog } from '../local-log.ts';
import type { CutLog, LogCutter } from '../log-cutter.ts';
import type { ProducerStateManager } from '../producers/producer-state-manager.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { LogEnvironment } from '../log-environment.ts';
import type { LogOffsets } from '../log-offsets.ts';
import type { FetchDataInfo, FetchIsolation, LogReader } from '../read/fetch-data-info.ts';
import { ListOffsetsTimestamp, type TimestampAndOffset } from '../read/log-offset-lookup.ts';
import type { LogQueries } from '../read/log-queries.ts';
import type { RemoteLog, RemoteRecordSource, RemoteState } from '../remote-log.ts';
import type { SegmentCopy } from '../segment-copy.ts';
import { checkedSnapshot, logChangedError, snapshotAt, syncSnapshot } from './boundary-snapshots.ts';
import { beyondLocalRetention } from './local-retention.ts';
import { bestOfBoth, earliestPendingUpload, latestTiered, tierNotReadyError } from './remote-lookup.ts';
import { type RemotelyReadLog, type RemoteReads, withoutRecords } from './remote-reads.ts';
import { type CopiedLog, openCopy } from './segment-copies.ts';

/** The log that a {@link LogTier} belongs to. */
export interface TieredLog extends CutLog, CopiedLog, RemotelyReadLog {
  readonly manifest: CutLog['manifest'];
  cleanerCheckpoint: Offset | undefined;
  readonly remote: RemoteLog | undefined;
  readonly isFuture: boolean;
  readonly hasAllEpochs: boolean;
  readonly checkpointedStartOffset: Offset | undefined;
  read(
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    reader?: LogReader,
  ): FetchDataInfo;
  roll(): void;
}

/** The other parts of that log. */
export interface TieredLogParts {
  readonly local: LocalLog;
  readonly offsets: LogOffsets;
  readonly cutter: LogCutter;
  readonly queries: LogQueries;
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
export class LogTier {
  private readonly environment: LogEnvironment;
  private readonly log: TieredLog;
  private readonly parts: TieredLogParts;
  private deleting: Promise<number> = Promise.resolve(0);

  constructor(environment: LogEnvironment, log: TieredLog, parts: TieredLogParts) {
    this.environment = environment;
    this.log = log;
    this.parts = parts;
  }

  // Reading.

  /** See `UnifiedLog.read`. `startOffset` is below the local start. */
  read(
    reads: RemoteReads,
    startOffset: Offset,
    maxBytes: number,
    isolation: FetchIsolation,
    minOneMessage: boolean,
    reader: LogReader | undefined,
  ): FetchDataInfo {
    const { local, offsets } = this.parts;
    local.checkOnline();
    offsets.checkInRange(startOffset);
    const onlyCommitted = isolation === 'txnCommitted';
    const bound =
      isolation === 'logEnd' ? offsets.highWatermark : offsets.upperBound(isolation, reader?.ignoresDelay);
    const maxOffset = onlyCommitted ? this.log.damage.decidedEnd(startOffset, bound) : bound;
    const request = { startOffset, maxOffset, maxBytes, minOneMessage, onlyCommitted };
    if (startOffset >= maxOffset || (maxBytes <= 0 && !minOneMessage)) return withoutRecords(request);
    const found = reads.read(this.log, this.readableRemote(), request, reader?.connectionId);
    return 'continuesAt' in found
      ? this.log.read(found.continuesAt, maxBytes, isolation, minOneMessage, reader)
      : found;
  }

  /** The remote log, or one that refuses all reads: without all epochs, a read would take missing segments for gaps. */
  private readableRemote(): RemoteRecordSource {
    const { remote, hasAllEpochs } = this.log;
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
    isolation: FetchIsolation,
  ): Promise<TimestampAndOffset | undefined> {
    const { log } = this;
    const { local, offsets, queries } = this.parts;
    local.checkOnline();
    const { LATEST_TIERED, EARLIEST_PENDING_UPLOAD } = ListOffsetsTimestamp;
    if (target === LATEST_TIERED || target === EARLIEST_PENDING_UPLOAD) {
      const edge = (target === LATEST_TIERED ? latestTiered : earliestPendingUpload)(log, log.remote);
      // As in Apache Kafka, a consumer is not told an offset that is not committed. The delay does not hide copies.
      return isolation === 'logEnd' || edge.offset < offsets.upperBound(isolation, true) ? edge : undefined;
    }
    const bound = offsets.upperBound(isolation);
    let found = await queries.fetchOffsetByTimestamp(
      target,
      offsets.delay === undefined ? 'logEnd' : isolation,
    );
    if (log.logStartOffset < log.localLogStartOffset)
      found = await bestOfBoth(this.readableRemote(), target, found);
    return found !== undefined && found.offset < bound ? found : undefined;
  }

  // Copying and local deletion.

  /** See `UnifiedLog.openCopy`. */
  openCopy(baseOffset: Offset): Promise<SegmentCopy | undefined> {
    return this.onDisk(() => {
      this.completeEpochs();
      return openCopy(this.environment, this.log, baseOffset);
    });
  }

  /**
   * Lets the epochs reach back to the log start, as long as all records are local. The first records may have been
   * compacted away, or may be older than leader epochs; as in Apache Kafka, these get epoch 0.
   */
  private completeEpochs(): void {
    const { leaderEpochCache, logStartOffset, localLogStartOffset, segments } = this.log;
    const { earliest } = leaderEpochCache;
    if (logStartOffset < localLogStartOffset || earliest === undefined) return;
    if (earliest.startOffset <= logStartOffset) return;
    let { epoch } = earliest;
    const first = segments.all.find(segment => segment.writtenBytes > 0);
    first?.scan(0, first.writtenBytes, batch => {
      if (batch.partitionLeaderEpoch < 0) epoch = 0;
      return false;
    });
    leaderEpochCache.prepend([{ epoch, startOffset: logStartOffset }]);
  }

  /** See `UnifiedLog.deleteCopiedSegments`. */
  deleteCopiedSegments(): Promise<number> {
    const next = (): Promise<number> => this.onDisk(() => this.deleteCopiedNow());
    this.deleting = this.deleting.then(next, next);
    return this.deleting;
  }

  private async deleteCopiedNow(): Promise<number> {
    const { environment, log } = this;
    const { local, cutter } = this.parts;
    const { life, remote } = log;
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
      () => (log.checkpointedStartOffset === undefined ? this.persistLogStartOffset() : undefined),
      () => local.flush(upTo),
      () => local.persistBesideSegments(),
      ...starts.flatMap(offset => [
        () => snapshotAt(log, offset),
        () => syncSnapshot(environment, log, offset),
      ]),
      () => environment.disk.syncDirectory(log.directory),
    ];
    for (const step of steps) {
      if (isOver()) return 0;
      await step();
    }
    if (isOver() || !log.config.remoteStorageEnable || excess().upTo < upTo) return 0;
    local.checkOnline();
    return cutter.deleteLocalSegments(upTo, cause);
  }

  /** See `UnifiedLog.persistLogStartOffset`. */
  async persistLogStartOffset(): Promise<void> {
    const { log } = this;
    const { logStartOffset } = log;
    if (log.checkpointedStartOffset === logStartOffset) return;
    await this.environment.writeLogStartOffsets?.(log.logDirectory);
    if ((log.checkpointedStartOffset ?? -1) >= logStartOffset) return;
    // The checkpoint does not list an untiered log that starts with its first segment. Its epochs say where it starts.
    if (!log.config.remoteStorageEnable && log.logStartOffset === log.segments.first!.baseOffset)
      return this.parts.local.persistBesideSegments();
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `the log start offset of ${log.directory} cannot be written`,
    );
  }

  // Histories that come from elsewhere.

  /** See `UnifiedLog.restoreRemoteHistory`. */
  restoreRemoteHistory(epochs: readonly EpochEntry[], logStartOffset: Offset): Promise<boolean> {
    const { log } = this;
    const { local, cutter } = this.parts;
    return this.onDisk(async () => {
      if (!log.leaderEpochCache.prepend(epochs.filter(({ startOffset }) => startOffset < log.logEndOffset))) {
        return false;
      }
      cutter.maybeIncrementLogStartOffset(
        min64(logStartOffset, log.localLogStartOffset),
        'the start of the tier',
      );
      log.leaderEpochCache.truncateFromStart(log.logStartOffset);
      await local.persistBesideSegments();
      await this.persistLogStartOffset();
      return true;
    });
  }

  /** See `UnifiedLog.stateAtLocalStart`. */
  stateAtLocalStart(): Promise<RemoteState> {
    const { log } = this;
    return this.onDisk(async () => {
      const nextOffset = log.localLogStartOffset;
      const epochs = log.leaderEpochCache.entries.filter(({ startOffset }) => startOffset < nextOffset);
      return { nextOffset, epochs, producerSnapshot: await snapshotAt(log, nextOffset) };
    });
  }

  /**
   * See `UnifiedLog.startAfter`. A crash before the last step leaves an empty log at the log start, which begins again.
   *
   *     1 empty the log, and let it continue at the log start
   *     2 make the log start, the epochs and the producer snapshot durable
   *     3 replace the empty segment by one at the end of the state
   */
  startAfter(state: RemoteState, logStartOffset: Offset, isWanted: () => boolean): Promise<void> {
    const { environment, log } = this;
    const { local, cutter } = this.parts;
    const { leaderEpochCache, producerState } = log;
    const { nextOffset } = state;
    return this.onDisk(async () => {
      const snapshot = checkedSnapshot(state.producerSnapshot, nextOffset);
      const epochs = epochsBetween(state.epochs, logStartOffset, nextOffset);
      cutter.truncateFullyAndStartAt(logStartOffset, logStartOffset);
      if (nextOffset <= logStartOffset) return;
      const { life } = log;
      let producers: ProducerStateManager | undefined;
      const steps = [
        () => local.settled(),
        () => (log.isFuture ? undefined : this.persistLogStartOffset()),
        () => {
          leaderEpochCache.announce(epochs);
          producerState.addSnapshot(nextOffset, snapshot);
          return local.persistBesideSegments();
        },
        () => syncSnapshot(environment, log, nextOffset),
        () => environment.disk.syncDirectory(log.directory),
        async () => {
          producers = await runInTurns(producerState.scratchSteps(logStartOffset, nextOffset));
          if (producers.mapEndOffset !== nextOffset) throw logChangedError();
        },
      ];
      try {
        for (const step of steps) {
          await step();
          local.checkOnline();
          if (!isWanted() || log.life !== life || log.stagedEndOffset !== logStartOffset)
            throw logChangedError();
        }
      } catch (error) {
        // A truncation has removed both already, and another start may have put its own in their place.
        if (log.life === life && !local.dir.isOffline) {
          leaderEpochCache.announce([]);
          producerState.removeSnapshot(nextOffset);
        }
        throw error;
      }
      local.dir.onDisk(() => cutter.skipTo(nextOffset, epochs, producers!));
      await local.syncNames();
    });
  }

  /** Runs `work`, and converts its disk errors. The files of a log that was closed meanwhile may be gone. */
  private async onDisk<T>(work: () => Promise<T>): Promise<T> {
    const { local } = this.parts;
    local.checkOnline();
    try {
      return await work();
    } catch (error) {
      throw local.isClosed ? logChangedError() : local.dir.roomError(error);
    }
  }
}
