import { RESTORED_FROM_KEY } from '../../common/config/dynamic/dynamic-broker-keys.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';

export { RESTORED_FROM_KEY };

/**
 * Whether this cluster must not write or delete anything in the store. A restored cluster has the topic ids of the
 * original, so each would delete segments that the other one needs. Also true while no metadata has been read.
 */
export function isStoreReadOnly(image: MetadataImage): boolean {
  return image.highestOffset < 0 || image.configs.defaultBroker().has(RESTORED_FROM_KEY);
}
