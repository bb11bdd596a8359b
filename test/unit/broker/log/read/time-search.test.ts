import { describe, expect, it } from 'vitest';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import {
  RecordBatchBuilder,
  type RecordBatchOptions,
} from '../../../../../src/common/record/record-batch-builder.ts';
import { finished } from '../../healing/corruption/corruption-fixture.ts';
import { appendKeyed, openCompacted } from '../cleaner/cleaner-fixture.ts';
import { type OpenedLog, openLog } from '../log-fixture.ts';

const GREATEST = -3;
const KIB = 1024;

function batchAt(timestamps: readonly number[], valueBytes = 10, options: RecordBatchOptions = {}): Buffer {
  const builder = new RecordBatchBuilder(options);
  for (const timestamp of timestamps)
    builder.append({ timestamp, key: null, value: Buffer.alloc(valueBytes) });
  return builder.build();
}

async function append({ log, runtime }: OpenedLog, ...batches: Buffer[]): Promise<void> {
  for (const batch of batches) log.appendAsLeader(batch, 0);
  await runtime.settle();
  log.updateHighWatermark(log.logEndOffset);
}

async function offsetAt({ log, runtime }: OpenedLog, target: number, isolation?: 'txnCommitted') {
  return (await finished(runtime, Promise.resolve(log.fetchOffsetByTimestamp(target, isolation))))?.offset;
}

describe('a look-up by time', () => {
  it.each([
    ['small segments', { segmentBytes: 400, indexIntervalBytes: 50 }, 10],
    ['a segment of several spans', { segmentBytes: 8 * KIB * KIB }, 100 * KIB],
  ])(
    'finds only records from the log start up to the high watermark, in %s',
    async (_, config, valueBytes) => {
      const opened = await openLog(config);
      const { log } = opened;
      const batches = [
        [990, 100, 300],
        [200, 980, 200],
        [500, 900, 400],
        [100, 100, 100],
        [700, 300, 700],
        [850, 200, 600],
        [850, 100, 100],
        [300, 200, 100],
        [650, 640, 630],
        [100, 800, 100],
        [200, 300, 200],
        [150, 140, 130],
      ];
      await append(opened, ...batches.map(each => batchAt(each, valueBytes)));
      const times = batches.flat();
      for (let start = 0; start <= times.length; start++) {
        log.maybeIncrementLogStartOffset(start, 'a test');
        for (const end of [15, 27, times.length].filter(each => each >= start)) {
          log.updateHighWatermark(end);
          const visible = times.slice(start, end);
          for (const target of [GREATEST, 660]) {
            const slot = visible.findIndex(time => time >= (target < 0 ? Math.max(...visible) : target));
            const expected = slot < 0 ? undefined : start + slot;
            expect(await offsetAt(opened, target), `${target} in ${start} to ${end}`).toBe(expected);
          }
        }
      }
    },
  );

  it('finds the greatest timestamp below the last stable offset', async () => {
    const opened = await openLog();
    const open = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true };
    await append(opened, batchAt([100, 200]), batchAt([300], 10, open));
    expect([await offsetAt(opened, GREATEST), await offsetAt(opened, GREATEST, 'txnCommitted')]).toEqual([
      2, 1,
    ]);
  });

  it('passes over a batch that compaction has emptied', async () => {
    const opened = await openCompacted();
    const { log, runtime } = opened;
    appendKeyed(opened, [['a', '1']], { timestamp: 900, producerId: 7, producerEpoch: 0, baseSequence: 0 });
    appendKeyed(opened, [['a', '2']], { timestamp: 500 });
    appendKeyed(opened, [['b', '1']], { timestamp: 400 });
    log.roll();
    for (let second = 0; second < 5; second++) await runtime.pass(1000);
    expect(log.segments.first!.indexes.maxTimestampSoFar().timestamp).toBe(900);
    expect([await offsetAt(opened, GREATEST), await offsetAt(opened, 600)]).toEqual([1, undefined]);
  });

  /** 32 MiB behind a deleted record from the future. */
  async function afterDeletedPeak(): Promise<OpenedLog> {
    const opened = await openLog({ segmentBytes: 64 * KIB * KIB });
    await append(opened, batchAt([9_000]));
    for (let offset = 1; offset <= 128; offset++) await append(opened, batchAt([1_000 - offset], 256 * KIB));
    opened.log.maybeIncrementLogStartOffset(1, 'a test');
    return opened;
  }

  it('reads the records behind a deleted greatest timestamp only once', async () => {
    const opened = await afterDeletedPeak();
    const readsOf = async (target: number, offset: number | undefined): Promise<number> => {
      const before = opened.runtime.disk.counts.get('read') ?? 0;
      expect(await offsetAt(opened, target)).toBe(offset);
      return opened.runtime.disk.counts.get('read')! - before;
    };
    const first = await readsOf(GREATEST, 1);
    opened.log.maybeIncrementLogStartOffset(10, 'a test');
    expect(await readsOf(GREATEST, 10)).toBeLessThan(first / 8);
    expect(await readsOf(5_000, undefined)).toBeLessThan(first / 8);
  });

  it('starts again if its record is deleted meanwhile, and forgets the records of a truncation', async () => {
    const opened = await afterDeletedPeak();
    const { log, runtime } = opened;
    const lookup = log.fetchOffsetByTimestamp(GREATEST);
    log.maybeIncrementLogStartOffset(3, 'a test');
    expect(await finished(runtime, Promise.resolve(lookup))).toMatchObject({ offset: 3 });
    log.truncateTo(20);
    await runtime.settle();
    await append(opened, batchAt([100]), batchAt([100]), batchAt([2_000]));
    expect(await offsetAt(opened, 1_500)).toBe(22);
  });
});

describe('a compressed batch whose header has a wrong greatest timestamp', () => {
  async function logWith(compressedBatchValidation: LogConfig['compressedBatchValidation'], claimed: number) {
    const opened = await openLog({ compressedBatchValidation });
    const bytes = batchAt([100, 900, 200], 10, { compression: CompressionType.GZIP });
    const batch = new RecordBatch(bytes);
    batch.setMaxTimestamp(batch.timestampType, claimed);
    await append(opened, bytes, batchAt([500]));
    return [await offsetAt(opened, 400), await offsetAt(opened, GREATEST)];
  }

  it('is corrected by the full validation', async () => {
    expect(await logWith('full', 200)).toEqual([1, 1]);
  });

  it('hides its later records from look-ups if only the header is validated', async () => {
    expect(await logWith('header', 200)).toEqual([3, 3]);
  });

  it('still leads to a record if the header claims too much', async () => {
    expect(await logWith('header', 2_000)).toEqual([1, 1]);
  });
});
