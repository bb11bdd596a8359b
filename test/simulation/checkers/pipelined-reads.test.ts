import { describe, expect, it } from 'vitest';
import { type BurstStep, History } from './history.ts';
import { EMPTY, STRICT } from './history-builder.ts';
import { checkOnDemandTopic, checkPipelinedReads } from './pipelined-reads.ts';

const ok = (api: BurstStep['api'], offset: number): BurstStep => ({ api, offset, isOk: true });
const failed = (api: BurstStep['api'], offset: number): BurstStep => ({ api, offset, isOk: false });

function found(bursts: readonly BurstStep[][], options = STRICT): string[] {
  const history = new History(() => 0);
  for (const steps of bursts) history.record('pipeliner', { kind: 'burst', broker: 1, steps });
  return checkPipelinedReads(history, EMPTY, options).map(({ invariant }) => invariant);
}

describe('pipelined reads', () => {
  it.each([
    ['Produce', 'ListOffsets'],
    ['Produce', 'Fetch'],
    ['OffsetCommit', 'OffsetFetch'],
  ] as const)('after %s, %s sees that write and not the next one', (write, read) => {
    const burst = (seen: number) => [[ok(write, 5), ok(read, seen), ok(write, 6)]];
    expect([4, 5, 6].map(seen => found(burst(seen)))).toEqual([['stale-read'], [], ['early-read']]);
  });

  it('need not see a write that failed', () => {
    expect(found([[ok('OffsetCommit', 1), failed('OffsetCommit', 2), ok('OffsetFetch', 1)]])).toEqual([]);
  });

  it('see the commits of earlier bursts, unless acknowledged records may be lost', () => {
    const bursts = [[ok('OffsetCommit', 1), ok('OffsetCommit', 2)], [ok('OffsetFetch', 1)]];
    expect(found(bursts)).toEqual(['stale-read']);
    expect(found(bursts, { ...STRICT, lossAllowed: true })).toEqual([]);
  });

  it('may see an unanswered commit that arrived after a later one', () => {
    expect(found([[failed('OffsetCommit', 1)], [ok('OffsetCommit', 2), ok('OffsetFetch', 1)]])).toEqual([]);
  });

  it('do not go back behind a failed commit that was read', () => {
    const commits = [ok('OffsetCommit', 582), failed('OffsetCommit', 600)];
    expect(found([commits, [ok('OffsetFetch', 600)], [ok('OffsetFetch', 582)]])).toEqual(['stale-read']);
  });
});

it('a topic that was created on demand has the counts of the files of the brokers', () => {
  const check = (count: number, replicas: number[]): number => {
    const partitions = Array.from({ length: count }, (_, index) => {
      const name = `pipelined-${index}`;
      return { partition: name, name, leader: 1, leaderEpoch: 0, replicas, isr: replicas };
    });
    const options = { ...STRICT, replicationFactor: 2 };
    return checkOnDemandTopic(new History(() => 0), { ...EMPTY, partitions }, options).length;
  };
  expect([check(2, [1, 2]), check(1, [1, 2]), check(2, [1]), check(0, [])]).toEqual([0, 1, 1, 0]);
});
