import { describe, expect, test } from 'vitest';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import {
  isLargeBatch,
  scanBatch,
  scanLargeBatch,
} from '../../../../../src/broker/log/append/large-batches.ts';
import { validateAndAssignOffsets } from '../../../../../src/broker/log/append/log-validator.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { RecordBatch } from '../../../../../src/common/record/record-batch.ts';
import { ManualRuntime, NOW_MS } from '../../../../support/runtime/manual-runtime.ts';
import { LOG_CONFIG } from '../log-fixture.ts';

const CODECS = [
  CompressionType.GZIP,
  CompressionType.SNAPPY,
  CompressionType.LZ4,
  CompressionType.ZSTD,
] as const;
const MIB = 1024 * 1024;

function batch(compression: CompressionType, valueBytes: number, count = 1): Buffer {
  const builder = new RecordBatchBuilder({ compression });
  const value = Buffer.alloc(valueBytes, 'abcdefgh');
  for (let i = 0; i < count; i++) builder.append({ timestamp: NOW_MS, key: null, value });
  return builder.build();
}

function validate(records: Buffer, compressionType = 'producer') {
  return validateAndAssignOffsets(records, {
    origin: 'client',
    topic: 'orders',
    firstOffset: 100,
    leaderEpoch: 1,
    nowMs: NOW_MS,
    config: { ...LOG_CONFIG, maxMessageBytes: 4 * MIB, compressionType } as never,
  });
}

describe('a compressed batch', () => {
  test.each(CODECS)('of codec %i is large by what it holds, not by what it takes', codec => {
    expect(isLargeBatch(batch(codec, MIB))).toBe(false);
    expect(isLargeBatch(batch(codec, MIB, 6))).toBe(true);
  });

  test('is not large where it is cut, of another format or not compressed', () => {
    const whole = batch(CompressionType.ZSTD, 6 * MIB);
    for (let size = 0; size < 80; size++) expect(isLargeBatch(whole.subarray(0, size))).toBe(false);
    expect(isLargeBatch(batch(CompressionType.NONE, 6 * MIB))).toBe(false);
    whole[16] = 1;
    expect(isLargeBatch(whole)).toBe(false);
  });

  test.each(CODECS)('of codec %i that holds 70 MiB is taken when a worker has looked at it', async codec => {
    const { executor } = new ManualRuntime();
    const records = batch(codec, 7 * MIB, 10);
    expect(() => validate(Buffer.from(records))).toThrow('limit');
    await scanLargeBatch(executor, records, 128 * MIB);
    const result = validate(records);
    expect(result).toMatchObject({
      recordCount: 10,
      lastOffset: 109,
      maxTimestamp: NOW_MS,
      rewritten: false,
    });
    expect(RecordBatch.at(result.records, 0)!.baseOffset).toBe(100);
  });

  test('that a worker has looked at can be stored under another codec', async () => {
    const { executor } = new ManualRuntime();
    const records = batch(CompressionType.ZSTD, 7 * MIB, 10);
    await scanLargeBatch(executor, records, 128 * MIB);
    const { records: stored, rewritten } = validate(records, 'gzip');
    expect(rewritten).toBe(true);
    expect([...RecordBatch.at(stored, 0)!.records()]).toHaveLength(10);
  });

  test.each(CODECS)(
    'of codec %i above the limit is too large, with the limit in the message',
    async codec => {
      const { executor } = new ManualRuntime();
      const records = batch(codec, 7 * MIB, 3);
      await scanLargeBatch(executor, records, 16 * MIB);
      expect(() => validate(records)).toThrow(
        expect.objectContaining({
          code: Errors.MESSAGE_TOO_LARGE,
          message: expect.stringContaining(String(16 * MIB)),
        }),
      );
    },
  );

  test('that is corrupt is left to the validator', () => {
    const records = batch(CompressionType.ZSTD, 6 * MIB);
    records[70]! ^= 1;
    expect(scanBatch({ records, maxDecompressedBytes: 128 * MIB })).toBeUndefined();
  });
});
