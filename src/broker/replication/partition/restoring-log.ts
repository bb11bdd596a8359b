import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Hold } from '../../log/state/holds.ts';
import type { ReadLimit } from '../../log/state/read-limit.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

export const BEING_RESTORED =
  "the topic is being restored. If 'odradek topic restore' was interrupted, run it again";

/** Whether `odradek topic restore` has yet to complete the log's topic. */
export function isRestoring({ config }: UnifiedLog): boolean {
  return config.restoreMark !== '';
}

/** Local copies of remote segments may go, since a tiered topic can be larger than the disks. */
export const RESTORE_HOLDS: readonly Hold<UnifiedLog>[] = [
  {
    stops: ['retention', 'compaction'],
    reason: 'The topic is being restored. If odradek topic restore was interrupted, run it again.',
    from: log => (isRestoring(log) ? log.logStartOffset : undefined),
  },
  {
    stops: ['retention'],
    reason:
      'A restore has paused the retention of this topic. To resume it, delete its key backup.retention.paused.',
    from: log => (log.config.isRetentionPaused ? log.logStartOffset : undefined),
  },
];

/** Hides a whole log. Consumers retry and keep their positions, which an empty log would make them reset. */
export const RESTORE_LIMIT: ReadLimit = {
  offset: 0,
  isKnown: false,
  checkKnown() {
    throw new KafkaError(Errors.OFFSET_NOT_AVAILABLE, BEING_RESTORED);
  },
  checkOpen() {
    throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER, BEING_RESTORED);
  },
  refresh: async () => RESTORE_LIMIT.checkKnown(),
  onAppend() {},
  onHighWatermarkUpdated() {},
  takeOver() {},
  stop() {},
};
