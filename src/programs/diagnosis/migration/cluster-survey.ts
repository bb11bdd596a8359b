import { describeBrokerConfig } from '../../../common/client/admin/broker-config.ts';
import { versionOf } from '../../../common/client/admin/describe-broker.ts';
import { minInsyncReplicasOf } from '../../../common/client/admin/cluster-status.ts';
import { describeLogDirs } from '../../../common/client/admin/log-dirs.ts';
import { listReassignments } from '../../../common/client/admin/reassignments.ts';
import {
  describeTopics,
  listPartitions,
  type PartitionDescription,
} from '../../../common/client/admin/topics.ts';
import type { ClusterClient } from '../../../common/client/cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../../../common/client/cluster/cluster-nodes.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { formatHostAndPort, type HostAndPort, parseQuorumVoter } from '../../../common/config/listeners.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { type WatchedQuorum, watchQuorum } from './current-voters.ts';
import { type NodeSoftware, softwareAt } from './node-software.ts';
import { type Obstacle, obstacleOf } from './obstacle.ts';

/** A broker, a voter of the metadata quorum, or both. */
export interface SurveyedNode {
  readonly id: number;
  /** `host:port`; `null` if the cluster does not tell. */
  readonly address: string | null;
  /** `null` if the node did not answer. */
  readonly software: NodeSoftware | null;
  /** The state of its broker role; `null` if it has none. */
  readonly broker: 'running' | 'down' | null;
  /** The state of its controller role; `null` if it is no voter. A voter that is `behind` may also be down. */
  readonly controller: 'leader' | 'follower' | 'behind' | null;
}

/** The state of a cluster, as far as it decides whether a node may be stopped. */
export interface ClusterSurvey {
  readonly clusterId: string;
  /** Sorted by id. */
  readonly nodes: readonly SurveyedNode[];
  /** An ISR holds only the replicas that every broker counts as in sync, because one broker's metadata may be stale. */
  readonly partitions: readonly PartitionDescription[];
  /** `min.insync.replicas` by topic: the highest value that any of its brokers applies. */
  readonly minimums: ReadonlyMap<string, number>;
  /** The names of the partitions that are being reassigned. */
  readonly reassigning: readonly string[];
  /** The requests that failed. The survey is incomplete if there are any. */
  readonly gaps: readonly Obstacle[];
}

/**
 * Asks the quorum and every broker. Changes nothing. With `controllers`, a client for their listeners, it also
 * finds out which program each separate controller runs.
 */
export async function surveyCluster(
  client: ClusterClient,
  controllers?: ClusterClient,
): Promise<ClusterSurvey> {
  // Fails soon if the address is wrong, and finds more brokers to ask.
  await describeCluster(client);
  const gaps = new Map<string, Obstacle>();
  const noteGap = (error: unknown): undefined => {
    const gap = obstacleOf(error);
    gaps.set(gap.reason, gap);
  };
  // The quorum takes longest, so it goes first and the ISRs are fresh at the end.
  const quorum = await watchQuorum(client).catch(noteGap);
  const reassignments = (await listReassignments(client).catch(noteGap)) ?? [];
  const { clusterId, brokers } = await describeCluster(client);
  const replicas = new ReplicaViews();
  const software = new Map<number, NodeSoftware>();
  await Promise.all(
    brokers.map(async broker => {
      const found = broker.fenced ? null : await brokerSoftware(client, broker);
      if (found === null) return;
      software.set(broker.id, found);
      await replicas.add(client, broker).catch(noteGap);
    }),
  );
  if (software.size === 0) {
    noteGap(
      new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'no broker answers at the address that it advertises'),
    );
  }
  const partitions = [...replicas.partitions.values()];
  // Apache Kafka 3 does not list fenced brokers: only their replicas show them.
  const brokerIds = new Set([...brokers.map(({ id }) => id), ...partitions.flatMap(each => each.replicas)]);
  const ids = new Set([...brokerIds, ...(quorum?.state.voters.map(({ replicaId }) => replicaId) ?? [])]);
  const nodes = [...ids]
    .sort((a, b) => a - b)
    .map(async (id): Promise<SurveyedNode> => {
      const isBroker = brokerIds.has(id);
      const address = isBroker
        ? brokers.find(each => each.id === id)
        : await controllerAddress(client, id, quorum!, brokers);
      const isProbed = !isBroker && address !== undefined && controllers !== undefined;
      return {
        id,
        address: address === undefined ? null : formatHostAndPort(address),
        software: isProbed
          ? await softwareAt(controllers, address).catch(noAnswer)
          : (software.get(id) ?? null),
        broker: isBroker ? (software.has(id) ? 'running' : 'down') : null,
        controller: controllerState(id, quorum),
      };
    });
  return {
    clusterId,
    nodes: await Promise.all(nodes),
    partitions,
    minimums: replicas.minimums,
    reassigning: reassignments.map(({ topic, partition }) => partitionKey(topic, partition)),
    gaps: [...gaps.values()],
  };
}

