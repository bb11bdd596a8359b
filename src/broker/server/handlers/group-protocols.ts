import { FeatureName } from '../../metadata/features.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { RequestContext } from '../network/request-context.ts';

/** The feature that enables each group protocol. */
const FEATURES = {
  consumer: FeatureName.GROUP_VERSION,
  share: FeatureName.SHARE_VERSION,
  streams: FeatureName.STREAMS_VERSION,
} as const;

/** Throws `UNSUPPORTED_VERSION` if the protocol is disabled for the cluster or for this broker. */
export function requireGroupProtocol(
  protocol: keyof typeof FEATURES,
  { config, metadata }: Pick<BrokerServices, 'config' | 'metadata'>,
): void {
  // Share groups depend only on their feature.
  if (protocol !== 'share' && !config.list('group.coordinator.rebalance.protocols').includes(protocol)) {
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

/** The client of a request that joins a group or is a heartbeat. */
export function memberClientOf({ apiVersion, clientId, clientAddress }: RequestContext) {
  return { apiVersion, clientId: clientId ?? '', clientHost: `/${clientAddress}` };
}

/** Throws TOPIC_AUTHORIZATION_FAILED unless the client may describe all topics that a heartbeat names. */
export function requireDescribable(
  source: 'subscription' | 'topology',
  topics: readonly string[] | null,
  mayDescribe: ((topic: string) => boolean) | undefined,
): void {
  if (mayDescribe === undefined || topics === null || topics.every(mayDescribe)) return;
  throw new KafkaError(
    Errors.TOPIC_AUTHORIZATION_FAILED,
    `the ${source} has topics that the client is not authorized to describe`,
  );
}

/** The length of a UUID as text. */
const MEMBER_ID_MAX = 36;

/** Throws INVALID_REQUEST for an id that no member of a share group can have. */
export function validMemberId(memberId: string | null): string {
  if (memberId !== null && memberId !== '' && memberId.length <= MEMBER_ID_MAX) return memberId;
  throw invalidRequest('the request has no valid member id');
}
