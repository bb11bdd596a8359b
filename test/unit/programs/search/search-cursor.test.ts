import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ToolError } from '../../../../src/common/base/tool-error.ts';
import { cursorText, parseCursor } from '../../../../src/programs/search/search-cursor.ts';

const OWNER = { topic: 'orders', topicId: 'id', mode: 'newest' } as const;
const STATE = { ranges: [{ partition: 3, from: 5, to: 2n ** 63n - 1n }], unplanned: [1] };
const CURSOR = cursorText(OWNER, STATE);

test('a cursor keeps its offsets exactly', () => {
  expect(parseCursor(CURSOR, OWNER)).toEqual(STATE);
});

test.each([
  [{ topic: 'other' }, 'another topic or order'],
  [{ mode: 'oldest' }, 'another topic or order'],
  [{ topicId: 'new' }, 'another topic named orders'],
] as const)('a cursor is refused by a search with %j', (other, message) => {
  expect(() => parseCursor(CURSOR, { ...OWNER, ...other })).toThrow(message);
});

test('a cursor that is cut off is refused', () => {
  for (let length = 0; length < CURSOR.length; length++) {
    expect(() => parseCursor(CURSOR.slice(0, length), OWNER)).toThrow('broken or cut off');
  }
});

test('any entries give ordered ranges or a ToolError', async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^(-?\d{1,2}[:,]){0,5}\d?$/), entries => {
      const text = Buffer.from(JSON.stringify([1, 'orders', 'id', 'newest', entries])).toString('base64url');
      try {
        for (const { from, to } of parseCursor(text, OWNER).ranges)
          expect(from >= 0 && from <= to).toBe(true);
      } catch (error) {
        expect(error).toBeInstanceOf(ToolError);
      }
    }),
  );
});
