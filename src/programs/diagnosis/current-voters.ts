import { describeQuorum, type QuorumState } from '../../common/client/admin/quorum.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { HostAndPort } from '../../common/client/connection/network-client.ts';

/** A fetch waits at the leader for up to 500 ms, and may be counted again at its end, after its sender has died. */
const FETCH_WAIT_MS = 600;
const LOOK_EVERY_MS = 400;
const LOOKS_MAX = 6;

/** The metadata quorum, and which of its voters are known to follow the leader. */
export interface WatchedQuorum {
  readonly state: QuorumState;
  /** The ids of the leader, and of the voters that have fetched and caught up while the quorum was watched. */
  readonly current: readonly number[];
}

/**
 * Watches the quorum for one to three seconds. A single answer is not enough: a voter that was stopped a moment ago
 * still looks healthy in it. It asks through the broker at `from`, or any, and ends early when all `awaited` voters are
 * current; by default these are all.
 */
export async function watchQuorum(
  client: ClusterClient,
  from?: HostAndPort,
  awaited?: readonly number[],
): Promise<WatchedQuorum> {
  const first = await describeQuorum(client, from);
  for (let looks = 1; ; looks++) {
    await client.pause(LOOK_EVERY_MS);
    const state = await describeQuorum(client, from);
    const current = currentVoters(first, state);
    const wanted = awaited ?? state.voters.map(({ replicaId }) => replicaId);
    if (wanted.every(id => current.includes(id)) || looks === LOOKS_MAX) return { state, current };
  }
}

/** The voters that have fetched since `before`, and now have all records that were committed then. */
export function currentVoters(before: QuorumState, now: QuorumState): number[] {
  // Times are by the clock of the leader, so those of two leaders cannot be compared.
  if (before.leaderEpoch !== now.leaderEpoch) return [now.leaderId];
  const sinceMs = Math.max(...before.voters.map(({ lastFetchTimestamp }) => Number(lastFetchTimestamp)));
  return now.voters
    .filter(
      ({ replicaId, lastFetchTimestamp, logEndOffset }) =>
        replicaId === now.leaderId ||
        (lastFetchTimestamp > sinceMs + FETCH_WAIT_MS && logEndOffset >= before.highWatermark),
    )
    .map(({ replicaId }) => replicaId);
}
