import { describe, expect, test } from 'vitest';
import { parseScrubState } from '../../../../../src/broker/log/directories/scrub-checkpoint.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { closeManager, DIRECTORY, LOG_DIR, openLog } from '../../log/log-fixture.ts';
import { afterKill, filledLog, flip, pass, rangesOf } from './corruption-fixture.ts';

const HOUR_MS = 3_600_000;
const CHECKPOINT = `${LOG_DIR}/scrub-checkpoint`;
const fileOf = (offset: number): string => `${DIRECTORY}/${String(offset).padStart(20, '0')}.log`;

/** Ten segments of one batch each. A segment takes a second. */
async function scrubbed() {
  const config = { isEnabled: true, bytesPerSecond: 128 * 1024, intervalMs: HOUR_MS };
  const options = { scrubConfig: () => config };
  return { config, options, ...(await filledLog(10, 10, { segmentBytes: 150 }, options)) };
}

describe('the scrubber', () => {
  test('begins a minute after the start, keeps its rate, and reaches the active segment', async () => {
    const { log, runtime, manager, size } = await scrubbed();
    flip(runtime, 70, 0, fileOf(18));
    await runtime.pass(59_000);
    expect(manager.corruption.checkedBytes).toBe(0);
    await pass(runtime, 5_000, 1_000);
    expect(manager.corruption.checkedBytes).toBe(5 * size);
    await pass(runtime, 7_000, 1_000);
    expect(rangesOf(log)).toEqual(['checksum 18..20']);
  });

  test('rebuilds a time index that leads look-ups past their record', async () => {
    const config = { isEnabled: true, bytesPerSecond: 128 * 1024, intervalMs: HOUR_MS };
    const options = { scrubConfig: () => config };
    const filled = await filledLog(10, 10, { indexIntervalBytes: 0 }, options);
    await closeManager(filled);
    const { runtime } = filled;
    const path = fileOf(0).replace('.log', '.timeindex');
    // The entry of the batch at offset 8 now names the next batch.
    runtime.disk.corrupt(path, 3 * 12 + 11, Buffer.of(11));
    const logger = new MemoryLogger();
    const { log } = await openLog(filled.log.config, runtime, options, logger);
    log.updateHighWatermark(20);
    expect(await log.fetchOffsetByTimestamp(1004)).toMatchObject({ offset: 10 });
    await pass(runtime, 65_000, 1_000);
    expect(await log.fetchOffsetByTimestamp(1004)).toMatchObject({ offset: 8 });
    expect(logger.entries.filter(({ level }) => level === 'warn')).toMatchObject([
      { message: 'a time index contradicted its records, and was rebuilt' },
    ]);
    expect(runtime.disk.contentOf(path)).toHaveLength(12);
  });

  test('rests until the interval is over, also across a restart', async () => {
    const filled = await scrubbed();
    const { runtime, options } = filled;
    await runtime.pass(59_000);
    await pass(runtime, 12_000, 1_000);
    const { manager } = await afterKill(filled, options);
    await pass(runtime, HOUR_MS - 600_000, 600_000);
    expect(manager.corruption.checkedBytes).toBe(0);
    await runtime.pass(600_000);
    expect(manager.corruption.checkedBytes).toBeGreaterThan(0);
  });

  test('continues its pass after a restart', async () => {
    const filled = await scrubbed();
    const { runtime, options, size, log } = filled;
    await runtime.pass(59_000);
    await pass(runtime, 8_000, 1_000);
    await closeManager(filled);
    expect(runtime.disk.contentOf(CHECKPOINT).toString()).toContain('next orders-0 14\n');
    const { manager } = await openLog(log.config, runtime, options);
    await runtime.pass(59_000);
    await pass(runtime, 12_000, 1_000);
    expect(manager.corruption.checkedBytes).toBe(3 * size);
    expect(manager.scrubbers[0]!.completedMs).toBeDefined();
  });

  test('has known corruption checked at once after a restart, even if it is switched off', async () => {
    const filled = await scrubbed();
    const { runtime, options, config } = filled;
    flip(runtime, 70, 0, fileOf(2));
    await runtime.pass(59_000);
    await pass(runtime, 4_000, 1_000);
    await closeManager(filled);
    config.isEnabled = false;
    const { log } = await openLog(filled.log.config, runtime, options);
    await pass(runtime, 100);
    expect(log.corruption.all).toMatchObject([{ firstOffset: 2, endOffset: 4, foundBy: 'scrub' }]);
  });

  test('reads nothing while it is switched off, and goes on when it is switched on', async () => {
    const { runtime, manager, config } = await scrubbed();
    config.isEnabled = false;
    await pass(runtime, 120_000, 60_000);
    expect(manager.corruption.checkedBytes).toBe(0);
    config.isEnabled = true;
    manager.onConfigChanged();
    await runtime.settle();
    expect(manager.corruption.checkedBytes).toBeGreaterThan(0);
  });

  test('names a segment that was removed by hand, and goes on with the log directory online', async () => {
    const filled = await scrubbed();
    await closeManager(filled);
    const { log, runtime } = await afterKill(
      { ...filled, ...(await openLog(filled.log.config, filled.runtime)) },
      filled.options,
    );
    runtime.disk.removeFileSync(fileOf(2));
    flip(runtime, 70, 0, fileOf(4));
    await runtime.pass(59_000);
    await pass(runtime, 5_000, 1_000);
    expect([log.isOffline, rangesOf(log)]).toEqual([false, ['missing 2..4', 'checksum 4..6']]);
  });

  test('ignores the lines of its checkpoint that it does not understand', () => {
    const text = '0\nstarted x\nnext a-0\nsuspect a-0 5 nobody\nsuspect b-1 7 start\n\0\0';
    expect(parseScrubState(text)).toEqual({ suspects: [{ log: 'b-1', baseOffset: 7, foundBy: 'start' }] });
  });
});
