import type { KafkaConfig } from '../../config/kafka-config.ts';
import type { EndPoint } from '../../config/listeners.ts';
import { type ListenerTlsInput, tlsValuesOf } from './listener-tls.ts';

/** Returns the names of the listeners with TLS that a node has or connects to. */
export function tlsListenersOf(config: KafkaConfig): string[] {
  const names = new Set(config.listeners.map(({ listenerName }) => listenerName));
  for (const name of config.controllerListenerNames.slice(0, 1)) names.add(name);
  return [...names].filter(name => config.protocolOf(name)?.endsWith('SSL'));
}

/** Returns the TLS configuration of one of {@link tlsListenersOf}. */
export function tlsInputOf(config: KafkaConfig, listenerName: string, nowMs: number): ListenerTlsInput {
  const isThis = (endPoint: EndPoint): boolean => endPoint.listenerName === listenerName;
  const advertised = [...config.advertisedListeners, ...config.advertisedControllerListeners];
  return {
    owner: `the listener ${listenerName}`,
    isServer: config.listeners.some(isThis),
    host: config.advertisesDialledAddress ? undefined : advertised.find(isThis)?.host,
    values: tlsValuesOf(config, listenerName),
    nowMs,
  };
}

/** Whether this node connects to the listener of that name at other nodes. */
export function isBetweenNodes(config: KafkaConfig, listenerName: string): boolean {
  if (listenerName === config.controllerListenerNames[0]) return true;
  return config.processRoles.has('broker') && listenerName === config.interBrokerListenerName;
}

/**
 * The configuration with which a node reads its first stores. As in Apache Kafka, an expired certificate that only
 * clients see does not keep the node from serving its other listeners.
 */
export function firstTlsInputOf(config: KafkaConfig, listenerName: string, nowMs: number): ListenerTlsInput {
  const isForNodes =
    isBetweenNodes(config, listenerName) || config.controllerListenerNames.includes(listenerName);
  return { ...tlsInputOf(config, listenerName, nowMs), acceptsAnyDates: !isForNodes };
}
