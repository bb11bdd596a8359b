import type { Uuid } from '../../base/uuid.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { describeFeatures } from './features.ts';
import { describeQuorum, type QuorumReplica, type QuorumState } from './quorum.ts';

export interface VoterHealth {
  readonly id: number;
  /** The id of the directory that holds the voter's metadata log. */
  readonly directoryId: Uuid;
  /** The number of metadata records that the voter is behind the leader. */
  readonly lag: number;
  /** The time since the voter's last fetch; -1 if unknown. */
  readonly silentMs: number;
  /** The time since the voter last had all records of the leader; -1 if unknown. */
  readonly behindMs: number;
  /** The addresses that the voter set has for its id. */
  readonly addresses: readonly HostAndPort[];
}

export interface QuorumHealth {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  /** The voters are stored in the log and can be changed (KIP-853). Otherwise `controller.quorum.voters` lists them. */
  readonly isDynamic: boolean;
  /** Sorted by id. */
  readonly voters: readonly VoterHealth[];
  /** Brokers, and controllers that do not vote. Sorted by id. */
  readonly observers: readonly VoterHealth[];
}

const KRAFT_VERSION = 'kraft.version';
/** A running voter fetches several times within this period. */
const SILENT_MS = 5_000;

/** Tells how far each voter of the metadata quorum is behind the leader. */
export async function quorumHealth(client: ClusterClient, from?: HostAndPort): Promise<QuorumHealth> {
  const state = await describeQuorum(client, from);
  const { features } = await describeFeatures(client, from);
  const level = features.find(({ name }) => name === KRAFT_VERSION)?.level ?? 0;
  return {
    leaderId: state.leaderId,
    leaderEpoch: state.leaderEpoch,
    isDynamic: level > 0,
    ...healthOf(state),
  };
}

/** Compares each node with the leader. */
export function healthOf({
  leaderId,
  voters,
  observers,
  listeners,
}: QuorumState): Pick<QuorumHealth, 'voters' | 'observers'> {
  const leader = voters.find(({ replicaId }) => replicaId === leaderId);
  const compared = (replicas: readonly QuorumReplica[]): VoterHealth[] =>
    replicas
      .map(each => ({
        id: each.replicaId,
        directoryId: each.replicaDirectoryId,
        addresses: listeners.get(each.replicaId) ?? [],
        lag: Number(leader?.logEndOffset ?? each.logEndOffset) - Number(each.logEndOffset),
        silentMs: silenceOf(each.lastFetchTimestamp, leader?.lastFetchTimestamp),
        behindMs: silenceOf(each.lastCaughtUpTimestamp, leader?.lastFetchTimestamp),
      }))
      .sort((a, b) => a.id - b.id);
  return { voters: compared(voters), observers: compared(observers) };
}

/** Whether a node is known to have fetched from the leader within the last seconds. */
export function isFollowing({ silentMs }: Pick<VoterHealth, 'silentMs'>): boolean {
  return silentMs >= 0 && silentMs <= SILENT_MS;
}

/** Whether a node is known to have had all records of the leader within the last seconds. */
export function isCaughtUp({ behindMs }: VoterHealth): boolean {
  return behindMs >= 0 && behindMs <= SILENT_MS;
}

/** Whether a voter has not fetched for so long that it is probably down. */
export function isSilent({ silentMs }: Pick<VoterHealth, 'silentMs'>): boolean {
  return silentMs > SILENT_MS;
}

/** The leader reports its current time as its own last fetch, so both times come from one clock. */
function silenceOf(fetchedMs: number | bigint, leaderMs: number | bigint | undefined): number {
  if (leaderMs === undefined || leaderMs < 0 || fetchedMs < 0) return -1;
  return Math.max(0, Number(leaderMs) - Number(fetchedMs));
}
