import { describe, expect, it } from 'vitest';
import { type FetchSource, Replica } from '../../../../../src/broker/replication/partition/replica.ts';

const LAG_MAX_MS = 100;

/** A follower that names an idle partition once in each session. */
function fetch(nowMs: number, source: FetchSource | undefined) {
  const position = { fetchOffset: 0, logStartOffset: 0, leaderEndOffset: 0 };
  return { ...position, brokerEpoch: 7, currentLeaderEpoch: 1, nowMs, connectionId: 'connection', source };
}

describe('a replica as its leader sees it', () => {
  it('goes on with the session of its follower when another one ends', () => {
    const replica = new Replica(2);
    const session: FetchSource = { lastFetchMs: 0 };
    replica.update(fetch(0, session));
    replica.detach({ lastFetchMs: 0 }, 0);
    session.lastFetchMs = 1_000;
    expect(replica.isFetching(1_000, LAG_MAX_MS)).toBe(true);
    replica.detach(session, 0);
    session.lastFetchMs = 2_000;
    expect(replica.isFetching(2_000, LAG_MAX_MS)).toBe(false);
  });

  it('does not go back to a session that has ended', () => {
    const replica = new Replica(2);
    const first: FetchSource = { lastFetchMs: 0 };
    const second: FetchSource = { lastFetchMs: 0 };
    replica.update(fetch(0, first));
    replica.update(fetch(0, second));
    replica.detach(first, 0);
    replica.detach(second, 0);
    first.lastFetchMs = second.lastFetchMs = 1_000;
    expect(replica.isFetching(1_000, LAG_MAX_MS)).toBe(false);
  });
});

describe('a follower whose session goes on fetching other partitions', () => {
  it.each([
    [10, true],
    [9, false],
  ])('is caught up after an append at 10, if its log ends at %i: %s', (fetchOffset, isCaughtUp) => {
    const replica = new Replica(2);
    const source = { lastFetchMs: 0 };
    replica.update({
      fetchOffset,
      logStartOffset: 0,
      brokerEpoch: 1,
      currentLeaderEpoch: 0,
      nowMs: 0,
      leaderEndOffset: 10,
      connectionId: 'connection',
      source,
    });
    source.lastFetchMs = 60_000;
    replica.onLeaderAppend(10);
    expect(replica.isCaughtUp(11, 60_000, 30_000)).toBe(isCaughtUp);
  });
});
