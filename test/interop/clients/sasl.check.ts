import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { decodeBootstrapRecords } from '../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { type StartedTarget, startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { fetchPythonClients, runJava } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { KafkaToolDriver } from '../../support/kafka-tools/kafka-tool-driver.ts';

/* Logins as users have them: Apache Kafka's tools with the Java client, and librdkafka. */

const FIRST_SNAPSHOT = '__cluster_metadata-0/00000000000000000000-0000000000.checkpoint';
const MODULES = 'org.apache.kafka.common.security';
const TOPIC = 'logins';
const FIRST_USER = 'SCRAM-SHA-512=[name=first,password=first-secret]';

const folder = temporaryFolder('sasl-tools');
let target: StartedTarget;
let tools: KafkaToolDriver;
let bootstrap: string;

beforeAll(async () => {
  const [port, controllerPort, clientPort] = [await freePort(), await freePort(), await freePort()];
  bootstrap = `127.0.0.1:${clientPort}`;
  target = await startTarget('sasl', {
    port,
    controllerPort,
    formatArguments: ['--add-scram', FIRST_USER],
    properties: {
      listeners: `PLAINTEXT://127.0.0.1:${port},CLIENTS://${bootstrap},CONTROLLER://127.0.0.1:${controllerPort}`,
      'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},CLIENTS://${bootstrap}`,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'connections.max.reauth.ms': '3000',
      'listener.name.clients.plain.sasl.jaas.config': `${MODULES}.plain.PlainLoginModule required \\\n  user_alice="a \\\\"secret\\\\"";`,
      'listener.name.clients.scram-sha-256.sasl.jaas.config': `${MODULES}.scram.ScramLoginModule required;`,
      'listener.name.clients.scram-sha-512.sasl.jaas.config': `${MODULES}.scram.ScramLoginModule required;`,
    },
  });
  tools = await KafkaToolDriver.start();
});

afterAll(async () => {
  await tools?.close();
  await target?.dispose();
  folder.remove();
});

/** The file of a client that logs in. */
function clientFile(mechanism: string, user: string, password: string): string {
  const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule';
  const path = join(folder.path, `${user}-${mechanism}.properties`);
  const login = `${MODULES}.${module} required username="${user}" password="${password}";`;
  writeFileSync(
    path,
    `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${mechanism}\nsasl.jaas.config=${login}\n`,
  );
  return path;
}

async function configs(...args: string[]) {
  const admin = [
    '--bootstrap-server',
    bootstrap,
    '--command-config',
    clientFile('SCRAM-SHA-512', 'first', 'first-secret'),
  ];
  return tools.run('org.apache.kafka.tools.ConfigCommand', [...admin, ...args]);
}

async function produce(file: string, count: number, perSecond: number) {
  const args = ['--topic', TOPIC, '--num-records', String(count), '--record-size', '10'];
  const { stdout, stderr } = await tools.run('org.apache.kafka.tools.ProducerPerformance', [
    ...args,
    ...['--throughput', String(perSecond), '--command-config', file, '--bootstrap-server', bootstrap],
  ]);
  return `${stdout}${stderr}`;
}

