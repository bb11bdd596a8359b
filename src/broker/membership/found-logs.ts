import { type BrokerEpoch, max64 } from '../../common/base/int64.ts';
import type { Uuid } from '../../common/base/uuid.ts';
import { type IntactLogs, isAmong, replicasByTopic } from '../../common/protocol/moved-replicas.ts';
import type { CleanStop, ClosedLog } from '../log/directories/clean-stop-checkpoint.ts';
import type { LogManager } from '../log/directories/log-manager.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import { isDirectoryOnline } from '../metadata/image/broker-registration.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';

/**
 * The logs that a broker has found at its start, on whichever disks. They decide which replicas the controller may
 * still elect as complete (R9):
 *
 * | the start finds                                                    | the replicas that stay eligible |
 * |--------------------------------------------------------------------|---------------------------------|
 * | a clean-shutdown marker in each directory, and no log is missing   | all                             |
 * | else the checkpoint of a clean stop                                | those that end where it says    |
 * | else                                                               | none                            |
 */
export class FoundLogs {
  /** The broker epoch of the previous process if all replicas stay eligible; else -1. */
  readonly previousBrokerEpoch: BrokerEpoch;
  /** The replicas that stay eligible, if not all do. */
  readonly intactLogs: IntactLogs | null;
  /** Whether the start has found a log of the replica, complete or not. */
  readonly has: (topicId: Uuid, partition: number) => boolean;
  private readonly logManager: LogManager;
  private readonly intact: (readonly [UnifiedLog, ClosedLog])[] = [];

  /** Call it when the logs are loaded, with the metadata from before the broker's new registration. */
  constructor(
    logManager: LogManager,
    lastStop: CleanStop | undefined,
    image: MetadataImage,
    brokerId: number,
  ) {
    const logs = new Map<string, UnifiedLog>();
    const found: { topicId: Uuid; partition: number }[] = [];
    for (const log of logManager.allLogs) {
      const { topic, partition } = log.topicPartition;
      const topicId =
        log.topicId ?? (log.completeness.hasLostTopicId ? undefined : image.topics.topic(topic)?.id);
      if (topicId === undefined) continue;
      logs.set(`${topicId}:${partition}`, log);
      if (!isStandIn(log, image, brokerId)) found.push({ topicId, partition });
    }
    this.logManager = logManager;
    this.has = isAmong(replicasByTopic(found));
    // A later process may have changed the logs.
    const latestEpoch = max64(image.cluster.broker(brokerId)?.epoch ?? -1, logManager.previousBrokerEpoch);
    const stop = lastStop !== undefined && lastStop.brokerEpoch >= latestEpoch ? lastStop : undefined;
    for (const closed of stop?.logs ?? []) {
      const log = logs.get(`${closed.topicId}:${closed.partition}`);
      if (log !== undefined && isIntact(log, closed)) this.intact.push([log, closed]);
    }
    const isComplete =
      this.intact.length === (stop?.logs.length ?? 0) &&
      ![...logs.values()].some(log => log.completeness.lacksCommittedRecords) &&
      this.hasAllEligible(image, brokerId);
    this.previousBrokerEpoch = isComplete ? logManager.previousBrokerEpoch : -1;
    this.intactLogs =
      stop === undefined || this.previousBrokerEpoch !== -1
        ? null
        : { brokerEpoch: stop.brokerEpoch, topics: replicasByTopic(this.intact.map(([, closed]) => closed)) };
  }

  /**
   * Gives moved logs the offsets that have stayed behind in the checkpoints of their former directories. Otherwise
   * deleted records would come back, and committed ones would be hidden while the ISR is too small.
   */
  async restoreOffsets(): Promise<void> {
    const logDirs = new Set<string>();
    for (const [log, { logStartOffset, highWatermark, isHighWatermarkExact }] of this.intact.splice(0)) {
      if (log.highWatermark < highWatermark) log.updateHighWatermark(highWatermark);
      log.completeness.isHighWatermarkExact ||= isHighWatermarkExact && log.highWatermark === highWatermark;
      if (log.logStartOffset >= logStartOffset) continue;
      log.maybeIncrementLogStartOffset(logStartOffset, 'the log has come from another log directory');
      logDirs.add(log.logDirectory);
    }
    if (logDirs.size > 0) await this.logManager.checkpointStartOffsets(logDirs);
  }

  /** A directory that has failed, and is gone from `log.dirs` now, is in no marker and in no checkpoint. */
  private hasAllEligible({ topics }: MetadataImage, brokerId: number): boolean {
    for (const { id, partitions } of topics.topics()) {
      const isMissing = partitions.some(
        ({ isr, elr }, partition) =>
          (isr.includes(brokerId) || elr.includes(brokerId)) && !this.has(id, partition),
      );
      if (isMissing) return false;
    }
    return true;
  }
}

/** Whether an earlier process has created the log in place of a lost one: it had no such directory either. */
function isStandIn(
  { logEndOffset, topicPartition }: UnifiedLog,
  image: MetadataImage,
  brokerId: number,
): boolean {
  const broker = image.cluster.broker(brokerId);
  const partition = image.topics.partition(topicPartition.topic, topicPartition.partition);
  const assigned = partition?.directories[partition.replicas.indexOf(brokerId)];
  return (
    logEndOffset === 0 &&
    broker !== undefined &&
    assigned !== undefined &&
    !isDirectoryOnline(broker, assigned)
  );
}

function isIntact(log: UnifiedLog, { logEndOffset }: ClosedLog): boolean {
  const isInDoubt =
    log.isOffline || log.completeness.lacksCommittedRecords || log.corruption.unsyncedFrom !== undefined;
  return !isInDoubt && log.logEndOffset === logEndOffset;
}
