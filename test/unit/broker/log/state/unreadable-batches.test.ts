import { describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { FLAWS, type Flaw, unreadableBatch } from '../../../../support/records/unreadable-batches.ts';
import { appendKeyed, openCompacted, readKeyed } from '../cleaner/cleaner-fixture.ts';
import { bytesOf, type OpenedLog } from '../log-fixture.ts';

/** A log that is not compacted yet, and that takes compressed batches unopened. */
async function openTrusting() {
  const logger = new MemoryLogger();
  const config = {
    cleanupPolicy: new Set(['delete'] as const),
    compressedBatchValidation: 'header',
    maxDecompressedBatchBytes: 2 ** 24,
    segmentBytes: 1_000_000,
  } as const;
  const opened = await openCompacted(config, new ManualRuntime(), {}, logger);
  const warnings = () =>
    logger.entries.filter(({ level }) => level === 'warn' || level === 'error').map(({ fields }) => fields);
  return { opened, log: opened.log, warnings };
}

function appendFlawed({ log, runtime }: OpenedLog, flaw: Flaw, timestamp = NOW_MS): Buffer {
  const batch = unreadableBatch(flaw, timestamp);
  log.appendAsLeader(batch, 0);
  runtime.turn();
  log.updateHighWatermark(log.logEndOffset);
  return Buffer.from(batch);
}

/** Makes all records dirty, and lets the cleaner run after the delete horizon of earlier cleanings. */
async function compact(opened: OpenedLog): Promise<void> {
  const { log, runtime } = opened;
  log.updateConfig({ ...log.config, cleanupPolicy: new Set(['compact']), deleteRetentionMs: 1000 });
  appendKeyed(opened, [['last', 'x']]);
  log.roll();
  for (let i = 0; i < 5; i++) await runtime.pass(1000);
  expect(log.compaction.cleanerCheckpoint).toBe(log.logEndOffset);
}

const NAMED = { topic: 'orders', partition: 0, firstOffset: '1', lastOffset: '3' };

describe.each(FLAWS)('a stored batch that %s', flaw => {
  test('is the answer of a look-up by time, and is named once', async () => {
    const { opened, log, warnings } = await openTrusting();
    appendKeyed(opened, [['a', '1']], { timestamp: NOW_MS - 30 });
    appendFlawed(opened, flaw, NOW_MS - 20);
    expect(await log.fetchOffsetByTimestamp(-3)).toMatchObject({ offset: 1, timestamp: NOW_MS - 20 });
    appendKeyed(opened, [['a', '2']], { timestamp: NOW_MS - 10 });
    expect(await log.fetchOffsetByTimestamp(NOW_MS - 25)).toMatchObject({ offset: 1 });
    expect(await log.fetchOffsetByTimestamp(NOW_MS - 15)).toMatchObject({ offset: 4 });
    expect(warnings()).toMatchObject([NAMED]);
  });

  test('survives compaction unchanged, replaces nothing, and keeps the tombstones after it', async () => {
    const { opened, log, warnings } = await openTrusting();
    appendKeyed(opened, [['k0', 'visible']]);
    const flawed = appendFlawed(opened, flaw);
    appendKeyed(opened, [
      ['a', '1'],
      ['k1', null],
      ['a', '2'],
    ]);
    for (let round = 0; round < 3; round++) await compact(opened);
    const [first, second] = batchesOf(await bytesOf(log.read(0, 1_000_000, 'logEnd', true)));
    expect([first!.count, second!.bytes.equals(flawed)]).toEqual([1, true]);
    expect((await readKeyed(log, 4)).map(({ key, value }) => `${key}=${value}`)).toEqual([
      'k1=null',
      'a=2',
      'last=x',
    ]);
    expect(warnings()).toMatchObject([NAMED]);
  });
});

test('tombstones in later segments stay until the unreadable batch is deleted', async () => {
  const { opened, log } = await openTrusting();
  appendFlawed(opened, 'is cut off');
  log.roll();
  log.updateConfig({ ...log.config, segmentBytes: 200 });
  appendKeyed(opened, [
    ['k1', null],
    ['pad', '.'.repeat(80)],
  ]);
  const keys = async () => (await readKeyed(log, 3)).map(({ key }) => key);
  for (let round = 0; round < 3; round++) await compact(opened);
  expect(await keys()).toEqual(['k1', 'pad', 'last']);
  log.maybeIncrementLogStartOffset(3, 'a test');
  await compact(opened);
  expect(await keys()).toEqual(['pad', 'last']);
});

test('a flood of unreadable batches causes ten warnings', async () => {
  const { opened, warnings } = await openTrusting();
  for (let i = 0; i < 50; i++) appendFlawed(opened, 'is cut off');
  await compact(opened);
  await compact(opened);
  expect(warnings().map(({ further }) => further !== undefined)).toEqual([...Array(9).fill(false), true]);
});
