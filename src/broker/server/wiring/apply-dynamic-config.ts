import type { Logger } from '../../../common/base/logger.ts';
import type { DynamicBrokerConfig } from '../../../common/config/dynamic/dynamic-broker-config.ts';
import { DELETION_BROKER_KEYS } from '../../../common/config/topic/topic-config.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';

/**
 * Applies the configuration from the metadata to a node. Logs each changed key, and each value that has become
 * unusable. Secret values are not logged.
 */
export function applyDynamicConfig(
  logger: Logger,
  config: DynamicBrokerConfig,
  nodeId: number,
  { configs }: MetadataImage,
): void {
  const known = config.current.unreadable;
  for (const { name, from, to } of config.update(configs.defaultBroker(), configs.broker(nodeId))) {
    logger.info('a configuration key has another value now', { key: name, from, to });
  }
  for (const [key, reason] of config.current.unreadable) {
    if (known.get(key) === reason) continue;
    const effect = DELETION_BROKER_KEYS.has(key)
      ? 'topics that depend on it are neither expired nor compacted'
      : 'the key has the value that it would have without it';
    logger.warn(
      `a value that is set for brokers is not used: ${effect}. Set it again with 'odradek config set broker'`,
      { key, reason },
    );
  }
}