/** Merges what the brokers say about partitions, and keeps the more cautious answer where they differ. */
class ReplicaViews {
  readonly partitions = new Map<string, PartitionDescription>();
  readonly minimums = new Map<string, number>();

  async add(client: ClusterClient, broker: BrokerDescription): Promise<void> {
    const listed = await listPartitions(client, broker);
    for (const each of listed) {
      const key = partitionKey(each.topic, each.partition);
      const known = this.partitions.get(key) ?? each;
      const isr = each.isr.filter(id => known.isr.includes(id));
      this.partitions.set(key, { ...each, isr, leader: known.leader < 0 ? known.leader : each.leader });
    }
    await requireAllTopics(client, broker, new Set(listed.map(({ topic }) => topic)));
    const held = listed.filter(({ replicas }) => replicas.includes(broker.id));
    for (const [topic, minimum] of await minInsyncReplicasOf(client, held, broker)) {
      this.minimums.set(topic, Math.max(minimum, this.minimums.get(topic) ?? 1));
    }
  }
}

/**
 * Rejects if the broker stores a topic that the user may not describe. Metadata leaves such a topic out without an
 * error, but DescribeLogDirs lists it.
 */
async function requireAllTopics(
  client: ClusterClient,
  broker: BrokerDescription,
  listed: ReadonlySet<string>,
): Promise<void> {
  const replicas = (await describeLogDirs(client, broker)).flatMap(directory => directory.replicas);
  for (const topic of new Set(replicas.map(each => each.topic))) {
    if (listed.has(topic)) continue;
    await describeTopics(client, [topic]).catch((error: unknown) => {
      // The files of a deleted topic may still be there.
      if (!(error instanceof KafkaError) || error.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw error;
    });
  }
}

async function brokerSoftware(
  client: ClusterClient,
  broker: BrokerDescription,
): Promise<NodeSoftware | null> {
  const software = await softwareAt(client, broker).catch(noAnswer);
  if (software?.product !== 'odradek') return software;
  return { ...software, version: await versionOf(client, broker.id, broker) };
}

function controllerState(id: number, quorum: WatchedQuorum | undefined): SurveyedNode['controller'] {
  if (quorum?.state.voters.some(({ replicaId }) => replicaId === id) !== true) return null;
  if (id === quorum.state.leaderId) return 'leader';
  return quorum.current.includes(id) ? 'follower' : 'behind';
}

/** Before Apache Kafka 3.9 the quorum does not list addresses. They are then read from a broker's configuration. */
async function controllerAddress(
  client: ClusterClient,
  id: number,
  { state }: WatchedQuorum,
  brokers: readonly BrokerDescription[],
): Promise<HostAndPort | undefined> {
  const listed = state.listeners.get(id)?.[0];
  const broker = brokers.find(({ fenced }) => !fenced);
  if (listed !== undefined || broker === undefined) return listed;
  const entries = await describeBrokerConfig(client, broker).catch(noAnswer);
  const voters = entries?.find(({ name }) => name === 'controller.quorum.voters')?.layers[0]?.value ?? '';
  return voters
    .split(',')
    .map(text => parseQuorumVoter(text.trim()))
    .flatMap(parsed => (parsed.ok ? [parsed.value] : []))
    .find(({ nodeId }) => nodeId === id);
}

function noAnswer(error: unknown): null {
  if (error instanceof KafkaError) return null;
  throw error;
}
