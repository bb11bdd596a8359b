import type { Logger } from '../../base/logger.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { Runtime, TlsSettings } from '../../runtime/runtime.ts';
import { NetworkClient } from './network-client.ts';
import { SaslLogin } from './sasl-login.ts';

export interface InterBrokerOptions {
  /** The last part of the client id: `broker-<node id>-<purpose>`. */
  readonly purpose: string;
  readonly clusterId: string;
  /** The size limit of a response. */
  readonly maxFrameBytes: number;
  /** Returns the TLS settings of the inter-broker listener; `undefined` if it has no TLS. */
  readonly tls: (() => TlsSettings) | undefined;
}

/** Makes a client for a broker's requests to the inter-broker listeners of other brokers. */
export function interBrokerClient(
  runtime: Runtime,
  logger: Logger,
  config: KafkaConfig,
  { purpose, clusterId, maxFrameBytes, tls }: InterBrokerOptions,
): NetworkClient {
  return new NetworkClient(runtime, logger, {
    clientId: `broker-${config.nodeId}-${purpose}`,
    connectTimeoutMs: config.long('socket.connection.setup.timeout.ms'),
    clusterId,
    maxFrameBytes,
    tls,
    sasl: SaslLogin.at(runtime, logger, config, config.interBrokerListenerName),
  });
}
