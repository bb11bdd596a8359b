import type { EndPoint } from '../../common/config/listeners.ts';
import { MIRROR_NODE_FEATURE, OWN_NODE_FEATURE, SUPPORTED_FEATURES } from '../metadata/features.ts';

const SECURITY_PROTOCOL_NUMBERS = { PLAINTEXT: 0, SSL: 1, SASL_PLAINTEXT: 2, SASL_SSL: 3 } as const;

/** A listener in the registration of a node. */
export interface RegisteredListener {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Kafka's id of the security protocol. */
  readonly securityProtocol: number;
}

/**
 * Converts an advertised listener for a registration. Port 0 is replaced by the port in use from `ports`, which is
 * keyed by listener name.
 */
export function registeredListener(
  { listenerName, host, port, securityProtocol }: EndPoint,
  ports: ReadonlyMap<string, number>,
): RegisteredListener {
  return {
    name: listenerName,
    host,
    port: port === 0 ? (ports.get(listenerName) ?? 0) : port,
    securityProtocol: SECURITY_PROTOCOL_NUMBERS[securityProtocol],
  };
}

/** The feature levels that this node supports, for its registration. */
export function supportedFeatures() {
  const own = [OWN_NODE_FEATURE, MIRROR_NODE_FEATURE].map(name => [name, { min: 0, max: 0 }] as const);
  const features = [...SUPPORTED_FEATURES, ...own];
  return Array.from(features, ([name, { min, max }]) => ({
    name,
    minSupportedVersion: min,
    maxSupportedVersion: max,
  }));
}
