import { expect, test } from 'vitest';
import { seeds } from '../../support/runner/seed.ts';
import { drawMonth } from './calendar.ts';
import { CHORES } from './chores.ts';
import { MACHINE_EVENTS } from './machine-events.ts';

test.each(seeds(5))('the month of seed %i has every event and every chore, in an order of its own', seed => {
  const days = drawMonth(seed);
  expect(days.map(({ event }) => event).sort()).toEqual(Object.keys(MACHINE_EVENTS).sort());
  expect(new Set(days.slice(1).flatMap(({ chores }) => chores))).toEqual(new Set(Object.keys(CHORES)));
  expect(drawMonth(seed)).toEqual(days);
  expect(drawMonth(seed + 1)).not.toEqual(days);
});
