import { describe, expect, onTestFinished, test } from 'vitest';
import { memoryPool } from '../../../../../src/common/base/bytes/counted-memory.ts';
import { compress } from '../../../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import {
  type BatchJob,
  BatchOffloader,
  batchJob,
} from '../../../../../src/broker/log/append/batch-offloader.ts';
import { scannedBatch } from '../../../../../src/broker/log/append/large-batches.ts';
import {
  type ValidatorConfig,
  validateAndAssignOffsets,
} from '../../../../../src/broker/log/append/log-validator.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import {
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../../../src/common/record/record-batch.ts';
import type { Executor, ProcessStats } from '../../../../../src/common/runtime/runtime.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { LOG_CONFIG } from '../log-fixture.ts';

const { NONE, GZIP, SNAPPY, LZ4, ZSTD } = CompressionType;
const CODECS = [GZIP, SNAPPY, LZ4, ZSTD] as const;

function batch(compression: CompressionType, count = 20): Buffer {
  const builder = new RecordBatchBuilder({ compression });
  for (let i = 0; i < count; i++)
    builder.append({ timestamp: NOW_MS + i, key: null, value: Buffer.alloc(100, `value ${i}`) });
  return builder.build();
}

/** The batch with other bytes behind its header, and with the right length and checksum. */
function withPayload(records: Buffer, payload: Buffer): Buffer {
  const changed = Buffer.concat([records.subarray(0, RECORD_BATCH_OVERHEAD), payload]);
  changed.writeInt32BE(changed.length - LOG_OVERHEAD, 8);
  new RecordBatch(changed).updateCrc();
  return changed;
}

/** Batches of `codec` that declare 20 records and hold only the first part of them. */
function cutBatches(codec: CompressionType): Buffer[] {
  const plain = new RecordBatch(batch(NONE)).payload;
  const whole = compress(codec, plain);
  const shorter = [new RecordBatch(batch(NONE, 19)).payload, plain.subarray(0, -1), plain.subarray(0, 1)];
  const payloads = [...shorter.map(each => compress(codec, each)), whole.subarray(0, -5)];
  return payloads.map(payload => withPayload(batch(codec), payload));
}

function configWith(changes: Partial<ValidatorConfig> = {}): ValidatorConfig {
  return { ...LOG_CONFIG, ...changes };
}

/** The stored bytes, or the error. */
function validate(records: Buffer, config = configWith()): Buffer | string {
  try {
    const context = {
      origin: 'client',
      topic: 'orders',
      firstOffset: 100,
      leaderEpoch: 1,
      nowMs: NOW_MS,
      config,
    } as const;
    return validateAndAssignOffsets(records, context).records;
  } catch (error) {
    return String(error);
  }
}

function setUp(changes: Partial<Executor> = {}, process?: ProcessStats) {
  const time = { nowMs: 0 };
  const clock = { wallMs: () => NOW_MS, monotonicMs: () => time.nowMs };
  const executor = { ...new ManualRuntime().executor, parallelTasks: 16, ...changes };
  const turns: (() => void)[] = [];
  const timers = {
    ...new ManualRuntime().timers,
    soon: (callback: () => void) => turns.push(callback),
  } as never;
  return { time, turns, offloader: new BatchOffloader({ clock, executor, process, timers }) };
}

/** A job that counts as `workMs` of work; by default enough to go to a worker at once. */
function job(records: Buffer, config = configWith(), workMs = 100): BatchJob {
  return { ...batchJob(records, config)!, workMs };
}

describe('a batch after a longer one in the same memory', () => {
  test.each(CODECS)('of codec %i is refused if the missing records are only left over there', codec => {
    // As in production, the records of the longer batch stay in the scratch buffer.
    memoryPool.overwritesFreed = false;
    onTestFinished(() => {
      memoryPool.overwritesFreed = true;
    });
    for (const cut of cutBatches(codec)) {
      expect(validate(batch(codec))).toBeInstanceOf(Buffer);
      expect(validate(cut)).toMatch(/^KafkaError/);
    }
  });
});

