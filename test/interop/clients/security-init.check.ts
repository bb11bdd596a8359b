import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { fetchPythonClients } from '../../support/clients/client-tools.ts';
import { copyDemoCluster } from '../../support/commands/demo-cluster.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/* A cluster as odradek security init makes it, used by Java and librdkafka with the settings that it prints. */

const PROGRAM = join(projectRoot, 'bin/odradek.mjs');

let root: string;
let running: ChildProcess | undefined;
let broker: string;
let python: string;
let clients: { librdkafka: Record<string, string> };

beforeAll(async () => {
  python = await fetchPythonClients('newest');
  root = mkdtempSync(join(tmpdir(), 'odradek-secured-'));
  broker = await copyDemoCluster(root);
  const { stdout } = await runCommand(PROGRAM, ['security', 'init', 'config/cluster', '--json'], {
    cwd: root,
  });
  clients = JSON.parse(stdout).clients;

  mkdirSync(join(root, 'bin'));
  symlinkSync(PROGRAM, join(root, 'bin', 'odradek'));

  const child = spawn(PROGRAM, ['cluster', 'start', 'secure'], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  running = child;
  let started = 0;
  await new Promise<void>((resolve, reject) => {
    child.stdout.on('data', (chunk: Buffer) => {
      started += chunk.toString().split('"msg":"started"').length - 1;
      if (started === 3) resolve();
    });
    child.on('exit', code => reject(new Error(`the cluster ended with ${code}`)));
  });
});

afterAll(async () => {
  if (running !== undefined && running.exitCode === null) {
    const ended = new Promise(resolve => running!.on('exit', resolve));
    running.kill('SIGTERM');
    await ended;
  }
  if (root !== undefined) rmSync(root, { recursive: true, force: true });
});

function sh(text: string): Promise<CommandResult> {
  const env = { ...process.env, PATH: `${join(root, 'bin')}:${process.env['PATH']}` };
  const command = text.replaceAll('localhost:9092', broker);
  return runCommand('sh', ['-e', '-c', command], { cwd: root, env, timeoutMs: 280_000 });
}

/** The number of brokers and the topics that librdkafka finds. */
async function seenBy(settings: Record<string, string>): Promise<string> {
  const program = join(projectRoot, 'test/interop/clients/python/settings.py');
  const { stdout } = await runCommand(python, [program, JSON.stringify(settings)], { timeoutMs: 200_000 });
  return stdout.trim();
}

test("Java's tools use the cluster with the settings that were written", async () => {
  const server = ['--bootstrap-server', broker];
  const admin = [...server, '--command-config', 'secure/admin.conf'];
  const topic = ['--create', '--topic', 'events', '--partitions', '1', '--replication-factor', '3'];
  await runKafkaTool('org.apache.kafka.tools.TopicCommand', [...admin, ...topic], { cwd: root });
  await runKafkaTool('org.apache.kafka.tools.ConsoleProducer', [...admin, '--topic', 'events'], {
    cwd: root,
    input: 'hello\n',
  });
  const read = ['--topic', 'events', '--from-beginning', '--max-messages', '1', '--timeout-ms', '30000'];
  const { stdout } = await runKafkaTool(
    'org.apache.kafka.tools.consumer.ConsoleConsumer',
    [...admin, ...read],
    { cwd: root },
  );
  expect(stdout).toBe('hello\n');
});

test('a new user logs in by librdkafka, and has its rights, after the commands of docs/operators/SECURITY.md', async () => {
  expect(await seenBy(clients.librdkafka)).toContain('events');
  const [, variables, create, ...allow] = snippetWith('# Add a user with its permissions').split('\n');
  const { stdout } = await sh(`${variables}\n${create}`);
  const login = { 'sasl.username': 'alice', 'sasl.password': /once: (\w+)/.exec(stdout)![1]! };
  const settings = { ...clients.librdkafka, ...login };
  expect(await seenBy(settings)).toBe('3 brokers, topics:');
  await sh([variables, ...allow].join('\n'));
  expect(await seenBy(settings)).toBe('3 brokers, topics: events');
});
