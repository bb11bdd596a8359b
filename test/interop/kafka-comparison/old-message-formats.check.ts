import { readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { FETCH } from '../../../src/common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { storedBatchAt } from '../../../src/common/record/stored-batch.ts';
import { launchOf, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic, reassign, waitForReassignment } from '../../support/processes/cluster-process-admin.ts';
import { compacted, DAY_MS, oldFormatLog, recordsIn } from '../../support/logs/old-format-log.ts';
import { WireClient } from '../../support/wire/wire-client.ts';

/*
 * Node 1 is the controller. Brokers 2 and 3 get the same segments of the formats v0, v1 and v2, in topics of their own.
 * Apache Kafka runs on the directory of broker 2 first, and then on that of broker 3.
 */
const BROKERS = [2, 3] as const;
const TOPICS = {
  plain: { 'retention.ms': '-1' },
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' },
  expired: { 'retention.ms': String(DAY_MS) },
};
const END_OFFSET = 45;
const [EARLIEST, LATEST, MAX_TIMESTAMP] = [-2, -1, -3];
const PATIENCE = { timeout: 120_000, interval: 200 };
const TEST = { timeout: 400_000 };

const folder = temporaryFolder('old-formats');
let cluster: ClusterProcess;
let old: ReturnType<typeof oldFormatLog>;

beforeAll(async () => {
  old = oldFormatLog(Date.now());
  const launch = await launchOf(targetName());
  cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch },
      ...BROKERS.map(id => ({ id, roles: ['broker' as const], launch })),
    ],
    properties: {
      'min.insync.replicas': '1',
      'broker.session.timeout.ms': '9000',
      'log.initial.task.delay.ms': '0',
      'log.retention.check.interval.ms': '500',
      'log.cleaner.backoff.ms': '500',
    },
  });
  await cluster.start();
  const names: string[] = [];
  for (const id of BROKERS) {
    for (const [kind, configs] of Object.entries(TOPICS)) {
      await createTopic(cluster, { name: `${kind}${id}`, partitions: 1, assignments: [[id]], configs });
      names.push(`${kind}${id}`);
    }
  }
  await cluster.waitUntilHealthy(names);
  for (const id of BROKERS) {
    await cluster.node(id).process.stop();
    rmSync(join(cluster.node(id).process.dataDirectory, '.kafka_cleanshutdown'));
    for (const kind of Object.keys(TOPICS)) writeOldLog(directoryOf(id, `${kind}${id}`));
  }
  await runApacheKafkaOn(2);
}, TEST.timeout);

afterAll(async () => {
  await cluster?.dispose();
  folder.remove();
});

const directoryOf = (id: number, topic: string): string =>
  join(cluster.node(id).process.dataDirectory, `${topic}-0`);

/** Without indexes, and with half a message at the end, as after a crash. */
function writeOldLog(directory: string): void {
  for (const name of readdirSync(directory)) if (name !== 'partition.metadata') rmSync(join(directory, name));
  for (const segment of old.segments) {
    const path = join(directory, segment.name);
    const torn = segment === old.segments.at(-1) ? [segment.bytes.subarray(0, 30)] : [];
    writeFileSync(path, Buffer.concat([segment.bytes, ...torn]));
    utimesSync(path, segment.modifiedMs / 1000, segment.modifiedMs / 1000);
  }
}

/** Starts Apache Kafka as one of the two brokers, and this broker as the other. */
async function runApacheKafkaOn(apacheId: number): Promise<void> {
  const processes = BROKERS.map(id => cluster.node(id).process);
  for (const process of processes) await process.stop();
  for (const id of BROKERS)
    cluster.node(id).process.switchTo(await launchOf(id === apacheId ? 'apache-kafka-4.4.0' : targetName()));
  await Promise.all(processes.map(process => process.start()));
}

async function ask<T>(id: number, question: (client: WireClient) => Promise<T>): Promise<T> {
  const client = await WireClient.open(cluster.node(id).process.port, { patienceMs: 30_000 });
  return question(client).finally(() => client.close());
}

/** The batch that a broker returns first for an offset. */
async function batchAt(id: number, topic: string, fetchOffset: number) {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }];
  const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, topics };
  const { responses } = await ask(id, client => client.send(FETCH, 12, request));
  const { errorCode, records } = responses[0]!.partitions[0]!;
  expect(errorCode).toBe(0);
  return storedBatchAt(Buffer.from(records as Buffer), 0)!;
}

