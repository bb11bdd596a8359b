import { nearest } from '../edit-distance.ts';
import { javaPropertiesOf } from '../java-properties.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import { BROKER_KEYS, type BrokerKeyName, listenerKey, recognizeBrokerKey } from '../keys/broker-keys.ts';
import { MODULE_FOR } from '../keys/module-hints.ts';
import { mechanismsAt, SASL_LOGIN_MODULES, saslListenerConfigOf } from './sasl-config.ts';
import { mayRestrictTokens } from './strimzi-options.ts';

/* Finds the settings that are meant to keep clients out, and would not. */

type Report = (key: string, message: string) => void;

/** The keys that keep clients out. */
const RESTRICTIONS: readonly BrokerKeyName[] = [
  'allow.everyone.if.no.acl.found',
  'authorizer.class.name',
  'authorizer.module',
  'connections.max.reauth.ms',
  'delegation.token.expiry.time.ms',
  'delegation.token.max.lifetime.ms',
  'password.module',
  'principal.module',
  'sasl.enabled.mechanisms',
  'sasl.kerberos.principal.to.local.rules',
  'sasl.oauthbearer.clock.skew.seconds',
  'sasl.oauthbearer.expected.audience',
  'sasl.oauthbearer.expected.issuer',
  'sasl.oauthbearer.jwks.endpoint.url',
  'sasl.oauthbearer.jwt.validator.class',
  'sasl.oauthbearer.sub.claim.name',
  'sasl.server.callback.handler.class',
  'ssl.cipher.suites',
  'ssl.client.auth',
  'ssl.enabled.protocols',
  'ssl.principal.mapping.rules',
  'ssl.truststore.certificates',
  'ssl.truststore.location',
  'super.users',
];

const UNREAD = 'is refused: it is not read with this prefix, so it would keep no client out';

/** Reports the dynamic restrictions with a prefix that no node reads. */
export function checkDynamicRestrictions(config: KafkaConfig, report: Report): void {
  for (const { name, listener } of givenRestrictions(config)) {
    const isDynamic = config.unchecked.source(name).kind.startsWith('dynamic');
    if (isDynamic && listener !== undefined && !isRead(name)) report(name, UNREAD);
  }
}

/**
 * Reports the restrictions in a node's file that one of its listeners would skip. It must not judge dynamic values: a
 * stored value that causes a problem is left out, which could lift a restriction.
 */
export function checkRestrictions(config: KafkaConfig, report: Report): void {
  for (const { name, key, listener, mechanism } of givenRestrictions(config)) {
    if (listener === undefined) continue;
    const own = config.listeners.map(each => each.listenerName.toLowerCase());
    // Nodes may share a file, so the name may be that of another node's listener.
    const isKnown = config.protocolOf(listener) !== undefined;
    const meant = isKnown
      ? own.find(each => each === listener.toLowerCase())
      : nearest(listener.toLowerCase(), own);
    if (meant === undefined) continue;
    const isSpeltRight =
      meant === listener &&
      (mechanism === undefined ||
        [...SASL_LOGIN_MODULES.keys()].some(each => each.toLowerCase() === mechanism));
    if (isSpeltRight && isRead(name)) continue;
    const right = isRead(listenerKey(meant, key)) ? listenerKey(meant, key) : key;
    if (config.unchecked.text(name) === (config.text(right) ?? config.text(key) ?? '')) continue;
    report(name, `${UNREAD}; write ${right}`);
  }
  for (const { listenerName } of config.listeners) {
    if (asksForCertificates(config, listenerName)) checkJavaTrust(config, listenerName, report);
  }
  if (config.listeners.some(each => mechanismsAt(config, each.listenerName).includes('OAUTHBEARER')))
    checkStrimziLines(config, report);
}

/** Strimzi does not read its options as keys either. Applying them could switch off a check of the JAAS entry. */
function checkStrimziLines(config: KafkaConfig, report: Report): void {
  for (const name of config.names()) {
    const option = /^(?:listener\.name\.[^.]+\.(?:[^.]+\.)?)?oauth\.(.+)$/.exec(name)?.[1];
    if (option === undefined || !mayRestrictTokens(option, config.unchecked.text(name) ?? '')) continue;
    report(
      name,
      `is refused: it is not read as a key, so it would keep no client out. Move oauth.${option} into the ` +
        "sasl.jaas.config of a listener with Strimzi's handler, or remove it",
    );
  }
}

