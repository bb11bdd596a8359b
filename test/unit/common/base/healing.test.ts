import { expect, test } from 'vitest';
import { CauseJournal } from '../../../../src/common/base/cause-journal.ts';
import { logHealing, type OpenHealing } from '../../../../src/common/base/healing.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { LoggingController } from '../../../../src/common/base/logging-controller.ts';

const TOPIC = { type: 'topic', name: 't' } as const;

function node(clock = { nowMs: 7 }) {
  const lines = new MemoryLogger();
  const journal = new CauseJournal(() => clock.nowMs);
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
  expect(journal.healing.counts.get('repair')).toEqual({ routine: 0, faults: 1 });
  expect(journal.healing.counts.get('handover')).toEqual({ routine: 0, faults: 0 });
});

test('a routine act is logged and journaled, and is no fault however often it happens', () => {
  const clock = { nowMs: 0 };
  const { lines, journal, outputs } = node(clock);
  for (; clock.nowMs < 600_000; clock.nowMs += 60_000)
    logHealing(outputs, 'resync', TOPIC, 'copied', {}, 'routine');
  expect(lines.entries[0]).toMatchObject({ level: 'warn', fields: { healing: 'resync' } });
  expect(journal.healing.acts()).toHaveLength(10);
  expect(journal.healing.counts.get('resync')).toEqual({ routine: 10, faults: 0 });
});

test.each([
  [
    'three brokers hand over once each',
    [
      [0, 1],
      [20, 2],
      [40, 3],
    ],
    0,
  ],
  [
    'one handover takes several steps',
    [
      [0, 1],
      [1, 1],
      [2, 1],
      [3, 1],
    ],
    0,
  ],
  [
    'a broker hands over once in 40 minutes',
    [
      [0, 1],
      [2_400, 1],
      [4_800, 1],
      [7_200, 1],
    ],
    0,
  ],
  [
    'a broker hands over three times in an hour',
    [
      [0, 1],
      [20, 2],
      [600, 1],
      [3_500, 1],
    ],
    1,
  ],
] as const)('%s', (_, handovers, faults) => {
  const clock = { nowMs: 0 };
  const { journal, outputs } = node(clock);
  for (const [seconds, id] of handovers) {
    clock.nowMs = seconds * 1_000;
    logHealing(outputs, 'handover', { type: 'broker', name: String(id) }, 'handed over', {}, 'occasional');
  }
  expect(journal.healing.counts.get('handover')).toEqual({ routine: handovers.length - faults, faults });
});

test('many acts of one kind are all counted, and do not displace an act of another kind', () => {
  const { journal, outputs } = node();
  logHealing(outputs, 'damage', TOPIC, 'found', {});
  for (let i = 0; i < 1000; i++) logHealing(outputs, 'replacement', TOPIC, 'moved', { i }, 'info');
  expect(journal.healing.acts()).toHaveLength(201);
  expect(journal.healing.acts().filter(({ act }) => act === 'damage')).toHaveLength(1);
  expect(journal.healing.counts.get('replacement')?.routine).toBe(1000);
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
