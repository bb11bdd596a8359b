import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LIST_OFFSETS } from '../../../src/common/protocol/messages/02-list-offsets.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { makeOld } from '../../support/old-cluster/old-broker.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { TURN_MAX_MS } from '../../support/loop-probe/turn-bound.ts';
import { sendOnce } from '../../support/wire/wire-client.ts';
import { LoopWatch } from './loop-watch.ts';

/* Background jobs on segments with long indexes keep the turns of the event loop short, and their memory small. */

const MIB = 2 ** 20;
const EARLIEST_LOCAL = -4;
const PATIENCE = { timeout: 120_000, interval: 200 };
const ONE_SEGMENT = { partitions: 1, closedSegments: 1, activeBytes: 10_000 };

let store: ReturnType<typeof temporaryFolder>;
let watch: LoopWatch;

beforeAll(async () => {
  store = temporaryFolder('jobs-store');
  const properties = {
    'log.cleaner.backoff.ms': '200',
    'healing.scrub.enable': 'false',
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.url': store.path,
    'remote.log.manager.task.interval.ms': '500',
    'remote.log.index.file.cache.total.size.bytes': '100000',
  };
  watch = await LoopWatch.start('background-jobs', { properties }, { collectsGarbage: false });
});

afterAll(async () => {
  await watch?.dispose();
  store?.remove();
});

async function configure(topic: string, ...settings: string[]): Promise<void> {
  const words = ['config', 'set', 'topic', topic, ...settings, '-b', watch.broker.bootstrap];
  const { exitCode, stderr } = await runTool(words);
  expect(exitCode, stderr).toBe(0);
}

async function offsetAt(name: string, timestamp: number) {
  const { topics } = await sendOnce(watch.broker.port, LIST_OFFSETS, 8, {
    replicaId: -1,
    topics: [{ name, partitions: [{ partitionIndex: 0, timestamp }] }],
  });
  return topics[0]!.partitions[0]!.offset;
}

function bytesRead(): number {
  return Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${watch.broker.pid}/io`, 'utf8'))![1]);
}

test('a segment goes to the tier, and look-ups there read pages of indexes that exceed their cache', async () => {
  const old = await makeOld(watch.broker, { ...ONE_SEGMENT, topic: 'tiered', segmentBytes: 256 * MIB });
  const findsByTime = async (offset: number) =>
    expect(await offsetAt('tiered', old.timestampOf(offset))).toBe(offset);
  const { longestTurnMs } = await watch.measure(async () => {
    await configure('tiered', 'remote.storage.enable=true', 'local.retention.bytes=1');
    await expect.poll(() => offsetAt('tiered', EARLIEST_LOCAL), PATIENCE).toBeGreaterThan(old.firstOffset);
    await findsByTime(old.firstOffset + 100);
  });
  expect(longestTurnMs).toBeLessThan(TURN_MAX_MS);
  const before = bytesRead();
  for (let step = 1; step <= 20; step++) await findsByTime(old.firstOffset + 3_000 * step);
  // The two indexes have 1.2 MiB.
  expect((bytesRead() - before) / 20).toBeLessThan(MIB / 4);
});

test('a segment with 300,000 aborted transactions is compacted', async () => {
  const shape = { topic: 'aborts', segmentBytes: 48 * MIB, batchBytes: 80, abortsPerSegment: 300_000 };
  await makeOld(watch.broker, { ...ONE_SEGMENT, ...shape });
  const { longestTurnMs, peakGrowthMiB } = await watch.measure(async () => {
    await configure('aborts', 'cleanup.policy=compact');
    await expect.poll(() => watch.broker.logTail(), PATIENCE).toContain('a log was compacted');
  });
  expect(longestTurnMs).toBeLessThan(TURN_MAX_MS);
  expect(peakGrowthMiB).toBeLessThan(300);
});
