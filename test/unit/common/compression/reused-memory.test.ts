import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import type { CodecImplementation } from '../../../../src/common/compression/codec.ts';
import { compress, withDecompressed } from '../../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { nativeGzip } from '../../../../src/common/compression/gzip.ts';
import { nativeLz4, portableLz4 } from '../../../../src/common/compression/lz4-frame.ts';
import { ReusedInflater } from '../../../../src/common/compression/reused-inflater.ts';
import { portableSnappy } from '../../../../src/common/compression/snappy.ts';
import { nativeZstd, portableZstd } from '../../../../src/common/compression/zstd.ts';

const LIMIT = 1024 * 1024;
const SCRATCH_BYTES = 8192;

const lz4s = nativeLz4 ? [nativeLz4] : [];

/** Each codec that this machine has, and the implementation whose results in new memory it must match. */
const PAIRS: [string, CodecImplementation, CodecImplementation][] = [
  ['gzip', nativeGzip, nativeGzip],
  ['snappy', portableSnappy, portableSnappy],
  ...[portableLz4, ...lz4s].map((each, index): (typeof PAIRS)[number] => [`lz4 ${index}`, each, each]),
  ['zstd', portableZstd, portableZstd],
  ['the fastest zstd', nativeZstd ?? portableZstd, portableZstd],
];

/** The output as text, or `refused`. */
function outcome(decompress: () => Buffer): string {
  try {
    return `accepted ${decompress().toString('latin1')}`;
  } catch (error) {
    if (error instanceof MalformedError) return 'refused';
    throw error;
  }
}

const text = fc
  .array(fc.tuple(fc.string({ minLength: 1, maxLength: 12 }), fc.integer({ min: 1, max: 300 })), {
    maxLength: 12,
  })
  .map(runs => Buffer.from(runs.map(([word, count]) => word.repeat(count)).join('')));

/** A function that corruptions compressed bytes, or leaves them as they are. */
const corruption = fc.oneof(
  fc.constant((bytes: Buffer) => bytes),
  fc.constant((bytes: Buffer) => Buffer.concat([bytes, bytes])),
  fc.nat().map(at => (bytes: Buffer) => bytes.subarray(0, at % bytes.length)),
  fc.uint8Array({ maxLength: 9 }).map(tail => (bytes: Buffer) => Buffer.concat([bytes, tail])),
  fc.tuple(fc.nat(), fc.nat(255)).map(([at, value]) => (bytes: Buffer) => {
    bytes[at % bytes.length] = value;
    return bytes;
  }),
);

describe.each(PAIRS)('%s in reused memory', (_name, codec, reference) => {
  test('gives the same bytes or the same refusal as in new memory, for whole and corrupt input', async () => {
    const scratch = Buffer.alloc(SCRATCH_BYTES);
    const slack = fc.constantFrom(-1, 0, 1, LIMIT);
    await fc.assert(
      fc.property(text, corruption, slack, fc.nat(255), (plain, corrupt, slackBytes, stale) => {
        const input = corrupt(Buffer.from(codec.compress(plain)));
        const limit = Math.max(0, plain.length + slackBytes);
        const expected = outcome(() => reference.decompress(input, limit));
        expect(outcome(() => codec.decompress(input, limit, scratch.fill(stale)))).toBe(expected);
      }),
      { numRuns: 200 },
    );
  });
});

test('an lz4 match with the distance 0 is refused, and so cannot show the earlier content of the memory', () => {
  const header = portableLz4.compress(Buffer.alloc(0)).subarray(0, 7);
  // Long literals behind the match make the native decoder take its fast loop, short ones its careful loop.
  for (const literals of [12, 14 + 200]) {
    for (let length = 0; length < 15; length++) {
      const token = literals < 15 ? [literals << 4] : [0xf0, literals - 15];
      const block = Buffer.from([0x10 | length, 0x61, 0, 0, ...token, ...Buffer.alloc(literals, 'b')]);
      const frame = Buffer.concat([header, Buffer.from([block.length, 0, 0, 0]), block, Buffer.alloc(4)]);
      for (const codec of [portableLz4, ...lz4s]) {
        expect(outcome(() => codec.decompress(frame, LIMIT, Buffer.alloc(LIMIT, '#')))).toBe('refused');
      }
    }
  }
});

describe('the reused inflater', () => {
  const output = Buffer.alloc(100);

  test('works in this version of Node, also after an error', () => {
    const inflater = ReusedInflater.create()!;
    expect(inflater.inflate(gzipSync('one').fill(0xff, 10, 12), output, 100)).toBeUndefined();
    expect(inflater.inflate(gzipSync('two'), output, 100)?.toString()).toBe('two');
  });

  test('does not accept a wrong trailer, trailing bytes or output that fills its room', () => {
    const inflater = ReusedInflater.create()!;
    const whole = gzipSync('twelve bytes');
    expect(inflater.inflate(whole, output, 12)).toBeUndefined();
    expect(inflater.inflate(whole, output, 13)?.length).toBe(12);
    expect(inflater.inflate(Buffer.concat([whole, Buffer.alloc(1)]), output, 100)).toBeUndefined();
    expect(inflater.inflate(Buffer.concat([whole, whole]), output, 100)).toBeUndefined();
    for (let at = whole.length - 8; at < whole.length; at++) {
      const changed = Buffer.from(whole);
      changed[at]! ^= 1;
      expect(inflater.inflate(changed, output, 100), `byte ${at}`).toBeUndefined();
    }
  });
});

describe('the scratch buffer', () => {
  const input = compress(CompressionType.LZ4, Buffer.from('some records'));

  test('is overwritten after its use in tests, so that a late reader shows', () => {
    const kept = withDecompressed(CompressionType.LZ4, input, LIMIT, output => {
      expect(output.toString()).toBe('some records');
      return output;
    });
    expect(kept.toString()).not.toContain('records');
  });

  test('is lent to one user at a time, and is free again after an error', () => {
    const read = () => withDecompressed(CompressionType.LZ4, input, LIMIT, String);
    expect(() => withDecompressed(CompressionType.LZ4, input, LIMIT, read)).toThrow('in use');
    expect(read()).toBe('some records');
  });
});
