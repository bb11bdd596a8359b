import { readdirSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { installSystemPackages } from '../../support/clients/client-tools.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic, reassign, waitForReassignment } from '../../support/processes/cluster-process-admin.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runCommand, startCommand } from '../../support/processes/run-command.ts';
import { CloudVolume, type FileSystem } from '../../support/volume/cloud-volume.ts';
import { waitForLeaders } from '../../support/wire/serving-topics.ts';
import { until } from '../../support/runner/until.ts';
import { setConfig } from '../../support/wire/set-config.ts';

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
const LINE = `${'x'.repeat(RECORD_BYTES)}\n`;
const PRODUCE_OLD = ['-P', '-t', 'old', '-X', 'sticky.partitioning.linger.ms=0'];
const WIDE = { partitions: 200, records: 4_000 };
/** With this latency, operations that are asked for together meet in the queue even on a busy machine. */
const SLOW_LIMITS = { ...LIMITS, latencyMs: 10 };

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0);

/** Broker 1 is on the volumes. Broker 2 is the controller, so that the metadata log's fsyncs are elsewhere. */
async function clusterOn(fileSystem: FileSystem, volumeCount = 1) {
  await installSystemPackages('kcat');
  const folder = temporaryFolder('volumes');
  onTestFinished(folder.remove);
  const volumes: CloudVolume[] = [];
  while (volumes.length < volumeCount) {
    const volume = await CloudVolume.create(join(folder.path, `volume-${volumes.length}`), fileSystem);
    onTestFinished(() => volume.remove());
    volumes.push(volume);
  }
  const logDirs = volumes.map(({ mountPoint }) => join(mountPoint, 'data'));
  const launch = odradek();
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    baseProperties: {},
    nodes: [
      {
        id: 1,
        roles: ['broker'],
        launch,
        dataDirectory: logDirs[0]!,
        properties: { 'log.dirs': logDirs.join(), 'log.cleaner.backoff.ms': '200' },
      },
      { id: 2, roles: ['broker', 'controller'], launch },
    ],
  });
  onTestFinished(async () => void (await Promise.all(cluster.nodes.map(node => node.process.kill()))));
  await cluster.start();
  const kcat = (args: string[], input = '') =>
    runCommand('kcat', ['-b', cluster.bootstrap, ...args], { input });
  const moveTo = async (...ids: number[]): Promise<void> => {
    const replicas = new Map(PARTITIONS.map(partition => [partition, ids]));
    await reassign(cluster, 'old', replicas);
    await waitForReassignment(cluster, 'old', replicas, 120_000);
  };
  const fillOld = async (): Promise<void> => {
    await createTopic(cluster, { name: 'old', partitions: 4, assignments: PARTITIONS.map(() => [2]) });
    await kcat(PRODUCE_OLD, LINE.repeat(RECORDS));
  };
  const fillWide = async (): Promise<void> => {
    const { partitions, records } = WIDE;
    await createTopic(cluster, { name: 'wide', partitions, assignments: Array(partitions).fill([1]) });
    const lines = Array.from({ length: records }, (_, key) => `${key}:value\n`).join('');
    await kcat(['-P', '-t', 'wide', '-K:'], lines);
  };
  const countRecords = async (topic: string, ...args: string[]): Promise<number> =>
    (await kcat(['-C', '-t', topic, ...args, '-o', 'beginning', '-e', '-q', '-f', '.'])).stdout.length;
  return { cluster, volumes, kcat, broker: cluster.node(1).process, moveTo, fillOld, fillWide, countRecords };
}

