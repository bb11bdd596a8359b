import { type HttpProxies, providerProxiesOf } from '../http-proxies.ts';
import type { KafkaConfig } from '../kafka-config.ts';
import type { Parsed } from '../listeners.ts';
import { type JaasEntry, parseJaasEntry } from './jaas-config.ts';
import { type JaasFile, loginOfSections } from './jaas-file.ts';
import {
  type KerberosLogin,
  kerberosLoginOf,
  type KerberosService,
  kerberosServiceOf,
} from './kerberos-config.ts';
import {
  BROKER_KEYS,
  type BrokerKeyName,
  listenerKey,
  mechanismKey,
  type TextKeyName,
} from '../keys/broker-keys.ts';
import { MODULE_FOR } from '../keys/module-hints.ts';
import type { KeyProblem, MechanismValues } from './mechanism-values.ts';
import {
  isTokenValidator,
  type TokenChecks,
  tokenChecksOf,
  type TokenLogin,
  tokenLoginOf,
} from './oauth-config.ts';
import { moduleKey } from './module-key.ts';
import { STRIMZI_VALIDATOR } from './strimzi-options.ts';

/** The mechanisms that this version has, with the login module that Kafka has for each. */
export const SASL_LOGIN_MODULES: ReadonlyMap<string, string> = new Map([
  ['PLAIN', 'PlainLoginModule'],
  ['SCRAM-SHA-256', 'ScramLoginModule'],
  ['SCRAM-SHA-512', 'ScramLoginModule'],
  ['OAUTHBEARER', 'OAuthBearerLoginModule'],
  ['GSSAPI', 'Krb5LoginModule'],
]);

/** How a listener authenticates clients. */
export interface SaslListenerConfig {
  /** In the order of the configuration. */
  readonly mechanisms: readonly string[];
  /** The passwords of PLAIN by user. */
  readonly plainPasswords: ReadonlyMap<string, string>;
  /** How tokens are checked; `undefined` without OAUTHBEARER. */
  readonly tokenChecks: TokenChecks | undefined;
  /** `undefined` without GSSAPI. Only a dynamic value can have a problem. */
  readonly kerberos: KerberosService | KeyProblem | undefined;
  /** `connections.max.reauth.ms` by mechanism; 0 for no limit. */
  readonly maxReauthMs: ReadonlyMap<string, number>;
  readonly maxReceiveBytes: number;
  readonly failureDelayMs: number;
}

/** The credentials of this node at a listener of other nodes. */
export interface SaslCredentials {
  readonly mechanism: string;
  readonly user: string;
  readonly password: string;
  /**
   * For SCRAM: `user` is the id of a delegation token, and `password` its HMAC in base64. Omitted for a normal user.
   */
  readonly isDelegationToken?: boolean;
  /** For OAUTHBEARER, which has no password. `user` is then for the log only. */
  readonly tokenLogin?: TokenLogin | undefined;
  /** For GSSAPI, which has no password either. */
  readonly kerberosLogin?: KerberosLogin | undefined;
}

/** A listener that a node has with GSSAPI (`service`), or at which it logs in by GSSAPI (`login`), or both. */
export interface KerberosUse {
  readonly listenerName: string;
  readonly service: KerberosService | undefined;
  readonly login: KerberosLogin | undefined;
}

type Report = (key: string, message: string) => void;

const USER_PREFIX = 'user_';
const CLIENT_SECTION = 'KafkaClient';

/** The SASL configuration of a listener, whose values have been checked ({@link checkSaslListener}). */
export function saslListenerConfigOf(config: KafkaConfig, listenerName: string): SaslListenerConfig {
  const mechanisms = enabledMechanisms(config, listenerName).mechanisms;
  const users = [...(jaasEntryOf(config, listenerName, 'PLAIN')?.options ?? [])];
  const maxReauthMs = (mechanism: string): number =>
    numberOf(config, 'connections.max.reauth.ms', [
      mechanismKey(listenerName, mechanism, 'connections.max.reauth.ms'),
      listenerKey(listenerName, 'connections.max.reauth.ms'),
    ]);
  const tokenChecks = mechanisms.includes('OAUTHBEARER')
    ? tokenChecksOf(mechanismValues(config, listenerName, 'OAUTHBEARER'))
    : undefined;
  return {
    mechanisms,
    tokenChecks: Array.isArray(tokenChecks) ? undefined : (tokenChecks as TokenChecks | undefined),
    kerberos: mechanisms.includes('GSSAPI')
      ? kerberosServiceOf(mechanismValues(config, listenerName, 'GSSAPI'), config.kerberosFile)
      : undefined,
    plainPasswords: new Map(
      users
        .filter(([name]) => name.startsWith(USER_PREFIX))
        .map(([name, password]) => [name.slice(USER_PREFIX.length), password]),
    ),
    maxReauthMs: new Map(mechanisms.map(mechanism => [mechanism, Math.max(0, maxReauthMs(mechanism))])),
    maxReceiveBytes: numberOf(config, 'sasl.server.max.receive.size', [
      listenerKey(listenerName, 'sasl.server.max.receive.size'),
    ]),
    failureDelayMs: config.int('connection.failed.authentication.delay.ms'),
  };
}

