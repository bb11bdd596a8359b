import type { Offset } from '../../base/int64.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { DESCRIBE_TIER, type DescribeTierResponse } from '../../protocol/messages/30001-describe-tier.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { EARLIEST, listOffsets, REPORT_WAIT_MS } from '../cluster/list-offsets.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import type { TopicState } from './topics.ts';

/** Special timestamps of ListOffsets (KIP-405, KIP-1005). */
const EARLIEST_LOCAL = -4;
const LATEST_TIERED = -5;

/** One broker's answer about its tiered storage, or the error that came instead. */
export type BrokerTierReport =
  | { readonly broker: number; readonly state: DescribeTierResponse; readonly error?: undefined }
  | { readonly broker: number; readonly state?: undefined; readonly error: KafkaError };

/**
 * The tier of one partition, as its leader sees it. A value is `null` if the leader does not tell it. Apache Kafka
 * tells only the offsets.
 */
export interface PartitionTier {
  readonly partition: number;
  readonly logStartOffset: Offset | null;
  /** The first offset on the leader's disk. Earlier records are read from the store. */
  readonly localStartOffset: Offset | null;
  /** -1 if nothing is copied. */
  readonly lastCopiedOffset: Offset | null;
  readonly remoteBytes: number | null;
  readonly remoteSegments: number | null;
  /** The closed segments that are not in the store yet. */
  readonly copyLagBytes: number | null;
  readonly copyLagSegments: number | null;
  /** Why copying or deleting does not go on. */
  readonly problem: string | null;
}

/**
 * Asks all running brokers, for one topic or for all. The reports are sorted by broker. Apache Kafka's brokers have the
 * error UNSUPPORTED_VERSION. Rejects if the client is not authorized.
 */
export async function describeTier(client: ClusterClient, topic?: string): Promise<BrokerTierReport[]> {
  const body = { topic: topic ?? null };
  const reports = Array.from(await client.brokers(), async ([broker, address]): Promise<BrokerTierReport> => {
    try {
      return {
        broker,
        state: await client.askAt(address, 'describe the tier', DESCRIBE_TIER, body, topLevel),
      };
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      if (
        error.code === Errors.TOPIC_AUTHORIZATION_FAILED ||
        error.code === Errors.CLUSTER_AUTHORIZATION_FAILED
      )
        throw error;
      return { broker, error };
    }
  });
  return (await Promise.all(reports)).sort((a, b) => a.broker - b.broker);
}

/** Describes the partitions of a tiered topic, in their order. */
export async function describeTopicTier(client: ClusterClient, topic: TopicState): Promise<PartitionTier[]> {
  const offsetsAt = async (timestamp: number) => {
    const queries = topic.partitions.map(({ partition }) => ({ topic: topic.name, partition, timestamp }));
    const found = await listOffsets(client, queries, { waitMs: REPORT_WAIT_MS });
    return (partition: number): Offset | null => {
      const answer = found.get(partitionKey(topic.name, partition));
      return answer === undefined || answer instanceof KafkaError ? null : answer.offset;
    };
  };
  const [reports, logStart, localStart, lastCopied] = await Promise.all([
    describeTier(client, topic.name),
    offsetsAt(EARLIEST),
    offsetsAt(EARLIEST_LOCAL),
    offsetsAt(LATEST_TIERED),
  ]);
  const told = new Map(
    reports.flatMap(({ state }) => state?.partitions ?? []).map(each => [each.partition, each]),
  );
  return topic.partitions.map(({ partition }) => {
    const own = told.get(partition);
    const loaded = own?.isLoaded === true ? own : undefined;
    return {
      partition,
      logStartOffset: logStart(partition),
      localStartOffset: localStart(partition),
      lastCopiedOffset: own?.isLoaded === false ? null : lastCopied(partition),
      remoteBytes: loaded === undefined ? null : Number(loaded.remoteBytes),
      remoteSegments: loaded?.remoteSegments ?? null,
      copyLagBytes: loaded === undefined ? null : Number(loaded.copyLagBytes),
      copyLagSegments: loaded?.copyLagSegments ?? null,
      problem: own?.problem ?? null,
    };
  });
}
