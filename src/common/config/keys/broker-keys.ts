import { nearest } from '../edit-distance.ts';
import { type KeyDefinition, type KeyStatus, type KeyType, type NameOf, noEffect } from './key-definition.ts';
import { BACKUP_KEYS } from './backup-keys.ts';
import { GROUP_KEYS } from './group-keys.ts';
import { HEALING_KEYS } from './healing-keys.ts';
import { LISTENER_KEYS } from './listener-keys.ts';
import { LOG_KEYS } from './log-keys.ts';
import { MIRROR_KEYS } from './mirror-keys.ts';
import { NODE_KEYS } from './node-keys.ts';
import { OPERATION_KEYS } from './operation-keys.ts';
import { REMOTE_STORAGE_KEYS } from './remote-storage-keys.ts';
import { SECURITY_KEYS } from './security-keys.ts';
import { SHARE_KEYS } from './share-keys.ts';
import { TOPIC_AND_REPLICATION_KEYS } from './topic-and-replication-keys.ts';
import { TRANSACTION_KEYS } from './transaction-keys.ts';
import { statusOfOtherKey } from './other-keys.ts';
import { TOPIC_TABLE, type TopicKey } from './topic-keys.ts';

const SUBJECTS = [
  { title: 'Nodes and the quorum of controllers', keys: NODE_KEYS },
  { title: 'Listeners and connections', keys: LISTENER_KEYS },
  { title: 'Logs', keys: LOG_KEYS },
  { title: 'Topics and replication', keys: TOPIC_AND_REPLICATION_KEYS },
  { title: 'Consumer groups and offsets', keys: GROUP_KEYS },
  { title: 'Transactions', keys: TRANSACTION_KEYS },
  { title: 'Share groups', keys: SHARE_KEYS },
  { title: 'Tiered storage', keys: REMOTE_STORAGE_KEYS },
  { title: 'Backup', keys: BACKUP_KEYS },
  { title: 'Mirrors', keys: MIRROR_KEYS },
  { title: 'Self-healing', keys: HEALING_KEYS },
  { title: 'Quotas, metrics, sources of values', keys: OPERATION_KEYS },
  { title: 'Security', keys: SECURITY_KEYS },
] as const;

type BrokerKey = (typeof SUBJECTS)[number]['keys'][number] | NonNullable<TopicKey['inherits']>;

/** The name of a key of `server.properties` that has one of the types `Type`. */
export type BrokerKeyName<Type extends KeyType = KeyType> = NameOf<BrokerKey, Type>;

/** The name of a key for one listener. {@link listenerKey} and {@link mechanismKey} make it. */
type ListenerKeyName = `listener.name.${string}` & { readonly ofListener: true };

/** The name of a key that can be read as text. Apache Kafka reads the last one without a definition. */
export type TextKeyName = BrokerKeyName | ListenerKeyName | 'sasl.oauthbearer.header.urlencode';

const LISTED = new Set(SUBJECTS.flatMap<KeyDefinition>(({ keys }) => keys));
const UNLISTED = Object.values(TOPIC_TABLE).flatMap(({ inherits }) =>
  inherits && !LISTED.has(inherits) ? [inherits] : [],
);

/**
 * The keys of `server.properties` by subject, in the order of the documentation. A default of topics that no subject
 * lists comes at the end of the keys of logs.
 */
export const BROKER_KEY_GROUPS: readonly { title: string; keys: readonly KeyDefinition[] }[] = SUBJECTS.map(
  ({ title, keys }) => ({ title, keys: keys === LOG_KEYS ? [...keys, ...UNLISTED] : keys }),
);

/** Every key of `server.properties` by name. */
export const BROKER_KEYS: ReadonlyMap<string, KeyDefinition> = new Map(
  BROKER_KEY_GROUPS.flatMap(group => group.keys).map(key => [key.name, key]),
);

/** Whether a name that was put together at run time is that of a key of type INT. */
export function isIntKey(name: string): name is BrokerKeyName<'INT'> {
  return BROKER_KEYS.get(name)?.type === 'INT';
}

export function listenerKey(listenerName: string, key: TextKeyName): ListenerKeyName {
  return `listener.name.${listenerName.toLowerCase()}.${key}` as ListenerKeyName;
}

export function mechanismKey(listenerName: string, mechanism: string, key: TextKeyName): ListenerKeyName {
  return listenerKey(`${listenerName}.${mechanism}`, key);
}

const LISTENER_PREFIX = /^listener\.name\.([^.]+)\.(.+)$/;

/** The TLS keys of a listener. */
export const LISTENER_TLS_KEYS: readonly BrokerKeyName[] = [
  'ssl.allow.dn.changes',
  'ssl.allow.san.changes',
  'ssl.cipher.suites',
  'ssl.client.auth',
  'ssl.enabled.protocols',
  'ssl.endpoint.identification.algorithm',
  'ssl.key.password',
  'ssl.keystore.certificate.chain',
  'ssl.keystore.key',
  'ssl.keystore.location',
  'ssl.keystore.password',
  'ssl.keystore.type',
  'ssl.principal.mapping.rules',
  'ssl.truststore.certificates',
  'ssl.truststore.location',
  'ssl.truststore.password',
  'ssl.truststore.type',
];

/** The keys that can be overridden per listener. */
const KEYS_OF_LISTENERS: ReadonlySet<string> = new Set<BrokerKeyName>([
  'connections.max.reauth.ms',
  'max.connection.creation.rate',
  'max.connections',
  'password.module',
  'principal.module',
  'sasl.enabled.mechanisms',
  'sasl.kerberos.principal.to.local.rules',
  'sasl.kerberos.service.name',
  'sasl.server.max.receive.size',
  ...LISTENER_TLS_KEYS,
]);

