import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, expect, test } from 'vitest';
import { createTopics, listPartitions } from '../../../src/common/client/admin/topics.ts';
import { type ClusterClient, topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import {
  askCoordinator,
  CoordinatorKind,
  takeTransactionalId,
} from '../../../src/common/client/cluster/coordinator.ts';
import { committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../../src/common/client/cluster/topic-leaders.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { Errors, isRetriable } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import {
  awaitBackup,
  BACKUP_KEY,
  contentOf,
  manifestsIn,
  RestoreSite,
  readCommitted,
} from '../../support/tier/restore-site.ts';
import { S3Server } from '../../support/tier/s3-servers.ts';
import { runCommand } from '../../support/processes/run-command.ts';

/*
 * Three brokers lose their disks under transactional load. Each transaction writes its number to one partition of each
 * output topic. Those of kafkajs also commit the group's offset in the input, and keep their producer epoch. One more
 * worker uses transaction version 2.
 */

const OUTPUTS: Readonly<Record<string, number>> = { tiered: 3, compacted: 6, wide: 988 };
const WORKERS = 3;
const INPUT_RECORDS = 20_000;
const PAYLOAD = Buffer.alloc(8_000);
/** Broker 1 has the default. With these the three backups are from different moments. */
const INTERVALS_MS = [30_000, 7_000, 11_000];

const site = new RestoreSite();
const store = join(site.root, 'store');
let cluster: ClusterProcess | undefined;

afterAll(async () => {
  await cluster?.dispose();
  await site.close();
});

/** Writes transaction `number`, and resolves when it is committed or aborted. */
type Worker = (number: number, isCommit: boolean) => Promise<void>;

const outputsOf = (worker: number, number: number, isCommit: boolean) =>
  Object.entries(OUTPUTS).map(([topic, count], index) => ({
    topic,
    partition: (worker * 251 + number + index) % count,
    key: Buffer.from(`${worker} ${isCommit ? number : 'aborted'}`),
    value: topic === 'tiered' ? PAYLOAD : Buffer.alloc(1),
  }));

async function kafkajsWorker(kafka: Kafka, worker: number): Promise<Worker> {
  const producer = kafka.producer({
    transactionalId: `worker-${worker}`,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  return async (number, isCommit) => {
    const open = await producer.transaction();
    // One at a time: if one broker of a batch asks for a retry, kafkajs writes to the others a second time.
    for (const { topic, ...message } of outputsOf(worker, number, isCommit))
      await open.send({ topic, messages: [message] });
    const partitions = [{ partition: worker, offset: String(number + 1) }];
    await open.sendOffsets({ consumerGroupId: 'workers', topics: [{ topic: 'input', partitions }] });
    await (isCommit ? open.commit() : open.abort());
  };
}

async function versionTwoWorker(client: ClusterClient, worker: number): Promise<Worker> {
  const transactionalId = `worker-${worker}`;
  const leaders = new TopicLeaders(client, Object.keys(OUTPUTS));
  await leaders.refresh();
  let { producerId, producerEpoch } = await takeTransactionalId(client, transactionalId, 'begin', 60_000);
  return async (number, committed) => {
    for (const { topic, partition, key, value } of outputsOf(worker, number, committed)) {
      const builder = new RecordBatchBuilder({
        producerId,
        producerEpoch,
        baseSequence: 0,
        isTransactional: true,
      });
      const records = builder.append({ key, value, timestamp: Date.now() }).build();
      const write = async (): Promise<number> => {
        const { responses } = await client.send(
          'write',
          leaders.leaderOf({ topic, partition })!,
          PRODUCE,
          {
            transactionalId,
            acks: -1,
            timeoutMs: 30_000,
            topicData: [{ name: topic, partitionData: [{ index: partition, records }] }],
          },
          { minVersion: 12, maxVersion: 12 },
        );
        return responses[0]!.partitionResponses[0]!.errorCode;
      };
      let code = await write();
      while (isRetriable(code) || code === Errors.CONCURRENT_TRANSACTIONS) code = await write();
      expect(code).toBe(Errors.NONE);
    }
    ({ producerId, producerEpoch } = await askCoordinator(
      client,
      transactionalId,
      'end the transaction',
      END_TXN,
      { transactionalId, producerId, producerEpoch, committed },
      topLevel,
      { kind: CoordinatorKind.TRANSACTION },
    ));
  };
}

test('after the loss of all disks, 1,000 partitions serve again, with whole transactions and their groups', async () => {
  mkdirSync(store);
  cluster = await ClusterProcess.create({
    workDirectory: site.root,
    nodes: combinedNodes(odradek()).map((node, index) => ({
      ...node,
      properties: index === 0 ? {} : { 'backup.interval.ms': String(INTERVALS_MS[index]) },
    })),
    properties: {
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.url': store,
      'backup.key': BACKUP_KEY,
      'remote.log.manager.task.interval.ms': '500',
      'log.retention.check.interval.ms': '1000',
      'broker.session.timeout.ms': '18000',
    },
  });
  await cluster.start();
  // The next backup of broker 1 is its last one, and the first one of its partitions.
  await expect.poll(() => manifestsIn(store).map(({ brokerId }) => brokerId)).toContain(1);
  const client = site.connect(cluster.bootstrap);
  const tiered = {
    'remote.storage.enable': 'true',
    'segment.bytes': '1048576',
    // So each backup finds markers of the last seconds in remote segments.
    'segment.ms': '700',
    'local.retention.bytes': '1',
  };
  await createTopics(client, [
    { name: 'input', partitions: WORKERS },
    { name: 'tiered', partitions: OUTPUTS['tiered'], configs: new Map(Object.entries(tiered)) },
    {
      name: 'compacted',
      partitions: OUTPUTS['compacted'],
      configs: new Map([['cleanup.policy', 'compact']]),
    },
    { name: 'wide', partitions: OUTPUTS['wide'] },
  ]);
  const inputs = Array.from({ length: WORKERS * INPUT_RECORDS }, (_, index) => index % WORKERS);
  await new RecordProducer(client, 'input').send(
    inputs.map(partition => ({ partition, key: null, value: null, timestamp: Date.now() })),
  );
  await readCommitted(client, 'wide');
  // kafkajs gives up if it reaches the group's coordinator before the new offsets topic does.
  await committedOffsets(client, 'workers');

  const kafka = new Kafka({
    brokers: cluster.bootstrap.split(','),
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 20, maxRetryTime: 300, retries: 30 },
  });
  const workers = await Promise.all([
    ...Array.from({ length: WORKERS }, (_, worker) => kafkajsWorker(kafka, worker)),
    versionTwoWorker(client, WORKERS),
  ]);
  let isDown = false;
  const committedAt = workers.map((): number[] => []);
  const load = workers.map(async (work, worker) => {
    try {
      for (let number = 0; !isDown; number++) {
        if (number % 7 === 3) await work(number, false);
        await work(number, true);
        committedAt[worker]!.push(Date.now());
        await sleep(20);
      }
    } catch (error) {
      if (!isDown) throw error;
    }
  });
  const running = async (): Promise<void> => {
    await expect.poll(() => committedAt.every(({ length }) => length > 20)).toBe(true);
    await sleep(5_000);
    await awaitBackup(store, [1]);
    await sleep(12_000);
  };
  await Promise.race([running(), ...load]);
  isDown = true;
  const lostAtMs = Date.now();
  await cluster.dispose();
  for (const { process } of cluster.nodes) rmSync(process.dataDirectory, { recursive: true });
  // Clients that still retry would reach the restored cluster.
  await Promise.all(load);
  const storeBefore = contentOf(store);

  const startedMs = performance.now();
  const files = cluster.nodes.map(({ process }) => process.configFile);
  const command = (...words: string[]) =>
    runCommand(process.execPath, [join(projectRoot, 'bin/odradek.mjs'), 'cluster', ...words]);
  const report = JSON.parse((await command('restore', ...files, '--json')).stdout);
  const restoredMs = performance.now() - startedMs;
  await cluster.start();
  const restored = site.connect(cluster.bootstrap);
  const partitions = (await listPartitions(restored)).filter(({ topic }) => !topic.startsWith('__'));
  expect(partitions).toHaveLength(1_000);
  await positionsAt(restored, partitions, LATEST);
  const servingMs = performance.now() - startedMs;
  expect(report).toMatchObject({
    undoesCommits: true,
    notCovered: [],
    stale: [],
    gaps: [],
    doubtfulTransactions: [],
    damaged: [],
  });

  const counts: number[] = [];
  for (const topic of Object.keys(OUTPUTS)) {
    const keys = (await readCommitted(restored, topic)).map(({ key }) => String(key).split(' ').map(Number));
    workers.forEach((_, worker) => {
      const numbers = keys
        .flatMap(([owner, number]) => (owner === worker ? [number!] : []))
        .sort((a, b) => a - b);
      counts[worker] ??= numbers.length;
      expect(numbers, `worker ${worker} in ${topic}`).toEqual(
        Array.from({ length: counts[worker] }, (_, index) => index),
      );
    });
  }
  expect(Math.min(...counts)).toBeGreaterThan(20);
  const lostMs = Math.max(
    ...counts.map((count, worker) => lostAtMs - (committedAt[worker]![count] ?? lostAtMs)),
  );
  expect(lostMs).toBeLessThan(120_000);
  const offsets = await committedOffsets(restored, 'workers');
  expect(counts.slice(0, WORKERS).map((_, worker) => offsets.get(`input-${worker}`)!.offset)).toEqual(
    counts.slice(0, WORKERS),
  );

  const consumer = kafka.consumer({ groupId: 'workers' });
  const firstOffsets: number[] = [];
  await consumer.subscribe({ topic: 'input' });
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch }) => {
      firstOffsets[batch.partition] ??= Number(batch.messages[0]!.offset);
    },
  });
  await expect.poll(() => firstOffsets).toEqual(counts.slice(0, WORKERS));
  await consumer.disconnect();
  await (await kafkajsWorker(kafka, 0))(counts[0]!, true);
  await expect
    .poll(async () => (await committedOffsets(restored, 'workers')).get('input-0')!.offset)
    .toBe(counts[0]! + 1);

  expect(contentOf(store)).toEqual(storeBefore);
  await command('take-over', files[0]!, '-b', cluster.bootstrap);
  await awaitBackup(store, [2]);
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
  process.stdout.write(
    `1,000 partitions served again after ${seconds(servingMs)} (target 60 s), of which the restore took ` +
      `${seconds(restoredMs)}; ${seconds(lostMs)} of transactions were lost, and ${counts.join(' + ')} kept\n`,
  );
});

