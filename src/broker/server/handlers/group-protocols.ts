import { FeatureName } from '../../metadata/features.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { BrokerServices } from '../broker-services.ts';

/** The feature that enables each group protocol. */
const FEATURES = {
  consumer: FeatureName.GROUP_VERSION,
  streams: FeatureName.STREAMS_VERSION,
} as const;

/** Throws `UNSUPPORTED_VERSION` if the protocol is disabled for the cluster or for this broker. */
export function requireGroupProtocol(
  protocol: keyof typeof FEATURES,
  { config, metadata }: Pick<BrokerServices, 'config' | 'metadata'>,
): void {
  if (!config.list('group.coordinator.rebalance.protocols').includes(protocol)) {
    throw new KafkaError(
      Errors.UNSUPPORTED_VERSION,
      `group.coordinator.rebalance.protocols of the broker does not have ${protocol}`,
    );
  }
  const feature = FEATURES[protocol];
  if (metadata().features.level(feature) < 1) {
    throw new KafkaError(
      Errors.UNSUPPORTED_VERSION,
      `the feature ${feature} of the cluster is 0: kafka-features upgrade --feature ${feature}=1 raises it`,
    );
  }
}
