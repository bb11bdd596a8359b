import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { type PropertiesFile, propertyLine } from '../../../common/config/properties/properties-file.ts';

export type LoginMechanism = 'SCRAM-SHA-512' | 'SCRAM-SHA-256' | 'PLAIN';

/** The mechanism by which clients, and brokers among themselves, log in. */
export const LOGIN_MECHANISM: LoginMechanism = 'SCRAM-SHA-512';
/** The common name in each node's certificate. The controllers see it as `User:CN=node`. */
export const NODE_COMMON_NAME = 'node';

const AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';
const SECURITY_KEY =
  /^(listener\.name\.[^.]+\.)?([a-z0-9-]+\.)?(ssl|sasl)\.|^(authorizer\.class\.name|super\.users)$/;
/** The listener name of Kafka's examples. A listener with TLS is renamed, because this name would mislead. */
const PLAINTEXT_NAME = 'PLAINTEXT';
const SECURED_NAME = 'SASL_SSL';

/** A user with the password that it logs in with. */
export interface Login {
  readonly user: string;
  readonly password: string;
}

export interface NodeSecurity {
  /** PEM files, as the configuration names them. */
  readonly keyStore: string;
  readonly trustStore: string;
  /** The user as which brokers log in to each other. */
  readonly nodeLogin: Login;
  readonly adminUser: string;
  /** The value of `super.users`; by default the admin and the nodes. */
  readonly superUsers?: string | undefined;
  /** Replaces the directories of the configuration. */
  readonly logDirectory: string | undefined;
}

/** Why a configuration cannot be secured, as the rest of a sentence; `undefined` if it can. */
export function whyNotSecurable(file: PropertiesFile, config: KafkaConfig): string | undefined {
  const entry = file.entries.find(({ key }) => SECURITY_KEY.test(key));
  if (entry !== undefined) {
    return `already has ${entry.key} (line ${entry.line}); security init needs a configuration without TLS, logins and authorizer`;
  }
  const other = config.listeners.find(({ securityProtocol }) => securityProtocol !== 'PLAINTEXT');
  if (other !== undefined) {
    return `already has the listener ${other.listenerName} with ${other.securityProtocol}; security init needs plaintext listeners`;
  }
  return undefined;
}

/**
 * How far a running cluster is on its way from plaintext to TLS. Nodes are restarted one after the other for each step,
 * and every step understands the one before and the one after it:
 *
 * ```text
 *              listeners            nodes connect by   ACLs
 *   add        plaintext and TLS    plaintext          none
 *   switch     plaintext and TLS    TLS                can be set; what has none is open to all
 *   finished   TLS                  TLS                what has none is closed
 * ```
 */
export type TransitionStep = 'add' | 'switch' | 'finished';

/** The listeners of a running cluster get TLS under new names and at other ports. */
export interface Transition {
  readonly step: TransitionStep;
  /** The port of a TLS listener is that of its plaintext listener plus this offset. */
  readonly portOffset: number;
}

/**
 * Returns the text of a configuration with TLS on every listener. On controller listeners nodes authenticate by their
 * certificates; on all others clients and brokers log in by SCRAM. Comments and unrelated keys stay unchanged. Without
 * `transition` the result is for a new cluster, whose listeners keep their ports.
 */
export function securedConfiguration(
  text: string,
  file: PropertiesFile,
  config: KafkaConfig,
  security: NodeSecurity,
  transition?: Transition,
): string {
  const values = new Map<string, string | undefined>();
  const listeners = new SecuredListeners(config, transition);
  setListeners(values, file, config, listeners);
  setAuthentication(values, config, security, listeners);
  setAuthorization(values, security, transition?.step);
  if (security.logDirectory !== undefined) {
    for (const key of ['log.dir', 'metadata.log.dir']) values.set(key, undefined);
    values.set('log.dirs', security.logDirectory);
  }
  return withValues(text, file, values, [
    '',
    '# TLS, authentication and ACLs, made by odradek security init. This file holds a password.',
  ]);
}