/** Reports the checks of client certificates that only Java can make. */
function checkJavaTrust(config: KafkaConfig, listener: string, report: Report): void {
  const properties = javaPropertiesOf(name => config.variable(name));
  const keyOf = (key: BrokerKeyName) =>
    config.isSet(listenerKey(listener, key)) ? listenerKey(listener, key) : key;
  const textOf = (key: BrokerKeyName): string => config.text(keyOf(key)) ?? '';
  const refuse = (
    key: BrokerKeyName,
    setting: string,
    advice = `Remove that setting; ${MODULE_FOR.certificates}`,
  ): void =>
    report(
      keyOf(key),
      `the listener ${listener} cannot check client certificates with ${setting}. ${advice}`,
    );
  if (!/^$|\.DefaultSslEngineFactory$/.test(textOf('ssl.engine.factory.class')))
    refuse('ssl.engine.factory.class', 'a Java class');
  if (!/^$|PKIX$|X\.?509$/i.test(textOf('ssl.trustmanager.algorithm')))
    refuse('ssl.trustmanager.algorithm', 'this algorithm');
  if (properties.get('com.sun.net.ssl.checkRevocation')?.toLowerCase() === 'true')
    refuse('ssl.client.auth', '-Dcom.sun.net.ssl.checkRevocation');
  if (
    properties.get('javax.net.ssl.trustStore') &&
    !textOf('ssl.truststore.location') &&
    !textOf('ssl.truststore.certificates')
  ) {
    refuse('ssl.truststore.location', '-Djavax.net.ssl.trustStore', 'Name that file in this key');
  }
}

/** The feature of a restriction, and whether a listener has it. `isOwn`: the key has the listener's prefix. */
type Need = readonly [
  keys: RegExp,
  feature: string,
  isMet: (config: KafkaConfig, listener: string, isOwn: boolean) => boolean,
];

const NEEDS: readonly Need[] = [
  [
    /^(super\.users|allow\.everyone)/,
    'authorizer.class.name',
    config => config.string('authorizer.class.name') !== '',
  ],
  [
    /^password\./,
    'a listener with the mechanism PLAIN',
    (config, at) => mechanismsAt(config, at).includes('PLAIN'),
  ],
  [
    /^principal\./,
    'a listener with SASL or client certificates',
    (config, at) => mechanismsAt(config, at).length > 0 || asksForCertificates(config, at),
  ],
  [
    /^sasl\.oauthbearer\.(expected|jwt)\./,
    'a listener that checks signed tokens of OAUTHBEARER',
    (config, at) =>
      mechanismsAt(config, at).length > 0 && saslListenerConfigOf(config, at).tokenChecks?.kind === 'signed',
  ],
  [
    /^ssl\.client\./,
    'a listener with the protocol SSL, or the prefix of one with SASL_SSL',
    (config, at, isOwn) => config.protocolOf(at) === 'SSL' || (isOwn && config.protocolOf(at) === 'SASL_SSL'),
  ],
];

/** The restrictions of a feature that is switched off. They cause only a warning, because a file may prepare for it. */
export function idleRestrictions(config: KafkaConfig): { key: string; reason: string }[] {
  const own = config.listeners.map(each => each.listenerName.toLowerCase());
  return givenRestrictions(config).flatMap(({ name, key, listener }) => {
    const [, feature, isMet] = NEEDS.find(([keys]) => keys.test(key)) ?? [];
    const isDefault = config.unchecked.text(name) === (BROKER_KEYS.get(key)!.defaultText ?? '');
    // A controller may have the general keys of the brokers.
    const isForNode =
      listener === undefined ? config.processRoles.has('broker') : own.includes(listener) && isRead(name);
    if (isMet === undefined || isDefault || !isForNode) return [];
    const applies =
      listener === undefined ? own.some(each => isMet(config, each, false)) : isMet(config, listener, true);
    return applies ? [] : [{ key: name, reason: `it needs ${feature}` }];
  });
}

/** The keys that set a restriction, with the parts of their prefix. */
function givenRestrictions(config: KafkaConfig) {
  return [...config.names()]
    .filter(name => config.unchecked.isSet(name))
    .flatMap(name => {
      const key = RESTRICTIONS.find(each => name.endsWith(each));
      const prefix = key && /^(?:listener\.name\.([^.]+)\.(?:([^.]+)\.)?)?$/.exec(name.slice(0, -key.length));
      return key && prefix ? [{ name, key, listener: prefix[1], mechanism: prefix[2] }] : [];
    });
}

function isRead(name: string): boolean {
  return recognizeBrokerKey(name).kind === 'listener';
}

function asksForCertificates(config: KafkaConfig, listener: string): boolean {
  const protocol = config.protocolOf(listener) ?? '';
  const general = protocol === 'SSL' ? config.text('ssl.client.auth') : 'none';
  return (
    protocol.endsWith('SSL') && (config.text(listenerKey(listener, 'ssl.client.auth')) ?? general) !== 'none'
  );
}
