import { votedKeyOf } from './quorum-state.ts';
import type { RaftReplica } from './raft-replica.ts';
import type { QuorumStatus, ReplicaStatus } from './ready.ts';

/**
 * Whether a majority of the voters has fetched from this leader so recently that none of them has begun to look for
 * another one. A held fetch takes at most half of `fetchTimeoutMs`, and the rest is a margin for the network.
 */
export function isUnchallenged({ replicas, voters }: QuorumStatus, fetchTimeoutMs: number): boolean {
  const [leader] = replicas;
  if (leader === undefined) return false;
  const sinceMs = Math.max(0, leader.lastFetchMs - 0.75 * fetchTimeoutMs);
  return replicas.filter(each => each.isVoter && each.lastFetchMs >= sinceMs).length >= voters.majority;
}

/** The view of `replica` at `nowMs`. Only a leader knows how far the other replicas are. */
export function quorumStatus(replica: RaftReplica, nowMs: number): QuorumStatus {
  const { self, state, voters, highWatermark, log } = replica;
  const { leaderId, epoch } = replica.leaderAndEpoch;
  const votedId = state.name === 'leader' ? self.id : votedKeyOf(state, self)?.id;
  const base = {
    state: state.name,
    votedId,
    leaderId,
    epoch,
    highWatermark,
    voters,
  };
  if (state.name !== 'leader') return { ...base, replicas: [] };
  const { leader } = state;
  const replicas: ReplicaStatus[] = [
    {
      ...self,
      isVoter: replica.isVoter,
      logEndOffset: log.endOffset,
      lastFetchMs: nowMs,
      lastCaughtUpMs: nowMs,
    },
  ];
  // Voters that have not fetched in this epoch.
  for (const { id, directoryId } of voters.voters) {
    if (id === self.id || leader.voterProgress(id, voters) !== undefined) continue;
    replicas.push({
      id,
      directoryId,
      isVoter: true,
      logEndOffset: -1,
      lastFetchMs: -1,
      lastCaughtUpMs: -1,
    });
  }
  for (const { key, fetchOffset, lastFetchMs, lastCaughtUpMs } of leader.allProgress()) {
    const isVoter = voters.has(key);
    replicas.push({ ...key, isVoter, logEndOffset: fetchOffset, lastFetchMs, lastCaughtUpMs });
  }
  return { ...base, replicas };
}
