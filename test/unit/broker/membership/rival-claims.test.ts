import { expect, test } from 'vitest';
import { RivalClaims } from '../../../../src/broker/membership/rival-claims.ts';
import { HealingJournal } from '../../../../src/common/base/cause-journal.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { ManualRuntime } from '../../../support/manual-runtime.ts';

const CLAIMANT = { nodeId: 3, incarnationId: 'Y2xhaW1hbnQtcHJvY2Vzcw', address: '10.0.0.9' };

function fixture() {
  const runtime = new ManualRuntime();
  const healing = new HealingJournal(() => 0);
  const logger = new MemoryLogger();
  const nowMs = () => runtime.clock.monotonicMs();
  return { runtime, healing, logger, nowMs, claims: new RivalClaims(runtime.clock, { logger, healing }) };
}

test('the next process of a crashed node is not reported, also after a late heartbeat of the last one', () => {
  const { runtime, healing, logger, nowMs, claims } = fixture();
  const lastHeartbeatMs = nowMs() + 300;
  for (let attempt = 0; attempt < 18; attempt++) {
    claims.note(CLAIMANT, attempt === 0 ? undefined : lastHeartbeatMs);
    runtime.advance(500);
  }
  expect([healing.open(), logger.entries]).toEqual([[], []]);
});

test('a process that asks beside a running one is logged once, and reported until it has stopped asking', () => {
  const { runtime, healing, logger, nowMs, claims } = fixture();
  for (let attempt = 0; attempt < 60; attempt++) {
    claims.note(CLAIMANT, nowMs());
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
  const { runtime, healing, nowMs, claims } = fixture();
  claims.note(CLAIMANT, nowMs());
  runtime.advance(2_000);
  expect(claims.note(CLAIMANT, nowMs()).isRival).toBe(true);
  claims.end(CLAIMANT.incarnationId);
  expect(healing.open()).toEqual([]);
});