test('a node comes back from a bucket', async () => {
  const bucket = new RestoreSite();
  const server = await S3Server.start('rclone', bucket.root);
  try {
    const settings = { ...server.properties, 'backup.key': BACKUP_KEY };
    const lines = Object.entries(settings).map(entry => entry.join('='));
    const address = await bucket.configure(['server.properties'], 'disk', lines);
    bucket.format('server.properties');
    await bucket.start('server.properties');
    const client = bucket.connect(address);
    const tiered = new Map([
      ['remote.storage.enable', 'true'],
      ['segment.bytes', '1048576'],
    ]);
    await createTopics(client, [{ name: 'tiered', configs: tiered }, { name: 'plain' }]);
    const records = Array.from({ length: 1_500 }, (_, index) => ({
      key: Buffer.from(`${index}`),
      value: PAYLOAD,
      timestamp: Date.now(),
    }));
    for (const topic of ['tiered', 'plain']) await new RecordProducer(client, topic).send(records);
    const rehearse = async () =>
      JSON.parse(
        (await bucket.run(`odradek cluster restore server.properties --rehearse --json -b ${address}`))
          .stdout || '{}',
      );
    const isTiered = expect.toSatisfy((count: number) => count > 5);
    await expect
      .poll(rehearse, { interval: 500 })
      .toMatchObject({ isGood: true, remoteSegments: isTiered, live: { offsetsBehind: 0 } });
    await bucket.stop();
    rmSync(join(bucket.root, 'disk'), { recursive: true });

    expect(await bucket.run('odradek cluster restore server.properties')).toMatchObject({ exitCode: 0 });
    await bucket.start('server.properties');
    for (const topic of ['tiered', 'plain']) {
      const read = await readCommitted(bucket.connect(address), topic);
      expect(read.map(({ key }) => String(key))).toEqual(records.map(({ key }) => String(key)));
    }
  } finally {
    await bucket.stop();
    await server.dispose();
    await bucket.close();
  }
});