async function readFrom(id: number, topic: string, from: number): Promise<Buffer> {
  if (from >= END_OFFSET) return Buffer.alloc(0);
  const batch = await batchAt(id, topic, from);
  return Buffer.concat([batch.bytes, await readFrom(id, topic, Number(batch.nextOffset))]);
}

async function offsetAt(id: number, name: string, timestamp: number) {
  const request = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp }] }] };
  const { topics } = await ask(id, client => client.send(LIST_OFFSETS, 7, request));
  const { errorCode, offset, timestamp: found } = topics[0]!.partitions[0]!;
  return { errorCode, offset, timestamp: found };
}

async function expectSameAnswers(topicOf: (id: number) => string): Promise<void> {
  for (const id of BROKERS) {
    await expect
      .poll(() => offsetAt(id, topicOf(id), LATEST), PATIENCE)
      .toMatchObject({ offset: END_OFFSET });
  }
  for (const record of old.records) {
    const [one, other] = await Promise.all(BROKERS.map(id => batchAt(id, topicOf(id), record.offset)));
    expect(one!.bytes).toEqual(other!.bytes);
    expect(recordsIn(one!.bytes)).toContainEqual(record);
  }
  const times = old.records.flatMap(({ timestamp }) => (timestamp < 0 ? [] : [timestamp, timestamp + 1]));
  for (const target of [EARLIEST, MAX_TIMESTAMP, ...times]) {
    const [one, other] = await Promise.all(BROKERS.map(id => offsetAt(id, topicOf(id), target)));
    expect({ target, ...one }).toEqual({ target, ...other, errorCode: 0 });
  }
}

/** The formats and codecs of the batches of a compacted topic, once it has only the last record of each key. */
async function compactedBatches(id: number): Promise<string[]> {
  const topic = `compacted${id}`;
  await expect
    .poll(async () => recordsIn(await readFrom(id, topic, 0)), PATIENCE)
    .toEqual(compacted(old.records, 39));
  const batches: string[] = [];
  for (let offset = 0; offset < END_OFFSET;) {
    const { magic, compressionType, timestampType, nextOffset } = await batchAt(id, topic, offset);
    batches.push(`v${magic} codec ${compressionType} time ${timestampType}`);
    offset = Number(nextOffset);
  }
  return batches;
}

test('both recover the log, and answer fetches and look-ups by time alike', TEST, () =>
  expectSameAnswers(id => `plain${id}`),
);

test('both delete the segments that have expired', TEST, async () => {
  for (const id of BROKERS) {
    await expect.poll(() => offsetAt(id, `expired${id}`, EARLIEST), PATIENCE).toMatchObject({ offset: 27 });
  }
});

test('both compact it to the same records, in batches of the format v2', TEST, async () => {
  expect(await compactedBatches(3)).toEqual(await compactedBatches(2));
});

test('each copies it from the other, byte for byte', TEST, async () => {
  for (const [leader, follower] of [BROKERS, BROKERS.toReversed()]) {
    const topic = `plain${leader}`;
    const replicas = new Map([[0, [leader!, follower!]]]);
    await reassign(cluster, topic, replicas);
    await waitForReassignment(cluster, topic, replicas);
    const directory = directoryOf(follower!, topic);
    const files = readdirSync(directory)
      .filter(name => name.endsWith('.log'))
      .sort();
    expect(Buffer.concat(files.map(name => readFileSync(join(directory, name))))).toEqual(
      Buffer.concat(old.segments.map(({ bytes }) => bytes)),
    );
  }
});

test('each serves the copies, indexes and compacted segments that the other has written', TEST, async () => {
  for (const [leader, follower] of [BROKERS, BROKERS.toReversed()]) {
    // Only the copy stays.
    const replicas = new Map([[0, [follower!]]]);
    await reassign(cluster, `plain${leader}`, replicas);
    await waitForReassignment(cluster, `plain${leader}`, replicas);
  }
  await runApacheKafkaOn(3);
  await expectSameAnswers(id => (id === 2 ? 'plain3' : 'plain2'));
  for (const id of BROKERS) await compactedBatches(id);
});
