import { ToolError } from '../../../common/base/tool-error.ts';
import { javaPropertiesOf } from '../../../common/config/java-properties.ts';
import { SASL_LOGIN_MODULES } from '../../../common/config/login/sasl-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { IMAGE_DEFAULT, type Settings } from './settings.ts';
import type { Variables } from './variables.ts';

/* The variables for TLS and SASL that name no key, but files and users. */

/** A user who can log in by SCRAM from the first start of the cluster. */
export interface FirstUser {
  readonly mechanism: string;
  readonly name: string;
  readonly password: string;
}

type Login = Omit<FirstUser, 'mechanism'>;

const SECRETS = '/etc/kafka/secrets';
const BITNAMI_FOLDERS = ['/bitnami/kafka/config', '/opt/bitnami/kafka/config', '/opt/bitnami/kafka/conf'];
const BITNAMI_MECHANISMS = 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512';
const JAAS_PROPERTY = 'java.security.auth.login.config';

/** A value that stands for the content of a file, so that the secret itself is in no configuration. */
const contentOf = (path: string): string => `\${file:${path}}`;

/** Applies the variables of Apache Kafka's and Confluent's images that name files in `/etc/kafka/secrets`. */
export function applySecretFiles(variables: Variables, settings: Settings): void {
  if (settings.listenersWith(/SSL$/).length === 0) return;
  for (const [name, key] of [
    ['KAFKA_SSL_KEYSTORE_FILENAME', 'ssl.keystore.location'],
    ['KAFKA_SSL_KEYSTORE_CREDENTIALS', 'ssl.keystore.password'],
    ['KAFKA_SSL_KEY_CREDENTIALS', 'ssl.key.password'],
    ['KAFKA_SSL_TRUSTSTORE_FILENAME', 'ssl.truststore.location'],
    ['KAFKA_SSL_TRUSTSTORE_CREDENTIALS', 'ssl.truststore.password'],
  ] as const) {
    const file = variables.take(name);
    if (file === undefined) continue;
    const weaker = settings.originOf(key);
    if (weaker !== undefined) variables.ignore(weaker, `${name} counts more`);
    const path = `${SECRETS}/${file}`;
    settings.set(key, key.endsWith('.location') ? path : contentOf(path), name);
  }
}

function bitnamiFile({ runtime }: NodeContext, name: string): string | undefined {
  return BITNAMI_FOLDERS.map(folder => `${folder}/${name}`).find(path => runtime.disk.statSync(path));
}

/** Returns the container's variables, with Bitnami's `kafka_jaas.conf` in `KAFKA_OPTS` unless that names another file. */
export function applyBitnamiJaasFile(context: NodeContext, settings: Settings): NodeContext['environment'] {
  const { environment } = context;
  const path = bitnamiFile(context, 'kafka_jaas.conf');
  const named = javaPropertiesOf(name => environment[name]).get(JAAS_PROPERTY);
  // Bitnami's image copies mounted files to /opt/bitnami, so KAFKA_OPTS may name the copy.
  const namesCopy =
    named === '/opt/bitnami/kafka/config/kafka_jaas.conf' && !context.runtime.disk.statSync(named);
  if (path === undefined || (named !== undefined && !namesCopy)) return environment;
  settings.setIfMissing('sasl.enabled.mechanisms', BITNAMI_MECHANISMS);
  return { ...environment, KAFKA_OPTS: `${environment['KAFKA_OPTS'] ?? ''} -D${JAAS_PROPERTY}=${path}` };
}

/**
 * Lets a single broker with ACLs authenticate to its own controller, as a super user with a random name and password.
 * Without authentication it would be ANONYMOUS there, and would have to share its permissions with clients.
 */
