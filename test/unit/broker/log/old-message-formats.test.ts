import { beforeAll, describe, expect, it } from 'vitest';
import type { LogConfig } from '../../../../src/common/config/topic/log-config.ts';
import { ListOffsetsTimestamp } from '../../../../src/broker/log/read/log-offset-lookup.ts';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { MAGIC_POSITION } from '../../../../src/common/record/record-batch.ts';
import { inFormatV2, storedBatchesOf } from '../../../../src/common/record/stored-batch.ts';
import { downConverted } from '../../../support/records/down-converted.ts';
import { ManualRuntime, NOW_MS } from '../../../support/runtime/manual-runtime.ts';
import { compacted, DAY_MS, oldFormatLog, recordsIn } from '../../../support/logs/old-format-log.ts';
import { COMPACT, CLEANER_CONFIG } from './cleaner/cleaner-fixture.ts';
import { batchOf, bytesOf, closeManager, DIRECTORY, type OpenedLog, openLog } from './log-fixture.ts';

let old: ReturnType<typeof oldFormatLog>;
let whole: Buffer;

beforeAll(async () => {
  old = oldFormatLog(NOW_MS);
  whole = Buffer.concat(old.segments.map(({ bytes }) => bytes));
});

/** Opens the old log without indexes and after a crash. `change` may corrupt its last segment. */
async function openOld(
  config: Partial<LogConfig> = {},
  change = (bytes: Buffer) => bytes,
): Promise<OpenedLog> {
  const runtime = new ManualRuntime();
  runtime.disk.makeDirectorySync(DIRECTORY);
  for (const segment of old.segments) {
    const isLast = segment === old.segments.at(-1);
    runtime.disk.replaceFileSync(
      `${DIRECTORY}/${segment.name}`,
      isLast ? change(Buffer.from(segment.bytes)) : segment.bytes,
    );
  }
  const options = { cleanerConfig: () => CLEANER_CONFIG };
  const opened = await openLog({ indexIntervalBytes: 100, ...config }, runtime, options);
  opened.log.updateHighWatermark(opened.log.logEndOffset);
  return opened;
}

/** The bytes from the batch that holds `from` to the end of the log. */
async function bytesFrom(log: UnifiedLog, from: number, maxBytes = 200): Promise<Buffer> {
  if (from >= log.logEndOffset) return Buffer.alloc(0);
  const bytes = await bytesOf(log.read(from, maxBytes, 'logEnd', true));
  const next = Number([...storedBatchesOf(bytes)].at(-1)!.nextOffset);
  return Buffer.concat([bytes, await bytesFrom(log, next, maxBytes)]);
}

async function expectReadable(log: UnifiedLog): Promise<void> {
  expect(await bytesFrom(log, 0)).toEqual(whole);
  for (const record of old.records) {
    expect(recordsIn(await bytesOf(log.read(record.offset, 1, 'logEnd', true)))).toContainEqual(record);
  }
}

