import { describe, expect, test } from 'vitest';
import { inspectKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import {
  parseSaslCredentials,
  saslCredentialsOf,
  saslListenerConfigOf,
} from '../../../../../src/common/config/login/sasl-config.ts';
import { snippetWith } from '../../../../support/manual/document-snippets.ts';

const NODE = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CLIENTS://:9094,C://:9093
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,C:PLAINTEXT
controller.listener.names=C
controller.quorum.voters=1@localhost:9093
sasl.enabled.mechanisms=OAUTHBEARER
`;
const KAFKA = 'org.apache.kafka.common.security.oauthbearer';
const MODULE = `${KAFKA}.OAuthBearerLoginModule required`;
const OWN = 'listener.name.clients.oauthbearer';
const EXPECTED = 'sasl.oauthbearer.expected.audience=a, b\nsasl.oauthbearer.expected.issuer=https://i\n';
const SIGNED = `sasl.oauthbearer.jwks.endpoint.url=https://i/keys\n${EXPECTED}`;

function inspect(lines: string) {
  const file = parsePropertiesFile('f', Buffer.from(NODE + lines));
  return inspectKafkaConfig({ file, overrides: [], workingDirectory: '/etc', hostName: 'h' });
}

function problemsOf(lines: string): string[] {
  return inspect(lines).problems.map(({ key, message }) => `${key}: ${message}`);
}

describe('a listener with OAUTHBEARER', () => {
  test.each(['', '.secured'])('reads what stands in files for Apache Kafka, package%s', folder => {
    const { config, problems, warnings } = inspect(`${SIGNED}
${OWN}.sasl.jaas.config=${MODULE} ssl.truststore.location="ca.pem";
${OWN}.sasl.server.callback.handler.class=${KAFKA}${folder}.OAuthBearerValidatorCallbackHandler
${OWN}.sasl.oauthbearer.jwks.endpoint.url=file:///keys.json
listener.name.clients.sasl.oauthbearer.sub.claim.name=client_id
sasl.oauthbearer.clock.skew.seconds=5
`);
    expect([problems, warnings]).toEqual([[], []]);
    expect(saslListenerConfigOf(config!, 'CLIENTS').tokenChecks).toEqual({
      kind: 'signed',
      keysUrl: 'file:///keys.json',
      proxies: { exceptions: [], unusable: [] },
      refreshMs: 3_600_000,
      retryBackoffMs: 100,
      retryBackoffMaxMs: 10_000,
      issuer: 'https://i',
      audiences: ['a', 'b'],
      userClaim: 'client_id',
      scopeClaim: 'scope',
      clockSkewMs: 5_000,
      tlsValues: new Map([['ssl.truststore.location', '/etc/ca.pem']]),
    });
  });

  test('takes unsecured tokens if the class for them is named', () => {
    const { config, problems } = inspect(`
${OWN}.sasl.jaas.config=${MODULE} unsecuredLoginStringClaim_sub="a" unsecuredValidatorRequiredScope="x y";
${OWN}.sasl.server.callback.handler.class=${KAFKA}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler
`);
    expect(problems).toEqual([]);
    expect(saslListenerConfigOf(config!, 'CLIENTS').tokenChecks).toMatchObject({
      kind: 'unsecured',
      requiredScope: ['x', 'y'],
    });
  });

  test.each([
    ['', /^sasl.oauthbearer.jwks.endpoint.url: is missing.*UnsecuredValidatorCallbackHandler$/],
    [`${EXPECTED}sasl.oauthbearer.jwks.endpoint.url=ftp://x`, /must begin with https:, http: or file:$/],
    [`${EXPECTED}sasl.oauthbearer.jwks.endpoint.url=file://keys`, /must have three slashes/],
    [`${EXPECTED}sasl.oauthbearer.jwks.endpoint.url=keys.json`, /'keys.json' is not a URL$/],
    [`${SIGNED}sasl.oauthbearer.expected.issuer=`, /^sasl.oauthbearer.expected.issuer: is missing/],
    [`${SIGNED}sasl.oauthbearer.expected.audience=`, /^sasl.oauthbearer.expected.audience: is missing/],
    [
      `${SIGNED}${OWN}.sasl.server.callback.handler.class=com.example.Tokens`,
      /^listener.name.clients.oauthbearer.sasl.server.callback.handler.class: is refused: classes for the Java/,
    ],
    [
      `${SIGNED}sasl.oauthbearer.jwt.validator.class=${KAFKA}.ClientJwtValidator`,
      /must be .*BrokerJwtValidator/,
    ],
  ])('says what is wrong: %s', (lines, problem) => {
    const problems = problemsOf(lines);
    expect(problems).toHaveLength(1);
    expect(problems[0]).toMatch(problem);
  });

  test('can do without issuer and audience only if that is asked for', () => {
    const keys = 'sasl.oauthbearer.jwks.endpoint.url=https://i/keys\n';
    expect(problemsOf(keys)).toHaveLength(2);
    const allowed = ['audience', 'issuer'].map(each => `sasl.oauthbearer.allow.unverified.${each}=true`);
    expect(problemsOf(keys + allowed.join('\n'))).toEqual([]);
  });
});

describe('a node that logs in by OAUTHBEARER', () => {
  const nodes = `${SIGNED}inter.broker.listener.name=CLIENTS
sasl.mechanism.inter.broker.protocol=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url=https://i/token
`;

  test.each([
    ['the JAAS entry', `${OWN}.sasl.jaas.config=${MODULE} clientId="node" clientSecret="s" scope="kafka";`],
    [
      'keys of their own',
      [
        'sasl.oauthbearer.client.credentials.client.id=node',
        `${OWN}.sasl.oauthbearer.client.credentials.client.secret=s`,
        'sasl.oauthbearer.scope=kafka',
      ].join('\n'),
    ],
  ])('has id, secret and scope from %s', (_where, lines) => {
    const { config, problems } = inspect(nodes + lines);
    expect(problems).toEqual([]);
    expect(saslCredentialsOf(config!, 'CLIENTS')).toMatchObject({
      user: 'node',
      tokenLogin: {
        origin: { kind: 'server', clientId: 'node', clientSecret: 's', scope: 'kafka', isEncoded: false },
        refresh: { windowFactor: 0.8, windowJitter: 0.05, minPeriodMs: 60_000, bufferMs: 300_000 },
      },
    });
  });

  test('can have a key that signs assertions in place of a secret', () => {
    const key = 'sasl.oauthbearer.assertion.private.key.file';
    expect(problemsOf(`${nodes}sasl.oauthbearer.assertion.claim.iss=n`)).toEqual([
      expect.stringMatching(/^sasl.oauthbearer.assertion.private.key.file: is missing/),
    ]);
    const { config, problems } = inspect(`${nodes}sasl.oauthbearer.assertion.claim.iss=n\n${key}=key.pem`);
    expect(problems).toEqual([]);
    expect(saslCredentialsOf(config!, 'CLIENTS')?.tokenLogin?.origin).toMatchObject({
      clientSecret: undefined,
      isGrantedByAssertion: false,
      assertion: {
        kind: 'signed',
        algorithm: 'RS256',
        keyPath: '/etc/key.pem',
        claims: new Map([['iss', 'n']]),
        expiresInSeconds: 300,
        notBeforeSeconds: 60,
        hasId: false,
      },
    });
  });

  test.each([
    ['', /^sasl.oauthbearer.client.credentials.client.id: is missing/],
    [`${OWN}.sasl.jaas.config=${MODULE} clientId="n";`, /^sasl.*client.secret: is missing.*clientSecret/],
    ['sasl.oauthbearer.token.endpoint.url=', /^sasl.oauthbearer.token.endpoint.url: is missing/],
    ['sasl.login.callback.handler.class=com.example.Login', /is refused with OAUTHBEARER/],
    [`${OWN}.sasl.jaas.config=${MODULE} clientId="n" clientSecret="hunter2"`, /is not a login/],
    [
      `${OWN}.sasl.jaas.config=${MODULE} clientId="n" clientSecret="hunter2" extension_auth="x";`,
      /option extension_auth that cannot be sent/,
    ],
  ])('says what is wrong: %s', (lines, problem) => {
    const problems = problemsOf(nodes + lines);
    expect(problems[0]).toMatch(problem);
    expect(problems.join()).not.toContain('hunter2');
  });
});

test("a client's file gives a login with a token of a file, or an unsecured one", () => {
  const values = new Map([['sasl.oauthbearer.token.endpoint.url', 'file:///token']]);
  expect(parseSaslCredentials('OAUTHBEARER', `${MODULE};`, values)).toMatchObject({
    ok: true,
    value: { tokenLogin: { origin: { kind: 'file', url: 'file:///token' } } },
  });
  const unsecured = `${MODULE} unsecuredLoginStringClaim_sub="alice" unsecuredLoginListClaim_scope="|a|b";`;
  expect(parseSaslCredentials('OAUTHBEARER', unsecured)).toMatchObject({
    value: {
      tokenLogin: {
        origin: {
          kind: 'unsecured',
          claims: new Map<string, unknown>([
            ['sub', 'alice'],
            ['scope', ['a', 'b']],
          ]),
        },
      },
    },
  });
});

describe('an example of docs/operators/AUTHENTICATION.md', () => {
  const listener = snippetWith('listeners=PLAINTEXT://localhost:9092,TOKENS');

  test.each([
    ['signed', listener],
    [
      'unsecured',
      listener.replace(/^sasl\.oauthbearer.*$/gm, '') +
        snippetWith('listener.name.tokens.oauthbearer.sasl.server'),
    ],
  ])('makes a listener for %s tokens', (kind, lines) => {
    const { config, problems } = inspect(`controller.listener.names=CONTROLLER\n${lines}`);
    expect(problems).toEqual([]);
    expect(saslListenerConfigOf(config!, 'TOKENS').tokenChecks?.kind).toBe(kind);
  });

  test('logs a client in', () => {
    const { entries } = parsePropertiesFile('f', Buffer.from(snippetWith('clientId="shop"')));
    const values = new Map(entries.map(({ key, value }) => [key, value]));
    expect(
      parseSaslCredentials(values.get('sasl.mechanism')!, values.get('sasl.jaas.config'), values),
    ).toMatchObject({ ok: true, value: { user: 'shop' } });
  });
});
