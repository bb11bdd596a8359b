import { expect, test } from 'vitest';
import { type AcceptedGrowth, type Bill, problemsOf, SLACK } from './growth.ts';

const billOf = (fsyncs: number): Bill => new Map([['stop', { ...SLACK, fsyncs }]]);
const ACCEPTED: AcceptedGrowth = {
  since: 'any',
  operation: 'stop',
  count: 'fsyncs',
  upTo: 300,
  reason: 'any',
};

test.each([
  [100, 150],
  [100, 0],
  [0, SLACK.fsyncs],
])('a count may go from %i to %i', (was, is) => {
  expect(problemsOf(billOf(was), billOf(is), [])).toEqual([]);
});

test.each([
  [100, 151],
  [0, SLACK.fsyncs + 1],
])('a count may not go from %i to %i without a reason', (was, is) => {
  expect(problemsOf(billOf(was), billOf(is), [])).toEqual([`stop: fsyncs has grown from ${was} to ${is}`]);
});

test('a reason covers its own count, up to its limit', () => {
  expect(problemsOf(billOf(100), billOf(300), [ACCEPTED])).toEqual([]);
  expect(problemsOf(billOf(100), billOf(301), [ACCEPTED])).toEqual([
    'stop: fsyncs has grown from 100 to 301',
  ]);
  expect(problemsOf(billOf(100), billOf(300), [{ ...ACCEPTED, count: 'bytesRead' }])).toHaveLength(2);
});

test('a reason that is not needed, or names no operation, is a problem', () => {
  expect(problemsOf(billOf(100), billOf(110), [ACCEPTED])).toEqual([
    'stop: fsyncs has not grown, so remove its entry from accepted-growth.ts',
  ]);
  expect(problemsOf(billOf(100), billOf(100), [{ ...ACCEPTED, operation: 'gone' }])).toHaveLength(1);
});
