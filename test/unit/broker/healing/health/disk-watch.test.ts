import { describe, expect, test } from 'vitest';
import { DiskWatch } from '../../../../../src/broker/healing/health/disk-watch.ts';
import { Condition } from '../../../../../src/common/protocol/broker-health.ts';

/** In each of 30 rounds one record is staged. It is written `lagRounds` later. Returns the disk's condition. */
function conditionWith(lagRounds: number): number {
  const watch = new DiskWatch();
  const log = {
    logDirectory: '/a',
    isOffline: false,
    isShortOfSpace: false,
    durableEndOffset: 0,
    stagedEndOffset: 0,
  };
  for (let round = 1; round <= 30; round++) {
    log.stagedEndOffset = round;
    log.durableEndOffset = Math.max(0, round - lagRounds);
    watch.endRound([log], round);
  }
  return watch.directories.get('/a')?.stall.condition(30, 0) ?? Condition.HEALTHY;
}

describe('a disk', () => {
  test('is healthy if appends are always pending, but each only briefly', () => {
    expect(conditionWith(1)).toBe(Condition.HEALTHY);
  });

  test.each([8, 100])('is failing if its appends wait for %i rounds', rounds => {
    expect(conditionWith(rounds)).toBe(Condition.FAILING);
  });
});
