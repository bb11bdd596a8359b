import { InvariantError } from '../../../common/base/assert.ts';
import { PLEASE_REPORT } from '../../../common/base/please-report.ts';
import { min64 } from '../../../common/base/int64.ts';
import type { LogConfig } from '../../../common/config/topic/log-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { readScrubState } from './scrub-checkpoint.ts';
import type { LogDirectory } from './log-directory.ts';
import { parseLogDirectoryName } from '../format/log-file-names.ts';
import type { LoadOptions } from '../recovery/load-options.ts';
import { type LoadedLog, loadLogInTurns } from '../recovery/log-loader.ts';
import { reportHealing } from '../segment/deletion-report.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { LogPreloader } from './log-preloader.ts';
import { settleReplacements } from './replacement-logs.ts';
import { type TopicPartition, topicPartitionKey } from '../format/topic-partition.ts';
import { UnifiedLog, type UnifiedLogEnvironment } from '../unified-log.ts';

const CLUSTER_METADATA_TOPIC = '__cluster_metadata';
const FLUSHES_AT_ONCE = 8;
const PROGRESS_PERIOD_MS = 5_000;

export interface LoadProgress {
  readonly logDir: string;
  readonly foldersDone: number;
  readonly folders: number;
  /** The size of the segments whose recovery has begun. */
  readonly recoveredBytes: number;
}

/** Receives the partitions that {@link loadLogDirectory} finds in a log directory. */
export interface LoadedLogs {
  onLog(log: UnifiedLog): void;
  /** Called for a partition that cannot be served, because it needs a tier, or disk space for its recovery. */
  onRefused(topicPartition: TopicPartition, error: Error): void;
  /** Called for the directory of a deleted partition, which still has to be removed. */
  onDeleted(path: string): void;
  onStray(path: string): void;
  /** Called before each folder of the directory, before each segment that is recovered, and after the last folder. */
  onProgress(progress: LoadProgress): void;
}

export type Replayed = Pick<LoadOptions, 'confirmedEnds' | 'directoryIds'>;

/** Opens the logs of a log directory, and recovers those that need it. */
export async function loadLogDirectory(
  environment: UnifiedLogEnvironment,
  directory: LogDirectory,
  configOf: (topic: string) => LogConfig,
  found: LoadedLogs,
  replayed: Replayed,
): Promise<void> {
  const { disk, logger, runtime } = environment;
  const startedMs = runtime.clock.monotonicMs();
  await directory.removeCleanShutdownMarker();
  settleReplacements(environment, directory.path);
  const offsets = directory.readOffsets();
  const { recoveryPoints, logStartOffsets, highWatermarks, cleanerOffsets } = offsets;
  const lossEpochs = directory.readLossEpochs();
  const { suspects } = readScrubState(environment, directory.path);
  const unsynced: UnifiedLog[] = [];
  const loaded: UnifiedLog[] = [];
  const isOver = runtime.turns.loads.begin();
  const entries = disk.readDirectorySync(directory.path).filter(entry => entry.isDirectory);
  const reportProgress = progressReporter(environment);
  const folders = entries.map(({ name }) => `${directory.path}/${name}`);
  const preloader = new LogPreloader(runtime.disk, directory.state.lane, folders);
  let recoveredBytes = 0;
  for (const [slot, entry] of entries.entries()) {
    const progress = { logDir: directory.path, foldersDone: slot, folders: entries.length };
    found.onProgress({ ...progress, recoveredBytes });
    const preloading = preloader.before(slot);
    if (preloading !== undefined) await preloading;
    const parsed = parseLogDirectoryName(entry.name);
    const path = folders[slot]!;
    if (parsed === undefined) {
      logger.warn('ignoring a directory that is not a partition', { path });
      continue;
    }
    const { topicPartition, kind } = parsed;
    if (topicPartition.topic === CLUSTER_METADATA_TOPIC) continue;
    if (kind === 'delete') {
      found.onDeleted(path);
      continue;
    }
    if (kind === 'stray') {
      found.onStray(path);
      continue;
    }
    const key = topicPartitionKey(topicPartition);
    const isStartGiven = logStartOffsets.has(key) || (directory.hasLostStartOffsets && kind === 'current');
    const options: LoadOptions = {
      directory: path,
      topicPartition,
      isFuture: kind === 'future',
      config: configOf(topicPartition.topic),
      hadCleanShutdown: directory.hadCleanShutdown,
      recoveryPoint: recoveryPoints.get(key) ?? 0,
      logStartOffset: logStartOffsets.get(key) ?? 0,
      highWatermark: highWatermarks.get(key) ?? 0,
      remoteStart: environment.hasTier ? (isStartGiven ? 'given' : 'epochs') : undefined,
      isCompacted: cleanerOffsets.has(key) || directory.hasLostCleanerOffsets,
      cleanerCheckpoint: cleanerOffsets.get(key),
      onRecovery: segment => {
        reportProgress(segment, entries.length - slot, recoveredBytes);
        recoveredBytes += segment.writtenBytes;
        found.onProgress({ ...progress, recoveredBytes });
      },
      ...replayed,
      suspects: suspects.filter(({ log }) => log === entry.name),
    };
    const content = await loadIfSupported(environment, options, found);
    if (content === undefined) {
      directory.preserve(topicPartition, offsets, lossEpochs.get(key) ?? []);
      continue;
    }
    const log = new UnifiedLog(environment, directory.state, content);
    log.checkpoints.checkpointedRecoveryPoint = options.recoveryPoint;
    log.checkpoints.checkpointedStartOffset = logStartOffsets.get(key);
    // The next checkpoint will omit this log. The removal of its earlier segments must be on disk by then.
    if (!log.isTiered && log.checkpoints.checkpointedStartOffset === log.segments.first!.baseOffset)
      void log.checkpoints.syncStart();
    log.updateHighWatermark(highWatermarks.get(key) ?? 0);
    log.completeness.lacksCommittedRecords = (highWatermarks.get(key) ?? 0) > log.logEndOffset;
    for (const epoch of lossEpochs.get(key) ?? []) log.completeness.noteLoss(epoch);
    log.completeness.isHighWatermarkExact =
      kind === 'current' && directory.exactHighWatermarks.get(key) === log.highWatermark;
    const { cleanedUpTo } = content;
    // Records at the end of the log are not compacted, even if the checkpoint is higher than the log's end.
    if (kind === 'current' && cleanedUpTo !== undefined)
      log.compaction.cleanerCheckpoint = min64(cleanedUpTo, log.logEndOffset);
    if (log.checkpoints.owesSync) unsynced.push(log);
    // The next start must know as much as this one.
    if (log.completeness.hasAllConfirmed) log.completeness.enrol();
    found.onLog(log);
    loaded.push(log);
    if (isOver()) await runtime.turns.loads.next();
  }
  found.onProgress({
    logDir: directory.path,
    foldersDone: entries.length,
    folders: entries.length,
    recoveredBytes,
  });
  // fsync before anybody relies on the log end offsets: replicas and clients take them for a guarantee.
  while (unsynced.length > 0) await Promise.all(unsynced.splice(0, FLUSHES_AT_ONCE).map(log => log.flush()));
  // A flush waits for held appends, so on a full disk an earlier hold would keep the broker from starting.
  for (const log of loaded) {
    const { manifest } = log.checkpoints;
    const ended = syncsAppends(log) ? undefined : manifest.endSyncedAppends();
    for (const stored of [ended, manifest.truncateTo(log.logEndOffset)])
      if (stored !== undefined) log.checkpoints.pauseAppends(stored);
  }
  if (!directory.hadCleanShutdown) reportPossibleLoss(environment, loaded);
  logger.info('logs loaded', {
    logDir: directory.path,
    logs: loaded.length,
    cleanShutdown: directory.hadCleanShutdown,
    ms: Math.round(runtime.clock.monotonicMs() - startedMs),
  });
}

