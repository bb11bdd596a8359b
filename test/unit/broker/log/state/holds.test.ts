import { describe, expect, test } from 'vitest';
import { cleanableRange } from '../../../../../src/broker/log/cleaner/cleanable-log.ts';
import { type Deletion, WHOLE_LOG } from '../../../../../src/broker/log/state/holds.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { batchOf, openLog } from '../log-fixture.ts';

/** Four closed segments with one committed record each. */
async function filled(config: Partial<LogConfig> = {}, timestamps = [1, 1, 1, 1]) {
  const { runtime, manager, log } = await openLog({ retentionMs: 1_000, ...config });
  for (const timestamp of timestamps) {
    log.appendAsLeader(batchOf({ count: 1, timestamp }), 0);
    await runtime.settle();
    log.roll();
  }
  log.updateHighWatermark(4);
  const hold = (deletion: Deletion, offset: number) =>
    manager.holds.push({ stops: [deletion], reason: `from ${offset}`, from: () => offset });
  const afterRetention = async () => {
    await manager.cleanupLog(log);
    return [log.logStartOffset, log.segments.first!.baseOffset];
  };
  const reported = async () => (await manager.describeLogDirs(undefined, true))[0]!.logs[0]!.holds;
  return { runtime, reported, manager, log, hold, afterRetention };
}

describe('the holds of a log', () => {
  test('stop retention at the lowest of them, which is reported until it ends', async () => {
    const { manager, log, hold, afterRetention } = await filled();
    hold('compaction', 0);
    hold('retention', 3);
    hold('retention', 1);
    expect(await afterRetention()).toEqual([1, 1]);
    expect(log.holds.held).toEqual([{ deletion: 'retention', reason: 'from 1', from: 1, upTo: 4 }]);
    manager.holds.splice(-2);
    expect([await afterRetention(), log.holds.held]).toEqual([[4, 4], []]);
  });

  test('are not reported while nothing is due', async () => {
    const { log, hold, afterRetention } = await filled({ retentionMs: -1 });
    hold('retention', 0);
    expect([await afterRetention(), log.holds.held]).toEqual([[0, 0], []]);
  });

  test('keep records that are not committed from retention and compaction', async () => {
    const { log, afterRetention } = await filled();
    log.updateHighWatermark(2);
    expect(cleanableRange(log, NOW_MS).firstUncleanableOffset).toBe(2);
    expect(await afterRetention()).toEqual([2, 2]);
    const reason = expect.stringContaining('not committed');
    expect(log.holds.held).toMatchObject([
      { deletion: 'compaction', reason },
      { deletion: 'retention', reason },
    ]);
  });

  test('name timestamps in the future', async () => {
    const { log, afterRetention } = await filled({}, [1, NOW_MS * 2, 1, 1]);
    expect(await afterRetention()).toEqual([1, 1]);
    expect(log.holds.held).toMatchObject([{ from: 1, reason: expect.stringContaining('future') }]);
  });

  test('on files let the log start pass', async () => {
    const { hold, afterRetention } = await filled();
    hold('files', 2);
    expect(await afterRetention()).toEqual([4, 2]);
  });

  test('on the whole log also keep the segments below its start', async () => {
    const { log, hold, afterRetention } = await filled();
    log.maybeIncrementLogStartOffset(2, 'test');
    hold('retention', WHOLE_LOG);
    expect([await afterRetention(), log.holds.held.length]).toEqual([[2, 0], 1]);
  });

  test('on deleted segments last until retention reaches beyond them', async () => {
    const { log, hold, afterRetention } = await filled({ retentionMs: -1 });
    log.maybeIncrementLogStartOffset(2, 'test');
    hold('deletedSegments', 1);
    expect(await afterRetention()).toEqual([2, 1]);
    log.updateConfig({ ...log.config, retentionMs: 1_000 });
    expect(await afterRetention()).toEqual([4, 4]);
  });
});

describe('the report of the holds', () => {
  test('has the size of the held segments, only on request, and ends with the hold', async () => {
    const { manager, log, hold, afterRetention, reported } = await filled();
    hold('retention', 1);
    expect(await reported()).toBeUndefined();
    await afterRetention();
    expect(await reported()).toMatchObject([{ reason: 'from 1', bytes: log.sizeInBytes }]);
    expect((await manager.describeLogDirs())[0]!.logs[0]).not.toHaveProperty('holds');
    manager.holds.pop();
    expect(await reported()).toEqual([]);
  });

  test.each(['compaction', 'localCopies', 'tombstones'] as const)(
    'forgets %s with a new configuration',
    async deletion => {
      const { log, hold, afterRetention, reported } = await filled({ retentionMs: -1 });
      hold(deletion, 0);
      log.holds.allowedUpTo(deletion, 4);
      await afterRetention();
      expect(await reported()).toMatchObject([{ bytes: deletion === 'tombstones' ? -1 : log.sizeInBytes }]);
      log.updateConfig({ ...log.config });
      expect(await reported()).toBeUndefined();
      await afterRetention();
      expect(await reported()).toEqual([]);
    },
  );

  test('is unknown after a truncation', async () => {
    const { runtime, log, afterRetention, reported } = await filled();
    log.updateHighWatermark(1);
    await afterRetention();
    expect(await reported()).toHaveLength(1);
    log.truncateTo(2);
    await runtime.settle();
    expect(await reported()).toBeUndefined();
  });

  test('leaves out segments that are compacted already, and that retention would not delete', async () => {
    const { log, hold, afterRetention, reported } = await filled({ cleanupPolicy: new Set(['compact']) });
    hold('compaction', WHOLE_LOG);
    hold('retention', WHOLE_LOG);
    cleanableRange(log, NOW_MS);
    await afterRetention();
    log.compaction.cleanerCheckpoint = 3;
    expect(await reported()).toMatchObject([{ deletion: 'compaction', bytes: log.sizeInBytes / 4 }]);
    log.compaction.cleanerCheckpoint = 4;
    expect(await reported()).toEqual([]);
  });

  test('counts all segments behind a timestamp of the future, once they were written long enough ago', async () => {
    const { runtime, log, afterRetention, reported } = await filled({}, [NOW_MS * 2, 1, 1, 1]);
    await afterRetention();
    expect(await reported()).toEqual([]);
    await runtime.advance(2_000);
    await afterRetention();
    expect(await reported()).toMatchObject([{ bytes: log.sizeInBytes }]);
  });
});
