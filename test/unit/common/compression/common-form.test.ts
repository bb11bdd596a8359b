import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import {
  IMPLEMENTATIONS,
  join,
  le,
  lz4Header,
  lz4Stored,
  lz4Zeros,
  OddFrames,
  skippableFrame,
  XERIAL_HEADER,
  xerialBlocks,
  zstdBlocks,
  zstdHeader,
  zstdMatch,
  zstdRaw,
} from '../../../support/records/odd-frames.ts';

/*
 * test/interop/kafka-comparison/odd-frames.check.ts holds these rules against the decoders of the Java client and of
 * librdkafka.
 */

const { GZIP, SNAPPY, LZ4, ZSTD } = CompressionType;
const LIMIT = 4 * 1024 * 1024;
const [ONE, TWO, BOTH, EMPTY] = ['one', 'two', 'onetwo', ''].map(text => Buffer.from(text)) as [
  Buffer,
  Buffer,
  Buffer,
  Buffer,
];
const zeros = (size: number): Buffer => Buffer.alloc(size);
const lz4 = (...blocks: Buffer[]): Buffer => join(lz4Header(), ...blocks, le(0));
const zstd = (log: number, ...blocks: Buffer[]): Buffer =>
  join(zstdHeader(log), ...blocks, zstdRaw(EMPTY, true));
const far = (distance: number): Buffer =>
  zstd(10, zstdRaw(zeros(1024)), zstdRaw(zeros(1024)), zstdMatch(600, distance));
const words = new OddFrames(1).value(200_000);
const named = join(Buffer.from('1f8b08080000000000036100', 'hex'), gzipSync(BOTH).subarray(10));

type Case = readonly [name: string, type: CompressionType, payload: Buffer, content: Buffer];

describe('every implementation', () => {
  test.each<Case>([
    ['two gzip members', GZIP, join(gzipSync(ONE), gzipSync(TWO)), BOTH],
    ['an empty gzip member first', GZIP, join(gzipSync(EMPTY), gzipSync(BOTH)), BOTH],
    [
      'a second snappy header',
      SNAPPY,
      join(XERIAL_HEADER, xerialBlocks(ONE), XERIAL_HEADER, xerialBlocks(TWO)),
      BOTH,
    ],
    ['snappy of version 0', SNAPPY, join(XERIAL_HEADER.subarray(0, 8), zeros(8), xerialBlocks(BOTH)), BOTH],
    ['an empty lz4 block', LZ4, lz4(lz4Stored(ONE), lz4Stored(EMPTY), lz4Stored(TWO)), BOTH],
    ['bytes after an lz4 frame', LZ4, join(lz4(lz4Stored(BOTH)), zeros(1)), BOTH],
    ['two zstd frames', ZSTD, join(zstd(10, zstdRaw(ONE)), zstd(10, zstdRaw(TWO))), BOTH],
    ['a skippable zstd frame first', ZSTD, join(skippableFrame(2), zstd(10, zstdRaw(BOTH))), BOTH],
    ['a zstd window of 144 MiB', ZSTD, join(zstdHeader(27, 1), zstdRaw(BOTH, true)), BOTH],
    ['a zstd block larger than its window', ZSTD, zstd(10, zstdRaw(zeros(1025))), zeros(1025)],
    [
      'a zstd block that grows beyond its window',
      ZSTD,
      zstd(10, zstdMatch(1024), zstdMatch(600)),
      zeros(1626),
    ],
    ['a zstd match one byte beyond its window', ZSTD, far(1025), zeros(2649)],
    [
      'a zstd match far beyond its window',
      ZSTD,
      join(zstdHeader(17), zstdBlocks(join(words, words))),
      join(words, words),
    ],
  ])('reads %s, but not as the common form', (_name, type, payload, content) => {
    for (const codec of IMPLEMENTATIONS.get(type)!) {
      expect(codec.decompressCommon(payload, LIMIT)).toBeUndefined();
      expect(codec.decompress(payload, LIMIT).equals(content)).toBe(true);
    }
  });

  test.each([
    ['4 last literals', lz4Zeros([600], 4)],
    ['a match in the last 12 bytes of a full block', lz4Zeros([65_524, 6], 5)],
  ])('refuses an lz4 block with %s, or finds it uncommon', (_name, block) => {
    const outcomes = IMPLEMENTATIONS.get(LZ4)!.map(codec => {
      try {
        return codec.decompressCommon(lz4(block), LIMIT)?.length;
      } catch {
        return undefined;
      }
    });
    expect(new Set(outcomes)).toEqual(new Set([undefined]));
  });

  test.each<Case>([
    ['gzip with a name', GZIP, named, BOTH],
    ['a full lz4 block with the latest match', LZ4, lz4(lz4Zeros([65_523, 7], 5)), zeros(65_536)],
    ['a zstd window of 128 MiB', ZSTD, zstd(27, zstdRaw(BOTH)), BOTH],
    ['zstd blocks as large as their window', ZSTD, zstd(10, zstdMatch(1023), zstdMatch(1023)), zeros(2048)],
    ['a zstd match to the edge of its window', ZSTD, far(1024), zeros(2649)],
  ])('finds %s common', (_name, type, payload, content) => {
    for (const codec of IMPLEMENTATIONS.get(type)!)
      expect(codec.decompressCommon(payload, LIMIT)?.equals(content)).toBe(true);
  });

  test('finds the output of every compressor common, so that usual batches are stored as they came', () => {
    const frames = new OddFrames(Number(process.env['SEED'] ?? 7));
    for (const size of [1, 13, 1000, 65_536, 140_000, 600_000]) {
      const plain = frames.value(size);
      for (const codecs of IMPLEMENTATIONS.values()) {
        for (const payload of codecs.map(codec => codec.compress(plain, 1)))
          for (const codec of codecs)
            expect(codec.decompressCommon(payload, LIMIT)?.equals(plain)).toBe(true);
      }
    }
  });
});