describe('a batch that a worker has checked', () => {
  const CONFIGS = [
    configWith(),
    configWith({ compressionType: 'zstd', compressionZstdLevel: 1 }),
    configWith({ compressionType: 'uncompressed', messageTimestampType: 'LogAppendTime' }),
    configWith({ compressionType: 'gzip', cleanupPolicy: new Set(['compact']) }),
    configWith({ compressionType: 'lz4', messageTimestampAfterMaxMs: 5 }),
    configWith({ compressionType: 'snappy', maxDecompressedMessageBytes: 50 }),
  ];

  test.each([NONE, ...CODECS])(
    'of codec %i is stored or refused exactly as without a worker',
    async codec => {
      const { offloader } = setUp();
      for (const config of CONFIGS) {
        if (batchJob(batch(codec), config) === undefined) continue;
        for (const [index, records] of [batch(codec), ...cutBatches(codec)].entries()) {
          const expected = validate(Buffer.from(records), config);
          await offloader.offload([job(records, config)]);
          expect(scannedBatch(records) !== undefined).toBe(index === 0);
          expect(validate(records, config)).toEqual(expected);
        }
      }
    },
  );

  test('is refused if its checksum is wrong', async () => {
    const records = batch(LZ4);
    records.writeUInt32BE(1, 17);
    await setUp().offloader.offload([job(records)]);
    expect(validate(records)).toMatch(/has the checksum 1 where/);
  });

  test('is stored as the worker has compressed it, unless the configuration has changed since', async () => {
    const records = batch(LZ4);
    const config = configWith({ compressionType: 'gzip', compressionGzipLevel: 1 });
    await setUp().offloader.offload([job(records, config)]);
    // Mark the worker's result in the time stamp of its gzip header.
    scannedBatch(records)!.recompressed!.records[4] = 77;
    expect(validate(records, config)[RECORD_BATCH_OVERHEAD + 4]).toBe(77);
    for (const changed of [{ ...config, compressionGzipLevel: 9 }, configWith({ compressionType: 'zstd' })])
      expect(validate(records, changed)).toEqual(validate(batch(LZ4), changed));
  });

  test('gets its own result among the batches of its request and of other requests', async () => {
    const { offloader } = setUp();
    const requests = [
      [batch(GZIP, 30), batch(ZSTD, 2)],
      [batch(LZ4, 7), batch(SNAPPY, 11)],
    ];
    await Promise.all(requests.map(batches => offloader.offload(batches.map(each => job(each)))));
    const latest = requests.flat().map(each => scannedBatch(each)?.scan?.maxTimestampDelta);
    expect(latest).toEqual([29, 1, 6, 10]);
  });
});

describe('the event loop checks batches itself', () => {
  test('until they need more than a quarter of its time, and again when the load has ended', () => {
    const { offloader, time } = setUp();
    const isOffloaded = (pauseMs: number): boolean => {
      time.nowMs += pauseMs;
      return offloader.offload([job(batch(LZ4, 1), configWith(), 1)]) !== undefined;
    };
    expect(Array.from({ length: 100 }, () => isOffloaded(5))).not.toContain(true);
    expect(Array.from({ length: 30 }, () => isOffloaded(1)).at(-1)).toBe(true);
    expect(isOffloaded(1_000)).toBe(false);
  });

  test('if a request has little work, however busy the loop is', async () => {
    const { offloader } = setUp();
    await offloader.offload([job(batch(LZ4))]);
    expect(offloader.offload([batchJob(batch(GZIP), configWith())!])).toBeUndefined();
  });

  test('on a machine with one core', () => {
    expect(setUp({ parallelTasks: 0 }).offloader.offload([job(batch(GZIP))])).toBeUndefined();
  });

  test('one waiting request in each turn while the workers are full, and a free worker takes the next', async () => {
    const { executor } = new ManualRuntime();
    const running: (() => void)[] = [];
    const run = (task: string, input: unknown) =>
      new Promise(resolve => running.push(() => resolve(executor.run(task, input))));
    const { offloader, turns } = setUp({ parallelTasks: 1, run });
    const batches = Array.from({ length: 4 }, () => batch(LZ4));
    const scans = batches.map(each => offloader.offload([job(each)]));
    expect([running.length, turns.length]).toEqual([1, 1]);
    turns.shift()!();
    await scans[1];
    running.shift()!();
    await scans[0];
    running.shift()!();
    turns.shift()!();
    await Promise.all(scans);
    expect(batches.map(each => scannedBatch(each) !== undefined)).toEqual([true, false, true, false]);
    expect([running.length, turns.length]).toEqual([0, 0]);
  });

  test('after a worker has failed, which frees its place', async () => {
    const { offloader } = setUp({
      parallelTasks: 1,
      run: () => Promise.reject(new Error('the worker has ended')),
    });
    const scans = [offloader.offload([job(batch(LZ4))]), offloader.offload([job(batch(LZ4))])];
    expect((await Promise.allSettled(scans)).map(({ status }) => status)).toEqual(['rejected', 'rejected']);
    await expect(offloader.offload([job(batch(LZ4))])).rejects.toThrow('the worker has ended');
  });
});

test.each([
  [0, true],
  [0.9, false],
])(
  'with an estimate of a fifth of the time, and an idle share of %d, workers take over: %s',
  (idle, isTaken) => {
    const eventLoop = (): object => ({ activeMs: 0, idleMs: idle * time.nowMs });
    const { time, offloader } = setUp({}, { eventLoop } as unknown as ProcessStats);
    const records = batch(LZ4);
    const offloads = Array.from({ length: 110 }, () => {
      time.nowMs++;
      return offloader.offload([job(records, configWith(), 0.2)]);
    });
    expect(offloads.at(-1) !== undefined).toBe(isTaken);
  },
);
