import { Errors, type KafkaError } from '../../protocol/errors.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../protocol/messages/45-alter-partition-reassignments.ts';
import { LIST_PARTITION_REASSIGNMENTS } from '../../protocol/messages/46-list-partition-reassignments.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { type ClusterClient, RefusedError, REQUEST_TIMEOUT_MS, topLevel } from '../cluster/cluster-client.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

export interface Reassignment extends TopicPartition {
  /** All replicas during the reassignment, including `adding` and `removing`. */
  readonly replicas: readonly number[];
  readonly adding: readonly number[];
  readonly removing: readonly number[];
}

/** The partitions whose replicas are being moved. */
export async function listReassignments(client: ClusterClient, from?: HostAndPort): Promise<Reassignment[]> {
  return (await describeReassignments(client, from)).ongoing;
}

/** The partitions that are being moved, and the states of brokers that only an Odradek controller tells. */
export async function describeReassignments(client: ClusterClient, from?: HostAndPort) {
  const answer = await client.askAt(
    from,
    'list the reassignments',
    LIST_PARTITION_REASSIGNMENTS,
    { topics: null, timeoutMs: REQUEST_TIMEOUT_MS },
    topLevel,
  );
  const ongoing = answer.topics.flatMap(({ name, partitions }): Reassignment[] =>
    partitions.map(each => ({
      topic: name,
      partition: each.partitionIndex,
      replicas: each.replicas,
      adding: each.addingReplicas,
      removing: each.removingReplicas,
    })),
  );
  const { leavingBrokers: leaving, stoppingBrokers: stopping, drainedBrokers: drained } = answer;
  return { ongoing, leaving, stopping, drained };
}

/** The replicas that a partition has when its reassignment has ended. */
export function targetOf({ replicas, removing }: Reassignment): number[] {
  return replicas.filter(id => !removing.includes(id));
}

/** Tells an Odradek controller that a broker is being decommissioned, for the next `forMs`. A time of 0 ends that. */
export async function markLeaving(client: ClusterClient, broker: number, forMs: number): Promise<void> {
  const request = { topics: [], timeoutMs: REQUEST_TIMEOUT_MS, leavingBroker: broker, leavingMs: forMs };
  await client.ask('reassign partitions', ALTER_PARTITION_REASSIGNMENTS, request, topLevel);
}

/** The target replicas of a partition. `null` cancels its reassignment. */
export interface ReplicaTarget extends TopicPartition {
  readonly replicas: readonly number[] | null;
  /** The replicas that a plan has seen. An Odradek controller refuses an outdated plan: INVALID_UPDATE_VERSION. */
  readonly plannedFrom?: readonly number[];
}

/**
 * Starts or cancels reassignments, and does not wait for the copying. Resolves to the errors, by {@link partitionKey}.
 */
export async function alterReassignments(
  client: ClusterClient,
  targets: readonly ReplicaTarget[],
  { mayChangeFactor = true } = {},
): Promise<Map<string, KafkaError>> {
  const topics = Array.from(byTopic(targets), ([name, each]) => ({
    name,
    partitions: each.map(({ partition, replicas, plannedFrom = [] }) => ({
      partitionIndex: partition,
      replicas: replicas && [...replicas],
      plannedFrom: [...plannedFrom],
    })),
  }));
  const answer = await client.ask(
    'reassign partitions',
    ALTER_PARTITION_REASSIGNMENTS,
    {
      topics,
      timeoutMs: REQUEST_TIMEOUT_MS,
      ...(mayChangeFactor ? {} : { allowReplicationFactorChange: false }),
    },
    topLevel,
  );
  const refusals = new Map<string, KafkaError>();
  for (const { name, partitions } of answer.responses) {
    for (const { partitionIndex, errorCode, errorMessage } of partitions) {
      if (errorCode === Errors.NONE) continue;
      const key = partitionKey(name, partitionIndex);
      refusals.set(key, new RefusedError(errorCode, `reassign ${key}`, errorMessage ?? undefined));
    }
  }
  return refusals;
}

/** Like {@link alterReassignments}, but rejects with the first refusal. */
export async function reassign(client: ClusterClient, targets: readonly ReplicaTarget[]): Promise<void> {
  const [refusal] = (await alterReassignments(client, targets)).values();
  if (refusal !== undefined) throw refusal;
}