/** The uses of Kerberos in a configuration whose values have been checked. */
export function kerberosUsesOf(config: KafkaConfig): KerberosUse[] {
  const own = config.listeners.map(({ listenerName }) => listenerName);
  const ofOthers = config.controllerListenerNames.slice(0, 1);
  if (config.processRoles.has('broker')) ofOthers.push(config.interBrokerListenerName);
  return [...new Set([...own, ...ofOthers])].flatMap(listenerName => {
    if (config.protocolOf(listenerName)?.startsWith('SASL_') !== true) return [];
    const given = own.includes(listenerName)
      ? saslListenerConfigOf(config, listenerName).kerberos
      : undefined;
    const service = given === undefined || 'problem' in given ? undefined : given;
    const login = ofOthers.includes(listenerName)
      ? saslCredentialsOf(config, listenerName)?.kerberosLogin
      : undefined;
    return service === undefined && login === undefined ? [] : [{ listenerName, service, login }];
  });
}

/** Reports what is wrong with the SASL configuration of a listener of this node. */
export function checkSaslListener(config: KafkaConfig, listenerName: string, report: Report): void {
  const { key, mechanisms } = enabledMechanisms(config, listenerName);
  if (mechanisms.length === 0) {
    const own = listenerKey(listenerName, 'sasl.enabled.mechanisms');
    report(
      key,
      `is empty, so nobody can log in at the listener ${listenerName}: name its mechanisms in ${own}`,
    );
  }
  for (const mechanism of mechanisms) {
    const problem = mechanismProblem(mechanism);
    if (problem !== undefined) {
      report(key, `${mechanism} is refused for the listener ${listenerName}: ${problem}`);
      continue;
    }
    if (mechanism === 'GSSAPI') {
      checkKerberos(config, listenerName, kerberosServiceOf, report);
      continue;
    }
    const needsUsers =
      mechanism === 'PLAIN' && moduleKey(config, listenerName, 'password.module') === undefined;
    // One section of a JAAS file serves all mechanisms of a listener, and need not have users for each.
    const isRequired = needsUsers && !hasServerSection(config, listenerName);
    const entry = checkJaasEntry(config, listenerName, mechanism, isRequired, report);
    const jaasKey = mechanismKey(listenerName, mechanism, 'sasl.jaas.config');
    if (
      needsUsers &&
      entry !== undefined &&
      config.isSet(jaasKey) &&
      ![...entry.options.keys()].some(name => name.startsWith(USER_PREFIX))
    ) {
      report(
        jaasKey,
        `names no user: each one is an option user_<name>="<password>"; or ${MODULE_FOR.passwords}`,
      );
    }
    if (mechanism === 'OAUTHBEARER') checkTokens(config, listenerName, report);
  }
  const handler = 'sasl.server.callback.handler.class';
  const own = mechanisms.map(mechanism => mechanismKey(listenerName, mechanism, handler));
  for (const name of [handler, listenerKey(listenerName, handler), ...own] as const) {
    const value = config.isSet(name) ? config.text(name) : null;
    // The OAUTHBEARER handler was already checked with the other OAUTHBEARER keys.
    if (!value || (mechanisms.includes('OAUTHBEARER') && isReadForTokens(name, value))) continue;
    const reason = 'classes for the Java virtual machine cannot be loaded';
    report(name, `is refused with SASL listeners: ${reason}; ${MODULE_FOR.passwords}`);
  }
}

