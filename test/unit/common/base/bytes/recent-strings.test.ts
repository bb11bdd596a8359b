import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { recentStrings } from '../../../../../src/common/base/bytes/recent-strings.ts';

test('a string is what Node decodes, whichever similar ones were read before', async () => {
  // ASCII, both bytes of an é in UTF-8, its Latin-1 byte, and the low byte of U+FFFD.
  const bytes = fc.array(fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9, 0xfd), { maxLength: 4 });
  const property = fc.property(bytes, list => {
    expect(recentStrings.stringAt(Buffer.from([1, ...list, 2]), 1, list.length)).toBe(
      Buffer.from(list).toString(),
    );
  });
  await fc.assert(property, { numRuns: 10_000 });
});

test('UUIDs that differ in any one byte stay apart', () => {
  for (let index = 0; index < 16; index++) {
    for (const byte of [1, 1, 0, 1, 2]) {
      const bytes = Buffer.alloc(16).fill(byte, index, index + 1);
      const uuid = recentStrings.uuidAt(Buffer.from([9, ...bytes]), 1);
      expect(uuid).toBe(bytes.toString('base64url'));
    }
  }
});
