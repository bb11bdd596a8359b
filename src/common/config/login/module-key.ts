import type { KafkaConfig } from '../kafka-config.ts';
import { listenerKey, type TextKeyName } from '../keys/broker-keys.ts';

/** The key that names a module of a listener; `undefined` for none. An empty value switches the module off. */
export function moduleKey(
  config: KafkaConfig,
  listenerName: string,
  general: 'password.module' | 'principal.module',
): TextKeyName | undefined {
  const own = listenerKey(listenerName, general);
  const key = config.text(own) === null ? general : own;
  return config.text(key) ? key : undefined;
}
