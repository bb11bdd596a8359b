import { ElectionType, electLeaders } from '../../../common/client/admin/elections.ts';
import { describeQuorum } from '../../../common/client/admin/quorum.ts';
import { listReassignments } from '../../../common/client/admin/reassignments.ts';
import { listTopics } from '../../../common/client/admin/topics.ts';
import { type ClusterClient, topLevel } from '../../../common/client/cluster/cluster-client.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { watchQuorum } from '../../diagnosis/current-voters.ts';
import { enterCluster } from '../../diagnosis/health/survey.ts';
import { ifGiven, orRefusal } from '../../diagnosis/refusals.ts';
import { someOf } from '../../diagnosis/some-of.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Lack } from './patient-wait.ts';
import { METADATA } from '../../../common/protocol/messages/03-metadata.ts';

/* The return of a node to its cluster after a stop. */

/** The roles of nodes that are running and in sync. A node in neither list has nothing to catch up with. */
export interface Synced {
  readonly brokerIds: readonly number[];
  readonly voterIds: readonly number[];
}

/**
 * Says why one of the nodes is not running and in sync, or else which roles they have. Replicas that cannot catch up by
 * themselves do not count: those without a leader or on a failed disk, and those that a reassignment is adding.
 */
export async function checkSync(client: ClusterClient, nodeIds: readonly number[]): Promise<Lack | Synced> {
  const { from, answer } = await enterCluster(client);
  const brokers = answer.brokers.filter(({ id }) => nodeIds.includes(id));
  for (const broker of brokers) {
    if (broker.fenced) return { reason: `broker ${broker.id} has not joined the cluster` };
    const lack = await lackOfReplicas(client, broker);
    if (lack !== undefined) return lack;
  }
  const { voters, observers } = await describeQuorum(client, from);
  const voterIds = nodeIds.filter(id => voters.some(({ replicaId }) => replicaId === id));
  const others = nodeIds.filter(id => !voterIds.includes(id) && !brokers.some(broker => broker.id === id));
  // Apache Kafka 3 does not list a fenced broker, but a controller that does not vote is not listed either.
  if (others.length > 0) {
    const partitions = (await listTopics(client, from)).flatMap(topic => topic.partitions);
    const missing = others.find(
      id =>
        !observers.some(({ replicaId }) => replicaId === id) ||
        partitions.some(({ replicas }) => replicas.includes(id)),
    );
    if (missing !== undefined) return { reason: `node ${missing} has not joined the cluster` };
  }
  const synced = { brokerIds: brokers.map(({ id }) => id), voterIds };
  if (voterIds.length === 0) return synced;
  const { current } = await watchQuorum(client, from, voterIds);
  const behind = voterIds.find(id => !current.includes(id));
  return behind === undefined
    ? synced
    : { reason: `controller ${behind} has not caught up with the metadata log` };
}

/** Asks the broker itself: it serves clients only with metadata that is newer than its own start. */
async function lackOfReplicas(client: ClusterClient, broker: BrokerDescription): Promise<Lack | undefined> {
  const { id } = broker;
  const body = { topics: null, allowAutoTopicCreation: false };
  const { topics } = await client.askAt(
    broker,
    `ask broker ${id} for its replicas`,
    METADATA,
    body,
    topLevel,
  );
  const behind = topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ replicaNodes, isrNodes }) => replicaNodes.includes(id) && !isrNodes.includes(id))
      .filter(({ leaderId, offlineReplicas }) => leaderId >= 0 && !offlineReplicas.includes(id))
      .map(({ partitionIndex }) => partitionKey(name!, partitionIndex)),
  );
  if (behind.length === 0) return undefined;
  const moves = (await ifGiven(listReassignments(client, broker))) ?? [];
  const added = new Set(
    moves.filter(({ adding }) => adding.includes(id)).map(each => partitionKey(each.topic, each.partition)),
  );
  const names = behind.filter(name => !added.has(name));
  if (names.length === 0) return undefined;
  return { reason: `broker ${id} is not in sync for ${someOf(names)}`, step: `${id} ${names.length}` };
}

/** Gives the brokers the partitions back that prefer them as leaders. Resolves to the error if that has failed. */
export async function returnLeaderships(
  client: ClusterClient,
  nodeIds: readonly number[],
): Promise<KafkaError | undefined> {
  const elect = async (): Promise<void> => {
    const due = (await listTopics(client, (await enterCluster(client)).from)).flatMap(
      ({ name: topic, partitions }) =>
        partitions
          .filter(
            ({ leader, replicas: [first] }) => leader >= 0 && leader !== first && nodeIds.includes(first!),
          )
          .map(({ partition }) => ({ topic, partition })),
    );
    // A partition that refuses keeps a leader, and the controller's own balancing tries it again.
    if (due.length > 0) await electLeaders(client, ElectionType.PREFERRED, due);
  };
  const outcome = await orRefusal(elect());
  return outcome instanceof KafkaError ? outcome : undefined;
}
