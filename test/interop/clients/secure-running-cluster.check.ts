import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Admin, Kafka, type KafkaConfig, logLevel } from 'kafkajs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { createTopicsWithLeaders } from '../../support/clients/kafkajs-topics.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type CommandResult, runCommand } from '../../support/processes/run-command.ts';

/*
 * A plaintext cluster with traffic gets TLS, logins and ACLs by the commands that odradek security init prints. Nothing
 * that a producer sends fails.
 */

const IDS = [1, 2, 3] as const;
const TOPIC = 'events';
const PORT_OFFSET = 2_000;
const DIRECTORY_IDS = ['AAAAAAAAQACAAAAAAAAAAQ', 'AAAAAAAAQACAAAAAAAAAAg', 'AAAAAAAAQACAAAAAAAAAAw'];

interface Step {
  readonly title: string;
  readonly commands: readonly string[];
}

let root: string;
const nodes = new Map<number, ChildProcess>();

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-transition-'));
  symlinkSync(join(projectRoot, 'bin'), join(root, 'bin'));
  mkdirSync(join(root, 'nodes'));
});

afterEach(async () => {
  await Promise.all(IDS.map(stop));
  rmSync(root, { recursive: true, force: true });
});

function run(file: string, ...args: string[]): Promise<CommandResult> {
  return runCommand(join('bin', file), args, { cwd: root, timeoutMs: 200_000 });
}

/** Runs a command that starts a node, until the node says that it has started. */
async function start(id: number, command: string): Promise<void> {
  const child = spawn('sh', ['-c', `exec ${command}`], { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] });
  nodes.set(id, child);
  let text = '';
  await new Promise<void>((resolve, reject) => {
    child.stdout.on('data', (chunk: Buffer) => {
      text = (text + chunk.toString()).slice(-20_000);
      if (text.includes('"msg":"started"')) resolve();
    });
    child.on('exit', code => reject(new Error(`node ${id} ended with ${code}: ${text}`)));
  });
}

async function stop(id: number): Promise<void> {
  const child = nodes.get(id);
  if (child === undefined || child.exitCode !== null) return;
  const ended = new Promise(resolve => child.on('exit', resolve));
  child.kill('SIGTERM');
  await ended;
}

function kafka(config: KafkaConfig): Kafka {
  return new Kafka({ ...config, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 100, retries: 30 } });
}

async function inSync(admin: Admin): Promise<void> {
  for (;;) {
    const { topics } = await admin.fetchTopicMetadata({ topics: [TOPIC] });
    if (topics[0]!.partitions.every(({ isr }) => isr.length === IDS.length)) return;
    await sleep(100);
  }
}

/** Sends numbered records one after the other until it is stopped; rejects with the first that fails. */
function produce(config: KafkaConfig, sent: string[]): { stop(): Promise<void> } {
  let isOver = false;
  const running = (async () => {
    const producer = kafka(config).producer({ idempotent: true, maxInFlightRequests: 1 });
    await producer.connect();
    while (!isOver) {
      const value = String(sent.length);
      // Without a key kafkajs may repeat a record in another partition, and then loses count of the sequence there.
      await producer.send({ topic: TOPIC, acks: -1, messages: [{ key: value, value }] });
      sent.push(value);
      await sleep(10);
    }
    await producer.disconnect();
  })();
  // Looked at when it is stopped.
  running.catch(() => {});
  return {
    stop() {
      isOver = true;
      return running;
    },
  };
}

/** How the nodes find the controllers. The arguments are those that format their storage. */
const QUORUMS = [
  {
    key: 'controller.quorum.voters',
    writeVoters: (addresses: readonly string[]) =>
      addresses.map((address, i) => `${IDS[i]}@${address}`).join(','),
    formatArguments: () => [],
  },
  {
    key: 'controller.quorum.bootstrap.servers',
    writeVoters: (addresses: readonly string[]) => addresses.join(','),
    formatArguments: (addresses: readonly string[]) => [
      '--initial-controllers',
      addresses.map((address, i) => `${IDS[i]}@${address}:${DIRECTORY_IDS[i]}`).join(','),
    ],
  },
] as const;

