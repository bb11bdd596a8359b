import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { buildFranzGo, fetchPythonClients, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { AUDIENCE, ISSUER, TokenIssuer } from '../../support/security/token-issuer.ts';

/* Clients that log in with tokens. The identity provider is a server of this process, on loopback. */

const PACKAGE = 'org.apache.kafka.common.security.oauthbearer';
const TOPIC = 'tokens';
const REFUSED = { aud: 'shop' };

const issuer = new TokenIssuer();
const folder = temporaryFolder('oauth');
let address: string;
let target: StartedTarget;
let bootstrap: string;

beforeAll(async () => {
  // Most providers do so.
  issuer.rotate('RS256');
  address = await issuer.listen();
  const [port, controllerPort, clientPort] = [await freePort(), await freePort(), await freePort()];
  bootstrap = `127.0.0.1:${clientPort}`;
  const handler = 'listener.name.clients.oauthbearer.sasl.server.callback.handler.class';
  target = await startTarget('oauth', {
    port,
    controllerPort,
    properties: {
      listeners: `PLAINTEXT://127.0.0.1:${port},CLIENTS://${bootstrap},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},CLIENTS://${bootstrap}`,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'connections.max.reauth.ms': '1500',
      'listener.name.clients.oauthbearer.sasl.jaas.config': `${PACKAGE}.OAuthBearerLoginModule required;`,
      [handler]: `${PACKAGE}.OAuthBearerValidatorCallbackHandler`,
      'sasl.oauthbearer.jwks.endpoint.url': `${address}/keys`,
      'sasl.oauthbearer.expected.audience': AUDIENCE,
      'sasl.oauthbearer.expected.issuer': ISSUER,
    },
  });
});

afterAll(async () => {
  await target?.dispose();
  issuer.close();
  folder.remove();
});

/** What the Java client says that gets its tokens from the provider, and sends 150 records in 3 s. */
async function runJavaProducer(clientSecret: string): Promise<string> {
  const file = join(folder.path, 'client.properties');
  const login = `clientId="java" clientSecret="${clientSecret}" scope="kafka"`;
  writeFileSync(
    file,
    `security.protocol=SASL_PLAINTEXT
sasl.mechanism=OAUTHBEARER
sasl.login.callback.handler.class=${PACKAGE}.OAuthBearerLoginCallbackHandler
sasl.oauthbearer.token.endpoint.url=${address}/token
sasl.jaas.config=${PACKAGE}.OAuthBearerLoginModule required ${login};
`,
  );
  const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${address}/token`;
  const load = ['--topic', TOPIC, '--num-records', '150', '--record-size', '10', '--throughput', '50'];
  const where = ['--bootstrap-server', bootstrap, '--command-config', file];
  const { stdout, stderr } = await runKafkaTool(
    'org.apache.kafka.tools.ProducerPerformance',
    [...load, ...where],
    { javaFlags: [...JAVA_FLAGS, allowed], timeoutMs: 200_000, allowedExitCodes: [0, 1] },
  );
  return stdout + stderr;
}

test("Apache Kafka's client gets tokens from the provider, and logs in again with them", async () => {
  expect(await runJavaProducer(issuer.clientSecret)).toMatch(/150 records sent/);
  expect(issuer.asked).toContain('/token');
  expect(readFileSync(target.broker.logFile, 'utf8')).not.toContain('the session has ended');
});

test('confluent-kafka logs in with oauth_cb, and hears of a refusal', async () => {
  const python = await fetchPythonClients('newest');
  const program = join(projectRoot, 'test/interop/clients/python/sasl.py');
  const run = async (token: string) => {
    const args = [program, bootstrap, 'OAUTHBEARER', 'python', token, TOPIC];
    return (await runCommand(python, args, { timeoutMs: 200_000 })).stdout.trim();
  };
  expect(await run(await issuer.token('python'))).toBe('ok');
  expect(await run(await issuer.token('python', REFUSED))).toBe('error _AUTHENTICATION');
});

test('franz-go logs in with a token and an extension, and hears of a refusal', async () => {
  const program = await buildFranzGo('login');
  const run = async (token: string) =>
    (await runCommand(program, [bootstrap, TOPIC, token], { timeoutMs: 200_000 })).stdout.trim();
  expect(await run(await issuer.token('go'))).toBe('ok');
  expect(await run(await issuer.token('go', REFUSED))).toMatch(
    /^error SASL_AUTHENTICATION_FAILED.*invalid_token/,
  );
});

test('kafkajs logs in with oauthBearerProvider, and not with a token that is refused', async () => {
  const topicsFor = async (claims: Record<string, unknown>) => {
    const admin = new Kafka({
      brokers: [bootstrap],
      sasl: {
        mechanism: 'oauthbearer',
        oauthBearerProvider: async () => ({ value: await issuer.token('js', claims) }),
      },
      // By default kafkajs logs in again 10 s before the end.
      reauthenticationThreshold: 100,
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
    }).admin();
    try {
      await admin.connect();
      return await admin.listTopics();
    } finally {
      await admin.disconnect();
    }
  };
  expect(await topicsFor({})).toContain(TOPIC);
  // kafkajs ignores the challenge that carries the refusal. The broker closes the connection at its next request.
  await expect(topicsFor(REFUSED)).rejects.toThrow('Closed connection');
});