export function secureOwnController({ random }: Runtime, settings: Settings, listener: string): void {
  const login = {
    name: `node-${random.bytes(8).toString('hex')}`,
    password: random.bytes(16).toString('hex'),
  };
  const map = settings.list('listener.security.protocol.map');
  const others = (map.length > 0 ? map : settings.listenerNames.map(name => `${name}:${name}`)).filter(
    each => !each.toUpperCase().startsWith(`${listener}:`),
  );
  const prefix = `listener.name.${listener.toLowerCase()}`;
  const values = {
    'listener.security.protocol.map': [...others, `${listener}:SASL_PLAINTEXT`].join(),
    'sasl.mechanism.controller.protocol': 'PLAIN',
    [`${prefix}.sasl.enabled.mechanisms`]: 'PLAIN',
    [`${prefix}.plain.sasl.jaas.config`]: jaasEntry('PLAIN', login, [login]),
    'super.users': [settings.get('super.users') || [], `User:${login.name}`].flat().join(';'),
  };
  for (const [key, value] of Object.entries(values))
    settings.set(key, value, settings.originOf(key) ?? IMAGE_DEFAULT);
}

/** Uses the stores that are mounted where Bitnami's image looks for them. */
export function applyBitnamiTls(context: NodeContext, variables: Variables, settings: Settings): void {
  const find = (name: string): string | undefined => bitnamiFile(context, `certs/${name}`);
  const listeners = settings.listenersWith(/SSL$/);
  const isPem = context.environment['KAFKA_TLS_TYPE']?.toUpperCase() === 'PEM';
  const ending = isPem ? 'pem' : 'jks';
  if (listeners.length === 0) return;
  const keyStore = find(`kafka.keystore.${ending}`);
  // The demand for client certificates also holds for stores with other names.
  const clientAuth = variables.take('KAFKA_TLS_CLIENT_AUTH') ?? (keyStore && 'required');
  if (clientAuth !== undefined) settings.setIfMissing('ssl.client.auth', clientAuth, 'KAFKA_TLS_*');
  for (const listener of listeners) {
    const name = `KAFKA_TLS_${listener}_CLIENT_AUTH`;
    const value = variables.take(name);
    if (value !== undefined)
      settings.set(`listener.name.${listener.toLowerCase()}.ssl.client.auth`, value, name);
  }
  const trustStore =
    variables.take('KAFKA_TLS_TRUSTSTORE_FILE') ??
    ((keyStore ?? clientAuth) && find(`kafka.truststore.${ending}`));
  if (trustStore) settings.setIfMissing('ssl.truststore.location', trustStore, 'KAFKA_TLS_*');
  if (keyStore === undefined) return;
  variables.take('KAFKA_TLS_TYPE');
  const password = secretOf(context, variables, 'KAFKA_CERTIFICATE_PASSWORD');
  const values = {
    'ssl.key.password': password,
    ...(isPem
      ? {
          'ssl.keystore.type': 'PEM',
          'ssl.truststore.type': 'PEM',
          'ssl.keystore.certificate.chain': contentOf(keyStore),
          'ssl.keystore.key': contentOf(keyStore.replace(/pem$/, 'key')),
        }
      : {
          'ssl.keystore.location': keyStore,
          'ssl.keystore.password': password,
          'ssl.truststore.password': password,
        }),
  };
  for (const [key, value] of Object.entries(values)) {
    if (value !== undefined) settings.setIfMissing(key, value, 'KAFKA_TLS_*');
  }
}

/**
 * Gives each listener with SASL the users of Bitnami's variables, and returns the users of SCRAM. Unlike in Bitnami's
 * image, no password has a default.
 */
