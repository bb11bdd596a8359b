import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { MetaPropertiesError } from '../../../../src/broker/log/directories/meta-properties.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { formatStorage } from '../../../../src/programs/nodes/format/storage-formatter.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';

const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qk';
const PARTITIONS = 6;

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-unowned-'));
});
afterEach(() => {
  rmSync(root, { recursive: true, force: true });
});

function kafkaOf(broker: TestBroker): Kafka {
  return new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING });
}

/** Writes one record to each partition of `orders`. */
async function fill(broker: TestBroker): Promise<void> {
  const admin = kafkaOf(broker).admin();
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: PARTITIONS }] });
  await admin.disconnect();
  const producer = kafkaOf(broker).producer();
  await producer.connect();
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'v' }));
  await producer.send({ topic: 'orders', messages });
  await producer.disconnect();
}

async function endOffsets(broker: TestBroker): Promise<string[]> {
  const admin = kafkaOf(broker).admin();
  const offsets = await admin.fetchTopicOffsets('orders');
  await admin.disconnect();
  return offsets.map(({ high }) => high);
}

const ALL_THERE = Array(PARTITIONS).fill('1');

/** What `action` refuses to do. */
async function refusal(action: () => unknown): Promise<string> {
  const error = await Promise.resolve()
    .then(action)
    .catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(MetaPropertiesError);
  return (error as Error).message;
}

/** The file as the message says it was. */
const linesIn = (message: string): string =>
  message
    .split('\n')
    .filter(line => line.startsWith('  '))
    .map(line => `${line.trim()}\n`)
    .join('');

describe('a log directory that has lost its meta.properties', () => {
  it('is not formatted over its data, and works again with the lines that the refusal gives', async () => {
    const broker = await TestBroker.start();
    try {
      await fill(broker);
      await broker.stop();
      const path = join(broker.directory, 'meta.properties');
      const before = readFileSync(path, 'utf8');
      rmSync(path);
      const format = (ignoreFormatted: boolean) => () =>
        formatStorage(new NodeRuntime(), broker.config, {
          clusterId: CLUSTER_ID,
          initialVoters: { kind: 'fixed' },
          ignoreFormatted,
        });
      const message = await refusal(format(true));
      expect(await refusal(format(false))).toBe(message);
      expect(message).toContain(`${path} is missing`);
      expect(message).toContain(`${PARTITIONS} partitions (orders-0, `);
      expect(message).toContain('a cluster with node 1.');
      const lines = linesIn(message);
      const lineOf = (text: string, key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(text)?.[1];
      for (const key of ['version', 'node.id', 'directory.id'])
        expect(lineOf(lines, key), key).toBe(lineOf(before, key));
      writeFileSync(path, lines.replace('=ID\n', `=${CLUSTER_ID}\n`));
      await broker.restart();
      expect(await endOffsets(broker)).toEqual(ALL_THERE);
    } finally {
      await broker.close();
    }
  }, 30_000);

  it('is used on where the node has others, unless the metadata log is in it', async () => {
    const logger = new MemoryLogger();
    const [a, b] = [join(root, 'a'), join(root, 'b')];
    const broker = await TestBroker.start({ logger, properties: { 'log.dirs': `${a},${b}` } });
    try {
      await fill(broker);
      await broker.stop();
      rmSync(join(b, 'meta.properties'));
      await broker.restart();
      expect(await endOffsets(broker)).toEqual(ALL_THERE);
      const warning = logger.entries.find(({ message }) => message.includes('had lost its meta.properties'));
      expect(warning?.fields).toMatchObject({ logDir: b, partitions: PARTITIONS / 2 });

      await broker.stop();
      const clusterId = /^cluster.id=(.*)$/m.exec(readFileSync(join(b, 'meta.properties'), 'utf8'))![1]!;
      rmSync(join(a, 'meta.properties'));
      const message = await refusal(() => broker.restart());
      expect(message).toContain(`cluster.id=${clusterId}\n`);
      writeFileSync(join(a, 'meta.properties'), linesIn(message));
      await broker.restart();
      expect(await endOffsets(broker)).toEqual(ALL_THERE);
    } finally {
      await broker.close();
    }
  }, 30_000);
});
