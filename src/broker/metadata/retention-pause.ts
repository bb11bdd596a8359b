import { pausesRetention, RETENTION_PAUSED_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import type { MetadataImage } from './image/metadata-image.ts';

/**
 * Whether records and group offsets stay beyond their retention. A restore pauses retention, because the records of an
 * old backup would expire right after the start.
 */
export function isRetentionPaused(image: MetadataImage): boolean {
  return pausesRetention(image.configs.defaultBroker().get(RETENTION_PAUSED_KEY));
}
