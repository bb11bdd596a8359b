import { expect, test } from 'vitest';
import { doubleText, floatText } from '../../../../../src/common/base/text/float-text.ts';

test.each([
  [0, '0.0'],
  [5, '5.0'],
  [0.001, '0.001'],
  [0.0001, '1.0E-4'],
  [9_999_999, '9999999.0'],
  [10_000_000, '1.0E7'],
  [20_971_520, '2.097152E7'],
  [-12.5, '-12.5'],
  [Number.POSITIVE_INFINITY, 'Infinity'],
])('%s is printed as Java does it', (value, text) => {
  expect(doubleText(value)).toBe(text);
});

test.each([
  [0.1, '0.1'],
  [1 / 3, '0.33333334'],
  [16_777_216, '1.6777216E7'],
  [Number.NaN, 'NaN'],
])('%s as a 32-bit number is printed as Java does it', (value, text) => {
  expect(floatText(Math.fround(value))).toBe(text);
});
