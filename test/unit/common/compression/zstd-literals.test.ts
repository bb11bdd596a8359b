import { expect, test } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { IMPLEMENTATIONS, OddFrames } from '../../../support/records/odd-frames.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const CODECS = IMPLEMENTATIONS.get(CompressionType.ZSTD)!;
const LIMIT = 4 * 1024 * 1024;

/**
 * A frame of `count` literals in four streams of 256 codes each, so only 1024 is right. With 1020, each of the library's
 * Huffman decoders accepts it, except the one that checks all ends.
 */
function frameOfLiterals(count: number): Buffer {
  const stream = Buffer.alloc(33).fill(1, 32);
  const oneBitCodes = [0x80, 0x10];
  const sizes = Buffer.alloc(6, Buffer.of(stream.length, 0));
  const body = Buffer.concat([Buffer.from(oneBitCodes), sizes, stream, stream, stream, stream]);
  // The frame's header, that of its only block, and that of the literals. A zero stands for no sequences.
  const headers = Buffer.from('28b52ffd0038' + '000000' + '00000000', 'hex');
  headers.writeUIntLE(((body.length + 5) << 3) | 0b101, 6, 3);
  headers.writeUInt32LE((body.length << 18) | (count << 4) | 0b1010, 9);
  return Buffer.concat([headers, body, Buffer.of(0)]);
}

test('every implementation refuses streams with more or fewer codes than literals', () => {
  for (const codec of CODECS) {
    expect(codec.decompressCommon(frameOfLiterals(1024), LIMIT)).toEqual(Buffer.alloc(1024));
    for (const count of [1000, 1020, 1023, 1025, 1028])
      expect(() => codec.decompressCommon(frameOfLiterals(count), LIMIT)).toThrow(MalformedError);
  }
});

test('every implementation refuses streams without the bit that marks their end', () => {
  const payload = frameOfLiterals(1020);
  for (let stream = 0; stream < 4; stream++) payload[payload.length - 2 - 33 * stream] = 0;
  for (const codec of CODECS) expect(() => codec.decompressCommon(payload, LIMIT)).toThrow(MalformedError);
});

test('every implementation refuses such streams in an uncommon form too', () => {
  for (const codec of CODECS) {
    const read = (count: number): void => {
      const twoFrames = Buffer.concat([frameOfLiterals(1024), frameOfLiterals(count)]);
      expect(codec.decompressCommon(twoFrames, LIMIT)).toBeUndefined();
      codec.decompress(twoFrames, LIMIT);
    };
    read(1024);
    expect(() => read(1020)).toThrow(MalformedError);
  }
});

test('the literals that a compressor writes pass the check', () => {
  const frames = new OddFrames(SEED);
  const refused: string[] = [];
  for (let draw = 0; draw < 60; draw++) {
    const plain = frames.value(1 + frames.below([400, 5_000, 300_000][draw % 3]!));
    // The weights of few and small bytes are stored uncompressed.
    if (draw % 2 === 0) plain.set(plain.map(byte => byte % 7));
    const payload = CODECS[draw % CODECS.length]!.compress(plain, 1 + frames.below(6));
    try {
      for (const codec of CODECS) expect(codec.decompressCommon(payload, LIMIT)?.equals(plain)).toBe(true);
    } catch (error) {
      refused.push(`draw ${draw}: ${error}`);
    }
  }
  expect(refused).toEqual([]);
});