function syncsAppends({ config }: UnifiedLog): boolean {
  return config.durability === 'fsync' || config.flushMessages <= 1;
}

/** The controller reports the elections of partitions that may have lost records, unless they have only one replica. */
function reportPossibleLoss(environment: UnifiedLogEnvironment, logs: readonly UnifiedLog[]): void {
  const [first, ...others] = logs.filter(
    log =>
      !syncsAppends(log) &&
      !log.isFuture &&
      !log.completeness.hasAllConfirmed &&
      environment.corruption?.isOnlyReplica(log.topicPartition) === true,
  );
  if (first === undefined) return;
  const message =
    'the broker did not stop cleanly and has log.durability=page-cache: partitions with one replica may lack their ' +
    'newest records';
  const evidence = { ...first.topicPartition, otherPartitions: others.length, logDir: first.logDirectory };
  reportHealing(environment, 'damage', message, evidence);
}

/** Returns the function to call before each segment of a recovery. It logs how far a long recovery has come. */
function progressReporter({ logger, runtime: { clock } }: UnifiedLogEnvironment) {
  let reportedMs = clock.monotonicMs();
  return ({ log }: LogSegment, logsLeft: number, recoveredBytes: number): void => {
    if (clock.monotonicMs() - reportedMs >= PROGRESS_PERIOD_MS) {
      reportedMs = clock.monotonicMs();
      logger.info('recovering logs after an unclean stop', { path: log.path, logsLeft, recoveredBytes });
    }
  };
}

/**
 * Loads a log. Returns `undefined` if it needs a tier or disk space that this broker lacks, or if its recovery fails an
 * assertion. The other logs are still served.
 */
async function loadIfSupported(
  environment: UnifiedLogEnvironment,
  options: LoadOptions,
  found: LoadedLogs,
): Promise<LoadedLog | undefined> {
  if (options.config.remoteStorageEnable && !environment.hasTier) {
    // Loading would cut the leader epochs to the local segments and raise the log start offset. Apache Kafka would then
    // delete the remote segments.
    const reason =
      'its topic had remote.storage.enable=true when this broker started; the next start looks again';
    found.onRefused(options.topicPartition, new KafkaError(Errors.KAFKA_STORAGE_ERROR, reason));
    return undefined;
  }
  try {
    return await loadLogInTurns(environment, options);
  } catch (error) {
    if (error instanceof InvariantError) {
      const message = `a log stays unopened after an internal error, and its files are kept: ${PLEASE_REPORT}`;
      environment.logger.error(message, { directory: options.directory, error });
      found.onRefused(options.topicPartition, new KafkaError(Errors.KAFKA_STORAGE_ERROR, message));
      return undefined;
    }
    if (!(error instanceof KafkaError && error.code === Errors.KAFKA_STORAGE_ERROR)) throw error;
    found.onRefused(options.topicPartition, error);
    return undefined;
  }
}
