import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import {
  batchesOf,
  LAST_OFFSET_DELTA_POSITION,
  type RecordBatch,
} from '../../../src/common/record/record-batch.ts';
import { startKafkaTool } from '../../support/apache-kafka/apache-kafka.ts';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { MAIN_CLASSES } from './tool-classes.ts';
import { produceBatches } from '../../support/kafka-tools/tool-side.ts';

/*
 * `kafka-replica-verification.sh` beside that of Apache Kafka 4.4. Broker 1 is ours, and broker 2 is Apache Kafka's. In
 * two topics, broker 2 has a first batch of ten records that differs from broker 1's.
 */

const TOPICS = ['equal', 'other-bytes', 'other-offsets', 'long'];
const PATIENCE_MS = 120_000;
const SCRIPT = join(projectRoot, 'bin/kafka-replica-verification.sh');

const folder = temporaryFolder('replica-verification');
let cluster: ClusterProcess;

function changeFirstBatch(topic: string, change: (batch: RecordBatch) => void): void {
  const path = join(cluster.node(2).process.dataDirectory, `${topic}-0`, `${'0'.repeat(20)}.log`);
  const bytes = readFileSync(path);
  const [first] = batchesOf(bytes);
  change(first!);
  first!.updateCrc();
  writeFileSync(path, bytes);
}

beforeAll(async () => {
  cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch: await launchOf('odradek') },
      { id: 2, roles: ['broker'], launch: await launchOf('apache-kafka-4.4.0') },
    ],
    properties: { 'log.retention.ms': '-1' },
  });
  await cluster.start();
  for (const name of TOPICS) await createTopic(cluster, { name, partitions: 1, assignments: [[1, 2]] });
  await cluster.waitUntilHealthy(TOPICS);
  await createTopic(cluster, { name: 'alone', partitions: 1, assignments: [[2]] });
  for (const name of TOPICS) await produceBatches(cluster, name, 0, name === 'long' ? 1_000 : 3, 10);
  await cluster.node(2).process.stop();
  changeFirstBatch('other-bytes', ({ buffer, end }) => buffer.write('y', end - 2));
  changeFirstBatch('other-offsets', ({ buffer }) => buffer.writeInt32BE(8, LAST_OFFSET_DELTA_POSITION));
  await cluster.node(2).process.start();
  await cluster.waitUntilHealthy(TOPICS);
});

afterAll(async () => {
  await cluster?.dispose();
  folder.remove();
});

/** Starts both tools. The lines of each are kept without their times and without repetitions. */
async function startBoth(topics: string): Promise<{ lines: Set<string>; command: RunningCommand }[]> {
  const args = ['--broker-list', cluster.bootstrap, '--topics-include', topics, '--time', '-2'];
  args.push('--report-interval-ms', '100', '--max-wait-ms', '100');
  const started = [];
  for (const isOurs of [true, false]) {
    const lines = new Set<string>();
    const onLine = (line: string) =>
      lines.add(line.replace(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}: /, 'TIME: '));
    const options = { onLine, allowedExitCodes: [1], timeoutMs: 2 * PATIENCE_MS };
    const command = isOurs
      ? startCommand(SCRIPT, args, options)
      : await startKafkaTool(MAIN_CLASSES['kafka-replica-verification']!, args, options);
    command.result.catch(() => {});
    onTestFinished(() => void command.child.kill('SIGKILL'));
    started.push({ lines, command });
  }
  return started;
}

test('both report the same checksums that differ, and go on to the end', async () => {
  const both = await startBoth('equal,other-bytes');
  const isAtEnd = (line: string) =>
    /^TIME: max lag is 0 for partition \S+ at offset 30 among 2 partitions$/.test(line);
  for (const { lines } of both)
    await expect.poll(() => [...lines].some(isAtEnd), { timeout: PATIENCE_MS }).toBe(true);
  const [ours, theirs] = both.map(({ lines }) => [...lines].filter(line => !line.includes('max lag')).sort());
  expect(ours).toEqual(theirs);
  expect(ours).toEqual([
    expect.stringMatching(/^TIME: partition other-bytes-0 has unmatched checksum at offset 9; replica 1's/),
    'TIME: verification process is started',
  ]);
  both[0]!.command.child.kill('SIGINT');
  expect(await both[0]!.command.result).toMatchObject({ exitCode: 1, stderr: '' });
});

test('both report offsets that differ, and ours ends', async () => {
  const both = await startBoth('other-offsets');
  const line = "TIME: partition other-offsets-0: replica 1's offset 9 doesn't match replica 2's offset 8";
  for (const { lines } of both) await expect.poll(() => [...lines], { timeout: PATIENCE_MS }).toContain(line);
  expect((await both[0]!.command.result).exitCode).toBe(1);
});

test.each([
  ['at the end', 'max lag is 0', 0, /^$/],
  ['too early', 'process is started', 1, /stopped too early: records of 1 of 1 partitions, such as long-0/],
])('ours is stopped %s', async (_, lastLine, exitCode, warning) => {
  const args = ['--broker-list', cluster.bootstrap, '--topics-include', 'long', '--time', '-2'];
  const { child, result } = startCommand(
    SCRIPT,
    [...args, '--fetch-size', '1', '--report-interval-ms', '1'],
    {
      onLine: line => line.includes(lastLine) && !child.killed && child.kill('SIGINT'),
      allowedExitCodes: [1],
    },
  );
  expect(await result).toMatchObject({ exitCode, stderr: expect.stringMatching(warning) });
});

test('ours reports no lag of a partition whose replicas have all stopped answering', async () => {
  const args = ['--broker-list', cluster.node(1).process.bootstrap, '--topics-include', 'alone'];
  const lines: string[] = [];
  const { child, result } = startCommand(SCRIPT, [...args, '--report-interval-ms', '1'], {
    onLine: line => lines.push(line),
    allowedExitCodes: [1],
  });
  const patience = { timeout: PATIENCE_MS };
  await expect.poll(() => lines.at(-1), patience).toContain('max lag is 0 for partition alone-0');
  await cluster.node(2).process.kill();
  await expect.poll(() => lines.at(-1), patience).toContain('max lag is unknown for partition alone-0');
  child.kill('SIGINT');
  await result;
});

test('ours says that it cannot compare a partition while a replica is away', async () => {
  const args = [
    '--broker-list',
    cluster.node(1).process.bootstrap,
    '--topics-include',
    'equal',
    '--time',
    '-2',
  ];
  const { child, result } = startCommand(SCRIPT, [...args, '--report-interval-ms', '1'], {
    onLine: line => line.includes('max lag') && !child.killed && child.kill('SIGINT'),
    allowedExitCodes: [1],
  });
  const { stdout, stderr, exitCode } = await result;
  expect(exitCode).toBe(1);
  expect(stdout).toContain('max lag is 30 for partition equal-0 at offset 0');
  expect(stderr).toContain('partition equal-0 is not compared while replica 2 cannot be read');
});
