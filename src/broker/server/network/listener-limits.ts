import type { BrokerKeyName } from '../../../common/config/keys/broker-keys.ts';
import { INT_MAX } from '../../../common/config/keys/key-definition.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { descriptorShares, type NodeRole } from './descriptor-limit.ts';
import type { ConnectionRateLimits } from '../quotas/connection-rates.ts';
import type { SocketServerOptions } from './socket-server.ts';

/**
 * The default listen backlog. A client that finds the queue full tries again after a second, and after three. Kafka's
 * 50 would be full after a tenth of a second of other work, at 500 new connections a second.
 */
const BACKLOG = 1_024;

/** The connection limits of one role of a node: from its configuration, and from its share of the descriptors. */
export function listenerLimits(
  runtime: Runtime,
  config: KafkaConfig,
  role: NodeRole = 'broker',
): SocketServerOptions {
  const { connections, surplus } = descriptorShares(runtime, config)[role];
  return {
    maxFrameBytes: config.int('socket.request.max.bytes'),
    maxQueuedBytes: config.long('queued.max.request.bytes'),
    maxIdleMs: config.long('connections.max.idle.ms'),
    maxConnections: Math.min(config.int('max.connections'), connections),
    isLimitedByFiles: connections < config.int('max.connections'),
    surplusMax: surplus,
    perListener: ofListeners(config, 'max.connections'),
    maxConnectionsPerIp: config.int('max.connections.per.ip'),
    perIpOverrides: config.maxConnectionsPerIpOverrides,
    nodeListeners: new Set([config.interBrokerListenerName, ...config.controllerListenerNames]),
    listeners: config.listeners,
    backlog: config.isSet('socket.listen.backlog.size') ? config.int('socket.listen.backlog.size') : BACKLOG,
  };
}

/** The limits of the rates at which connections to the listeners of a node are opened. */
export function connectionRateLimits(config: KafkaConfig): ConnectionRateLimits {
  const { brokerListeners, interBrokerListenerName } = config;
  const limits = ofListeners(config, 'max.connection.creation.rate');
  return {
    node: orNoLimit(config.int('max.connection.creation.rate')),
    listeners: new Map([...limits].map(([name, limit]) => [name, orNoLimit(limit)])),
    protectedListener: brokerListeners.length > 1 ? interBrokerListenerName : undefined,
  };
}

function ofListeners(config: KafkaConfig, key: BrokerKeyName<'INT'>): Map<string, number> {
  return new Map(
    config.listeners.map(({ listenerName }) => [listenerName, config.listenerInt(listenerName, key)]),
  );
}

/** In the configuration the largest number stands for no limit. */
function orNoLimit(limit: number): number {
  return limit === INT_MAX ? Number.POSITIVE_INFINITY : limit;
}
