import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { checkedJson, parseExactJson, withoutEscapes } from '../../../../src/common/schemas/exact-json.ts';

test.each([2n ** 63n - 1n, -(2n ** 63n), 2n ** 64n - 1n, 2n ** 53n + 1n])('%s stays exact', integer => {
  expect(
    parseExactJson(`["\\"${integer}", ${integer}, 1234567890123456, 1e300, 1.2345678901234567890]`),
  ).toEqual([`"${integer}`, integer, 1234567890123456, 1e300, Number('1.2345678901234567890')]);
});

test('fields may be named __proto__ and constructor', () => {
  expect(parseExactJson('{"__proto__":9007199254740993,"constructor":null}')).toEqual(
    new Map<string, unknown>([
      ['__proto__', 9007199254740993n],
      ['constructor', null],
    ]),
  );
});

test('JSON is put on one line, with its numbers and strings as they were', () => {
  expect(checkedJson('{\r\n  "a": 1.50,\n  "b": "x \\n  y", "c": 12345678901234567890\n}\n')).toBe(
    '{"a": 1.50,"b": "x \\n  y", "c": 12345678901234567890}',
  );
});

test.each([parseExactJson, checkedJson])('deep nesting is refused without a stack overflow', parse => {
  expect(() => parse('['.repeat(100) + ']'.repeat(100))).not.toThrow();
  expect(() => parse('['.repeat(20_000) + ']'.repeat(20_000))).toThrow('more than 100 levels');
});

test('escapes are replaced as a JSON parser does it', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: fc.constantFrom(...'au0\\"/\n\0ä😀') }), text => {
      const escaped = text.replace(/./gs, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
      expect(withoutEscapes(JSON.stringify(text))).toBe(`"${text}"`);
      expect(withoutEscapes(escaped)).toBe(text);
    }),
  );
});
