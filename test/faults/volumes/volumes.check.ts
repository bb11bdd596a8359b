import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/broker-target.ts';
import { installSystemPackages } from '../../support/client-tools.ts';
import { ClusterProcess } from '../../support/cluster-process.ts';
import { createTopic, reassign, waitForReassignment } from '../../support/cluster-process-admin.ts';
import { odradek } from '../../support/odradek-process.ts';
import { runCommand } from '../../support/run-command.ts';
import { CloudVolume, type FileSystem } from '../../support/volume/cloud-volume.ts';
import { waitForLeaders } from '../../support/wire/serving-topics.ts';

/* These checks judge the queue of a volume, which decides the latency of live traffic, and no time. */

const MB = 1e6;
const LIMITS = { latencyMs: 1, bytesPerSecond: 60 * MB, operationsPerSecond: 3_000 };
const RECORDS = 12_000;
const RECORD_BYTES = 10_000;
const BYTES = RECORDS * RECORD_BYTES;
/** The broker's own limit, and the file system's journal. */
const QUEUE_BYTES_MAX = 4 * MB;
/** Two answers of the leader. */
const UNWRITTEN_BYTES_MAX = 10 * MB;
const PARTITIONS = [0, 1, 2, 3];

/** Broker 1 is on the volume. Broker 2 is the controller, so that the metadata log's fsyncs are elsewhere. */
async function clusterOn(fileSystem: FileSystem) {
  await installSystemPackages('kcat');
  const folder = temporaryFolder('volumes');
  onTestFinished(folder.remove);
  const volume = await CloudVolume.create(join(folder.path, 'volume'), fileSystem);
  onTestFinished(() => volume.remove());
  const launch = odradek();
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    baseProperties: {},
    nodes: [
      { id: 1, roles: ['broker'], launch, dataDirectory: join(volume.mountPoint, 'data') },
      { id: 2, roles: ['broker', 'controller'], launch },
    ],
  });
  onTestFinished(async () => void (await Promise.all(cluster.nodes.map(node => node.process.kill()))));
  await cluster.start();
  const kcat = (args: string[], input = '') =>
    runCommand('kcat', ['-b', cluster.bootstrap, ...args], { input });
  return { cluster, volume, kcat, broker: cluster.node(1).process };
}

describe.for(['ext4', 'xfs'] as const)('on %s', { timeout: 300_000 }, fileSystem => {
  test('a new replica and a replay of it keep the queue of the volume short', async () => {
    const { cluster, volume, kcat, broker } = await clusterOn(fileSystem);
    const moveTo = async (...ids: number[]): Promise<void> => {
      const replicas = new Map(PARTITIONS.map(partition => [partition, ids]));
      await reassign(cluster, 'old', replicas);
      await waitForReassignment(cluster, 'old', replicas, 120_000);
    };
    await createTopic(cluster, { name: 'old', partitions: 4, assignments: PARTITIONS.map(() => [2]) });
    const lines = `${'x'.repeat(RECORD_BYTES)}\n`.repeat(RECORDS);
    await kcat(['-P', '-t', 'old', '-X', 'sticky.partitioning.linger.ms=0'], lines);

    await volume.limit(LIMITS);
    await moveTo(1);
    const copy = await volume.limit(LIMITS);
    expect(copy.writtenBytes).toBeGreaterThan(BYTES - UNWRITTEN_BYTES_MAX);
    expect(copy.peakBytes).toBeLessThan(QUEUE_BYTES_MAX);

    await volume.forget(PARTITIONS.map(partition => join(broker.dataDirectory, `old-${partition}`)));
    await volume.limit(LIMITS);
    const read = (partition: number) =>
      kcat(['-C', '-t', 'old', '-p', `${partition}`, '-o', 'beginning', '-e', '-q', '-f', '.']);
    const outputs = await Promise.all(PARTITIONS.map(read));
    expect(outputs.map(({ stdout }) => stdout).join('')).toHaveLength(RECORDS);
    const replay = await volume.limit(undefined);
    expect(replay.readBytes).toBeGreaterThan(BYTES);
    expect(replay.peakBytes).toBeLessThan(QUEUE_BYTES_MAX);
  });

  test('a start with cold caches has several operations in the queue, and finds all records', async () => {
    const { cluster, volume, kcat, broker } = await clusterOn(fileSystem);
    const [partitions, records] = [200, 4_000];
    await createTopic(cluster, { name: 'wide', partitions, assignments: Array(partitions).fill([1]) });
    const lines = Array.from({ length: records }, (_, key) => `${key}:value\n`).join('');
    await kcat(['-P', '-t', 'wide', '-K:'], lines);
    await broker.stop();
    await volume.remount();
    // With this latency, operations that are asked for together meet in the queue even on a busy machine.
    await volume.limit({ ...LIMITS, latencyMs: 10 });
    await broker.start();
    await waitForLeaders(broker.port, ['wide'], partitions);
    const start = await volume.limit(undefined);
    expect(start.meanOperations).toBeGreaterThan(3);
    const { stdout } = await kcat(['-C', '-t', 'wide', '-o', 'beginning', '-e', '-q', '-f', '.']);
    expect(stdout).toHaveLength(records);
  });
});
