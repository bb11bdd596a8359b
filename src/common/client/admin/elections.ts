import { Errors, type KafkaError } from '../../protocol/errors.ts';
import { ELECT_LEADERS } from '../../protocol/messages/43-elect-leaders.ts';
import { type ClusterClient, RefusedError, REQUEST_TIMEOUT_MS, topLevel } from '../cluster/cluster-client.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** The election types of ElectLeaders. */
export const ElectionType = { PREFERRED: 0, UNCLEAN: 1 } as const;
export type ElectionType = (typeof ElectionType)[keyof typeof ElectionType];

export interface ElectionResult extends TopicPartition {
  /** `undefined` if a new leader was elected; ELECTION_NOT_NEEDED if the right replica was the leader already. */
  readonly error: KafkaError | undefined;
}

/**
 * PREFERRED elects the first replica of each partition. UNCLEAN elects a replica that may lack records, if the
 * partition has no leader. Without `partitions`, it covers all partitions that need an election.
 */
export async function electLeaders(
  client: ClusterClient,
  type: ElectionType,
  partitions: readonly TopicPartition[] | undefined,
): Promise<ElectionResult[]> {
  const topicPartitions =
    partitions &&
    Array.from(byTopic(partitions), ([topic, each]) => ({
      topic,
      partitions: each.map(({ partition }) => partition),
    }));
  const { replicaElectionResults } = await client.ask(
    'elect leaders',
    ELECT_LEADERS,
    { electionType: type, topicPartitions: topicPartitions ?? null, timeoutMs: REQUEST_TIMEOUT_MS },
    topLevel,
  );
  return replicaElectionResults.flatMap(({ topic, partitionResult }) =>
    partitionResult.map(({ partitionId, errorCode, errorMessage }) => {
      const what = `elect a leader of ${partitionKey(topic, partitionId)}`;
      const error = new RefusedError(errorCode, what, errorMessage ?? undefined);
      return { topic, partition: partitionId, error: errorCode === Errors.NONE ? undefined : error };
    }),
  );
}
