import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { Kafka, logLevel, type Transaction } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { randomUuid } from '../../../../src/common/base/uuid.ts';
import { loadKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import { parsePropertiesFile } from '../../../../src/common/config/properties/properties-file.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { formatStorage } from '../../../../src/programs/nodes/format/storage-formatter.ts';
import { answersMetadata } from '../../../support/processes/broker-process.ts';
import { freePort } from '../../../support/processes/free-ports.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { type ServerCommand, ServerProcess } from '../../../support/processes/server-process.ts';
import { buildProgram } from '../../../support/checkout/built-program.ts';
import { until } from '../../../support/runner/until.ts';

buildProgram();

const CONFIG = join(projectRoot, 'config');
const ADDRESS = /localhost:(\d+)/g;
const TEST_TIMEOUT_MS = 120_000;

/** A node that runs a configuration file as it is, but for its ports and its log directory. */
class ShippedNode extends ServerProcess {
  readonly port: number;
  private readonly file: string;
  private readonly overrides: readonly (readonly [key: string, value: string])[];

  /** `ports`: the port to use for each one of the file. */
  constructor(file: string, directory: string, ports: ReadonlyMap<string, number>) {
    const name = relative(CONFIG, file).replaceAll('/', '-');
    super(name, join(directory, `${name}.log`));
    const entries = propertiesOf(file);
    const moved = entries.flatMap(([key, value]) => {
      const replaced = value.replaceAll(ADDRESS, (_, port: string) => `localhost:${ports.get(port)}`);
      return replaced === value ? [] : [[key, replaced] as const];
    });
    const listeners = entries.find(([key]) => key === 'listeners')![1];
    this.file = file;
    this.port = ports.get(portsIn(listeners)[0]!)!;
    this.overrides = [...moved, ['log.dirs', join(directory, `${name}.data`)]];
  }

  format(runtime: NodeRuntime, clusterId: string): void {
    const { config } = loadKafkaConfig({
      file: parsePropertiesFile(this.file, readFileSync(this.file)),
      overrides: this.overrides,
      workingDirectory: projectRoot,
      hostName: 'localhost',
    });
    formatStorage(runtime, config, {
      clusterId,
      initialVoters: { kind: config.quorumVoters.length > 0 ? 'fixed' : 'standalone' },
      ignoreFormatted: false,
    });
  }

  protected command(): ServerCommand {
    const overrides = this.overrides.flatMap(([key, value]) => ['--override', `${key}=${value}`]);
    return { file: join(projectRoot, 'bin', 'kafka-server-start.sh'), args: [this.file, ...overrides] };
  }

  protected isReady(): Promise<boolean> {
    return answersMetadata(this.port, 1_000);
  }
}

function propertiesOf(file: string): [string, string][] {
  const lines = readFileSync(file, 'utf8').matchAll(/^([a-z.]+)=(.*)$/gm);
  return Array.from(lines, ([, key, value]) => [key!, value!]);
}

function portsIn(text: string): string[] {
  return Array.from(text.matchAll(ADDRESS), match => match[1]!);
}

/** Starts a node for each file, all of one cluster. Returns the addresses of their brokers. */
async function start(files: readonly string[]): Promise<string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-shipped-'));
  const ports = new Map<string, number>();
  for (const port of files.flatMap(file => propertiesOf(file).flatMap(([, value]) => portsIn(value)))) {
    if (!ports.has(port)) ports.set(port, await freePort());
  }
  const nodes = files.map(file => new ShippedNode(file, directory, ports));
  onTestFinished(async () => {
    await Promise.all(nodes.map(node => node.kill()));
    rmSync(directory, { recursive: true, force: true });
  });
  const runtime = new NodeRuntime();
  const clusterId = randomUuid(size => runtime.random.bytes(size));
  for (const node of nodes) node.format(runtime, clusterId);
  await Promise.all(nodes.map(node => node.start()));
  return nodes.map(node => `localhost:${node.port}`);
}

/**
 * Returns false on COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR, and rejects on any other error. These are the answers while
 * the coordinator of the transaction, or of the group, does not know the new `__consumer_offsets` yet. Clients must retry them;
 * kafkajs does not, because its list of retriable errors spells their names differently from its table of codes.
 */
async function sendOffsets(
  transaction: Transaction,
  offsets: Parameters<Transaction['sendOffsets']>[0],
): Promise<boolean> {
  try {
    await transaction.sendOffsets(offsets);
    return true;
  } catch (error) {
    const { code } = error as { code?: unknown };
    if (code !== Errors.COORDINATOR_NOT_AVAILABLE && code !== Errors.NOT_COORDINATOR) throw error;
    return false;
  }
}

/** Produces, and reads in a group, with and without transactions. Topics are made by their first use. */
async function useEveryFeature(brokers: string[]): Promise<void> {
  const kafka = new Kafka({
    brokers,
    logLevel: logLevel.NOTHING,
    retry: { retries: 30, maxRetryTime: 1_000 },
  });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: 't', messages: [{ value: 'plain' }] });
  await producer.disconnect();

  const transactional = kafka.producer({ transactionalId: 'x', idempotent: true, maxInFlightRequests: 1 });
  await transactional.connect();
  const transaction = await transactional.transaction();
  await transaction.send({ topic: 't', messages: [{ value: 'transactional' }] });
  const topics = [{ topic: 't', partitions: [{ partition: 0, offset: '1' }] }];
  await until(
    'the offsets are sent',
    () => sendOffsets(transaction, { consumerGroupId: 'by-transaction', topics }),
    { timeout: 60_000 },
  );
  await transaction.commit();
  await transactional.disconnect();

  const consumer = kafka.consumer({ groupId: 'g' });
  await consumer.connect();
  await consumer.subscribe({ topic: 't', fromBeginning: true });
  const values: string[] = [];
  await new Promise<void>(resolve => {
    void consumer.run({
      eachMessage: async ({ message }) => {
        values.push(String(message.value));
        if (values.length === 2) resolve();
      },
    });
  });
  await consumer.disconnect();
  expect(values).toEqual(['plain', 'transactional']);

  const admin = kafka.admin();
  await admin.connect();
  const offsetOf = async (groupId: string) =>
    (await admin.fetchOffsets({ groupId, topics: ['t'] }))[0]!.partitions[0]!.offset;
  expect(await offsetOf('by-transaction')).toBe('1');
  // The marker of the transaction has an offset of its own.
  expect(Number(await offsetOf('g'))).toBeGreaterThanOrEqual(2);
  await admin.disconnect();
}

for (const entry of readdirSync(CONFIG, { withFileTypes: true })) {
  if (entry.isDirectory() ? entry.name !== 'cluster' : !entry.name.endsWith('.properties')) continue;
  const path = join(CONFIG, entry.name);
  const files = entry.isDirectory() ? readdirSync(path).map(name => join(path, name)) : [path];
  test(
    `config/${entry.name} serves producers, groups and transactions as it is`,
    async () => {
      await useEveryFeature(await start(files));
    },
    TEST_TIMEOUT_MS,
  );
}
