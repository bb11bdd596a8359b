import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { type ConnectionOptions, connect, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { WORKER_TASKS } from '../../../../src/broker/server/wiring/worker-tasks.ts';
import { newProblem } from '../../../../src/common/config/dynamic/dynamic-broker-config.ts';
import type { KafkaConfig } from '../../../../src/common/config/kafka-config.ts';
import { BROKER_KEYS } from '../../../../src/common/config/keys/broker-keys.ts';
import { SECURITY_KEYS } from '../../../../src/common/config/keys/security-keys.ts';
import { inspectKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import { UNSECURED_VALIDATOR } from '../../../../src/common/config/login/oauth-config.ts';
import { saslCredentialsOf, saslListenerConfigOf } from '../../../../src/common/config/login/sasl-config.ts';
import { STRIMZI_VALIDATOR } from '../../../../src/common/config/login/strimzi-options.ts';
import { errorName } from '../../../../src/common/protocol/errors.ts';
import { METADATA } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../../src/common/protocol/messages/20-delete-topics.ts';
import { CREATE_DELEGATION_TOKEN } from '../../../../src/common/protocol/messages/38-create-delegation-token.ts';
import type { Kerberos } from '../../../../src/common/runtime/kerberos.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import type { HttpRequest, Runtime } from '../../../../src/common/runtime/runtime.ts';
import { GssapiClient, TICKET_TAG } from '../../../../src/common/security/kerberos/gssapi.ts';
import { OAuthBearerClient } from '../../../../src/common/security/oauth/oauth-bearer.ts';
import { tokenSourceOf } from '../../../../src/common/security/oauth/token-source.ts';
import { readListenerTls, tlsValuesOf } from '../../../../src/common/security/tls/listener-tls.ts';
import { tlsInputOf } from '../../../../src/common/security/tls/node-listeners.ts';
import { CertificateAuthority } from '../../../support/security/certificate-authority.ts';
import { startProxy } from '../../../support/tier/mock-proxy.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { AUDIENCE, ISSUER, type TokenClaims, TokenIssuer } from '../../../support/security/token-issuer.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { logIn, logInByPlain, logInByScram } from '../../../support/wire/sasl-login.ts';

/* Every security key has a row in KEYS. A key that restricts clients has a client that only its value keeps out. */

/** Keys of a node. Names in capitals are its variables. */
type Settings = Readonly<Record<string, string>>;
type Client = (broker: TestBroker) => Promise<WireClient>;
type Row = (key: string) => void | Promise<void>;

const folder = mkdtempSync(join(tmpdir(), 'odradek-security-keys-'));
let files = 0;

function file(content: string, extension = ''): string {
  const path = join(folder, `${files++}${extension}`);
  writeFileSync(path, content);
  return path;
}

const moduleWith = (method: string) => file(`export default { ${method} };`, '.mjs');
const keysOf = (of: TokenIssuer) => pathToFileURL(file(of.keySet())).href;
const store = (name: string) => join(projectRoot, 'test/unit/common/security/tls/stores', name);

const [issuer, authority] = [new TokenIssuer(), new CertificateAuthority()];
const identity = authority.issue({ subject: [['CN', 'app']], hosts: ['127.0.0.1'] });
const stranger = new CertificateAuthority('Other');
const unsigned = { wrap: (bytes: Buffer) => bytes, unwrap: (bytes: Buffer) => bytes };
const kerberos: Kerberos = {
  defaultRealm: 'R',
  accept: () => ({ client: 'alice@R', proof: Buffer.alloc(0), context: unsigned }),
  fetchTicket: () => Promise.reject(new Error('this realm has no KDC')),
};
const real = new NodeRuntime({ tasks: WORKER_TASKS });
/** All nodes share the workers, and send HTTP only to loopback. */
const runtime: Runtime = {
  ...real,
  executor: { run: (task, input) => real.executor.run(task, input), close: async () => {} },
  loadKerberos: async () => kerberos,
  http: {
    async ask(request: HttpRequest) {
      expect(new URL((request.proxy ?? request).url).hostname).toBe('127.0.0.1');
      return await real.http.ask(request);
    },
  },
};

afterAll(async () => {
  await real.executor.close();
  rmSync(folder, { recursive: true });
});

const OWN = 'listener.name.apps.';
const OAUTH = 'sasl.oauthbearer.';
const HANDLER = 'sasl.server.callback.handler.class';
const TOKEN_ENTRY = `${OWN}oauthbearer.sasl.jaas.config`;
const AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer';
const JAVA_CLASS = 'com.example.Checks';

const nodeWith = (protocol: string, ofController = 'PLAINTEXT'): Settings => ({
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '1@127.0.0.1:9093',
  listeners: 'PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
  'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,APPS://127.0.0.1:0',
  'listener.security.protocol.map': `PLAINTEXT:PLAINTEXT,APPS:${protocol},CONTROLLER:${ofController}`,
});
const PLAIN = {
  ...nodeWith('SASL_PLAINTEXT'),
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  [`${OWN}plain.sasl.jaas.config`]: 'PlainLoginModule required user_alice="secret";',
};
const ACLS = { ...PLAIN, 'authorizer.class.name': AUTHORIZER, 'super.users': 'User:ANONYMOUS' };
const OPEN_ACLS = { ...ACLS, 'allow.everyone.if.no.acl.found': 'true' };
const DELEGATION = { ...PLAIN, 'delegation.token.secret.key': 'secret' };
const TLS = { ...nodeWith('SSL'), 'ssl.keystore.location': file(identity.privateKey + identity.certificate) };
const INLINE_TLS = {
  ...nodeWith('SSL'),
  'ssl.keystore.key': identity.privateKey,
  'ssl.keystore.certificate.chain': identity.certificate,
};
const MUTUAL = { ...TLS, 'ssl.client.auth': 'required' };
const TRUSTING = { ...MUTUAL, 'ssl.truststore.location': file(authority.certificate) };
const BEARER = { ...nodeWith('SASL_PLAINTEXT'), 'sasl.enabled.mechanisms': 'OAUTHBEARER' };
const ANY_TOKEN = {
  ...BEARER,
  [`${OAUTH}jwks.endpoint.url`]: keysOf(issuer),
  [`${OAUTH}allow.unverified.audience`]: 'true',
  [`${OAUTH}allow.unverified.issuer`]: 'true',
};
const TOKENS = { ...ANY_TOKEN, [`${OAUTH}expected.issuer`]: ISSUER, [`${OAUTH}expected.audience`]: AUDIENCE };
const entry = (options: string) => `OAuthBearerLoginModule required ${options};`;
const STRIMZI = {
  ...BEARER,
  [HANDLER]: STRIMZI_VALIDATOR,
  [TOKEN_ENTRY]: entry(
    `oauth.jwks.endpoint.uri="${keysOf(issuer)}" oauth.check.issuer="false" oauth.client.id="other"`,
  ),
};
/** One empty key of the principal k@R. */
const KEYTAB = file(`\x05\x02\0\0\0\x15\0\x01\0\x01R\0\x01k${'\0'.repeat(13)}`);
const KERBEROS = {
  ...nodeWith('SASL_PLAINTEXT'),
  'sasl.kerberos.service.name': 'k',
  [`${OWN}gssapi.sasl.jaas.config`]: `Krb5LoginModule required useKeyTab=true keyTab=${JSON.stringify(KEYTAB)} principal="k@R";`,
};
const LOGIN = {
  ...TOKENS,
  'inter.broker.listener.name': 'APPS',
  'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
  [`${OAUTH}token.endpoint.url`]: 'http://login.test/token',
  [`${OAUTH}client.credentials.client.id`]: 'node',
  [`${OAUTH}client.credentials.client.secret`]: issuer.clientSecret,
};
const ASSERTION = {
  ...LOGIN,
  [`${OAUTH}assertion.claim.iss`]: 'node',
  [`${OAUTH}assertion.private.key.file`]: 'key',
};

const password =
  (user = 'alice'): Client =>
  broker =>
    logInByPlain(broker.portOf('APPS'), user, 'secret');
const token =
  (claims: TokenClaims = {}): Client =>
  async broker => {
    const login = new OAuthBearerClient(await issuer.token('alice', { typ: 'Bearer', ...claims }), new Map());
    return (await logIn(broker.portOf('APPS'), 'OAUTHBEARER', login)).client;
  };
const tls =
  (options: ConnectionOptions = {}): Client =>
  async broker => {
    const socket = connect({
      host: broker.host,
      port: broker.portOf('APPS'),
      ca: authority.certificate,
      ...options,
    });
    await once(socket, 'secureConnect');
    return new WireClient(socket);
  };
const certificate = tls({ key: identity.privateKey, cert: identity.certificate });
const ticket: Client = async broker =>
  (await logIn(broker.portOf('APPS'), 'GSSAPI', new GssapiClient(Buffer.of(TICKET_TAG), unsigned))).client;
const idle: Client = async broker => await setTimeout(5, await password()(broker));
const delegated: Client = async broker => {
  const owner = await password()(broker);
  const made = await owner.send(CREATE_DELEGATION_TOKEN, 2, {
    renewers: [],
    maxLifetimeMs: -1,
  });
  owner.close();
  const { services, controllerServices } = broker;
  await expect
    .poll(() => services.metadata().delegationTokens)
    .toEqual(controllerServices.controller.image().delegationTokens);
  await setTimeout(5);
  return (
    await logInByScram(broker.portOf('APPS'), made.tokenId || 'none', made.hmac.toString('base64'), {
      isToken: true,
    })
  ).client;
};

function inputOf(settings: Settings) {
  const part = (isVariable: boolean) =>
    Object.fromEntries(Object.entries(settings).filter(([name]) => /^[A-Z_]+$/.test(name) === isVariable));
  return { properties: part(false), environment: part(true) };
}

function inspect(settings: Settings) {
  const { properties, environment } = inputOf(settings);
  const machine = { environment, has: () => false, readFile: (path: string) => readFileSync(path) };
  return inspectKafkaConfig({
    file: undefined,
    overrides: Object.entries(properties),
    workingDirectory: folder,
    hostName: 'h',
    machine,
  });
}

/** `NONE` if the client may create a topic, or else the reason why it may not. */
async function outcomeOf(settings: Settings, client: Client): Promise<string> {
  const broker = await TestBroker.start({ ...inputOf(settings), runtime });
  try {
    const connection = await client(broker);
    const request = {
      topics: [{ name: 't', numPartitions: 1, replicationFactor: 1 }],
      timeoutMs: 60_000,
      validateOnly: true,
    };
    const response = await connection.trySend(CREATE_TOPICS, 4, request);
    connection.close();
    return response === undefined ? 'the connection was closed' : errorName(response.topics[0]!.errorCode);
  } catch (error) {
    return (error as Error).message;
  } finally {
    await broker.close();
  }
}

/** The client gets in at `node`, and no longer does when the key has `value`. */
const keepsOut =
  (node: Settings, value: string, client: Client, reason: RegExp): Row =>
  async key => {
    expect(await outcomeOf(node, client)).toBe('NONE');
    expect(await outcomeOf({ ...node, [key]: value }, client)).toMatch(reason);
  };

/** As {@link keepsOut}. With any prefix, the key does the same, or the node refuses it. */
const restricts =
  (node: Settings, value: string, client: Client, reason: RegExp): Row =>
  async key => {
    await keepsOut(node, value, client, reason)(key);
    const mechanism = (node['sasl.enabled.mechanisms'] ?? 'GSSAPI').split(',')[0]!.toLowerCase();
    for (const prefix of [
      OWN,
      `${OWN}${mechanism}.`,
      `${OWN}plian.`,
      'listener.name.APPS.',
      'listener.name.aps.',
    ]) {
      const settings = { ...node, [prefix + key]: value };
      if (inspect(settings).problems.some(problem => problem.key === prefix + key)) continue;
      expect(await outcomeOf(settings, client), prefix).toMatch(reason);
    }
  };

/** The node does not start with `value`. The message has `words`, or else the key. */
const refuses =
  (node: Settings, value: string, words?: string): Row =>
  key => {
    expect(inspect(node).problems).toEqual([]);
    expect(JSON.stringify(inspect({ ...node, [key]: value }).problems)).toContain(words ?? key);
  };

const tlsOf = (config: KafkaConfig) =>
  readListenerTls(tlsInputOf(config, 'APPS', Date.now()), path => readFileSync(path)).settings;

/** The listener cannot open its stores with `value`. */
const locks =
  (node: Settings, value: string, reason: RegExp): Row =>
  key =>
    expect(() => tlsOf(inspect({ ...node, [key]: value }).config!)).toThrow(reason);

/** The key admits nobody. Its value reaches the settings of the part that uses it, which has tests of its own. */
const sets =
  (read: (config: KafkaConfig) => unknown, node: Settings, value = '7'): Row =>
  key =>
    expect(read(inspect({ ...node, [key]: value }).config!)).not.toEqual(read(inspect(node).config!));
const ofLogin = (node: Settings = LOGIN, value?: string) =>
  sets(config => saslCredentialsOf(config, 'APPS'), node, value);
const ofListener = sets(config => saslListenerConfigOf(config, 'APPS'), TOKENS);
const ofRenewal = sets(config => tlsValuesOf(config, 'APPS'), TLS, 'true');

/** The node warns that the key has no effect. */
const warns =
  (node: Settings = PLAIN, value = '7'): Row =>
  key =>
    expect(inspect({ ...node, [key]: value }).warnings).toContainEqual(
      expect.objectContaining({ key, message: expect.stringContaining('has no effect') }),
    );

const [DENIED, REFUSED, BAD_TOKEN, CLOSED] = [
  /^TOPIC_AUTHORIZATION_FAILED/,
  /^Authentication failed/,
  /invalid_token/,
  /was closed|alert|ECONNRESET/,
];

const KEYS: Readonly<Record<string, Row>> = {
  'listener.security.protocol.map': keepsOut(
    { ...PLAIN, ...nodeWith('PLAINTEXT') },
    nodeWith('SASL_PLAINTEXT')['listener.security.protocol.map']!,
    broker => WireClient.open(broker.portOf('APPS')),
    CLOSED,
  ),
  'security.inter.broker.protocol': refuses(PLAIN, 'SSL', 'the listener among brokers, SSL'),
  'security.providers': refuses(PLAIN, JAVA_CLASS),
  'authorizer.class.name': restricts(
    { ...ACLS, 'authorizer.class.name': '' },
    AUTHORIZER,
    password(),
    DENIED,
  ),
  'super.users': restricts(
    { ...ACLS, 'super.users': 'User:ANONYMOUS;User:alice' },
    'User:ANONYMOUS',
    password(),
    DENIED,
  ),
  'allow.everyone.if.no.acl.found': restricts(OPEN_ACLS, 'false', password(), DENIED),
  'authorizer.module': restricts(
    OPEN_ACLS,
    moduleWith("authorize: r => r.resourceName !== 't'"),
    password(),
    DENIED,
  ),
  'password.module': restricts(
    { ...PLAIN, 'password.module': moduleWith('check: () => true') },
    moduleWith('check: () => false'),
    password('bob'),
    REFUSED,
  ),
  'principal.module': restricts(PLAIN, moduleWith('map: () => null'), password(), REFUSED),
  'principal.builder.class': refuses(PLAIN, JAVA_CLASS),
  'connections.max.reauth.ms': restricts(PLAIN, '1', idle, CLOSED),
  'connection.failed.authentication.delay.ms': ofListener,

  'delegation.token.secret.key': keepsOut(DELEGATION, '', delegated, REFUSED),
  'delegation.token.max.lifetime.ms': restricts(DELEGATION, '1', delegated, REFUSED),
  'delegation.token.expiry.time.ms': restricts(DELEGATION, '1', delegated, REFUSED),
  // The two rows above show that a token is refused before this interval has passed.
  'delegation.token.expiry.check.interval.ms': refuses(DELEGATION, '0'),

  'ssl.enabled.protocols': restricts(TLS, 'TLSv1.3', tls({ maxVersion: 'TLSv1.2' }), /protocol version/),
  'ssl.cipher.suites': restricts(
    TLS,
    'TLS_AES_256_GCM_SHA384',
    tls({ ciphers: 'TLS_AES_128_GCM_SHA256' }),
    /handshake failure/,
  ),
  'ssl.client.auth': restricts(TLS, 'required', tls(), CLOSED),
  'ssl.truststore.location': restricts(TRUSTING, file(stranger.certificate), certificate, CLOSED),
  'ssl.truststore.certificates': restricts(
    { ...MUTUAL, 'ssl.truststore.certificates': authority.certificate },
    stranger.certificate,
    certificate,
    CLOSED,
  ),
  'ssl.principal.mapping.rules': restricts(TRUSTING, 'RULE:^CN=(other)$/$1/', certificate, CLOSED),
  'ssl.engine.factory.class': refuses(TRUSTING, JAVA_CLASS),
  'ssl.trustmanager.algorithm': refuses(TRUSTING, 'Spiffe'),
  'ssl.truststore.type': locks(TRUSTING, 'PKCS11', /truststore.type=PKCS11/),
  'ssl.truststore.password': locks(
    { ...TLS, 'ssl.truststore.location': store('trust.jks') },
    'wrong',
    /password is another/,
  ),
  'ssl.keystore.type': locks(TLS, 'PKCS11', /keystore.type=PKCS11/),
  'ssl.keystore.location': locks(TLS, 'none.pem', /is not there/),
  'ssl.keystore.password': locks(
    { ...TLS, 'ssl.keystore.location': store('key.jks') },
    'wrong',
    /password is another/,
  ),
  'ssl.key.password': locks(
    { ...TLS, 'ssl.keystore.location': store('encrypted.pem') },
    'wrong',
    /password is another/,
  ),
  'ssl.keystore.key': locks(INLINE_TLS, stranger.issue({ subject: [] }).privateKey, /does not belong/),
  'ssl.keystore.certificate.chain': locks(INLINE_TLS, stranger.certificate, /does not belong/),
  'ssl.endpoint.identification.algorithm': sets(tlsOf, TLS, ''),
  'ssl.allow.dn.changes': ofRenewal,
  'ssl.allow.san.changes': ofRenewal,
  'ssl.protocol': warns(TLS),
  'ssl.provider': warns(TLS),
  'ssl.keymanager.algorithm': warns(TLS),
  'ssl.secure.random.implementation': warns(TLS),

  'sasl.enabled.mechanisms': restricts(PLAIN, 'SCRAM-SHA-256', password(), CLOSED),
  'sasl.jaas.config': key =>
    keepsOut(
      PLAIN,
      'PlainLoginModule required user_bob="secret";',
      password(),
      REFUSED,
    )(`${OWN}plain.${key}`),
  'sasl.server.max.receive.size': keepsOut(TOKENS, '100', token(), CLOSED),
  [HANDLER]: restricts(TOKENS, STRIMZI_VALIDATOR, token({ typ: 'ID' }), BAD_TOKEN),
  'sasl.mechanism.inter.broker.protocol': refuses(LOGIN, 'PLAIN'),
  'sasl.mechanism.controller.protocol': refuses(
    {
      ...LOGIN,
      ...nodeWith('SASL_PLAINTEXT', 'SASL_PLAINTEXT'),
      'sasl.mechanism.controller.protocol': 'OAUTHBEARER',
    },
    'PLAIN',
  ),
  'sasl.client.callback.handler.class': warns(PLAIN, JAVA_CLASS),
  'sasl.login.class': warns(PLAIN, JAVA_CLASS),
  'sasl.login.callback.handler.class': refuses(LOGIN, JAVA_CLASS),
  'sasl.login.connect.timeout.ms': ofLogin(),
  'sasl.login.read.timeout.ms': ofLogin(),
  'sasl.login.retry.backoff.ms': ofLogin(),
  'sasl.login.retry.backoff.max.ms': ofLogin(),
  'sasl.login.refresh.window.factor': ofLogin(),
  'sasl.login.refresh.window.jitter': ofLogin(),
  'sasl.login.refresh.min.period.seconds': ofLogin(),
  'sasl.login.refresh.buffer.seconds': ofLogin(),

  'sasl.kerberos.principal.to.local.rules': restricts(KERBEROS, 'RULE:[1:$1](bob)', ticket, /no user name/),
  'sasl.kerberos.service.name': ofLogin(KERBEROS),
  'sasl.kerberos.kinit.cmd': warns(KERBEROS),
  'sasl.kerberos.ticket.renew.window.factor': warns(KERBEROS),
  'sasl.kerberos.ticket.renew.jitter': warns(KERBEROS),
  'sasl.kerberos.min.time.before.relogin': warns(KERBEROS),

  'sasl.oauthbearer.jwks.endpoint.url': restricts(TOKENS, keysOf(new TokenIssuer()), token(), BAD_TOKEN),
  'sasl.oauthbearer.expected.audience': restricts(ANY_TOKEN, 'other', token(), BAD_TOKEN),
  'sasl.oauthbearer.expected.issuer': restricts(ANY_TOKEN, 'other', token(), BAD_TOKEN),
  'sasl.oauthbearer.sub.claim.name': restricts(TOKENS, 'email', token(), BAD_TOKEN),
  'sasl.oauthbearer.scope.claim.name': keepsOut(TOKENS, 'scp', token({ scp: [''] }), BAD_TOKEN),
  'sasl.oauthbearer.clock.skew.seconds': restricts(
    { ...TOKENS, [`${OAUTH}clock.skew.seconds`]: '9000' },
    '0',
    token({ nbf: Date.now() / 1000 + 8000 }),
    BAD_TOKEN,
  ),
  'sasl.oauthbearer.allow.unverified.audience': refuses(ANY_TOKEN, 'false'),
  'sasl.oauthbearer.allow.unverified.issuer': refuses(ANY_TOKEN, 'false'),
  'sasl.oauthbearer.jwt.validator.class': refuses(TOKENS, JAVA_CLASS),
  'sasl.oauthbearer.jwt.retriever.class': refuses(LOGIN, JAVA_CLASS),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': ofListener,
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': ofListener,
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': ofListener,
  'sasl.oauthbearer.token.endpoint.url': ofLogin(LOGIN, 'file:///token'),
  'sasl.oauthbearer.scope': ofLogin(),
  'sasl.oauthbearer.client.credentials.client.id': ofLogin(),
  'sasl.oauthbearer.client.credentials.client.secret': ofLogin(),
  'sasl.oauthbearer.assertion.algorithm': ofLogin(ASSERTION, 'ES256'),
  'sasl.oauthbearer.assertion.claim.jti.include': ofLogin(ASSERTION, 'true'),
  'sasl.oauthbearer.assertion.claim.aud': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.claim.iss': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.claim.sub': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.claim.exp.seconds': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.claim.nbf.seconds': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.file': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.template.file': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.private.key.file': ofLogin(ASSERTION),
  'sasl.oauthbearer.assertion.private.key.passphrase': ofLogin(ASSERTION),
};

const SECURITY_NAMES = new Set<string>([
  ...SECURITY_KEYS.map(({ name }) => name),
  ...[...BROKER_KEYS.keys()].filter(name => /\b(ssl|sasl|security|auth\w+|principal|acl)\b/.test(name)),
  ...Object.keys(KEYS),
]);

test.each([...SECURITY_NAMES])('%s takes effect, or the node says that it does not', async key => {
  expect(KEYS[key], 'every security key needs a row in KEYS').toBeDefined();
  await KEYS[key]!(key);
});

test.each<[string, string, Row]>([
  [`${OAUTH}expected.audience`, "with Strimzi's handler", restricts(STRIMZI, 'other', token(), BAD_TOKEN)],
  [
    `${OAUTH}expected.audience`,
    'with oauth.check.audience',
    keepsOut({ ...STRIMZI, OAUTH_CHECK_AUDIENCE: 'true' }, AUDIENCE, token({ aud: 'other' }), BAD_TOKEN),
  ],
  [`${OAUTH}expected.issuer`, "with Strimzi's handler", keepsOut(STRIMZI, 'other', token(), BAD_TOKEN)],
  [`${OAUTH}sub.claim.name`, "with Strimzi's handler", keepsOut(STRIMZI, 'email', token(), BAD_TOKEN)],
  [`${OAUTH}jwks.endpoint.url`, "against Strimzi's option", refuses(STRIMZI, 'file:///other')],
  [`${OAUTH}jwt.validator.class`, "with Strimzi's handler", refuses(STRIMZI, JAVA_CLASS)],
  [`${OAUTH}allow.unverified.audience`, "with Strimzi's handler", refuses(STRIMZI, 'false')],
  [`${OAUTH}expected.audience`, 'with unsigned tokens', warns({ ...BEARER, [HANDLER]: UNSECURED_VALIDATOR })],
  [
    'JAVA_TOOL_OPTIONS',
    "with Strimzi's handler",
    keepsOut(STRIMZI, '-Xss1m -Doauth.check.audience="true"', token(), BAD_TOKEN),
  ],
  ...['JDK_JAVA_OPTIONS', '_JAVA_OPTIONS', 'KAFKA_OPTS', 'KAFKA_JMX_OPTS', 'EXTRA_ARGS'].map(
    (name): [string, string, Row] => [
      name,
      "without Strimzi's handler",
      refuses(TOKENS, '-Doauth.check.audience=true', 'would be ignored'),
    ],
  ),
  [
    TOKEN_ENTRY,
    "without Strimzi's handler",
    refuses(TOKENS, entry('oauth.custom.claim.check="@.a"'), 'would be ignored'),
  ],
  [
    TOKEN_ENTRY,
    'with an audience',
    refuses(TOKENS, entry('sasl.oauthbearer.expected.audience="other"'), 'line of its own'),
  ],
  ...['', OWN, `${OWN}oauthbearer.`].flatMap((prefix): [string, string, Row][] => [
    [`${prefix}oauth.check.audience`, "as a key, with Strimzi's handler", refuses(STRIMZI, 'true')],
    [`${prefix}oauth.custom.claim.check`, 'as a key', refuses(TOKENS, '@.a')],
  ]),
  [
    TOKEN_ENTRY,
    'when such a key has moved into it',
    keepsOut(
      STRIMZI,
      STRIMZI[TOKEN_ENTRY].replace(/;$/, ' oauth.check.audience="true";'),
      token(),
      BAD_TOKEN,
    ),
  ],
  [TOKEN_ENTRY, 'with a required scope', refuses(TOKENS, entry('unsecuredValidatorRequiredScope="a"'))],
  [
    'KAFKA_OPTS',
    'with revocation lists',
    refuses(TRUSTING, '-Dcom.sun.net.ssl.checkRevocation=true', 'checkRevocation'),
  ],
  [
    'KAFKA_OPTS',
    "with Java's trust store",
    refuses(MUTUAL, '-Djavax.net.ssl.trustStore=a', 'ssl.truststore.location'),
  ],
  [
    `${OWN}principal.module`,
    'with a certificate',
    keepsOut(TRUSTING, moduleWith('map: () => null'), certificate, CLOSED),
  ],
  [`${OWN}principal.module`, 'without logins', warns(TLS)],
  ['password.module', 'without PLAIN', warns(TOKENS)],
  ['super.users', 'without an authorizer', warns(PLAIN, 'User:a')],
  ['ssl.client.auth', 'with SASL_SSL', warns({ ...PLAIN, ...nodeWith('SASL_SSL') }, 'required')],
])('%s is not silently ignored %s', (key, _, row) => row(key));

test("the general keys of another listener do not conflict with Strimzi's options", () => {
  const { config } = inspect({
    ...LOGIN,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,APPS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    [`${OAUTH}sub.claim.name`]: 'email',
    [`${OWN}${HANDLER}`]: STRIMZI_VALIDATOR,
    [TOKEN_ENTRY]: entry('oauth.jwks.endpoint.uri="file:///own"'),
    OAUTH_VALID_ISSUER_URI: 'own',
  });
  expect(saslListenerConfigOf(config!, 'APPS').tokenChecks).toMatchObject({
    keysUrl: 'file:///own',
    issuer: 'own',
    userClaim: 'sub',
    audiences: [AUDIENCE],
  });
});

test("a node starts with Strimzi's options as keys if they would keep nobody out", () => {
  expect(inspect({ ...STRIMZI, 'oauth.client.id': 'a', 'oauth.check.audience': 'false' }).problems).toEqual(
    [],
  );
  expect(inspect({ ...PLAIN, 'oauth.check.audience': 'true' }).problems).toEqual([]);
});

test('a running node refuses a restriction with a prefix that it does not read', () => {
  const config = inspect(ACLS).config!;
  const changed = config.withDynamic(new Map(), new Map([[`${OWN}authorizer.module`, 'm']]));
  expect(newProblem(config, changed)).toContain('would keep no client out');
});

test('a right on the cluster does not bypass the module when a topic is deleted, or created on demand', async () => {
  const module = moduleWith(
    "authorize: r => r.resourceType === 'Cluster' || r.operation === 'Describe' || (r.allowedByAcls && r.resourceName !== r.operation)",
  );
  const broker = await TestBroker.start({ ...inputOf({ ...ACLS, 'authorizer.module': module }), runtime });
  onTestFinished(() => broker.close());
  const client = await password()(broker);
  const topicNames = ['Delete', 'other'];
  const topics = topicNames.map(name => ({ name, numPartitions: 1, replicationFactor: 1 }));
  await client.send(CREATE_TOPICS, 4, { topics, timeoutMs: 60_000 });
  const deleted = await client.send(DELETE_TOPICS, 3, {
    topicNames,
    timeoutMs: 60_000,
  });
  const asked = await client.send(METADATA, 1, { topics: [{ name: 'Create' }] });
  client.close();
  expect(
    [...deleted.responses, ...asked.topics].map(each => `${each.name} ${errorName(each.errorCode)}`),
  ).toEqual(['other NONE', 'Delete TOPIC_AUTHORIZATION_FAILED', 'Create TOPIC_AUTHORIZATION_FAILED']);
});

describe('a valid user', () => {
  test.each<[string, Settings, string, Client]>([
    ['password.module', PLAIN, moduleWith("check() { throw new Error('down'); }"), password('bob')],
    ['principal.module', PLAIN, moduleWith("map() { throw new Error('down'); }"), password()],
    [`${OAUTH}jwks.endpoint.url`, TOKENS, pathToFileURL(join(folder, 'none')).href, token()],
  ])('is disconnected, and not refused, during an outage of %s', async (key, node, value, client) => {
    expect(await outcomeOf({ ...node, [key]: value }, client)).toBe('the connection was closed');
  });

  test('gets in when only a proxy reaches the identity provider', async () => {
    const proxy = await startProxy(Number(new URL(await issuer.listen()).port));
    onTestFinished(() => issuer.close());
    const node = {
      ...TOKENS,
      [`${OAUTH}jwks.endpoint.url`]: 'http://login.test/keys',
      HTTP_PROXY: proxy.url,
    };
    expect(await outcomeOf(node, token())).toBe('NONE');
    const options = `-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=${new URL(proxy.url).port}`;
    const tokenWith = (KAFKA_OPTS: string) =>
      tokenSourceOf(
        runtime,
        saslCredentialsOf(inspect({ ...LOGIN, KAFKA_OPTS }).config!, 'APPS')!.tokenLogin!,
      ).token();
    await tokenWith(options);
    await expect(tokenWith(`${options} -Dhttp.nonProxyHosts=a|login.*`)).rejects.toThrow(
      "expected 'login.test'",
    );
    expect(proxy.asked).toEqual(['GET http://login.test/keys', 'POST http://login.test/token']);
  });
});

test.each(['required', 'requested'])(
  'with ssl.client.auth=%s, a public authority counts only in the trust store',
  async mode => {
    const known = getCACertificates();
    onTestFinished(() => setDefaultCACertificates(known));
    setDefaultCACertificates([authority.certificate]);
    const asking = { ...TLS, 'ssl.client.auth': mode };
    expect(await outcomeOf(asking, certificate)).toMatch(CLOSED);
    expect(await outcomeOf(asking, tls())).toMatch(mode === 'required' ? CLOSED : 'NONE');
    expect(await outcomeOf({ ...TRUSTING, ...asking }, certificate)).toBe('NONE');
  },
);