describe('a log with messages of the formats v0 and v1', () => {
  it('is recovered, and read as it is from every offset, also after a clean stop', async () => {
    const opened = await openOld();
    await expectReadable(opened.log);
    await closeManager(opened);
    await expectReadable((await openLog({}, opened.runtime)).log);
  });

  it('takes new batches behind them', async () => {
    const { log, runtime } = await openOld();
    expect(log.appendAsLeader(batchOf({ timestamp: NOW_MS }), 1).firstOffset).toBe(45);
    runtime.turn();
    expect(recordsIn(await bytesFrom(log, 43)).map(({ offset }) => offset)).toEqual([42, 43, 44, 45]);
  });

  it.each([
    ['incomplete', (bytes: Buffer) => bytes.subarray(0, -1)],
    ['corrupt', (bytes: Buffer) => bytes.fill(7, bytes.length - 3)],
  ])('is cut before a last message that is %s', async (_, change) => {
    const { log } = await openOld({}, change);
    expect(recordsIn(await bytesFrom(log, 0))).toEqual(old.records.slice(0, 42));
  });

  it('is looked up by time, also inside of compressed messages', async () => {
    const { log } = await openOld();
    for (const target of old.records.slice(12).flatMap(({ timestamp }) => [timestamp, timestamp + 1])) {
      const first = old.records.find(({ timestamp }) => timestamp >= target);
      expect((await log.fetchOffsetByTimestamp(target, 'logEnd'))?.offset).toBe(first?.offset);
    }
    expect(await log.fetchOffsetByTimestamp(ListOffsetsTimestamp.MAX_TIMESTAMP, 'logEnd')).toEqual({
      offset: 43,
      timestamp: old.records[43]!.timestamp,
      leaderEpoch: -1,
    });
  });

  it('expires by the time of the file in v0, and by timestamps in v1', async () => {
    const { log, manager, runtime } = await openOld({ retentionMs: DAY_MS / 4 });
    expect(await manager.cleanupLogs()).toBe(0);
    runtime.advance(DAY_MS / 8);
    log.updateConfig({ ...log.config, retentionMs: DAY_MS / 8 - 1 });
    log.appendAsLeader(batchOf({ timestamp: runtime.clock.wallMs() }), 1);
    runtime.turn();
    await manager.cleanupLogs();
    expect(log.logStartOffset).toBe(39);
  });

  it.each([1, 300, 10_000])('is copied by a follower, in fetches of %i bytes', async maxBytes => {
    const { log: leader } = await openOld();
    const opened = await openLog({ segmentBytes: 700, segmentMs: 10 * DAY_MS, indexIntervalBytes: 100 });
    const { log, runtime } = opened;
    while (log.logEndOffset < leader.logEndOffset) {
      const from = log.logEndOffset;
      const fetched = await bytesOf(leader.read(from, maxBytes, 'logEnd', true));
      expect(log.appendAsFollower(fetched).firstOffset).toBeGreaterThanOrEqual(from);
      runtime.turn();
    }
    await expectReadable(log);
    await closeManager(opened);
    await expectReadable((await openLog({}, runtime)).log);
  });

  it('is copied by a follower whose log starts inside of a compressed message', async () => {
    const { log: leader } = await openOld();
    const { log, runtime } = await openLog();
    log.truncateFullyAndStartAt(16);
    log.appendAsFollower(await bytesFrom(leader, 16));
    await runtime.settle();
    expect(log.logStartOffset).toBe(16);
    expect(recordsIn(await bytesFrom(log, 16))).toEqual(old.records.slice(15));
  });

  it('is refused by a follower if a checksum is wrong', async () => {
    const { log } = await openLog();
    const corrupt = Buffer.from(whole).fill(7, 24, 25);
    expect(() => log.appendAsFollower(corrupt)).toThrow(
      expect.objectContaining({ code: Errors.CORRUPT_MESSAGE }),
    );
  });

  it('is compacted into batches of the format v2', async () => {
    const { log, manager, runtime } = await openOld(COMPACT);
    manager.startCleanup();
    for (let round = 0; round < 5; round++) {
      runtime.advance(30_000);
      await runtime.settle();
    }
    const bytes = await bytesFrom(log, 0);
    const kept = compacted(old.records, 39);
    expect(recordsIn(bytes).filter(({ value }) => value !== null)).toEqual(
      kept.filter(({ value }) => value !== null),
    );
    const closed = [...storedBatchesOf(bytes)].filter(batch => batch.lastOffset < 39);
    expect(new Set(closed.map(batch => batch.magic))).toEqual(new Set([2]));
    expect(new Set(closed.map(batch => batch.compressionType)).size).toBe(4);
  });

  it('is converted for clients that know only v0, and for share groups', () => {
    const withoutTimes = old.records.map(record => ({ ...record, timestamp: -1 }));
    expect(recordsIn(downConverted(whole, 0, 0))).toEqual(withoutTimes);
    const converted = [...storedBatchesOf(whole)].map(batch => inFormatV2(batch));
    expect(recordsIn(Buffer.concat(converted.map(batch => batch.bytes)))).toEqual(old.records);
    expect(converted.slice(2, 5).map(batch => [batch.baseOffset, batch.lastOffset])).toEqual([
      [2, 2],
      [3, 5],
      [6, 8],
    ]);
  });

  it.each([0, 1])('does not take a v2 batch whose magic is corrupt to %i for a message', magic => {
    const corrupt = batchOf().fill(magic, MAGIC_POSITION, MAGIC_POSITION + 1);
    expect(() => [...storedBatchesOf(corrupt)]).toThrow(expect.objectContaining({ name: 'MalformedError' }));
  });
});