/** The credentials of this node at a listener of other nodes; `undefined` if the listener asks for no login. */
export function saslCredentialsOf(config: KafkaConfig, listenerName: string): SaslCredentials | undefined {
  if (config.protocolOf(listenerName)?.startsWith('SASL_') !== true) return undefined;
  const mechanism = config.string(nodeMechanismKey(config, listenerName));
  if (mechanism === 'OAUTHBEARER') {
    const login = tokenLoginOf(mechanismValues(config, listenerName, mechanism));
    return 'problem' in login ? undefined : tokenCredentials(login);
  }
  if (mechanism === 'GSSAPI') {
    const login = kerberosLoginOf(mechanismValues(config, listenerName, mechanism), config.kerberosFile);
    return 'problem' in login ? undefined : kerberosCredentials(login);
  }
  const options = jaasEntryOf(config, listenerName, mechanism)?.options;
  return passwordCredentials(mechanism, options ?? new Map());
}

function passwordCredentials(mechanism: string, options: ReadonlyMap<string, string>): SaslCredentials {
  const user = options.get('username') ?? '';
  const password = options.get('password') ?? '';
  const isDelegationToken = mechanism !== 'PLAIN' && options.get('tokenauth')?.toLowerCase() === 'true';
  return isDelegationToken ? { mechanism, user, password, isDelegationToken } : { mechanism, user, password };
}

function kerberosCredentials(kerberosLogin: KerberosLogin): SaslCredentials {
  const user = kerberosLogin.sources[0]!.principal ?? 'by the ticket cache';
  return { mechanism: 'GSSAPI', user, password: '', kerberosLogin };
}

function tokenCredentials(tokenLogin: TokenLogin): SaslCredentials {
  const { origin } = tokenLogin;
  const user =
    origin.kind === 'server'
      ? (origin.clientId ?? 'by assertion')
      : origin.kind === 'file'
        ? origin.url
        : 'unsecured';
  return { mechanism: 'OAUTHBEARER', user, password: '', tokenLogin };
}

/**
 * The credentials in a properties file of Kafka's clients. `jaasText` is the value of `sasl.jaas.config`; `values` are
 * all of the file, and `absolutePath` resolves the paths in them. Without `jaasText`, the section `KafkaClient` of
 * `jaasFile` counts. `kerberosFile` is the path of krb5.conf.
 */
export function parseSaslCredentials(
  mechanism: string,
  jaasText: string | undefined,
  values: ReadonlyMap<string, string> = new Map(),
  absolutePath: (path: string) => string = path => path,
  jaasFile?: JaasFile,
  kerberosFile?: string,
  proxies?: HttpProxies,
): Parsed<SaslCredentials> {
  const problem = mechanismProblem(mechanism);
  if (problem !== undefined)
    return { ok: false, problem: `sasl.mechanism=${mechanism} is refused: ${problem}` };
  const parsed = clientLogin(mechanism, jaasText, jaasFile);
  if (!parsed.ok) return parsed;
  if (mechanism === 'OAUTHBEARER' || mechanism === 'GSSAPI') {
    const given: MechanismValues = {
      options: parsed.value.options,
      text: key => values.get(key) ?? BROKER_KEYS.get(key)?.defaultText ?? null,
      absolutePath,
      proxies,
    };
    const login = mechanism === 'GSSAPI' ? kerberosLoginOf(given, kerberosFile) : tokenLoginOf(given);
    if ('problem' in login) return { ok: false, problem: `${login.key} ${login.problem}` };
    return { ok: true, value: 'sources' in login ? kerberosCredentials(login) : tokenCredentials(login) };
  }
  const credentials = passwordCredentials(mechanism, parsed.value.options);
  if (credentials.user === '' || credentials.password === '') {
    const place =
      jaasText === undefined ? `the section ${CLIENT_SECTION} of ${jaasFile?.path}` : 'sasl.jaas.config';
    return { ok: false, problem: `${place} needs a username and a password` };
  }
  return { ok: true, value: credentials };
}

