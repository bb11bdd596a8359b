import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Kafka, logLevel, type Mechanism } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { buildFranzGo, fetchPython } from '../../support/clients/client-tools.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';

/* Delegation tokens with Apache Kafka's own tool, and the clients that log in by one. */

const MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule required';
const TOPIC = 'by-token';

const folder = temporaryFolder('token-tools');
let target: StartedTarget;
let tools: KafkaToolDriver;
let bootstrap: string;

beforeAll(async () => {
  const [port, controllerPort, clientPort] = [await freePort(), await freePort(), await freePort()];
  bootstrap = `127.0.0.1:${clientPort}`;
  const listeners = `PLAINTEXT://127.0.0.1:${port},CLIENTS://${bootstrap}`;
  target = await startTarget('tokens', {
    port,
    controllerPort,
    formatArguments: ['--add-scram', 'SCRAM-SHA-512=[name=alice,password=secret]'],
    properties: {
      listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': listeners,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512',
      'listener.name.clients.scram-sha-256.sasl.jaas.config': `${MODULE};`,
      'listener.name.clients.scram-sha-512.sasl.jaas.config': `${MODULE};`,
      'delegation.token.secret.key': 'the secret of the cluster',
    },
  });
  tools = await KafkaToolDriver.start();
});

afterAll(async () => {
  await tools?.close();
  await target?.dispose();
  folder.remove();
});

/** The file of a client that logs in by SCRAM. `more` are further options of the login. */
function clientFile(mechanism: string, user: string, password: string, more = ''): string {
  const path = join(folder.path, `${mechanism}-${user}.properties`);
  const login = `${MODULE} username="${user}" password="${password}"${more};`;
  const lines = [
    'security.protocol=SASL_PLAINTEXT',
    `sasl.mechanism=${mechanism}`,
    `sasl.jaas.config=${login}`,
  ];
  writeFileSync(path, lines.join('\n'));
  return path;
}

/** Runs a tool as the client of `file`; gives what it prints. */
async function run(tool: string, file: string, ...args: string[]): Promise<string> {
  const connection = ['--bootstrap-server', bootstrap, '--command-config', file];
  const { stdout, stderr } = await tools.run(`org.apache.kafka.tools.${tool}`, [...connection, ...args]);
  return `${stdout}${stderr}`;
}

/** Logs kafkajs in as docs/operators/AUTHENTICATION.md says, and lists the topics. */
async function topicsOfKafkajs(id: string, hmac: string): Promise<string[]> {
  const module = join(folder.path, 'delegation-token.mjs');
  writeFileSync(module, `${snippetWith('function delegationToken')}export { delegationToken };\n`);
  const { delegationToken } = (await import(pathToFileURL(module).href)) as {
    delegationToken(id: string, hmac: string): Mechanism;
  };
  const sasl = delegationToken(id, hmac);
  const admin = new Kafka({ brokers: [bootstrap], sasl, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  try {
    return await admin.listTopics();
  } finally {
    await admin.disconnect();
  }
}

test('a token is made, renewed, used by clients of each kind, and ended', async () => {
  const alice = clientFile('SCRAM-SHA-512', 'alice', 'secret');
  const tokenTool = (...args: string[]) => run('DelegationTokenCommand', alice, ...args);
  const made = await tokenTool('--create', '--max-life-time-period', '-1', '--renewer-principal', 'User:bob');
  const [, id, hmac] = /^(\S{22})\s+(\S{88})\s+User:alice\s+User:alice\s+\[User:bob\]\s/m.exec(made) ?? [];
  expect(id, made).toBeDefined();
  expect(await tokenTool('--describe', '--owner-principal', 'User:alice')).toContain(hmac);
  expect(await tokenTool('--renew', '--renew-time-period', '3600000', '--hmac', hmac!)).toContain(
    'Completed renew operation',
  );

  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512']) {
    const byToken = clientFile(mechanism, id!, hmac!, ' tokenauth="true"');
    const topic = `${TOPIC}-${mechanism}`;
    expect(await run('TopicCommand', byToken, '--create', '--topic', topic)).toContain('Created topic');
    const records = ['--topic', topic, '--num-records', '10', '--record-size', '10', '--throughput', '-1'];
    expect(await run('ProducerPerformance', byToken, ...records)).toContain('10 records sent');
    const reading = ['--topic', topic, '--from-beginning', '--max-messages', '10', '--timeout-ms', '30000'];
    expect(await run('consumer.ConsoleConsumer', byToken, ...reading)).toContain('Processed a total of 10');
    expect(
      await run('DelegationTokenCommand', byToken, '--create', '--max-life-time-period', '-1'),
    ).toContain('UnsupportedByAuthenticationException');
  }

  const topic = `${TOPIC}-SCRAM-SHA-256`;
  const go = await runCommand(await buildFranzGo('login'), [bootstrap, topic, id!, hmac!], {
    timeoutMs: 60_000,
  });
  expect(go.stdout.trim()).toBe('ok');
  expect(await topicsOfKafkajs(id!, hmac!)).toContain(topic);
  // librdkafka cannot say that the user is a token (docs/operators/AUTHENTICATION.md).
  const program = join(projectRoot, 'test/interop/clients/python/sasl.py');
  const login = [bootstrap, 'SCRAM-SHA-256', id!, hmac!, topic];
  const python = await runCommand(await fetchPython(), [program, ...login], {
    timeoutMs: 60_000,
  });
  expect(python.stdout.trim()).toBe('error _AUTHENTICATION');

  expect(await tokenTool('--expire', '--expiry-time-period', '-1', '--hmac', hmac!)).toContain(
    'Completed expire operation',
  );
  expect(await tokenTool('--describe')).not.toContain(hmac);
  const gone = clientFile('SCRAM-SHA-256', id!, hmac!, ' tokenauth="true"');
  expect(await run('TopicCommand', gone, '--list')).toContain('due to invalid credentials');
});
