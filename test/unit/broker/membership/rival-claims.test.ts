import { expect, test } from 'vitest';
import { RivalClaims } from '../../../../src/broker/membership/rival-claims.ts';
import { HealingJournal } from '../../../../src/common/base/cause-journal.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';

const CLAIMANT = {
  nodeId: 3,
  incarnationId: 'Y2xhaW1hbnQtcHJvY2Vzcw',
  address: '10.0.0.9',
  isCopy: true,
  role: 'broker',
} as const;

function fixture() {
  const runtime = new ManualRuntime();
  const healing = new HealingJournal(() => 0);
  const logger = new MemoryLogger();
  /** The metadata log grows, and the registered process reads it. */
  const running = () => ({ now: runtime.clock.monotonicMs(), ofHolder: runtime.clock.monotonicMs() - 1 });
  return { runtime, healing, logger, running, claims: new RivalClaims(runtime.clock, { logger, healing }) };
}

test('the next process of a crashed node is not reported, also after a late heartbeat of the last one', () => {
  const { runtime, healing, logger, claims } = fixture();
  for (let attempt = 0; attempt < 18; attempt++) {
    claims.note(CLAIMANT, { now: 100 + attempt, ofHolder: attempt === 0 ? 90 : 99 });
    runtime.advance(500);
  }
  expect([healing.open(), logger.entries]).toEqual([[], []]);
  expect(claims.isKnownCopy(CLAIMANT.incarnationId)).toBe(false);
});

test('a process that asks beside a running one is logged once, and reported until it has stopped asking', () => {
  const { runtime, healing, logger, running, claims } = fixture();
  for (let attempt = 0; attempt < 60; attempt++) {
    claims.note(CLAIMANT, running());
    runtime.advance(500);
  }
  expect(logger.messages('warn')).toEqual(['two processes claim one node id, and the second one is refused']);
  expect(healing.open()).toMatchObject([
    { act: 'identity', state: 'blocked', subject: { name: '3' }, evidence: { refusedAddress: '10.0.0.9' } },
  ]);
  runtime.advance(10_000);
  expect(healing.open()).toEqual([]);
});

test('the report ends when the process gets the id', () => {
  const { runtime, healing, running, claims } = fixture();
  claims.note(CLAIMANT, running());
  runtime.advance(2_000);
  expect(claims.note(CLAIMANT, running()).isRival).toBe(true);
  claims.end(CLAIMANT.incarnationId);
  expect(healing.open()).toEqual([]);
});

test.each([true, false])(
  'a rival is a known copy from then on if it has the same directories: %s',
  isCopy => {
    const { runtime, running, claims } = fixture();
    claims.note({ ...CLAIMANT, isCopy }, running());
    runtime.advance(2_000);
    claims.note({ ...CLAIMANT, isCopy }, running());
    runtime.advance(60_000);
    expect(claims.isKnownCopy(CLAIMANT.incarnationId)).toBe(isCopy);
  },
);

test.each([
  ['broker', { now: 100, ofHolder: 90 }, 'voter', { now: 12_500, ofHolder: 11_400 }],
  ['voter', { now: 12_500, ofHolder: 11_400 }, 'broker', { now: 900_000, ofHolder: 899_990 }],
] as const)(
  'a rebooted node that asks first as a %s is not reported: offsets and times are not compared',
  (firstRole, first, secondRole, second) => {
    const { healing, claims } = fixture();
    claims.note({ ...CLAIMANT, role: firstRole }, first);
    expect(claims.note({ ...CLAIMANT, role: secondRole }, second).isRival).toBe(false);
    expect(healing.open()).toEqual([]);
    expect(claims.isKnownCopy(CLAIMANT.incarnationId)).toBe(false);
  },
);