function clientLogin(
  mechanism: string,
  jaasText: string | undefined,
  jaasFile: JaasFile | undefined,
): Parsed<JaasEntry> {
  if (jaasText !== undefined) {
    const parsed = parseJaasEntry(jaasText);
    if (
      parsed.ok &&
      mechanism === 'GSSAPI' &&
      parsed.value.loginModule !== SASL_LOGIN_MODULES.get(mechanism)
    ) {
      return {
        ok: false,
        problem: `sasl.jaas.config has no Krb5LoginModule${defaultHint('sasl.mechanism')}`,
      };
    }
    return parsed.ok ? parsed : { ok: false, problem: `sasl.jaas.config is not a login: ${parsed.problem}` };
  }
  if (jaasFile === undefined) {
    const content =
      mechanism === 'GSSAPI' ? `the login${defaultHint('sasl.mechanism')}` : 'user and password';
    return { ok: false, problem: `sasl.jaas.config is missing: it holds ${content}` };
  }
  const value = loginOfFile(jaasFile, [CLIENT_SECTION], mechanism);
  if (value !== undefined) return { ok: true, value };
  return { ok: false, problem: `sasl.jaas.config ${lackOfFile(jaasFile, [CLIENT_SECTION], mechanism)}` };
}

function loginOfFile(
  { sections }: JaasFile,
  names: readonly string[],
  mechanism: string,
): JaasEntry | undefined {
  return sections.ok ? loginOfSections(sections.value, names, SASL_LOGIN_MODULES.get(mechanism)!) : undefined;
}

/** Why the file has no login for a mechanism, as the rest of a sentence about `sasl.jaas.config`. */
function lackOfFile({ path, sections }: JaasFile, names: readonly string[], mechanism: string): string {
  const start = `is not set, and the JAAS file ${path} from the Java options`;
  if (!sections.ok) return `${start} is unusable: ${sections.problem}`;
  const section = names.find(name => sections.value.get(name)?.length);
  if (section === undefined) return `${start} has no section ${names.join(' or ')}`;
  return `${start} has no ${moduleClass(SASL_LOGIN_MODULES.get(mechanism)!)} in its section ${section}`;
}

/** The sections of a JAAS file for a listener, the strongest first. */
function serverSections(listenerName: string): string[] {
  return [`${listenerName.toLowerCase()}.KafkaServer`, 'KafkaServer'];
}

function hasServerSection({ jaasFile }: KafkaConfig, listenerName: string): boolean {
  const sections = jaasFile?.sections;
  return sections?.ok === true && serverSections(listenerName).some(name => sections.value.get(name)?.length);
}

/** Reports the problems that keep this node from logging in at a listener of other nodes. */
export function checkSaslLogin(config: KafkaConfig, listenerName: string, report: Report): void {
  const key = nodeMechanismKey(config, listenerName);
  const mechanism = config.string(key);
  const problem = mechanismProblem(mechanism);
  if (problem !== undefined) {
    report(key, `${mechanism} is refused for the listener ${listenerName}: ${problem}`);
    return;
  }
  const isOwn = config.listeners.some(endPoint => endPoint.listenerName === listenerName);
  const enabled = enabledMechanisms(config, listenerName);
  if (isOwn && !enabled.mechanisms.includes(mechanism)) {
    report(
      key,
      `${mechanism} is not among the mechanisms of the listener ${listenerName}: add it to ${enabled.key}`,
    );
    return;
  }
  const isForControllers = config.controllerListenerNames.includes(listenerName);
  const controllers = Math.max(config.quorumVoters.length, config.quorumBootstrapServers.length);
  if (isForControllers && mechanism.startsWith('SCRAM-') && controllers > 1) {
    report(
      key,
      `${mechanism} is refused with several controllers: its users are in the metadata, which controllers can read ` +
        'only when they have logged in to each other. Set it to PLAIN, OAUTHBEARER or GSSAPI',
    );
    return;
  }
  const jaasKey = mechanismKey(listenerName, mechanism, 'sasl.jaas.config');
  if (mechanism === 'GSSAPI') {
    // A local listener has reported the problems of the JAAS entry.
    const reportNew: Report = (name, message) => {
      if (!isOwn || name !== jaasKey) report(name, message);
    };
    checkKerberos(config, listenerName, kerberosLoginOf, reportNew, key);
    return;
  }
  // Problems with the JAAS entry of a local listener were already reported with that listener.
  const isReported =
    isOwn &&
    (config.isSet(jaasKey) ||
      (mechanism === 'PLAIN' &&
        !hasServerSection(config, listenerName) &&
        !moduleKey(config, listenerName, 'password.module')) ||
      config.jaasFile?.sections.ok === false);
  const isToken = mechanism === 'OAUTHBEARER';
  const entry = checkJaasEntry(config, listenerName, mechanism, !isToken, isReported ? () => {} : report);
  if (isToken) {
    const login = tokenLoginOf(mechanismValues(config, listenerName, mechanism));
    if ('problem' in login) report(givenKey(config, listenerName, mechanism, login.key), login.problem);
    return;
  }
  const missing = ['username', 'password'].filter(name => !entry?.options.get(name));
  if (entry !== undefined && missing.length > 0) {
    const place = config.isSet(jaasKey) ? '' : `is not set, and the login in ${config.jaasFile?.path} `;
    report(jaasKey, `${place}has no ${missing.join(' and no ')}: this node logs in with them at other nodes`);
  }
}

