import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { propertiesText } from '../../support/config/node-properties.ts';
import { AUDIENCE, ISSUER, TokenIssuer } from '../../support/security/token-issuer.ts';
import { addSecuredListeners } from '../../support/secured-listeners/add-secured-listeners.ts';
import type { Properties } from '../../support/secured-listeners/security.ts';
import { KraftCluster, PATIENCE } from './administered-cluster.ts';

/* The logins that move.check.ts does not use. The identity provider is a server of this process, on loopback. */

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const OAUTH = 'org.apache.kafka.common.security.oauthbearer';
const PLAIN_USERS = 'listener.name.clients.plain.sasl.jaas.config';

/** A source with SASL at the listener CLIENTS and one record, and a target that logs at the level DEBUG. */
async function startSites(sasl: Properties) {
  const protocols = 'PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT';
  const properties = { 'listener.security.protocol.map': protocols, ...sasl };
  const [source, target] = [
    await KraftCluster.create({ ids: [1], properties }),
    await KraftCluster.create({ ids: [1] }),
  ];
  const { process: broker } = source.cluster.node(1);
  const address = {
    'bootstrap.servers': await addSecuredListeners(broker.configFile),
    'security.protocol': 'SASL_PLAINTEXT',
  };
  await Promise.all([source.cluster.start(), target.cluster.start()]);
  await target.must('config set logger 1 root=DEBUG');
  await source.must('topic create orders -p 1');
  await source.must('produce orders first');
  const logIn = (login: Properties) =>
    target.place('old.properties', propertiesText({ ...address, ...login }));
  const copied = async () => (await target.run('consume orders -e')).stdout;
  return { source, target, broker, logIn, copied };
}

test('a mirror logs in with PLAIN, and takes a new password from its file without a restart', async () => {
  const [first, second] = ['the-first-password', 'the-second-password'];
  const { source, target, broker, logIn, copied } = await startSites({
    'sasl.enabled.mechanisms': 'PLAIN',
    [PLAIN_USERS]: `${PLAIN} user_mirror="${first}";`,
  });
  const withPassword = (password: string) =>
    logIn({
      'sasl.mechanism': 'PLAIN',
      'sasl.jaas.config': `${PLAIN} username="mirror" password="${password}";`,
    });
  // A quote is missing, so the file cannot be parsed.
  logIn({ 'sasl.mechanism': 'PLAIN', 'sasl.jaas.config': `${PLAIN} username="mirror password="${first}";` });
  expect(await target.run('mirror check old')).toMatchObject({
    exitCode: 1,
    stdout: expect.stringMatching(/sasl\.jaas\.config/),
  });
  withPassword(first);
  await target.must('mirror create old');
  await expect.poll(copied, PATIENCE).toBe('first\n');

  await broker.stop();
  writeFileSync(broker.configFile, readFileSync(broker.configFile, 'utf8').replace(first, second));
  await broker.start();
  await source.must('produce orders second');
  await expect.poll(() => target.must('mirror status old'), PATIENCE).toMatch(/partition 0: .*password/);
  expect(await copied()).toBe('first\n');
  withPassword(second);
  await target.caughtUp('old');
  expect(await copied()).toBe('first\nsecond\n');
  expect([first, second].flatMap(password => target.placesOf(password))).toEqual([]);
});

test('a mirror logs in with OAUTHBEARER, and goes on with new tokens', async () => {
  const issuer = new TokenIssuer();
  issuer.lifetimeSeconds = 8;
  const provider = await issuer.listen();
  onTestFinished(() => issuer.close());
  const { source, target, logIn, copied } = await startSites({
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'connections.max.reauth.ms': '60000',
    'listener.name.clients.oauthbearer.sasl.jaas.config': `${OAUTH}.OAuthBearerLoginModule required;`,
    'listener.name.clients.oauthbearer.sasl.server.callback.handler.class': `${OAUTH}.OAuthBearerValidatorCallbackHandler`,
    'sasl.oauthbearer.jwks.endpoint.url': `${provider}/keys`,
    'sasl.oauthbearer.expected.audience': AUDIENCE,
    'sasl.oauthbearer.expected.issuer': ISSUER,
  });
  const withSecret = (secret: string) =>
    logIn({
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.login.callback.handler.class': `${OAUTH}.OAuthBearerLoginCallbackHandler`,
      'sasl.oauthbearer.token.endpoint.url': `${provider}/token`,
      'sasl.jaas.config': `${OAUTH}.OAuthBearerLoginModule required clientId="mirror" clientSecret="${secret}";`,
    });
  withSecret('an-outdated-secret');
  expect(await target.run('mirror check old')).toMatchObject({
    exitCode: 1,
    stdout: expect.stringMatching(/invalid_client/),
  });
  withSecret(issuer.clientSecret);
  await target.must('mirror create old');
  await expect.poll(copied, PATIENCE).toBe('first\n');

  // All tokens so far have expired after this.
  await sleep(1000 * (issuer.lifetimeSeconds + 1));
  await source.must('produce orders second');
  await target.caughtUp('old');
  expect(await copied()).toBe('first\nsecond\n');
  expect(['an-outdated-secret', issuer.clientSecret].flatMap(secret => target.placesOf(secret))).toEqual([]);
});
