import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { launchOf, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { createTopic, endOffset } from '../../support/processes/cluster-process-admin.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { startCommand } from '../../support/processes/run-command.ts';

const DURATION_MS = Number(process.env['MINUTES'] ?? 1) * 60_000;
const LOOK_EVERY_MS = 20_000;
const TOPIC = 'load';
/** The defaults of the timeouts, and a retention that keeps the disk from filling. */
const PROPERTIES = {
  'broker.heartbeat.interval.ms': '2000',
  'broker.session.timeout.ms': '9000',
  'log.segment.bytes': `${32 * 1024 * 1024}`,
  'log.retention.bytes': `${64 * 1024 * 1024}`,
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '1000',
};

test('full load on busy cores moves no leader', { timeout: DURATION_MS + 200_000 }, async () => {
  const folder = temporaryFolder('healthy-load');
  const nodes = combinedNodes(await launchOf(targetName()));
  const cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes, properties: PROPERTIES });
  onTestFinished(() => cluster.dispose().then(folder.remove));
  await cluster.start();
  await createTopic(cluster, { name: TOPIC, partitions: 6 });
  await cluster.waitUntilHealthy([TOPIC]);
  const leaders = async () =>
    (await cluster.metadata([TOPIC])).topics[0]!.partitions.map(
      ({ partitionIndex, leaderId, leaderEpoch }) => `${partitionIndex}: ${leaderId} in epoch ${leaderEpoch}`,
    ).sort();
  const before = await leaders();

  const produce = `--topic ${TOPIC} --num-records 2000000000 --record-size 1000 --throughput -1 --bootstrap-server ${cluster.bootstrap}`;
  const producer = [join(projectRoot, 'bin/kafka-producer-perf-test.sh'), ...produce.split(' ')];
  const spinner = [
    process.execPath,
    '-e',
    `for (const end = Date.now() + ${DURATION_MS}; Date.now() < end; );`,
  ];
  for (const [file, ...args] of [producer, spinner, spinner]) {
    const { child, result } = startCommand(file!, args, { timeoutMs: DURATION_MS + 100_000 });
    // The growth of the log shows that the producer works.
    result.catch(() => {});
    onTestFinished(() => void child.kill('SIGKILL'));
  }
  let written = 0;
  for (const endMs = performance.now() + DURATION_MS; performance.now() < endMs;) {
    await sleep(LOOK_EVERY_MS);
    const end = await endOffset(cluster, TOPIC, 0, 'read_uncommitted');
    expect(end).toBeGreaterThan(written);
    written = end;
    expect(await leaders(), cluster.logTails()).toEqual(before);
  }
  process.stdout.write(
    `about ${Math.round((6 * written) / DURATION_MS)} MB/s for ${DURATION_MS / 60_000} min\n`,
  );
});
