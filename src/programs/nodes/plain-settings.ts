import { type BrokerKeyName, recognizeBrokerKey } from '../../common/config/keys/broker-keys.ts';
import type { KeyDefinition } from '../../common/config/keys/key-definition.ts';
import { CATALOG_KEYS, STORE_KEYS, type StoreKey } from '../../common/config/keys/store-keys.ts';
import type { TopicKey } from '../../common/config/keys/topic-keys.ts';
import { parseConfigValue } from '../../common/config/values/config-value.ts';
import { hasKeyMaterial } from '../../common/config/values/secret-text.ts';

/* The allow-list of the settings whose values may be printed. A new key of text is hidden until it is listed here. */

/** The keys of text whose values are names, addresses or paths. Keys with a fixed choice need no entry. */
const PLAIN_KEYS: ReadonlySet<string> = new Set<BrokerKeyName | TopicKey['name'] | StoreKey['name']>([
  'listeners',
  'advertised.listeners',
  'bootstrap.listeners',
  'metrics.listener',
  'listener.security.protocol.map',
  'inter.broker.listener.name',
  'controller.listener.names',
  'controller.quorum.voters',
  'controller.quorum.bootstrap.servers',
  'broker.rack',
  'log.dir',
  'log.dirs',
  'metadata.log.dir',
  'cordoned.log.dirs',
  'authorizer.class.name',
  'authorizer.module',
  'password.module',
  'principal.module',
  'create.topic.policy',
  'alter.config.policy',
  'config.providers',
  'super.users',
  'ssl.keystore.type',
  'ssl.keystore.location',
  'ssl.truststore.type',
  'ssl.truststore.location',
  'ssl.endpoint.identification.algorithm',
  'ssl.enabled.protocols',
  'ssl.cipher.suites',
  'sasl.enabled.mechanisms',
  'sasl.mechanism.inter.broker.protocol',
  'sasl.mechanism.controller.protocol',
  'sasl.kerberos.service.name',
  'remote.log.storage.url',
  'storage.s3.bucket.name',
  'storage.s3.region',
  'backup.exclude.topics',
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
]);

/** One element of a plain value. It has no blank, quote, query or credentials; the `@` is that after a voter's id. */
const PLAIN_ELEMENT = /^(\d+@)?[\w.:;/\\*[\]-]{0,200}$/;

/** The definition of a broker's key, also if it has the prefix of a listener or of the tier. */
export function brokerKeyNamed(name: string): KeyDefinition | undefined {
  const recognized = recognizeBrokerKey(name);
  const definition = recognized.kind === 'unknown' ? undefined : recognized.definition;
  return definition ?? [...STORE_KEYS, ...CATALOG_KEYS].find(key => name.endsWith(`.config.${key.name}`));
}

/** Whether a value is certainly no secret: a valid number, boolean or choice, or a plain value of a listed key. */
export function isPlainValue(key: KeyDefinition, value: string): boolean {
  if (key.type === 'PASSWORD') return false;
  if (value === key.defaultText) return true;
  if (!['STRING', 'LIST', 'CLASS'].includes(key.type))
    return parseConfigValue({ ...key, validator: undefined }, value).ok;
  if (PLAIN_KEYS.has(key.name))
    return (
      !hasKeyMaterial(value) &&
      value.split(/\s*,\s*/).every(each => PLAIN_ELEMENT.test(each.replaceAll('User:CN=', '')))
    );
  return key.validator?.isChoice === true && parseConfigValue(key, value).ok;
}
