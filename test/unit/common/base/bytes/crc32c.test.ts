import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 as zlibCrc32 } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type ChecksumImplementations,
  compiledCrc32c,
  crc32,
  crc32c,
  crc32cImplementations,
  crc32Implementations,
} from '../../../../../src/common/base/bytes/crc32c.ts';
import { packageRoot } from '../../../../../src/common/base/optional-module.ts';

const CHECK = Buffer.from('123456789');

function agree({ portable, native }: ChecksumImplementations, chosen: (bytes: Buffer) => number): void {
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 100 }),
    fc.uint8Array({ minLength: 250, maxLength: 2000, size: 'max' }),
  );
  fc.assert(
    fc.property(bytes, fc.nat(9), (array, shift) => {
      const view = Buffer.concat([Buffer.alloc(shift), array]).subarray(shift);
      const expected = portable(view);
      expect(chosen(view)).toBe(expected);
      if (native !== undefined) expect(native(view)).toBe(expected);
    }),
    { numRuns: 200 },
  );
}

describe('crc32c', () => {
  it('gives the check value of the Castagnoli polynomial', () => {
    expect(crc32c(CHECK)).toBe(0xe3069283);
    expect(crc32c(Buffer.alloc(32))).toBe(0x8a9136aa);
    expect(crc32c(Buffer.alloc(0))).toBe(0);
  });

  it('is the same in both implementations', () => agree(crc32cImplementations, crc32c));

  it('is right at each size, up to two rounds of the compiled addon and a rest', () => {
    const bytes = Buffer.from(fc.sample(fc.uint8Array({ minLength: 12_500, maxLength: 12_500 }), 1)[0]!);
    const { native, portable } = crc32cImplementations;
    for (let end = 7; end <= bytes.length; end++) {
      if (crc32c(bytes, end % 8, end) !== (native ?? portable)(bytes.subarray(end % 8, end)))
        expect.fail(`${end} bytes`);
    }
  });

  it('uses the compiled addon where it was built for x86-64', () => {
    const isBuilt = existsSync(join(packageRoot(), 'config/codecs/build/Release/crc32c.node'));
    expect(compiledCrc32c !== undefined).toBe(isBuilt && process.arch === 'x64');
  });

  it('looks at the given range only', () => {
    expect([crc32c(CHECK, 0, 2 ** 40), crc32c(CHECK, 5, 2), crc32c(CHECK, 20, 30)]).toEqual([
      0xe3069283, 0, 0,
    ]);
    expect(crc32c(Buffer.from('xx123456789y'), 2, 11)).toBe(0xe3069283);
  });
});

describe('crc32', () => {
  it('gives the check value of the IEEE polynomial', () => {
    expect(crc32(CHECK)).toBe(0xcbf43926);
    expect(crc32(CHECK)).toBe(zlibCrc32(CHECK));
  });

  it('is the same in both implementations', () => agree(crc32Implementations, crc32));
});