describe.for(['ext4', 'xfs'] as const)('on %s', { timeout: 300_000 }, fileSystem => {
  test('a new replica and a replay of it keep the queue of the volume short', async () => {
    const { volumes, broker, moveTo, fillOld, countRecords } = await clusterOn(fileSystem);
    const volume = volumes[0]!;
    await fillOld();

    await volume.limit(LIMITS);
    await moveTo(1);
    const copy = await volume.limit(LIMITS);
    expect(copy.writtenBytes).toBeGreaterThan(BYTES - UNWRITTEN_BYTES_MAX);
    expect(copy.peakBytes).toBeLessThan(QUEUE_BYTES_MAX);

    await volume.forget(PARTITIONS.map(partition => join(broker.dataDirectory, `old-${partition}`)));
    await volume.limit(LIMITS);
    const counts = await Promise.all(PARTITIONS.map(partition => countRecords('old', '-p', `${partition}`)));
    expect(sum(counts)).toBe(RECORDS);
    const replay = await volume.limit(undefined);
    expect(replay.readBytes).toBeGreaterThan(BYTES);
    expect(replay.peakBytes).toBeLessThan(QUEUE_BYTES_MAX);
  });

  test("a new replica catches up with a producer that writes at half the volume's rate", async () => {
    const { cluster, volumes, moveTo, fillOld, countRecords } = await clusterOn(fileSystem);
    await fillOld();
    await volumes[0]!.limit(LIMITS);
    const args = ['-b', cluster.bootstrap, ...PRODUCE_OLD, '-X', 'enable.idempotence=true'];
    const producer = startCommand('kcat', args, { keepInputOpen: true, timeoutMs: 240_000 });
    const input = producer.child.stdin!;
    const recordsPerTick = LIMITS.bytesPerSecond / 2 / RECORD_BYTES / 10;
    let liveRecords = 0;
    const ticks = setInterval(() => {
      if (input.writableNeedDrain) return;
      input.write(LINE.repeat(recordsPerTick));
      liveRecords += recordsPerTick;
    }, 100);
    try {
      await moveTo(1);
    } finally {
      clearInterval(ticks);
      input.end();
      await producer.result;
    }
    await volumes[0]!.limit(undefined);
    expect(liveRecords).toBeGreaterThan(0);
    expect(await countRecords('old')).toBe(RECORDS + liveRecords);
  });

  test('the cleaner keeps the queue of the volume short', async () => {
    const { cluster, volumes, kcat, broker, countRecords } = await clusterOn(fileSystem);
    const volume = volumes[0]!;
    const configs = { 'segment.bytes': `${BYTES / 2}` };
    await createTopic(cluster, { name: 'keys', partitions: 1, assignments: [[1]], configs });
    const lines = Array.from({ length: RECORDS + 100 }, (_, key) => `${key === 1 ? 0 : key}:${LINE}`);
    await kcat(['-P', '-t', 'keys', '-K:'], lines.join(''));
    const folder = join(broker.dataDirectory, 'keys-0');
    await volume.forget([folder]);

    await volume.limit(LIMITS);
    await setConfig(cluster, 'TOPIC', 'keys', 'cleanup.policy', 'compact');
    const isSwapped = () =>
      readdirSync(folder).filter(name => /^\d+\.log.*\.deleted$/.test(name)).length >= 2;
    await until('both closed segments to be replaced', isSwapped, { timeout: 120_000 });
    const cleaning = await volume.limit(undefined);
    expect(cleaning.readBytes).toBeGreaterThan(0.9 * BYTES);
    expect(cleaning.writtenBytes).toBeGreaterThan(0.9 * BYTES);
    expect(cleaning.peakBytes).toBeLessThan(QUEUE_BYTES_MAX);
    expect(await countRecords('keys')).toBe(lines.length - 1);
  });

  test('a batch that another program has changed since its last fetch is not sent', async () => {
    const { cluster, kcat, broker, countRecords } = await clusterOn(fileSystem);
    await createTopic(cluster, { name: 'old', partitions: 1, assignments: [[1]] });
    await kcat(PRODUCE_OLD, LINE.repeat(RECORDS / 10));
    expect(await countRecords('old')).toBe(RECORDS / 10);
    await using segment = await open(join(broker.dataDirectory, 'old-0', `${'0'.repeat(20)}.log`), 'r+');
    await segment.write('changed', 3 * MB);
    await expect(countRecords('old', '-X', 'check.crcs=true')).rejects.toThrow('Broker: Invalid message');
  });

  test('a start with cold caches has several operations in the queue, and finds all records', async () => {
    const { volumes, broker, fillWide, countRecords } = await clusterOn(fileSystem);
    const volume = volumes[0]!;
    await fillWide();
    await broker.stop();
    await volume.remount();
    await volume.limit(SLOW_LIMITS);
    await broker.start();
    await waitForLeaders(broker.port, ['wide'], WIDE.partitions);
    const start = await volume.limit(undefined);
    expect(start.meanOperations).toBeGreaterThan(3);
    expect(await countRecords('wide')).toBe(WIDE.records);
  });
});

test('two volumes work at the same time at a start', { timeout: 300_000 }, async () => {
  const { volumes, broker, fillWide, countRecords } = await clusterOn('ext4', 2);
  await fillWide();
  await broker.stop();
  for (const volume of volumes) await volume.remount();
  // At this rate the volumes decide the order of the work, and not the event loop.
  const limits = { ...SLOW_LIMITS, operationsPerSecond: 200 };
  const operationsSinceLastLook = () =>
    Promise.all(volumes.map(async volume => (await volume.limit(limits)).operations));
  await operationsSinceLastLook();
  const started = broker.start().then(() => waitForLeaders(broker.port, ['wide'], WIDE.partitions));
  const looks: number[][] = [];
  while (!(await Promise.race([started.then(() => true), sleep(100, false)])))
    looks.push(await operationsSinceLastLook());
  const inPairs = sum(looks.map(operations => 2 * Math.min(...operations)));
  expect(inPairs).toBeGreaterThan(sum(looks.flat()) / 2);
  for (const volume of volumes) await volume.limit(undefined);
  expect(await countRecords('wide')).toBe(WIDE.records);
});
