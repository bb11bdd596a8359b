import { expect, test } from 'vitest';
import { addon } from '../../../../src/common/base/addon.ts';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import type { CheckingCodec } from '../../../../src/common/compression/codec.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { outputBound } from '../../../../src/common/compression/output-bound.ts';
import {
  IMPLEMENTATIONS,
  join,
  OddFrames,
  zstdHeader,
  zstdMatch,
} from '../../../support/records/odd-frames.ts';

const { LZ4, ZSTD } = CompressionType;
const SEED = Number(process.env['SEED'] ?? 7);
const DRAWS = Number(process.env['DRAWS'] ?? 30);
const LIMIT = 1024 * 1024;

/** The content, if the codec would let a broker store `payload` as it is. */
function commonContent(codec: CheckingCodec, payload: Buffer): string | undefined {
  try {
    return codec.decompressCommon(payload, LIMIT)?.toString('latin1');
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

test.each([
  ['lz4', LZ4],
  ['zstd', ZSTD],
])('corrupt %s has the same outcome in both implementations, also after other input', (_name, type) => {
  const frames = new OddFrames(SEED);
  const codecs = IMPLEMENTATIONS.get(type)!;
  const [portable, fastest] = [codecs[0]!, codecs.at(-1)!];
  const other = fastest.compress(Buffer.alloc(4000, 'a secret of another client'));
  let accepted = 0;
  for (let draw = 0; draw < DRAWS; draw++) {
    const whole =
      draw % 5 === 0
        ? frames.next(type)
        : fastest.compress(frames.value(1 + frames.below(3000)), 1 + (draw % 19));
    for (let change = 0; change < 40; change++) {
      // With memory of its own, so that AddressSanitizer sees a read past its end.
      const payload = Buffer.alloc(whole.length, whole);
      if (change > 0)
        payload[frames.below(Math.min(payload.length, change % 2 ? 60 : LIMIT))]! ^= 1 << frames.below(8);
      const content = commonContent(portable, payload);
      portable.decompress(other, LIMIT);
      const again = codecs.map(codec => commonContent(codec, payload));
      if (content !== undefined) accepted++;
      if (again.some(each => each !== content)) expect.fail(`draw ${draw}, change ${change}`);
    }
  }
  expect(accepted).toBeGreaterThan(DRAWS);
});

test('the checksum of a zstd frame is verified', () => {
  // printf '%079d' 7 | zstd
  const frame = Buffer.from('28b52ffd04584d000018303037010089022cbe6f7c15', 'hex');
  for (const codec of IMPLEMENTATIONS.get(ZSTD)!) {
    expect(commonContent(codec, frame)).toBe('7'.padStart(79, '0'));
    expect(() => codec.decompress(Buffer.from(frame).fill(0, frame.length - 4), LIMIT)).toThrow(/checksum/);
  }
});

test('thousands of tiny zstd blocks count as a large batch, which a worker checks', () => {
  const blocks = Array.from({ length: 2000 }, (_, index) => zstdMatch(600, 1, index === 1999));
  expect(outputBound(ZSTD, join(zstdHeader(10), ...blocks))).toBeGreaterThan(4 * LIMIT);
});

if (addon !== undefined) {
  const native = addon;
  test('the addon refuses arguments of other types, and stays within its buffers', () => {
    for (const name of Object.getOwnPropertyNames(native))
      for (const value of [undefined, 1, 'text', {}])
        expect(() => Reflect.get(native, name)(value, value)).toThrow(TypeError);
    const block = Buffer.from('\x30abc');
    expect(native.lz4Decompress(block, Buffer.alloc(3), -5, 2 ** 40)).toBe(3);
    expect(native.lz4Decompress(block, Buffer.alloc(3), 1, 100)).toBeLessThan(0);
    expect(native.lz4Decompress(block, Buffer.alloc(3), 3, 0)).toBeLessThan(0);
  });
}
