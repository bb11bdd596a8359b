import { expect, test } from 'vitest';
import { formatTime, parseDuration, parseTime } from '../../../../../src/common/base/text/time-text.ts';

test.each([
  '1970-01-01T00:00Z',
  '2024-02-29T23:59:59.9Z',
  '2000-03-01',
  '1969-12-31T12:00+05:30',
  '2026-12-31T08:00:01.123-08:00',
])('%s is what JavaScript makes of it', text => {
  expect(parseTime(text)).toBe(Date.parse(text));
});

test.each(['now', '2026-13-01', '2025-02-29', '2026-01-01T24:00', '1767225600000', '2026-1-1'])(
  '%s is no time',
  text => {
    expect(parseTime(text)).toBeUndefined();
  },
);

test('a time without a zone is in UTC', () => {
  expect(parseTime('2026-01-31T08:00')).toBe(Date.parse('2026-01-31T08:00Z'));
});

test.each([
  ['PT1H', 3_600_000],
  ['P1DT2H3M4.5S', 93_784_500],
  ['P', undefined],
  ['PT', undefined],
  ['1h', undefined],
  ['-PT1H', undefined],
  ['P1M', undefined],
])('the duration %s is %s ms', (text, ms) => {
  expect(parseDuration(text)).toBe(ms);
});

test.each([0, -1, 951_868_799_999, 951_782_400_000, 1_767_225_600_123, -62_135_596_800_000])(
  '%s ms are formatted as JavaScript does it',
  timestamp => {
    expect(formatTime(timestamp)).toBe(new Date(timestamp).toISOString());
  },
);

test('a timestamp beyond all times stays a number', () => {
  expect(formatTime(9e15)).toBe('9000000000000000');
});
