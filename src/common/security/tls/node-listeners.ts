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