/** The names and ports of listeners, before and after they have TLS. */
class SecuredListeners {
  readonly step: TransitionStep;
  private readonly transition: Transition | undefined;
  private readonly controllerNames: readonly string[];

  constructor({ controllerListenerNames }: KafkaConfig, transition: Transition | undefined) {
    this.controllerNames = controllerListenerNames;
    this.transition = transition;
    this.step = transition?.step ?? 'finished';
  }

  isForControllers(name: string): boolean {
    return this.controllerNames.includes(name);
  }

  /** The name of a listener once it has TLS. */
  secured(name: string): string {
    if (name === PLAINTEXT_NAME && !this.isForControllers(name)) return SECURED_NAME;
    return this.transition === undefined ? name : `${name}_TLS`;
  }

  /** The listener names of the current step. The names that nodes connect to come first. */
  inUse(names: readonly string[]): string[] {
    const secured = names.map(name => this.secured(name));
    if (this.step === 'finished') return secured;
    return this.step === 'add' ? [...names, ...secured] : [...secured, ...names];
  }

  /** The value of `listeners` or `advertised.listeners`. */
  endPoints(value: string): string {
    const entries = value.split(',').map(entry => entry.trim());
    const secured = entries.map(entry =>
      this.movedPort(entry.replace(/^[^:]+/, name => this.secured(name.toUpperCase()))),
    );
    return (this.step === 'finished' ? secured : [...entries, ...secured]).join(',');
  }

  /** The value of a key that says where the controllers are. */
  controllers(value: string): string {
    if (this.step === 'add') return value;
    return value
      .split(',')
      .map(entry => this.movedPort(entry.trim()))
      .join(',');
  }

  private movedPort(entry: string): string {
    const { portOffset = 0 } = this.transition ?? {};
    return entry.replace(/\d+$/, port => String(port === '0' ? 0 : Number(port) + portOffset));
  }
}

type Values = Map<string, string | undefined>;

/** Sets the listener keys. The value `undefined` removes a key. */
function setListeners(
  values: Values,
  file: PropertiesFile,
  config: KafkaConfig,
  listeners: SecuredListeners,
): void {
  const { controllerListenerNames, interBrokerListenerName } = config;
  const isController = config.processRoles.has('controller');
  const given = new Map(file.entries.map(({ key, value }) => [key, value]));
  values.set('listeners', listeners.endPoints(given.get('listeners') ?? config.text('listeners')!));
  const advertised = given.get('advertised.listeners');
  if (advertised !== undefined) values.set('advertised.listeners', listeners.endPoints(advertised));
  for (const key of ['controller.quorum.voters', 'controller.quorum.bootstrap.servers']) {
    const value = given.get(key);
    if (value !== undefined && value !== '') values.set(key, listeners.controllers(value));
  }

  const brokerNames = brokerListenersOf(config, listeners);
  const protocols = [
    ...brokerNames.map(name => `${listeners.secured(name)}:SASL_SSL`),
    ...controllerListenerNames.map(name => `${listeners.secured(name)}:SSL`),
  ];
  if (listeners.step !== 'finished') {
    const plain = [...brokerNames, ...controllerListenerNames];
    protocols.unshift(...plain.map(name => `${name}:PLAINTEXT`));
  }
  values.set('listener.security.protocol.map', protocols.join(','));
  values.set('security.inter.broker.protocol', undefined);
  const interBroker = listeners.inUse([interBrokerListenerName])[0]!;
  values.set('inter.broker.listener.name', interBroker);
  const controllerNames = listeners.inUse(controllerListenerNames);
  // A node without the controller role lists only the listeners that it connects to.
  values.set(
    'controller.listener.names',
    (isController ? controllerNames : controllerNames.slice(0, controllerListenerNames.length)).join(','),
  );
  for (const [key, value] of given) {
    const [, name, rest] = /^listener\.name\.([^.]+)\.(.+)$/.exec(key) ?? [];
    if (name === undefined) continue;
    const secured = listeners.secured(name.toUpperCase()).toLowerCase();
    if (secured === name) continue;
    if (listeners.step === 'finished') values.set(key, undefined);
    values.set(`listener.name.${secured}.${rest}`, value);
  }
}