function nodeMechanismKey(config: KafkaConfig, listenerName: string): BrokerKeyName<'STRING'> {
  return config.controllerListenerNames.includes(listenerName)
    ? 'sasl.mechanism.controller.protocol'
    : 'sasl.mechanism.inter.broker.protocol';
}

/** The SASL mechanisms of a listener; empty if it has no SASL. */
export function mechanismsAt(config: KafkaConfig, listenerName: string): readonly string[] {
  return config.protocolOf(listenerName)?.startsWith('SASL_')
    ? enabledMechanisms(config, listenerName).mechanisms
    : [];
}

function enabledMechanisms(
  config: KafkaConfig,
  listenerName: string,
): { key: string; mechanisms: readonly string[] } {
  const key = listenerKey(listenerName, 'sasl.enabled.mechanisms');
  const own = config.text(key);
  if (own === null) {
    return { key: 'sasl.enabled.mechanisms', mechanisms: config.list('sasl.enabled.mechanisms') };
  }
  return { key, mechanisms: own === '' ? [] : own.split(',').map(each => each.trim()) };
}

/** Why a mechanism cannot be used; `undefined` if it can. */
function mechanismProblem(mechanism: string): string | undefined {
  if (SASL_LOGIN_MODULES.has(mechanism)) return undefined;
  const known = [...SASL_LOGIN_MODULES.keys()].join(', ');
  return `there is no such mechanism; there are ${known}, in capitals`;
}

/** For users who have not chosen GSSAPI, as the end of a sentence. */
function defaultHint(mechanismKey: string): string {
  return `. GSSAPI means Kerberos, and is the default of ${mechanismKey}: set that key for another mechanism`;
}

/** Reports what is wrong with the values that `read` needs. `choiceKey` is the key that has chosen GSSAPI. */
function checkKerberos(
  config: KafkaConfig,
  listenerName: string,
  read: typeof kerberosServiceOf | typeof kerberosLoginOf,
  report: Report,
  choiceKey = enabledMechanisms(config, listenerName).key,
): void {
  const hint = config.unchecked.source(choiceKey).kind === 'default' ? defaultHint(choiceKey) : '';
  const entry = checkJaasEntry(config, listenerName, 'GSSAPI', true, (key, message) =>
    report(key, message + hint),
  );
  const result = read(mechanismValues(config, listenerName, 'GSSAPI'), undefined);
  // Without the entry, only the rules can be judged.
  if (!('problem' in result) || (entry === undefined && result.key === 'sasl.jaas.config')) return;
  report(givenKey(config, listenerName, 'GSSAPI', result.key as TextKeyName), result.problem);
}

/** Parses the login of a mechanism, and reports what is wrong with it. */
function checkJaasEntry(
  config: KafkaConfig,
  listenerName: string,
  mechanism: string,
  isRequired: boolean,
  report: Report,
): JaasEntry | undefined {
  const key = mechanismKey(listenerName, mechanism, 'sasl.jaas.config');
  const text = config.text(key);
  const { jaasFile } = config;
  if (text === null && jaasFile !== undefined) {
    const entry = jaasEntryOf(config, listenerName, mechanism);
    if (entry === undefined && (isRequired || !jaasFile.sections.ok)) {
      report(key, lackOfFile(jaasFile, serverSections(listenerName), mechanism));
    }
    return entry;
  }
  if (text === null) {
    if (!isRequired) return undefined;
    const hint = config.isSet('sasl.jaas.config')
      ? '; sasl.jaas.config without the names of listener and mechanism is not read for it'
      : '';
    report(key, `is missing: it holds the logins of ${mechanism}${hint}`);
    return undefined;
  }
  const parsed = parseJaasEntry(text);
  if (!parsed.ok) {
    report(key, `is not a login: ${parsed.problem}`);
    return undefined;
  }
  const loginModule = SASL_LOGIN_MODULES.get(mechanism)!;
  if (parsed.value.loginModule !== loginModule) {
    const isOwnClass =
      mechanism === 'PLAIN' && ![...SASL_LOGIN_MODULES.values()].includes(parsed.value.loginModule);
    const hint = isOwnClass ? `; ${MODULE_FOR.passwords}` : '';
    report(key, `must begin with the login module of ${mechanism}, ${moduleClass(loginModule)}${hint}`);
    return undefined;
  }
  return parsed.value;
}