/**
 * The OAUTHBEARER keys. They are static only: otherwise a user who may alter configs could make a broker call any
 * address, or steal other users' tokens.
 */
export const OAUTHBEARER_KEYS: ReadonlySet<string> = new Set(
  SECURITY_KEYS.filter(
    ({ name, status }) =>
      status.kind === 'supported' && /^sasl\.(oauthbearer|login|server\.callback)\./.test(name),
  ).map(({ name }) => name),
);

/** The keys that can be overridden per SASL mechanism of a listener. */
const KEYS_OF_MECHANISMS: ReadonlySet<string> = new Set([
  'connections.max.reauth.ms',
  'sasl.jaas.config',
  ...OAUTHBEARER_KEYS,
]);

/** The classification of a key in a configuration file. */
export type RecognizedKey =
  | { readonly kind: 'known'; readonly definition: KeyDefinition }
  /** A listener-prefixed key. `definition` is that of the unprefixed key. */
  | { readonly kind: 'listener'; readonly definition: KeyDefinition }
  /** `definition` is the unprefixed key, if this key has a listener prefix and the same status. */
  | { readonly kind: 'other'; readonly status: KeyStatus; readonly definition?: KeyDefinition }
  | { readonly kind: 'unknown'; readonly nearest: string | undefined };

/** Classifies a key name, for files, overrides and requests alike. */
export function recognizeBrokerKey(name: string): RecognizedKey {
  const definition = BROKER_KEYS.get(name);
  if (definition !== undefined) return { kind: 'known', definition };
  const status = statusOfOtherKey(name);
  if (status !== undefined) return { kind: 'other', status };
  const prefixed = LISTENER_PREFIX.exec(name);
  if (prefixed !== null) return recognizeListenerKey(prefixed[2]!, name);
  return { kind: 'unknown', nearest: nearest(name, BROKER_KEYS.keys()) };
}

/** A key for one listener: `listener.name.<listener>.<key>` or `listener.name.<listener>.<SASL mechanism>.<key>`. */
function recognizeListenerKey(rest: string, name: string): RecognizedKey {
  const ofMechanism = rest.slice(rest.indexOf('.') + 1);
  const plain = BROKER_KEYS.get(rest) ?? BROKER_KEYS.get(ofMechanism);
  if (plain === undefined) {
    const near = nearest(rest, BROKER_KEYS.keys());
    return { kind: 'unknown', nearest: near === undefined ? undefined : name.slice(0, -rest.length) + near };
  }
  const isRead =
    plain.name === rest
      ? KEYS_OF_LISTENERS.has(rest) || OAUTHBEARER_KEYS.has(rest)
      : KEYS_OF_MECHANISMS.has(ofMechanism);
  if (isRead) return { kind: 'listener', definition: plain };
  if (plain.status.kind !== 'supported') return { kind: 'other', status: plain.status, definition: plain };
  return { kind: 'other', status: noEffect(`${plain.name} is read only without the name of a listener`) };
}

/** A key that supplies the value of an unset key, with the factor between their units. */
export interface Fallback<Name = BrokerKeyName<'INT' | 'LONG'>> {
  readonly key: Name;
  readonly factor: number;
}

const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;

/** Groups of synonyms, highest precedence first. A negative value means "no limit" and is not multiplied. */
const FALLBACKS: ReadonlyMap<string, readonly Fallback[]> = new Map([
  [
    'log.retention.ms',
    [
      { key: 'log.retention.ms', factor: 1 },
      { key: 'log.retention.minutes', factor: MINUTE_MS },
      { key: 'log.retention.hours', factor: HOUR_MS },
    ],
  ],
  [
    'log.roll.ms',
    [
      { key: 'log.roll.ms', factor: 1 },
      { key: 'log.roll.hours', factor: HOUR_MS },
    ],
  ],
  [
    'log.roll.jitter.ms',
    [
      { key: 'log.roll.jitter.ms', factor: 1 },
      { key: 'log.roll.jitter.hours', factor: HOUR_MS },
    ],
  ],
  [
    'log.flush.interval.ms',
    [
      { key: 'log.flush.interval.ms', factor: 1 },
      { key: 'log.flush.scheduler.interval.ms', factor: 1 },
    ],
  ],
]);

/** The keys that can supply the value of `name`, highest precedence first. For most keys, only the key itself. */
export function brokerKeyFallbacks<Name extends string>(name: Name): readonly (Fallback | Fallback<Name>)[] {
  return FALLBACKS.get(name) ?? [{ key: name, factor: 1 }];
}

/** The synonyms of `name`, of higher or lower precedence. */
export function brokerKeysOfOneThing(name: string): readonly string[] {
  for (const fallbacks of FALLBACKS.values()) {
    const names: string[] = fallbacks.map(({ key }) => key);
    if (names.includes(name)) return names.filter(other => other !== name);
  }
  return [];
}

/** Whether the value must never be shown. An unknown key may hold a plugin's secret. */
export function isSensitiveBrokerKey(name: string): boolean {
  const definition =
    BROKER_KEYS.get(name) ??
    BROKER_KEYS.get(LISTENER_PREFIX.exec(name)?.[2]?.replace(/^[^.]+\.(?=sasl\.|connections\.)/, '') ?? '');
  return definition === undefined ? true : definition.type === 'PASSWORD';
}