function brokerListenersOf(config: KafkaConfig, listeners: SecuredListeners): string[] {
  const names = [
    ...config.brokerListeners.map(({ listenerName }) => listenerName),
    config.interBrokerListenerName,
  ];
  return [...new Set(names)].filter(name => !listeners.isForControllers(name));
}

/** Sets certificates, and the logins of brokers. */
function setAuthentication(
  values: Values,
  config: KafkaConfig,
  security: NodeSecurity,
  listeners: SecuredListeners,
): void {
  values.set('ssl.keystore.type', 'PEM');
  values.set('ssl.keystore.location', security.keyStore);
  values.set('ssl.truststore.type', 'PEM');
  values.set('ssl.truststore.location', security.trustStore);
  for (const name of config.controllerListenerNames) {
    values.set(`listener.name.${listeners.secured(name).toLowerCase()}.ssl.client.auth`, 'required');
  }
  if (!config.processRoles.has('broker')) return;
  values.set('sasl.enabled.mechanisms', LOGIN_MECHANISM);
  values.set('sasl.mechanism.inter.broker.protocol', LOGIN_MECHANISM);
  for (const name of brokerListenersOf(config, listeners)) {
    const prefix = `listener.name.${listeners.secured(name).toLowerCase()}`;
    values.set(`${prefix}.${LOGIN_MECHANISM.toLowerCase()}.sasl.jaas.config`, loginEntry(security.nodeLogin));
  }
}

function setAuthorization(
  values: Values,
  { adminUser, nodeLogin, superUsers }: NodeSecurity,
  step: TransitionStep = 'finished',
): void {
  if (step === 'add') return;
  values.set('authorizer.class.name', AUTHORIZER);
  const names = [adminUser, nodeLogin.user, `CN=${NODE_COMMON_NAME}`];
  // Nodes that are still at the step `add` connect without a login.
  if (step === 'switch') names.push('ANONYMOUS');
  values.set('super.users', superUsers ?? names.map(name => `User:${name}`).join(';'));
  if (step === 'switch') values.set('allow.everyone.if.no.acl.found', 'true');
}

/** The value of `sasl.jaas.config` for a login. `options` are further ones of the login module. */
export function loginEntry(
  { user, password }: Login,
  mechanism: LoginMechanism = LOGIN_MECHANISM,
  options: Readonly<Record<string, string>> = {},
): string {
  const loginModule = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule';
  const given = Object.entries({ username: user, password, ...options }).map(
    ([name, value]) => `${name}="${value.replace(/["\\]/g, '\\$&')}"`,
  );
  return `org.apache.kafka.common.security.${loginModule} required ${given.join(' ')};`;
}

/** Replaces values in their lines, and appends new keys after `heading`. The value `undefined` removes a key. */
export function withValues(
  text: string,
  file: PropertiesFile,
  values: ReadonlyMap<string, string | undefined>,
  heading: readonly string[] = [],
): string {
  const lines: (string | undefined)[] = text.split(/\r\n|\r|\n/);
  const placed = new Set<string>();
  // Go backwards, because the last line of a repeated key takes effect.
  for (const { key, line } of file.entries.toReversed()) {
    if (!values.has(key)) continue;
    const value = values.get(key);
    let end = line - 1;
    while (end < lines.length - 1 && /(?<!\\)(\\\\)*\\$/.test(lines[end] ?? '')) end++;
    lines.fill(undefined, line - 1, end + 1);
    if (value !== undefined && !placed.has(key)) lines[line - 1] = propertyLine(key, value);
    placed.add(key);
  }
  const added = [...values].filter(([key, value]) => value !== undefined && !placed.has(key));
  return [
    lines
      .filter(line => line !== undefined)
      .join('\n')
      .trimEnd(),
    ...heading,
    ...added.map(([key, value]) => propertyLine(key, value!)),
    '',
  ].join('\n');
}
