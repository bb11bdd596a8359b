import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import { projectRoot } from '../support/checkout/project.ts';
import { createTopic, reassign, waitForReassignment } from '../support/processes/cluster-process-admin.ts';
import { runCommand } from '../support/processes/run-command.ts';
import { until } from '../support/runner/until.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { setTopicConfig, waitForLeaders } from '../support/wire/serving-topics.ts';
import type { Scale } from './bench-case.ts';
import { Load, produceRequests } from './load.ts';
import { UNCOMPRESSED, WINDOW } from './produce-cases.ts';
import { BACKUP_INTERVAL_MS, STORE, type WarmBrokers } from './warm-brokers.ts';

/** Large transfers that compete with the live traffic for a cloud volume. */

const PATIENCE_MS = 300_000;
const BACKLOG_BYTES = 1.5e9;
const BACKLOG_PARTITIONS = [0, 1, 2, 3];
const KEYED = { valueBytes: 10_000, recordsPerBatch: 10, segments: 10 };

interface Contents {
  readonly bytes: number;
  /** Each partition gets them in turn. */
  readonly batches: readonly Buffer[];
  readonly configs?: Readonly<Record<string, string>>;
}

/** A topic of four partitions whose only replicas are on the broker `id`. */
async function topicOn(
  brokers: WarmBrokers,
  id: number,
  { bytes, batches, configs }: Contents,
): Promise<string> {
  const name = brokers.newTopicName();
  const partitions = BACKLOG_PARTITIONS.length;
  const assignments = BACKLOG_PARTITIONS.map(() => [id]);
  await createTopic(brokers.cluster, {
    name,
    partitions,
    assignments,
    configs: { 'min.insync.replicas': '1', ...configs },
  });
  await waitForLeaders(brokers.port, [name], partitions);
  const { port } = brokers.nodes[id - 1]!;
  const senders = BACKLOG_PARTITIONS.map(at => ({ port, requests: produceRequests(name, [at], batches) }));
  const load = Load.produce(senders, WINDOW);
  await load.run(600, bytes);
  await load.stop();
  await writeBack(brokers.volumes[id - 1]!.mountPoint);
  return name;
}

async function backlogOn(brokers: WarmBrokers, id: number, scale: Scale): Promise<string> {
  return topicOn(brokers, id, { bytes: BACKLOG_BYTES * scale.share, batches: await UNCOMPRESSED.batches() });
}

function bytesIn(folders: readonly string[]): number {
  const paths = folders.flatMap(folder => readdirSync(folder).map(name => join(folder, name)));
  return paths.filter(path => path.endsWith('.log')).reduce((sum, path) => sum + statSync(path).size, 0);
}

/** The work of one round beside the live traffic. */
export interface Backlog {
  before(): Promise<void>;
  /** Resolves with the number of bytes that it has moved. */
  move(): Promise<number>;
}

export async function replay(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const topic = await backlogOn(brokers, 1, scale);
  const readers = BACKLOG_PARTITIONS.map(at => ({ port: brokers.port, topic, partitions: [at] }));
  return {
    before: () => brokers.volumes[0]!.forget(brokers.partitionFolders(topic)),
    async move() {
      const load = Load.fetch(readers, 'end');
      return (await load.run(PATIENCE_MS / 1_000).finally(() => load.stop())).bytes;
    },
  };
}

export async function newReplica(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const topic = await backlogOn(brokers, 2, scale);
  const bytes = bytesIn(brokers.partitionFolders(topic));
  const moveTo = async (...ids: number[]): Promise<void> => {
    const replicas = new Map(BACKLOG_PARTITIONS.map(partition => [partition, ids]));
    await reassign(brokers.cluster, topic, replicas);
    await waitForReassignment(brokers.cluster, topic, replicas, PATIENCE_MS);
  };
  return {
    async before() {
      await moveTo(2);
      const isRemoved = () => brokers.partitionFolders(topic).length === BACKLOG_PARTITIONS.length;
      await until('the removal of the copies', isRemoved, { timeout: PATIENCE_MS });
      await writeBack(brokers.volumes[0]!.mountPoint);
    },
    // The copy counts when it is on the volume, and not when it has reached the page cache.
    async move() {
      await moveTo(2, 1);
      await writeBack(brokers.volumes[0]!.mountPoint);
      return bytes;
    },
  };
}

