import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { copyDemoCluster } from '../../support/commands/demo-cluster.ts';
import {
  atBroker,
  documentSnippets,
  findSnippet,
  propertiesOf,
  snippetsTakenByName,
  snippetWith,
} from '../../support/manual/document-snippets.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { programsOf, questionsOf, runProgram, runQuestions } from '../../support/manual/run-snippets.ts';
import { TestBroker } from '../../support/in-process/test-broker.ts';
import { buildProgram } from '../../support/checkout/built-program.ts';

buildProgram();

/* The snippets of README.md and docs/ run as they are printed, but for the address of the broker. */

let root: string;
let cluster: Cluster | undefined;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-snippets-'));
});

afterEach(async () => {
  await cluster?.close();
  cluster = undefined;
  rmSync(root, { recursive: true });
});

const questions = questionsOf(projectRoot);
const programs = programsOf(projectRoot);

/** The snippets that no test runs, each by a part of its text, and why. */
const NOT_RUN = {
  '^npm start\n': 'takes the default ports of the machine',
  '^npm test\n': 'would run the tests themselves',
  '^npm run simulate': 'would run the simulator for over half an hour',
  '@opentelemetry/sdk-trace-node': 'needs the packages and a collector of OpenTelemetry',
  '/etc/odradek/tracing.mjs': 'needs the packages and a collector of OpenTelemetry',
  'sudo apt install ./odradek_':
    'would install the package on this machine; test/release/linux-hosts/ installs it on others',
  NoncurrentVersionExpiration: 'is a rule for a bucket at Amazon',
};

test('each snippet is either taken from its page by a test, or listed as not run', () => {
  const taken = new Set([...snippetsTakenByName(), ...programs, ...questions].map(({ place }) => place));
  const left = documentSnippets().filter(({ place }) => !taken.has(place));
  const listed = Object.keys(NOT_RUN).map(findSnippet);
  expect(left.map(({ place }) => place).sort()).toEqual(listed.map(({ place }) => place).sort());
});

/** Runs a snippet with the project's own `kafka-*.sh` tools. */
async function runTools(text: string): Promise<string> {
  symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
  const env = { ...process.env, PATH: `${join(root, 'bin')}:${process.env['PATH']}` };
  return (await runCommand('sh', ['-e', '-c', text], { cwd: root, env, timeoutMs: 150_000 })).stdout;
}

describe('a snippet', { timeout: 200_000 }, () => {
  test.each(programs)('of $place runs as a program of its own', snippet => runProgram(snippet));

  test('with commands that ask a cluster works from its first line to its last', () =>
    runQuestions(projectRoot));

  test('with policies makes them work', async () => {
    mkdirSync(join(root, 'policies'));
    writeFileSync(join(root, 'policies/create-topic.mjs'), snippetWith('// policies/create-topic.mjs'));
    writeFileSync(join(root, 'policies/alter-config.mjs'), snippetWith('// policies/alter-config.mjs'));
    const properties = propertiesOf(snippetWith('create.topic.policy=').replaceAll('=', `=${root}/`));
    cluster = await createCluster({ brokers: 1, properties });
    const admin = new Kafka({ brokers: [cluster.bootstrapServers], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    const create = (topic: string): Promise<boolean> => admin.createTopics({ topics: [{ topic }] });
    await expect(create('team.orders')).resolves.toBe(true);
    await expect(create('Orders')).rejects.toMatchObject({ errors: [{ type: 'POLICY_VIOLATION' }] });
    const configEntries = [{ name: 'log.retention.ms', value: '9000' }];
    const alter = admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: 4, name: '1', configEntries }],
    });
    await expect(alter).rejects.toMatchObject({ type: 'POLICY_VIOLATION' });
    await admin.disconnect();
  });

  test.each([
    ['key order', snippetWith('--add-config share.key.order.enable=true'), 'group orders'],
    ['the metrics of clients', snippetWith('kafka-client-metrics.sh'), 'slow-consumers'],
  ])('switches on %s', async (_what, text, answer) => {
    cluster = await createCluster({ brokers: 1 });
    expect(await runTools(atBroker(text, cluster.bootstrapServers))).toContain(answer);
  });

  test('creates a delegation token for a user who has logged in', async () => {
    const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
    const broker = await TestBroker.start({
      properties: {
        ...propertiesOf(snippetWith('delegation.token.secret.key=')),
        listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
        'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.clients.plain.sasl.jaas.config': `${login} user_alice="secret";`,
      },
    });
    onTestFinished(() => broker.close());
    const alice = [
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${login} username="alice" password="secret";`,
    ];
    writeFileSync(join(root, 'alice.properties'), alice.join('\n'));
    const text = snippetWith('kafka-delegation-tokens.sh').replace(
      'localhost:9094',
      `127.0.0.1:${broker.portOf('CLIENTS')}`,
    );
    expect(await runTools(text)).toMatch(/User:alice +User:alice +\[User:scheduler\]/);
  });

  test('formats and starts a node', async () => {
    const [port, controllerPort] = await freePorts(2);
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`,
      'log.dirs=data',
    ];
    writeFileSync(join(root, 'server.properties'), lines.join('\n'));
    symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
    let started = false;
    // The shell becomes the server, which gets the signal.
    const text = snippetWith('kafka-server-start.sh server.properties').replace(
      /^bin\/kafka-server-start/m,
      'exec $&',
    );
    const { child, result } = startCommand('sh', ['-e', '-c', text], {
      cwd: root,
      timeoutMs: 150_000,
      onLine: line => {
        if (!line.includes('"msg":"started"')) return;
        started = true;
        child.kill('SIGTERM');
      },
    });
    await result;
    expect(started).toBe(true);
  });

  test('makes a secured cluster, which a client reaches by the lines that are printed', async () => {
    await copyDemoCluster(root);
    symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
    symlinkSync(join(projectRoot, 'node_modules'), join(root, 'node_modules'));
    const lines: string[] = [];
    let started = 0;
    let use: Promise<unknown> | undefined;
    // The shell becomes the last command, which gets the signal.
    const text = snippetWith('security init config/').replace(/^.*cluster start/m, 'exec $&');
    const { child, result } = startCommand('sh', ['-e', '-c', text], {
      cwd: root,
      timeoutMs: 150_000,
      onLine: line => {
        lines.push(line);
        if (!line.includes('"msg":"started"') || ++started < 3) return;
        const from = lines.indexOf('kafkajs') + 1;
        const program = [
          ...lines.slice(from, lines.indexOf('', from)),
          'const admin = kafka.admin();',
          'await admin.connect();',
          'console.log((await admin.describeCluster()).brokers.length);',
          'await admin.disconnect();',
        ];
        writeFileSync(join(root, 'client.mjs'), program.join('\n'));
        use = runCommand(process.execPath, ['client.mjs'], { cwd: root, timeoutMs: 100_000 });
        use.catch(() => {}).finally(() => child.kill('SIGTERM'));
      },
    });
    await result;
    expect(await use).toMatchObject({ stdout: '3\n' });
  });
});
