import { sub64 } from '../../../common/base/int64.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { WatchedLogs } from './corruption-watch.ts';
import type { ScrubConfig } from './log-scrubber.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { UnfitReplicas } from '../../replication/unfit-replicas.ts';

export function scrubConfigOf(config: KafkaConfig): ScrubConfig {
  return {
    isEnabled: config.boolean('healing.scrub.enable'),
    bytesPerSecond: config.long('healing.scrub.bytes.per.second'),
    intervalMs: config.long('healing.scrub.interval.ms'),
  };
}

/** Declares each replica unfit to lead for as long as it has corrupt records, so that a sound one takes over. */
export function declareCorruptUnfit(logManager: WatchedLogs, unfit: UnfitReplicas): void {
  const update = ({ topicId, topicPartition }: UnifiedLog): void => {
    if (topicId === undefined) return;
    // The log of the change may be the copy of a move, or may have been replaced.
    const log = logManager.getLog(topicPartition);
    const [corruption] =
      log?.topicId === topicId ? log.corruption.overlapping(log.logStartOffset, log.stagedEndOffset) : [];
    if (corruption === undefined) {
      unfit.withdraw(topicId, topicPartition.partition);
      return;
    }
    const reason = `offsets ${corruption.firstOffset} to ${sub64(corruption.endOffset, 1)} are corrupt`;
    unfit.declare(topicId, topicPartition.partition, reason);
  };
  for (const log of logManager.corruption.logs) update(log);
  logManager.corruption.listen(update);
}
