import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { batchOf, LOG_CONFIG, openLog, TP } from './log-fixture.ts';

const MIB = 1024 * 1024;
const SOON_MS = 6_000;

/** A log of 4 MB on a disk with a reserve of 1 MiB. Retention has not been started. */
async function filledLog(freeBytes: number, own: Partial<LogConfig> = {}, timestamp = NOW_MS) {
  let config = { ...LOG_CONFIG, ...own };
  const logger = new MemoryLogger();
  const options = { configOf: () => config, minFreeBytes: () => MIB };
  const { runtime, manager, log } = await openLog(own, new ManualRuntime(), options, logger);
  for (let baseSequence = 0; baseSequence < 8; baseSequence++) {
    const producer = { producerId: 9, producerEpoch: 0, baseSequence };
    log.appendAsLeader(batchOf({ valueBytes: 500_000, timestamp, ...producer }), 0);
    await runtime.settle();
  }
  log.updateHighWatermark(log.logEndOffset);
  runtime.disk.capacityBytes = runtime.disk.usedBytes + freeBytes;
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 500) await runtime.pass(500);
  };
  const setOnTopic = (change: Partial<LogConfig>) =>
    manager.updateTopicConfig(TP.topic, { ...config, ...change });
  const setDefault = (change: Partial<LogConfig>) => {
    config = { ...config, ...change };
    manager.updateAllConfigs();
  };
  return { runtime, manager, log, logger, pass, setOnTopic, setDefault };
}

type Filled = Awaited<ReturnType<typeof filledLog>>;
const ONE_SEGMENT = { segmentBytes: 100 * MIB };
const remedies: [string, Partial<LogConfig>, (filled: Filled) => unknown][] = [
  ['a shorter retention.ms', {}, each => each.setOnTopic({ retentionMs: 1_000 })],
  ['a shorter retention.ms of one segment', ONE_SEGMENT, each => each.setOnTopic({ retentionMs: 1_000 })],
  ['a shorter retention.ms and segment.ms', {}, each => each.setOnTopic({ retentionMs: 1, segmentMs: 1 })],
  ['a lower retention.bytes', {}, each => each.setOnTopic({ retentionBytes: 1_000 })],
  ["a shorter retention in the broker's defaults", {}, each => each.setDefault({ retentionMs: 1_000 })],
  ['a higher log start', {}, ({ log }) => log.maybeIncrementLogStartOffset(6, 'test')],
  [
    'a log start at the end of one segment',
    ONE_SEGMENT,
    ({ log }) => log.maybeIncrementLogStartOffset(8, 'test'),
  ],
  ['the deletion of the topic', {}, ({ manager }) => manager.asyncDelete(TP, { isTopicDeleted: true })],
];

describe.each([
  ['short of space', MIB / 2],
  ['full', 0],
])('a log directory that is %s', (_, freeBytes) => {
  it.each(remedies)('has room within seconds of %s', async (_, config, remedy) => {
    const filled = await filledLog(freeBytes, config);
    const { manager, pass } = filled;
    manager.startCleanup();
    await pass(SOON_MS);
    expect(manager.logDirsShortOfSpace).toHaveLength(1);
    remedy(filled);
    await pass(SOON_MS);
    expect(manager.logDirsShortOfSpace).toEqual([]);
    await filled.runtime.pass(LOG_CONFIG.fileDeleteDelayMs);
    expect(manager.hasOfflineLogDirs).toBe(false);
  });
});

describe('making room', () => {
  it('deletes no records before the broker has current metadata', async () => {
    const { manager, log, pass } = await filledLog(MIB / 2, { retentionMs: 1_000 });
    await pass(2 * SOON_MS);
    expect(log.logStartOffset).toBe(0);
    manager.startCleanup();
    await pass(SOON_MS);
    expect(log.logStartOffset).toBe(8);
  });

  it('keeps an active segment with a record above the log start', async () => {
    const { manager, log, pass } = await filledLog(MIB / 2, ONE_SEGMENT);
    manager.startCleanup();
    log.maybeIncrementLogStartOffset(7, 'test');
    await pass(SOON_MS);
    expect(log.logStartOffset).toBe(7);
  });

  it('keeps both waits until the disk is short of space', async () => {
    const { runtime, manager, log, pass } = await filledLog(10 * MIB, { retentionMs: 1_000 });
    manager.startCleanup();
    await pass(SOON_MS);
    expect(log.deleteOldSegments()).toBe(4);
    await pass(SOON_MS);
    expect(runtime.disk.usedBytes).toBeGreaterThan(3 * MIB);
    runtime.disk.capacityBytes = runtime.disk.usedBytes;
    await pass(SOON_MS);
    expect(runtime.disk.usedBytes).toBeLessThan(MIB);
  });

  it('does not repeat the warning of future timestamps at each attempt', async () => {
    const { manager, logger, pass } = await filledLog(MIB / 2, { retentionMs: 1_000 }, NOW_MS + 3_600_000);
    manager.startCleanup();
    await pass(2 * SOON_MS);
    expect(logger.entries.filter(({ message }) => message.includes('in the future'))).toHaveLength(1);
  });
});
