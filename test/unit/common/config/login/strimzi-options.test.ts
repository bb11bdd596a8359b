import { describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { newProblem } from '../../../../../src/common/config/dynamic/dynamic-broker-config.ts';
import { inspectKafkaConfig } from '../../../../../src/common/config/loader/config-loader.ts';
import {
  parseSaslCredentials,
  saslListenerConfigOf,
} from '../../../../../src/common/config/login/sasl-config.ts';
import { parsePropertiesFile } from '../../../../../src/common/config/properties/properties-file.ts';
import { createTokenValidator } from '../../../../../src/common/security/oauth/token-validator.ts';
import { snippetWith } from '../../../../support/manual/document-snippets.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { ISSUER, type TokenClaims, TokenIssuer } from '../../../../support/security/token-issuer.ts';

const NODE = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,SSO://:9094,C://:9093
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSO:SASL_PLAINTEXT,C:PLAINTEXT
controller.listener.names=C
controller.quorum.voters=1@localhost:9093
sasl.enabled.mechanisms=OAUTHBEARER
principal.builder.class=io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder
${snippetWith('JaasServerOauthValidatorCallbackHandler')}`;
const JAAS_KEY = 'listener.name.sso.oauthbearer.sasl.jaas.config';
const KEYS = `oauth.jwks.endpoint.uri="file:///keys.json" oauth.valid.issuer.uri="${ISSUER}"`;
const issuer = new TokenIssuer(() => NOW_MS);

function entry(options: string): string {
  return `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ${options};`;
}

function inspect(options: string | undefined, environment: Record<string, string> = {}) {
  return inspectKafkaConfig({
    file: parsePropertiesFile('f', Buffer.from(NODE)),
    overrides: options === undefined ? [] : [[JAAS_KEY, entry(options)]],
    workingDirectory: '/etc',
    hostName: 'h',
    machine: { environment, has: () => false, readFile: () => Buffer.alloc(0) },
  });
}

/** Returns a function that gives the user of a token with these claims, or the reason for its refusal. */
function listenerWith(options: string, runtime = new ManualRuntime()) {
  runtime.disk.replaceFileSync('/keys.json', Buffer.from(issuer.keySet()));
  const { tokenChecks } = saslListenerConfigOf(inspect(`${KEYS} ${options}`).config!, 'SSO');
  const validator = createTokenValidator(runtime, new MemoryLogger(), tokenChecks!);
  return async (claims: TokenClaims = {}): Promise<string> =>
    validator.validate(await issuer.token('id-1', { typ: 'Bearer', ...claims })).then(
      ({ user }) => user,
      ({ message }: Error) => message,
    );
}

describe("a listener with Strimzi's handler", () => {
  test('starts with the lines of the manual', () => {
    const { config, problems, warnings } = inspect(undefined);
    expect([problems, warnings]).toEqual([[], []]);
    expect(saslListenerConfigOf(config!, 'SSO').tokenChecks).toMatchObject({
      keysUrl: 'https://sso.example.com/certs',
      issuer: 'https://sso.example.com',
      userClaim: 'preferred_username',
      refreshMs: 300_000,
    });
  });

  test('checks issuer, type and end of a token by default, and its audience on request', async () => {
    const userOf = listenerWith('');
    expect(await userOf({ aud: 'other', scope: '' })).toBe('id-1');
    expect(await userOf({ typ: undefined, token_type: 'Bearer' })).toBe('id-1');
    expect(await userOf({ typ: 'Refresh', token_type: 'Bearer' })).toMatch(/"Refresh", not Bearer/);
    expect(await userOf({ typ: undefined })).toMatch(/not Bearer/);
    expect(await userOf({ iss: 'other' })).toMatch(/from the issuer "other"/);
    expect(await userOf({ exp: NOW_MS / 1000 - 1 })).toMatch(/expired/);
    const other = listenerWith(
      'oauth.check.audience="yes" oauth.client.id="k" oauth.check.access.token.type="false"',
    );
    expect(await other({ aud: ['k'], typ: undefined })).toBe('id-1');
    expect(await other()).toMatch(/for the audience/);
  });

  test('names the user by claim, prefix and fallback', async () => {
    const userOf = listenerWith(
      'oauth.username.claim="name" oauth.username.prefix="u-" oauth.fallback.username.claim="azp" oauth.fallback.username.prefix="c-"',
    );
    expect(await userOf({ name: 'alice', azp: 'shop' })).toBe('u-alice');
    expect(await userOf({ name: 7, azp: 'shop' })).toBe('u-7');
    expect(await userOf({ azp: 'shop' })).toBe('c-shop');
    expect(await userOf()).toMatch(/has no claim azp/);
  });

  test('stops trusting keys that could not be read again in time', async () => {
    const runtime = new ManualRuntime();
    const userOf = listenerWith('oauth.jwks.refresh.seconds="10" oauth.jwks.expiry.seconds="70"', runtime);
    expect(await userOf()).toBe('id-1');
    runtime.disk.replaceFileSync('/keys.json', Buffer.from('broken'));
    await runtime.pass(69_000);
    expect(await userOf()).toBe('id-1');
    await runtime.pass(2_000);
    expect(await userOf()).toMatch(/keys at .* cannot be read/);
  });

  test.each<[string, string, Record<string, string>?]>([
    [`${KEYS} oauth.custom.claim.check="@.a == 'hunter2'"`, 'claim.check is not supported; principal.module'],
    [KEYS, 'oauth.custom.claim.check is not supported', { OAUTH_CUSTOM_CLAIM_CHECK: '@.a' }],
    [KEYS, 'oauth.groups.claim is not supported', { KAFKA_OPTS: '-Doauth.groups.claim=$.roles' }],
    [`${KEYS} oauth.introspection.endpoint.uri="https://i"`, 'only signed JSON Web Tokens'],
    [`${KEYS} oauth.access.token.is.jwt="false"`, 'only signed JSON Web Tokens'],
    [`${KEYS} oauth.username.claim="['a'].b"`, 'is a JSONPath'],
    [`${KEYS} oauth.check.audiense="true"`, 'oauth.check.audiense is not known'],
    [`${KEYS} oauth.check.audience="on"`, 'must be true or false'],
    [`${KEYS} oauth.check.audience="true"`, 'oauth.client.id is missing'],
    [`${KEYS} oauth.jwks.refresh.seconds="600"`, 'must be above oauth.jwks.refresh.seconds'],
    ['oauth.jwks.endpoint.uri="https://i"', 'oauth.valid.issuer.uri is missing'],
    ['oauth.check.issuer="false"', 'oauth.jwks.endpoint.uri is missing'],
  ])('does not start with %s: %s', (options, problem, environment = {}) => {
    const { problems } = inspect(options, environment);
    expect(problems).toMatchObject([{ key: JAAS_KEY, message: expect.stringContaining(problem) }]);
    expect(problems[0]!.message).not.toContain('hunter2');
  });

  test('takes no other address while it runs', () => {
    const before = inspect(KEYS).config!;
    const after = before.withDynamic(new Map(), new Map([[JAAS_KEY, entry(KEYS.replace('keys', 'other'))]]));
    expect(newProblem(before, after)).toContain("must stand in the node's file");
  });
});

describe("a login with Strimzi's handler", () => {
  const handler = 'io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler';
  const loginOf = (options: string) =>
    parseSaslCredentials(
      'OAUTHBEARER',
      entry(options),
      new Map([['sasl.login.callback.handler.class', handler]]),
    );
  const CLIENT = 'oauth.token.endpoint.uri="https://i/token" oauth.client.id="a" oauth.client.secret="b"';

  test('asks a server for its token, or reads a file', () => {
    const more =
      'oauth.scope="s" oauth.audience="k" oauth.ssl.truststore.location="/ca.p12" oauth.sasl.extension.x="y"';
    const origin = { url: 'https://i/token', clientId: 'a', clientSecret: 'b', scope: 's', audience: 'k' };
    const tlsValues = new Map([['ssl.truststore.location', '/ca.p12']]);
    expect(loginOf(`${CLIENT} ${more} ${KEYS}`)).toMatchObject({
      value: { tokenLogin: { origin: { ...origin, tlsValues }, extensions: new Map([['x', 'y']]) } },
    });
    expect(loginOf('oauth.access.token.location="/token"')).toMatchObject({
      value: { tokenLogin: { origin: { kind: 'file', url: 'file:///token' } } },
    });
  });

  test.each(['oauth.refresh.token', 'oauth.password.grant.username'])('is refused with %s', option => {
    expect(loginOf(`${CLIENT} ${option}="x"`)).toMatchObject({
      problem: expect.stringContaining(`${option} is not supported`),
    });
  });
});
