import { describe, expect, it } from 'vitest';
import { appendCopied } from '../../../../src/broker/log/directories/log-copying.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { DynamicBrokerConfig } from '../../../../src/common/config/dynamic/dynamic-broker-config.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { MINIMAL_LINES, readConfig } from '../../../support/config/config-of-text.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { TestCluster } from '../replication/replication-fixture.ts';
import { appendKeyed, CLEANER_CONFIG, COMPACT } from './cleaner/cleaner-fixture.ts';
import { batchOf, bytesOf, closeManager, openLog } from './log-fixture.ts';

const DAY_MS = 86_400_000;
const DEFAULTS = { retentionMs: 7 * DAY_MS, isRetentionSet: false, segmentBytes: 300 };
const OPTIONS = { logDirs: ['/data', '/other'] };
const IN_SECONDS = Math.floor(NOW_MS / 1000);

const oldBatch = () => batchOf({ valueBytes: 200, timestamp: IN_SECONDS });

/** Two segments with timestamps in seconds, written on the days 0 and 2. */
async function backfilled(config: Partial<LogConfig> = {}) {
  const logger = new MemoryLogger();
  const opened = await openLog({ ...DEFAULTS, ...config }, new ManualRuntime(), OPTIONS, logger);
  const { log, runtime } = opened;
  for (const day of [0, 2]) {
    runtime.nowMs = day * DAY_MS;
    log.appendAsLeader(oldBatch(), 0);
    runtime.turn();
  }
  log.updateHighWatermark(2);
  return { ...opened, warnings: () => logger.entries.filter(({ level }) => level === 'warn') };
}

/** The log start after a check on each of `days`. */
function startsOn({ log, runtime }: Awaited<ReturnType<typeof openLog>>, days: readonly number[]) {
  log.updateHighWatermark(log.logEndOffset);
  return days.map(day => {
    runtime.nowMs = day * DAY_MS;
    log.deleteOldSegments();
    return log.logStartOffset;
  });
}

describe('a retention time that nobody has set', () => {
  it.each([
    ['', {}, {}, false],
    ['log.retention.bytes=1', {}, { 'retention.bytes': '1' }, false],
    ['log.retention.hours=168', {}, {}, true],
    ['log.retention.minutes=1', {}, {}, true],
    ['', { 'log.retention.ms': '604800000' }, {}, true],
    ['', {}, { 'retention.ms': '604800000' }, true],
  ])('is told from %j in the file, %j for all brokers and %j for the topic', (line, dynamic, own, isSet) => {
    const broker = new DynamicBrokerConfig(readConfig(`${MINIMAL_LINES}\n${line}`).config!);
    broker.update(new Map(Object.entries(dynamic)), new Map());
    expect(broker.logConfig(new Map(Object.entries(own))).isRetentionSet).toBe(isSet);
  });

  it('keeps old timestamps for seven days after the last write, as a hold', async () => {
    const opened = await backfilled();
    expect(startsOn(opened, [6.9, 7.1])).toEqual([0, 1]);
    expect(opened.log.holds.held).toMatchObject([{ deletion: 'retention', from: 1, upTo: 2 }]);
    expect(startsOn(opened, [8.9, 9.1])).toEqual([1, 2]);
    expect([opened.log.holds.held, opened.warnings()]).toEqual([[], []]);
  });

  it('does not stop retention.bytes', async () => {
    expect(startsOn(await backfilled({ retentionBytes: 1 }), [2])).toEqual([1]);
  });

  it('does not begin again with a move and a restart', async () => {
    const opened = await backfilled();
    const { log, manager, runtime } = opened;
    runtime.nowMs = 6 * DAY_MS;
    const future = manager.futures.create(log, OPTIONS.logDirs.find(each => each !== log.logDirectory)!);
    for (const offset of [0, 1]) {
      const records = await bytesOf(log.read(offset, 1, 'logEnd', true));
      await Promise.all([appendCopied(log, future, [records]), runtime.settle()]);
    }
    manager.futures.promote(log, future, () => {});
    await closeManager(opened);
    expect(startsOn(await openLog(DEFAULTS, runtime, OPTIONS), [6.9, 7.1, 9.1])).toEqual([0, 1, 2]);
  });

  it('does not begin again with a compaction and a restart', async () => {
    const config = { ...COMPACT, ...DEFAULTS, cleanupPolicy: new Set(['compact', 'delete'] as const) };
    const opened = await openLog(config, new ManualRuntime(), { cleanerConfig: () => CLEANER_CONFIG });
    const { log, manager, runtime } = opened;
    for (const value of ['1', '2']) appendKeyed(opened, [['key', value]]);
    log.roll();
    await runtime.settle();
    runtime.nowMs = 6 * DAY_MS;
    manager.startCleanup();
    while (log.cleanerCheckpoint !== 2) await runtime.pass(CLEANER_CONFIG.backoffMs);
    await closeManager(opened);
    expect(startsOn(await openLog(config, runtime), [6.9, 7.1])).toEqual([0, 2]);
  });

  it('does not begin again on a new replica', async () => {
    const cluster = new TestCluster([1, 2], { logConfig: { ...DEFAULTS, retentionMs: 200_000 } });
    cluster.isLinked = () => false;
    for (const id of [1, 2]) cluster.broker(id).disk.nowMs = cluster.clock.clock.wallMs;
    await cluster.start({ replicas: [1, 2], isr: [1] });
    cluster.broker(1).append(oldBatch(), 1);
    await cluster.clock.pass(150_000);
    cluster.isLinked = () => true;
    await cluster.run(3_000);
    const { log } = cluster.broker(2);
    expect([log.highWatermark, log.deleteOldSegments()]).toEqual([1, 0]);
    cluster.isLinked = () => false;
    await cluster.clock.pass(60_000);
    log.deleteOldSegments();
    expect(log.logStartOffset).toBe(1);
  });
});

describe('a retention time that is set', () => {
  it('deletes by timestamps alone, and warns once of records that have just arrived', async () => {
    const opened = await backfilled({ isRetentionSet: true });
    expect(startsOn(opened, [2])).toEqual([2]);
    opened.log.appendAsLeader(oldBatch(), 0);
    opened.runtime.turn();
    expect(startsOn(opened, [2])).toEqual([3]);
    expect(opened.warnings()).toMatchObject([
      { message: expect.stringContaining('just arrived'), fields: { maxTimestamp: IN_SECONDS } },
    ]);
  });

  it('does not warn of records that were written long ago', async () => {
    const opened = await backfilled({ isRetentionSet: true });
    expect([startsOn(opened, [3]), opened.warnings()]).toEqual([[2], []]);
  });
});