function moduleClass(loginModule: string): string {
  if (loginModule === 'Krb5LoginModule') return `com.sun.security.auth.module.${loginModule}`;
  const folder = loginModule.replace('LoginModule', '').toLowerCase();
  return `org.apache.kafka.common.security.${folder}.${loginModule}`;
}

function jaasEntryOf(config: KafkaConfig, listenerName: string, mechanism: string): JaasEntry | undefined {
  const text = config.text(mechanismKey(listenerName, mechanism, 'sasl.jaas.config'));
  if (text === null) {
    return config.jaasFile && loginOfFile(config.jaasFile, serverSections(listenerName), mechanism);
  }
  const parsed = parseJaasEntry(text);
  return parsed.ok ? parsed.value : undefined;
}

/** Reports what is wrong with the checks of tokens at a listener. */
function checkTokens(config: KafkaConfig, listenerName: string, report: Report): void {
  const checks = tokenChecksOf(mechanismValues(config, listenerName, 'OAUTHBEARER'));
  if (!Array.isArray(checks)) return;
  for (const { key, problem } of checks) {
    report(givenKey(config, listenerName, 'OAUTHBEARER', key), problem);
  }
}

/** Whether a value of `sasl.server.callback.handler.class` or of its forms for listeners is for OAUTHBEARER. */
function isReadForTokens(name: string, value: string): boolean {
  return name.includes('.oauthbearer.') || isTokenValidator(value);
}

/** The values that count for a mechanism of a listener: its own, then those of the listener, then those for all. */
function mechanismValues(config: KafkaConfig, listenerName: string, mechanism: string): MechanismValues {
  const { kind } = config.unchecked.source(mechanismKey(listenerName, mechanism, 'sasl.jaas.config'));
  const handlers = config.listeners
    .filter(each => mechanismsAt(config, each.listenerName).includes('OAUTHBEARER'))
    .map(each =>
      config.text(givenKey(config, each.listenerName, 'OAUTHBEARER', 'sasl.server.callback.handler.class')),
    );
  return {
    hasStrimziListener: handlers.includes(STRIMZI_VALIDATOR),
    ownText(key) {
      const given = givenKey(config, listenerName, mechanism, key);
      const isOwn = given !== key || handlers.every(handler => handler === STRIMZI_VALIDATOR);
      return (isOwn && config.isSet(given) && config.text(given)) || undefined;
    },
    proxies: providerProxiesOf(name => config.variable(name)),
    isEntryDynamic: kind.startsWith('dynamic'),
    variable: name => config.variable(name),
    text: key => config.text(givenKey(config, listenerName, mechanism, key)),
    options: jaasEntryOf(config, listenerName, mechanism)?.options ?? new Map(),
    absolutePath: path => config.absolutePath(path),
  };
}

/** The name of the key that supplies the effective value for a listener's mechanism. */
function givenKey(
  config: KafkaConfig,
  listenerName: string,
  mechanism: string,
  key: TextKeyName,
): TextKeyName {
  const own = [mechanismKey(listenerName, mechanism, key), listenerKey(listenerName, key)];
  if (key === 'sasl.jaas.config') return own[0]!;
  // Apache Kafka does not read the keys of Kerberos with the name of a mechanism.
  if (key.startsWith('sasl.kerberos.')) own.shift();
  return own.find(name => config.text(name) !== null) ?? key;
}

/** A number from the first of `own` keys that is given, else from `key`. */
function numberOf(
  config: KafkaConfig,
  key: BrokerKeyName<'INT' | 'LONG'>,
  own: readonly TextKeyName[],
): number {
  for (const each of own) {
    const text = config.text(each);
    if (text !== null) return Number(text);
  }
  return config.long(key);
}
