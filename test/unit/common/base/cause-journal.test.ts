import { expect, test } from 'vitest';
import { CauseJournal } from '../../../../src/common/base/cause-journal.ts';
import { LimitedLogger, logCause, MemoryLogger } from '../../../../src/common/base/logger.ts';
import { LoggingController } from '../../../../src/common/base/logging-controller.ts';

const group = (name: string) => ({ type: 'group', name }) as const;

test('the newest causes of a subject are kept, with text for each detail', () => {
  let nowMs = 1000;
  const journal = new CauseJournal(() => nowMs++);
  for (let i = 0; i < 60; i++)
    journal.note(group('g'), 'a member leaves', { i, ids: [1, 2], groupId: 'g', none: null });
  const causes = journal.of(group('g'));
  expect(causes).toHaveLength(50);
  expect(causes.at(-1)).toEqual({
    atMs: 1060,
    message: 'a member leaves',
    details: new Map([
      ['i', '59'],
      ['ids', '1, 2'],
    ]),
  });
  expect([journal.sinceMs, journal.of(group('other'))]).toEqual([1000, []]);
});

test('many subjects of one type do not push out those of another, and the quietest go first', () => {
  const journal = new CauseJournal(() => 0);
  journal.note({ type: 'topic', name: 't' }, 'm');
  journal.note(group('first'), 'm');
  journal.note(group('second'), 'm');
  for (let i = 0; i < 1998; i++) journal.note(group(`g${i}`), 'm');
  journal.note(group('first'), 'm');
  expect([...journal.names('group')]).toHaveLength(1999);
  expect(['first', 'second'].map(name => journal.of(group(name)).length)).toEqual([2, 0]);
  expect(journal.of({ type: 'topic', name: 't' })).toHaveLength(1);
});

test('a long text of a client is cut', () => {
  const journal = new CauseJournal(() => 0);
  journal.note(group('g'), 'm', { reason: 'x'.repeat(100_000) });
  expect(journal.of(group('g'))[0]!.details.get('reason')).toHaveLength(203);
});

test('every logger of a node notes causes, whatever its level is', () => {
  const lines = new MemoryLogger();
  const logging = new LoggingController(lines, 'ERROR');
  const journal = new CauseJournal(() => 0);
  logging.causes = journal;
  logCause(logging.root.child('coordinator').child('groups'), group('g'), 'm', { groupId: 'g' }, 'debug');
  expect([lines.entries, journal.of(group('g'))]).toEqual([
    [],
    [{ atMs: 0, message: 'm', details: new Map() }],
  ]);
});

test('a line that is held back is not noted either', () => {
  const logging = new LoggingController(new MemoryLogger(), 'INFO');
  const journal = new CauseJournal(() => 0);
  logging.causes = journal;
  const limited = new LimitedLogger(logging.root.child('quotas'), () => 0, 1000);
  const quota = { type: 'quota', name: 'shop' } as const;
  for (let i = 0; i < 3; i++) limited.cause('key', quota, 'a client is held back by its quota', { bound: 5 });
  expect(journal.of(quota).map(({ details }) => details.get('bound'))).toEqual(['5']);
});
