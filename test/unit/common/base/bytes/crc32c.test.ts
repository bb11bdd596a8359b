import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ADDON_PATH, addon } from '../../../../../src/common/base/addon.ts';
import {
  continueCrc32c,
  crc32,
  crc32c,
  loadPortableCrc32c,
} from '../../../../../src/common/base/bytes/crc32c.ts';
import { packageRoot } from '../../../../../src/common/base/optional-module.ts';

const CHECK = Buffer.from('123456789');

const portable = loadPortableCrc32c();

describe('crc32c', () => {
  it('gives the check value of the Castagnoli polynomial', () => {
    expect(crc32c(CHECK)).toBe(0xe3069283);
    expect(crc32c(Buffer.alloc(32))).toBe(0x8a9136aa);
    expect(crc32c(Buffer.alloc(0))).toBe(0);
  });

  it('continues an earlier checksum at every position, in both implementations', () => {
    const bytes = Buffer.alloc(700, CHECK);
    for (let at = 0; at <= bytes.length; at++) {
      expect(continueCrc32c(crc32c(bytes, 0, at), bytes.subarray(at))).toBe(crc32c(bytes));
      expect(portable(bytes, at, bytes.length, portable(bytes, 0, at, 0))).toBe(crc32c(bytes));
    }
  });

  it('is right at each size, up to two rounds of the compiled addon and a rest', async () => {
    const bytes = Buffer.from(
      (await fc.sample(fc.uint8Array({ minLength: 12_500, maxLength: 12_500 }), { numRuns: 1 }))[0]!,
    );
    for (let end = 7; end <= bytes.length; end++) {
      if (crc32c(bytes, end % 8, end) !== portable(bytes, end % 8, end, 0)) expect.fail(`${end} bytes`);
    }
  });

  it('uses the compiled addon where it was built for x86-64 or ARM', () => {
    const isBuilt = existsSync(join(packageRoot(), ADDON_PATH));
    expect(addon?.crc32c !== undefined).toBe(isBuilt && ['x64', 'arm64'].includes(process.arch));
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
    expect(crc32(Buffer.from('xx123456789y'), 2, 11)).toBe(0xcbf43926);
  });
});
