import type { Uuid } from '../../base/uuid.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { describeFeatures } from './features.ts';
import { describeQuorum } from './quorum.ts';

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
}

export interface QuorumHealth {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  /** The voters are stored in the log and can be changed (KIP-853). Otherwise `controller.quorum.voters` lists them. */
  readonly isDynamic: boolean;
  /** Sorted by id. */
  readonly voters: readonly VoterHealth[];
}

const KRAFT_VERSION = 'kraft.version';
/** A running voter fetches several times within this period. */
const SILENT_MS = 5_000;

/** Tells how far each voter of the metadata quorum is behind the leader. */
export async function quorumHealth(client: ClusterClient, from?: HostAndPort): Promise<QuorumHealth> {
  const { leaderId, leaderEpoch, voters: replicas } = await describeQuorum(client, from);
  const leader = replicas.find(({ replicaId }) => replicaId === leaderId);
  const voters = replicas.map(each => ({
    id: each.replicaId,
    directoryId: each.replicaDirectoryId,
    lag: Number(leader?.logEndOffset ?? each.logEndOffset) - Number(each.logEndOffset),
    silentMs: silenceOf(each.lastFetchTimestamp, leader?.lastFetchTimestamp),
    behindMs: silenceOf(each.lastCaughtUpTimestamp, leader?.lastFetchTimestamp),
  }));
  const { features } = await describeFeatures(client, from);
  const level = features.find(({ name }) => name === KRAFT_VERSION)?.level ?? 0;
  return { leaderId, leaderEpoch, isDynamic: level > 0, voters: voters.sort((a, b) => a.id - b.id) };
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
