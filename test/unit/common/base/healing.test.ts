import { expect, test } from 'vitest';
import { CauseJournal } from '../../../../src/common/base/cause-journal.ts';
import { logHealing, type OpenHealing } from '../../../../src/common/base/healing.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { LoggingController } from '../../../../src/common/base/logging-controller.ts';

const TOPIC = { type: 'topic', name: 't' } as const;

function node() {
  const lines = new MemoryLogger();
  const journal = new CauseJournal(() => 7);
  const logging = new LoggingController(lines, 'INFO');
  logging.causes = journal;
  return { lines, journal, outputs: { logger: logging.root.child('part'), healing: journal.healing } };
}

test('an act is logged, journaled with its subject, and counted', () => {
  const { lines, journal, outputs } = node();
  logHealing(outputs, 'repair', TOPIC, 'mended', { topic: 't', partition: 3 });
  expect(lines.entries).toMatchObject([{ level: 'warn', fields: { healing: 'repair', partition: 3 } }]);
  expect(journal.of(TOPIC)).toMatchObject([{ message: 'mended' }]);
  expect(journal.healing.acts()).toEqual([
    { atMs: 7, act: 'repair', subject: TOPIC, message: 'mended', details: new Map([['partition', '3']]) },
  ]);
  expect([journal.healing.counts.get('repair'), journal.healing.counts.get('handover')]).toEqual([1, 0]);
});

test('many acts of one kind are all counted, and do not displace an act of another kind', () => {
  const { journal, outputs } = node();
  logHealing(outputs, 'damage', TOPIC, 'found', {});
  for (let i = 0; i < 1000; i++) logHealing(outputs, 'replacement', TOPIC, 'moved', { i });
  expect(journal.healing.acts()).toHaveLength(201);
  expect(journal.healing.acts().filter(({ act }) => act === 'damage')).toHaveLength(1);
  expect(journal.healing.counts.get('replacement')).toBe(1000);
});

test('open healing is the present state of its source', () => {
  const { journal } = node();
  const open: OpenHealing[] = [
    { act: 'repair', state: 'blocked', subject: TOPIC, message: 'no copy', evidence: {} },
  ];
  journal.healing.addSource(() => open);
  expect(journal.healing.open()).toEqual(open);
  open.pop();
  expect(journal.healing.open()).toEqual([]);
});