describe("Apache Kafka's tools", () => {
  test('log in as the user that --add-scram has made, and make others', async () => {
    for (const [user, mechanism] of [
      ['bob', 'SCRAM-SHA-256'],
      ['carol', 'SCRAM-SHA-512'],
    ]) {
      const change = `${mechanism}=[iterations=8192,password=${user}-secret]`;
      const added = await configs(
        '--alter',
        '--add-config',
        change,
        '--entity-type',
        'users',
        '--entity-name',
        user!,
      );
      expect(added.exitCode, added.stderr).toBe(0);
    }
    const { stdout } = await configs('--describe', '--entity-type', 'users');
    expect(stdout).toContain(
      "SCRAM credential configs for user-principal 'bob' are SCRAM-SHA-256=iterations=8192",
    );
    expect(stdout).toContain(
      "SCRAM credential configs for user-principal 'first' are SCRAM-SHA-512=iterations=4096",
    );
    const both = 'SCRAM-SHA-256=[password=x],SCRAM-SHA-512=[password=x]';
    const refused = await configs(
      '--alter',
      '--add-config',
      both,
      '--entity-type',
      'users',
      '--entity-name',
      'bob',
    );
    expect(refused.exitCode).not.toBe(0);
    expect(refused.stdout + refused.stderr).toMatch(/DuplicateResourceException|one credential of a user/);
  });

  test('log in again before their session ends, and lose no record', async () => {
    const logins = [
      ['PLAIN', 'alice', String.raw`a \\"secret\\"`],
      ['SCRAM-SHA-256', 'bob', 'bob-secret'],
    ] as const;
    for (const [mechanism, user, password] of logins) {
      expect(await produce(clientFile(mechanism, user, password), 200, 40)).toMatch(/200 records sent/);
    }
    expect(readFileSync(target.broker.logFile, 'utf8')).not.toContain('the session has ended');
  });

  test('hear of a wrong password and of an unknown user', async () => {
    for (const [user, password] of [
      ['carol', 'wrong'],
      ['nobody', 'wrong'],
    ]) {
      const text = await produce(clientFile('SCRAM-SHA-512', user!, password!), 1, 1);
      expect(text).toContain('due to invalid credentials with SASL mechanism SCRAM-SHA-512');
    }
  });

  test('delete a user', async () => {
    const users = ['--entity-type', 'users', '--entity-name', 'carol'];
    expect((await configs('--alter', '--delete-config', 'SCRAM-SHA-512', ...users)).exitCode).toBe(0);
    expect((await configs('--describe', ...users)).stdout).not.toContain('SCRAM-SHA-512');
  });
});

test("Java's client of 2017 logs in with messages that have no header", async () => {
  // By PLAIN only: its SCRAM needs a class that Java has lost since.
  const login = `${MODULES}.plain.PlainLoginModule required username="alice" password='a "secret"';`;
  const security = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', `sasl.jaas.config=${login}`];
  const args = [bootstrap, TOPIC, '1', '5', 'old', ...security];
  const { stdout } = await runJava('producer', '0.11.0.3', args, { timeoutMs: 200_000 });
  expect(stdout.trim().split('\n')).toHaveLength(5);
});

test('confluent-kafka logs in by each mechanism, and hears of a wrong password', async () => {
  const python = await fetchPythonClients('newest');
  const program = join(projectRoot, 'test/interop/clients/python/sasl.py');
  const run = async (...login: string[]) =>
    (await runCommand(python, [program, bootstrap, ...login, TOPIC], { timeoutMs: 200_000 })).stdout.trim();
  expect(await run('PLAIN', 'alice', 'a "secret"')).toBe('ok');
  expect(await run('SCRAM-SHA-256', 'bob', 'bob-secret')).toBe('ok');
  expect(await run('SCRAM-SHA-512', 'first', 'first-secret')).toBe('ok');
  expect(await run('SCRAM-SHA-256', 'bob', 'wrong')).toBe('error _AUTHENTICATION');
});

test("--add-scram writes what Apache Kafka's tool writes", async () => {
  const credentials = [
    'SCRAM-SHA-256=[name=alice,password=alice-secret,salt=c2FsdA==]',
    'SCRAM-SHA-512=[name=bob,iterations=8192,salt="c2FsdA==",saltedpassword="YWJj"]',
  ].flatMap(each => ['--add-scram', each]);
  const written = [];
  for (const launch of [odradek(), await apacheKafka()]) {
    const workDirectory = join(folder.path, launch.name);
    const broker = await ClusterProcess.createSingle(launch, {
      workDirectory,
      formatArguments: credentials,
    });
    written.push(decodeBootstrapRecords(readFileSync(join(broker.dataDirectory, FIRST_SNAPSHOT))));
  }
  expect(written[0]).toEqual(written[1]);
  expect(written[0]!.filter(({ type }) => type === 'UserScramCredentialRecord')).toHaveLength(2);
});