export function applyBitnamiUsers(
  context: NodeContext,
  variables: Variables,
  settings: Settings,
): FirstUser[] {
  const listeners = settings.listenersWith(/^SASL_/);
  // A separate controller has no listener for clients, but its storage holds the first users of SCRAM.
  const isController = settings.get('process.roles') === 'controller';
  if (listeners.length === 0 && !isController) return [];
  const hasSasl = (listener = ''): boolean => listeners.includes(listener.toUpperCase());
  const loginOf = (prefix: string, defaultName: string): Login[] => {
    const password = secretOf(context, variables, `${prefix}_PASSWORD`);
    if (password === undefined) return [];
    return [{ name: secretOf(context, variables, `${prefix}_USER`) ?? defaultName, password }];
  };
  const interBroker =
    settings.get('inter.broker.listener.name') ?? settings.get('security.inter.broker.protocol');
  const clients = clientsOf(context, variables);
  const broker = isController || hasSasl(interBroker) ? loginOf('KAFKA_INTER_BROKER', 'user') : [];
  const controller = hasSasl(settings.controllerListenerName)
    ? loginOf('KAFKA_CONTROLLER', 'controller_user')
    : [];
  if (clients.length + broker.length + controller.length === 0) return [];
  settings.setIfMissing('sasl.enabled.mechanisms', BITNAMI_MECHANISMS);
  const enabled = settings.list('sasl.enabled.mechanisms');
  const ofBrokers = settings.list('sasl.mechanism.inter.broker.protocol');
  const ofControllers = settings.list('sasl.mechanism.controller.protocol');

  const configure = (listener: string, mechanisms: string[], own: Login[], others: Login[]): void => {
    if (own.length + others.length === 0) return;
    for (const mechanism of mechanisms.filter(each => /^(PLAIN|SCRAM-SHA-(256|512))$/.test(each))) {
      const key = `listener.name.${listener}.${mechanism}.sasl.jaas.config`.toLowerCase();
      const users = mechanism === 'PLAIN' ? [...others, ...own] : [];
      settings.setIfMissing(key, jaasEntry(mechanism, own[0], users), 'KAFKA_*_PASSWORD');
    }
  };
  for (const listener of listeners) {
    if (listener !== settings.controllerListenerName) {
      configure(listener, enabled, listener === interBroker?.toUpperCase() ? broker : [], clients);
    } else if (controller.length > 0) {
      settings.setIfMissing(
        `listener.name.${listener.toLowerCase()}.sasl.enabled.mechanisms`,
        ofControllers.join(),
      );
      configure(listener, ofControllers, controller, []);
    }
  }
  const scramUsers = (mechanisms: string[], logins: Login[]): FirstUser[] =>
    mechanisms
      .filter(each => each.startsWith('SCRAM-'))
      .flatMap(mechanism => logins.map(login => ({ mechanism, ...login })));
  return [
    ...scramUsers(enabled, clients),
    ...scramUsers(ofBrokers, broker),
    ...scramUsers(ofControllers, controller),
  ];
}

function clientsOf(context: NodeContext, variables: Variables): Login[] {
  const words = (name: string): string[] | undefined =>
    secretOf(context, variables, name)?.match(/[^\s,;]+/g) ?? undefined;
  const passwords = words('KAFKA_CLIENT_PASSWORDS') ?? [];
  const names = words('KAFKA_CLIENT_USERS') ?? (passwords.length > 0 ? ['user'] : []);
  if (names.length !== passwords.length) {
    throw new ToolError(
      `KAFKA_CLIENT_USERS has ${names.length} users, but KAFKA_CLIENT_PASSWORDS has ${passwords.length} passwords: ` +
        'give one for each user, separated by commas',
    );
  }
  return names.map((name, index) => ({ name, password: passwords[index]! }));
}

/** `own` is the login of this node at other nodes, and `users` may log in at this node. */
function jaasEntry(mechanism: string, own: Login | undefined, users: readonly Login[]): string {
  const quoted = (text: string): string => `"${text.replace(/["\\]/g, '\\$&')}"`;
  const options = [
    ...(own === undefined ? [] : [`username=${quoted(own.name)}`, `password=${quoted(own.password)}`]),
    ...users.map(({ name, password }) => `${quoted(`user_${name}`)}=${quoted(password)}`),
  ];
  const module = `org.apache.kafka.common.security.${mechanism === 'PLAIN' ? 'plain' : 'scram'}`;
  return `${[`${module}.${SASL_LOGIN_MODULES.get(mechanism)}`, 'required', ...options].join(' ')};`;
}

/** The content of the file that `NAME_FILE` names, or else the value of `NAME`. */
function secretOf(context: NodeContext, variables: Variables, name: string): string | undefined {
  const given = variables.takeFirst(`${name}_FILE`, name);
  return given?.name === `${name}_FILE`
    ? readTextFile(context, given.value).replace(/\r?\n$/, '')
    : given?.value;
}
