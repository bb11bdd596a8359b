import { expect, test } from 'vitest';
import { standingAfter } from '../../../../src/broker/mirror/copy/lane-rules.ts';

test.each([
  ['a burst', 'in step', { isBehind: true, wasServed: true, calmMs: 0 }, 'on trial'],
  ['a backlog', 'on trial', { isBehind: true, wasServed: true, calmMs: 0 }, 'catching up'],
  [
    'a partition for which others left no room',
    'on trial',
    { isBehind: true, wasServed: false, calmMs: 0 },
    'on trial',
  ],
  [
    'a small partition beside a backlog',
    'on trial',
    { isBehind: false, wasServed: true, calmMs: 0 },
    'in step',
  ],
  ['a backlog that remains', 'catching up', { isBehind: true, wasServed: false, calmMs: 0 }, 'catching up'],
  [
    'a complete partition beside a backlog',
    'catching up',
    { isBehind: false, wasServed: true, calmMs: 0 },
    'in step',
  ],
  [
    'a pause of a heavy load',
    'catching up',
    { isBehind: false, wasServed: true, calmMs: 900 },
    'catching up',
  ],
  ['the end of a heavy load', 'catching up', { isBehind: false, wasServed: true, calmMs: 5_000 }, 'in step'],
] as const)('%s', (_, before, turn, after) => {
  expect(standingAfter(before, turn)).toBe(after);
});