test.each(QUORUMS)(
  'a cluster with $key gets TLS, logins and ACLs while producers write',
  {
    timeout: 300_000,
  },
  async ({ key, writeVoters, formatArguments }) => {
    const ports = await freePorts(6, PORT_OFFSET);
    const controllers = IDS.map(id => `localhost:${ports[id + 2]}`);
    const file = (id: number): string => `nodes/server-${id}.properties`;
    for (const id of IDS) {
      const lines = [
        'process.roles=broker,controller',
        `node.id=${id}`,
        `listeners=PLAINTEXT://localhost:${ports[id - 1]},CONTROLLER://localhost:${ports[id + 2]}`,
        'controller.listener.names=CONTROLLER',
        `${key}=${writeVoters(controllers)}`,
        `log.dirs=data/node-${id}`,
        'default.replication.factor=3',
        'min.insync.replicas=2',
      ];
      writeFileSync(join(root, file(id)), `${lines.join('\n')}\n`);
      const voters = formatArguments(controllers);
      await run('kafka-storage.sh', 'format', '-t', 'b2RyYWRlay10ZXN0LWNsdQ', '-c', file(id), ...voters);
    }
    await Promise.all(IDS.map(id => start(id, `bin/kafka-server-start.sh ${file(id)}`)));
    const plaintext: KafkaConfig = { brokers: IDS.map(id => `localhost:${ports[id - 1]}`) };
    let admin = kafka(plaintext).admin();
    await admin.connect();
    await createTopicsWithLeaders(admin, [{ topic: TOPIC, numPartitions: 3 }]);
    const sent: string[] = [];
    let producer = produce(plaintext, sent);

    const made = await run(
      'odradek.mjs',
      'security',
      'init',
      'nodes',
      '--port-offset',
      `${PORT_OFFSET}`,
      '--json',
    );
    const { clients, next } = JSON.parse(made.stdout) as { clients: { kafkajs: KafkaConfig }; next: Step[] };
    const restart = async ({ commands }: Step): Promise<void> => {
      for (const [index, command] of commands.entries()) {
        await inSync(admin);
        await stop(index + 1);
        await start(index + 1, command.replace(/^odradek/, 'bin/odradek.mjs'));
      }
    };
    /** The commands as they are printed; those of Apache Kafka by its own program. */
    const follow = async ({ commands }: Step): Promise<string> => {
      let output = '';
      for (const command of commands) {
        const [program, ...args] = command.split(/\s+/).map(word => word.replaceAll("'", ''));
        if (program === 'odradek') output += (await run('odradek.mjs', ...args)).stdout;
        else await runKafkaTool('org.apache.kafka.tools.AclCommand', args, { cwd: root });
      }
      return output;
    };
    const [users, add, user, connect, allow, remove] = next;
    await follow(users!);
    await restart(add!);

    const password = /once: (\w+)/.exec(await follow(user!))![1]!;
    await producer.stop();
    const { brokers, ssl } = clients.kafkajs;
    const alice = (): KafkaConfig => ({
      ...{ brokers, ssl: ssl! },
      sasl: { mechanism: 'scram-sha-512', username: 'alice', password },
    });
    producer = produce(alice(), sent);
    await restart(connect!);

    await follow(allow!);
    await admin.disconnect();
    admin = kafka(clients.kafkajs).admin();
    await admin.connect();
    await restart(remove!);
    await inSync(admin);
    await admin.disconnect();
    await producer.stop();

    const got = new Set<string>();
    const consumer = kafka(alice()).consumer({ groupId: 'readers' });
    await consumer.connect();
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
    await consumer.run({
      eachMessage: async ({ message }) => {
        got.add(message.value!.toString());
      },
    });
    while (got.size < sent.length) await sleep(50);
    await consumer.disconnect();
    expect([...got].toSorted()).toEqual(sent.toSorted());
    const old = new Kafka({ ...plaintext, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
    await expect(old.connect()).rejects.toThrow('Connection error');
  },
);
