import { InternalTopic } from '../../broker/metadata/topic-name.ts';
import { type ConfigEntry, ConfigType, isOwn } from '../../common/client/admin/configs.ts';
import { FOLLOWER_REPLICAS, LEADER_REPLICAS } from '../../common/client/admin/replication-throttles.ts';
import {
  FACTOR_CHOSEN_KEY,
  MIRROR_STATE_KEY,
  RESTORE_MARK_KEY,
  RETENTION_PAUSED_KEY,
} from '../../common/config/dynamic/dynamic-broker-keys.ts';
import { TOPIC_KEYS } from '../../common/config/keys/topic-keys.ts';

/** The keys that the cluster and its commands set and remove. Files neither name them nor reset them. */
export const MANAGED_KEYS: ReadonlySet<string> = new Set([
  ...[LEADER_REPLICAS, FOLLOWER_REPLICAS],
  ...[FACTOR_CHOSEN_KEY, MIRROR_STATE_KEY, RESTORE_MARK_KEY, RETENTION_PAUSED_KEY],
]);

/** Whether the brokers create the topic and keep their own state in it. */
export function isBrokersTopic(name: string): boolean {
  return Object.values<string>(InternalTopic).includes(name);
}

/** The keys that users have set on a topic. A sensitive key, whose value the broker hides, is left out. */
export function settingsOf(topic: string, entries: readonly ConfigEntry[]): Map<string, string> {
  const own = entries.filter(entry => isOwn(ConfigType.topic, topic, entry) && !MANAGED_KEYS.has(entry.name));
  return new Map(own.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])).sort());
}

/** The operation that controls a topic at present, if there is one. */
export function controllerOf(entries: readonly ConfigEntry[]): 'a mirror' | 'a restore' | undefined {
  const has = (key: string): boolean => entries.some(({ name, value }) => name === key && Boolean(value));
  if (has(MIRROR_STATE_KEY)) return 'a mirror';
  return has(RESTORE_MARK_KEY) ? 'a restore' : undefined;
}

/** Whether two texts are the same value of a topic's key, as `0.50` and `0.5`, or two lists in different orders. */
export function isSameValue(key: string, a: string, b: string): boolean {
  return canonicalValue(key, a) === canonicalValue(key, b);
}

/** The one spelling of a value. Integers keep all of their 64 bits. */
export function canonicalValue(key: string, value: string): string {
  const text = value.trim();
  switch (TOPIC_KEYS.get(key)?.type) {
    case 'BOOLEAN':
      return text.toLowerCase();
    case 'INT':
    case 'LONG':
      return /^[+-]?\d{1,30}$/.test(text) ? String(BigInt(text)) : text;
    case 'DOUBLE':
      return text === '' || Number.isNaN(Number(text)) ? text : String(Number(text));
    case 'LIST':
      return [...new Set(text.split(/\s*,\s*/))].sort().join(',');
    default:
      return text;
  }
}