/** Batches of `bytes` in all. The last record of each repeats a key, so the cleaner rewrites every segment. */
function keyedBatches(bytes: number): Buffer[] {
  const { valueBytes, recordsPerBatch } = KEYED;
  const value = Buffer.alloc(valueBytes, 'x');
  return Array.from({ length: Math.ceil(bytes / valueBytes / recordsPerBatch) }, (_, number) => {
    const builder = new RecordBatchBuilder();
    for (let at = 0; at < recordsPerBatch; at++)
      builder.append({
        timestamp: Date.now(),
        key: Buffer.from(`${number}-${at % (recordsPerBatch - 1)}`),
        value,
      });
    return builder.build();
  });
}

/** The cleaner reads the topic, and writes most of it again. */
export async function cleaning(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const bytes = (BACKLOG_BYTES * scale.share) / 2;
  const partitionBytes = bytes / BACKLOG_PARTITIONS.length;
  const configs = { 'segment.bytes': `${Math.max(2 ** 20, Math.round(partitionBytes / KEYED.segments))}` };
  const contents = { bytes, batches: keyedBatches(partitionBytes), configs };
  const checkpoint = join(brokers.nodes[0]!.dataDirectory, 'cleaner-offset-checkpoint');
  let topic: string | undefined;
  return {
    async before() {
      if (topic !== undefined) await brokers.deleteTopics([topic]);
      topic = await topicOn(brokers, 1, contents);
      await brokers.volumes[0]!.forget(brokers.partitionFolders(topic));
    },
    async move() {
      const folders = brokers.partitionFolders(topic!);
      const readBytes = bytesIn(folders);
      await setTopicConfig(brokers.port, topic!, 'cleanup.policy', 'compact');
      const isCleaned = (partition: number) =>
        existsSync(checkpoint) && readFileSync(checkpoint, 'utf8').includes(`\n${topic} ${partition} `);
      await until('the cleaning', () => BACKLOG_PARTITIONS.every(isCleaned), { timeout: PATIENCE_MS });
      return readBytes + bytesIn(folders);
    },
  };
}

/** The restored partitions are spread over all brokers. */
export async function restore(brokers: WarmBrokers, scale: Scale): Promise<Backlog> {
  const topic = await backlogOn(brokers, 1, scale);
  const bytes = bytesIn(brokers.partitionFolders(topic));
  const { configFile, bootstrap } = brokers.nodes[0]!;
  const storedBytes = async () =>
    Number.parseInt(
      (await runCommand('du', ['-sb', join(brokers.folder.path, STORE)], { allowedExitCodes: [0, 1] }))
        .stdout,
      10,
    );
  await until('the upload', async () => (await storedBytes()) >= bytes, {
    timeout: PATIENCE_MS,
    interval: 500,
  });
  await sleep(2 * BACKUP_INTERVAL_MS);
  let copy: string | undefined;
  return {
    async before() {
      if (copy !== undefined) await brokers.deleteTopics([copy]);
    },
    async move() {
      copy = brokers.newTopicName();
      const args = ['topic', 'restore', topic, configFile, '--as', copy, '-b', bootstrap];
      await runCommand(join(projectRoot, 'bin/odradek.mjs'), args, { timeoutMs: PATIENCE_MS });
      const restored = bytesIn(brokers.partitionFolders(copy));
      if (restored < bytes) throw new Error(`${restored} of ${bytes} bytes were restored`);
      return restored;
    },
  };
}
