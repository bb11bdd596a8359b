import { pausesRetention, RETENTION_PAUSED_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import type { Hold } from '../log/state/holds.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import type { MetadataImage } from './image/metadata-image.ts';

/**
 * Whether records and group offsets stay beyond their retention. A restore pauses retention, because the records of an
 * old backup would expire right after the start.
 */
export function isRetentionPaused(image: MetadataImage): boolean {
  return pausesRetention(image.configs.defaultBroker().get(RETENTION_PAUSED_KEY));
}

/** The pause also holds in a log directory that is short of space. */
export function retentionPauseHold(metadata: () => MetadataImage): Hold<UnifiedLog> {
  return {
    stops: ['retention'],
    reason: 'Retention is paused in the whole cluster. It goes on after odradek cluster resume-retention.',
    from: log => (isRetentionPaused(metadata()) ? log.logStartOffset : undefined),
  };
}
