import { parseQuorumVoter } from '../../config/listeners.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { DESCRIBE_QUORUM, type DescribeQuorumResponse } from '../../protocol/messages/55-describe-quorum.ts';
import { ADD_RAFT_VOTER, type AddRaftVoterRequest } from '../../protocol/messages/80-add-raft-voter.ts';
import { REMOVE_RAFT_VOTER } from '../../protocol/messages/81-remove-raft-voter.ts';
import type { Infer } from '../../protocol/schema.ts';
import { type ClusterClient, REQUEST_TIMEOUT_MS, topLevel } from '../cluster/cluster-client.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { ConfigType, describeConfigs } from './configs.ts';

const METADATA_TOPIC = '__cluster_metadata';

type Answer = Infer<typeof DescribeQuorumResponse>;

/** A node that follows the metadata log. */
export type QuorumReplica = Answer['topics'][number]['partitions'][number]['currentVoters'][number];

/** The metadata quorum as its leader sees it. */
export interface QuorumState {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly highWatermark: number | bigint;
  readonly voters: readonly QuorumReplica[];
  readonly observers: readonly QuorumReplica[];
  /** The addresses of controllers, by id. */
  readonly listeners: ReadonlyMap<number, Answer['nodes'][number]['listeners']>;
}

/** Asks through the broker at `from`, or through any. */
export async function describeQuorum(client: ClusterClient, from?: HostAndPort): Promise<QuorumState> {
  const what = 'describe the metadata quorum';
  const answer = await client.askAt(
    from,
    what,
    DESCRIBE_QUORUM,
    { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] },
    response => (response.errorCode === Errors.NONE ? response.topics[0]?.partitions[0] : response),
  );
  const partition = answer.topics[0]?.partitions[0];
  if (partition === undefined) {
    throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `${what}: the answer is empty`);
  }
  const { leaderId, leaderEpoch, highWatermark, currentVoters: voters, observers } = partition;
  const listeners = new Map(answer.nodes.map(node => [node.nodeId, node.listeners]));
  return { leaderId, leaderEpoch, highWatermark, voters, observers, listeners };
}

export type NewVoter = Pick<AddRaftVoterRequest, 'voterId' | 'voterDirectoryId' | 'listeners'>;

/** The endpoints in a broker's `controller.quorum.voters`, by node id. Empty if the key is not set. */
export async function configuredVoters(
  client: ClusterClient,
  { id, host, port }: HostAndPort & { readonly id: number },
): Promise<Map<number, NewVoter['listeners'][number]>> {
  const keys = ['controller.quorum.voters', 'controller.listener.names'];
  const configs = await describeConfigs(client, ConfigType.broker, [`${id}`], { from: { host, port }, keys });
  const [voters = [], [name = ''] = []] = keys.map(key => {
    const value = configs.get(`${id}`)?.find(entry => entry.name === key)?.value ?? '';
    return value.split(',').map(each => each.trim());
  });
  const parsed = voters.map(parseQuorumVoter).flatMap(each => (each.ok ? [each.value] : []));
  return new Map(parsed.map(({ nodeId, ...address }) => [nodeId, { name: name.toUpperCase(), ...address }]));
}

/** Adds a running controller as a voter to a dynamic quorum (KIP-853). */
export async function addVoter(client: ClusterClient, voter: NewVoter): Promise<void> {
  await client.ask(
    `add voter ${voter.voterId} to the metadata quorum`,
    ADD_RAFT_VOTER,
    { ...voter, clusterId: null, timeoutMs: REQUEST_TIMEOUT_MS },
    topLevel,
  );
}

/** Removes a voter from a dynamic quorum (KIP-853). The controller checks `clusterId` if it is given. */
export async function removeVoter(
  client: ClusterClient,
  id: number,
  directoryId: string,
  clusterId: string | null = null,
): Promise<void> {
  await client.ask(
    `remove voter ${id} from the metadata quorum`,
    REMOVE_RAFT_VOTER,
    { clusterId, voterId: id, voterDirectoryId: directoryId },
    topLevel,
  );
}
