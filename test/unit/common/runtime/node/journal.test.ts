import { closeSync, fstatSync, openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { isJournal, journalLines } from '../../../../../src/common/runtime/node/journal.ts';

test('a line for the journal has a priority and readable fields, and no time', () => {
  const record = {
    level: 'warn',
    time: 'now',
    name: 'raft',
    msg: 'slow',
    ms: 3,
    why: 'a b',
    ids: [1],
  } as const;
  expect(journalLines(JSON.stringify(record))).toEqual(['<4>raft: slow ms=3 why="a b" ids=[1]']);
});

test('a field cannot replace the level, and a line that is no JSON is kept', () => {
  const line = '{"level":"warn","time":"now","name":"features","name":"share","level":1,"msg":"set"}';
  expect(journalLines(line)).toEqual(['<4>features: set name=share level=1']);
  expect(journalLines(line.slice(0, -5))).toEqual([`<4>features: ${line.slice(0, -5)}`]);
  expect(journalLines('of a module')).toEqual(['<6>of a module']);
});

test('each line of a stack keeps the priority and the prefix', () => {
  const error = { type: 'TypeError', message: 'no', stack: ['at f', 'at g'] };
  expect(journalLines(JSON.stringify({ level: 'error', time: 'now', error, msg: 'failed' }), '7 | ')).toEqual(
    ['<3>7 | failed error="TypeError: no"', '<3>7 |     at f', '<3>7 |     at g'],
  );
});

test('an inherited JOURNAL_STREAM does not make a file the journal', () => {
  const fd = openSync(fileURLToPath(import.meta.url), 'r');
  onTestFinished(() => closeSync(fd));
  const { dev, ino } = fstatSync(fd, { bigint: true });
  expect(isJournal(fd, { JOURNAL_STREAM: `${dev}:${ino}` })).toBe(true);
  expect(isJournal(fd, { JOURNAL_STREAM: `${dev}:${ino + 1n}` })).toBe(false);
  expect(isJournal(fd, {})).toBe(false);
});
