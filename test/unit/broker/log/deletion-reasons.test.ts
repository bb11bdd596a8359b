import { describe, expect, it } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { appendKeyed, openCompacted, readKeyed } from './cleaner/cleaner-fixture.ts';
import { batchOf, closeManager, DIRECTORY, LOG_DIR, openLog, readAll, TP } from './log-fixture.ts';

const BATCH_BYTES = batchOf().length;

/** A committed log with one segment for each of `timestamps`. */
async function logOf(config: Partial<LogConfig>, timestamps = [NOW_MS, NOW_MS, NOW_MS, NOW_MS]) {
  const logger = new MemoryLogger();
  const opened = await openLog({ segmentBytes: BATCH_BYTES, ...config }, new ManualRuntime(), {}, logger);
  for (const timestamp of timestamps) opened.log.appendAsLeader(batchOf({ timestamp }), 0);
  await opened.runtime.settle();
  opened.log.updateHighWatermark(timestamps.length);
  return { ...opened, deletions: () => deletionsIn(logger) };
}

function deletionsIn({ entries }: MemoryLogger) {
  return entries
    .filter(({ level, message }) => level === 'info' && message === 'deleting segments')
    .map(({ fields }) => fields);
}

describe('a deletion of segments logs its reason at INFO', () => {
  it('with the setting of retention that each segment exceeds', async () => {
    const config = { retentionMs: 1_000, retentionBytes: BATCH_BYTES };
    const { log, deletions } = await logOf(config, [1, 2, NOW_MS, NOW_MS]);
    log.deleteOldSegments();
    log.deleteOldSegments();
    expect(deletions()).toMatchObject([
      { log: DIRECTORY, setting: 'retention.ms=1000', segments: 2, firstSegment: 0, lastSegment: 1 },
      { setting: `retention.bytes=${BATCH_BYTES}`, segments: 1, firstSegment: 2, bytes: BATCH_BYTES },
    ]);
  });

  it('with the cause of the log start offset', async () => {
    const { log, deletions } = await logOf({});
    log.maybeIncrementLogStartOffset(2, 'DeleteRecords');
    log.deleteOldSegments();
    expect(deletions()).toMatchObject([
      { reason: 'they are below the log start offset 2 (moved by: DeleteRecords)', segments: 2 },
    ]);
  });

  it('for a truncation', async () => {
    const { log, runtime, deletions } = await logOf({});
    log.truncateTo(1);
    await runtime.settle();
    log.truncateFullyAndStartAt(10);
    expect(deletions()).toMatchObject([
      { reason: 'the log is truncated to offset 1', firstSegment: 2, lastSegment: 3 },
      { reason: 'the log is emptied and continues at offset 10', firstSegment: 0, lastSegment: 1 },
    ]);
  });

  it('for a partition that is removed from this broker', async () => {
    const { manager, deletions } = await logOf({ fileDeleteDelayMs: 7 });
    manager.asyncDelete(TP, { isTopicDeleted: true });
    expect(deletions()).toMatchObject([{ log: DIRECTORY, segments: 4, setting: 'file.delete.delay.ms=7' }]);
  });

  it('for a start that finds all records below the checkpointed log start offset', async () => {
    const opened = await logOf({});
    await closeManager(opened);
    const checkpoint = Buffer.from('0\n1\norders 0 9\n');
    opened.runtime.disk.setContent(`${LOG_DIR}/log-start-offset-checkpoint`, checkpoint);
    const logger = new MemoryLogger();
    await openLog({}, opened.runtime, {}, logger);
    expect(deletionsIn(logger)).toMatchObject([
      { reason: 'they are below the log start offset 9 (from log-start-offset-checkpoint)', segments: 4 },
    ]);
  });

  it('for a compaction', async () => {
    const logger = new MemoryLogger();
    const opened = await openCompacted({ segmentBytes: 100 }, undefined, {}, logger);
    for (const value of ['1', '2', '3']) appendKeyed(opened, [['key', value]]);
    await opened.runtime.pass(1_000);
    expect(deletionsIn(logger)[0]).toMatchObject({ setting: 'cleanup.policy=compact', firstSegment: 0 });
  });
});

describe('a start after a crash', () => {
  it('does not take the gaps of compaction for corruption when the cleaner checkpoint is corrupt', async () => {
    const opened = await openCompacted({ segmentBytes: 200 });
    for (let at = 0; at < 12; at++) appendKeyed(opened, [[at % 2 === 0 ? `key ${at}` : 'same', 'v']]);
    await opened.runtime.pass(1_000);
    const before = await readKeyed(opened.log);
    expect(before.length).toBeLessThan(12);
    const { runtime } = opened;
    runtime.die();
    runtime.disk.crash('keep');
    runtime.disk.setContent(`${LOG_DIR}/cleaner-offset-checkpoint`, Buffer.from('garbage'));
    // The policy is `delete` by now.
    const { log } = await openLog({}, runtime);
    expect(await readKeyed(log)).toEqual(before);
  });

  it('does not complete an unfinished swap because the start before it was interrupted', async () => {
    const opened = await logOf({});
    await closeManager(opened);
    const { runtime } = opened;
    const { disk } = runtime;
    const prefix = `${DIRECTORY}/00000000000000000000`;
    disk.setContent(`${prefix}.txnindex.cleaned`, Buffer.alloc(0));
    disk.setContent(`${prefix}.log.swap`, batchOf({ text: 'incomplete copy', valueBytes: 20 }));
    disk.fault = (operation, path) =>
      operation === 'remove' && path.endsWith('.swap') ? { code: 'EIO' } : undefined;
    await expect(openLog({}, runtime)).rejects.toThrow('no log directory is online');
    runtime.die();
    disk.crash('keep');
    const { log } = await openLog({}, runtime);
    expect((await readAll(log)).map(({ text }) => text)).toEqual(['v', 'v', 'v', 'v']);
  });
});
