import { expect, test } from 'vitest';
import { LogWriter } from '../../../../../src/broker/log/disk/log-writer.ts';
import type { Timers } from '../../../../../src/common/runtime/runtime.ts';
import { TurnBudget } from '../../../../../src/common/runtime/turn-budget.ts';

/** A writer whose turns of the event loop end when the test says so. Each write takes 1 ms. */
function manualWriter() {
  const due: (() => void)[] = [];
  const events: string[] = [];
  const timers = { soon: callback => void due.push(callback) } as Timers;
  const turns = new TurnBudget({ clock: { monotonicMs: () => events.length }, timers });
  const writer = new LogWriter({ timers, turns });
  const append = (name: string) => () => writer.schedule({ write: () => void events.push(name) });
  const endTurn = (): void => {
    for (const callback of due.splice(0)) callback();
  };
  return { writer, events, append, endTurn, due };
}

test('what is appended before the writes is written in the same turn', () => {
  const { writer, events, append, endTurn, due } = manualWriter();
  writer.beforeWrites(append('coordinator'));
  append('producer')();
  endTurn();
  expect(events).toEqual(['producer', 'coordinator']);
  expect(due).toEqual([]);
});

test('an append that asks for another one does not hold up the writes', () => {
  const { writer, events, append, endTurn } = manualWriter();
  writer.beforeWrites(() => {
    append('first')();
    writer.beforeWrites(append('second'));
  });
  endTurn();
  expect(events).toEqual(['first']);
  endTurn();
  expect(events).toEqual(['first', 'second']);
});

test('an append that throws loses no other', () => {
  const { writer, events, append, endTurn } = manualWriter();
  writer.beforeWrites(append('before'));
  writer.beforeWrites(() => {
    throw new Error('broken');
  });
  writer.beforeWrites(append('after'));
  expect(endTurn).toThrow('broken');
  endTurn();
  expect(events).toEqual(['before', 'after']);
});

test('logs whose writes take long are written in several turns, in their order', () => {
  const { events, append, endTurn } = manualWriter();
  const names = Array.from({ length: 30 }, (_, index) => `log ${index}`);
  for (const name of names) append(name)();
  endTurn();
  expect(events).toEqual(names.slice(0, 20));
  append('later')();
  endTurn();
  expect(events).toEqual([...names, 'later']);
});
