import type { ProducerId } from '../../../common/base/int64.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import {
  WRITE_TXN_MARKERS,
  type WriteTxnMarkersRequest,
  type WriteTxnMarkersResponse,
} from '../../../common/protocol/messages/27-write-txn-markers.ts';
import { type TransactionMarker, transactionMarkerBatch } from '../../../common/record/transaction-marker.ts';
import { nextTurn } from '../../../common/runtime/waits.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import { defineHandler } from './handler.ts';

type RequestedMarker = WriteTxnMarkersRequest['markers'][number];

const ALL_REPLICAS = -1;
/** The most markers in one append: about 1 ms of work, or 50 ms if each of them rolls a segment. */
const APPEND_MARKERS_MAX = 100;

/** Errors of a group coordinator that is not ready. They are returned as NOT_LEADER_OR_FOLLOWER, which is retried. */
const NOT_READY: ReadonlySet<number> = new Set([
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.NOT_COORDINATOR,
]);

/**
 * WriteTxnMarkers, v0 to v2: the transaction coordinator asks partition leaders to write commit or abort markers
 * (KIP-98). Admin tools use it to abort hanging transactions (KIP-664). v1 is flexible. v2 adds the transaction
 * version, which decides how the producer epoch is checked (KIP-890).
 *
 * Each partition has its own result. A repeated marker is written again. Markers for
 * `__consumer_offsets` go through the group coordinator, because they change its state.
 */
export const writeTxnMarkers = defineHandler({
  ...WRITE_TXN_MARKERS,
  authorize: ['Alter Cluster', 'ClusterAction Cluster'],
  isExempt: () => true,
  overlap: {
    reason:
      'markers of one turn are appended in the order of the requests, and only the wait for replicas overlaps',
    allows: ({ markers }) =>
      markers.flatMap(({ topics }) => topics).reduce((sum, topic) => sum + topic.partitionIndexes.length, 0) <
      APPEND_MARKERS_MAX,
  },
  handle(_context, request, broker, rights) {
    // Check ClusterAction first: the audit log records each use of Alter, and a coordinator's markers are not
    // administrative changes.
    const mayWrite = rights.allowsQuietly('ClusterAction Cluster') || rights.allowsQuietly('Alter Cluster');
    if (!mayWrite) rights.require('ClusterAction Cluster');
    return writeTransactionMarkers(request, broker);
  },
  failure({ markers }, errorCode) {
    const results = new MarkerResults();
    for (const marker of markers) {
      for (const topicPartition of partitionsOf(marker)) {
        results.add(marker.producerId, topicPartition, errorCode);
      }
    }
    return results.response();
  },
});

/** Writes the markers. The transaction coordinator of this broker calls it directly. */
export async function writeTransactionMarkers(
  { markers }: Pick<WriteTxnMarkersRequest, 'markers'>,
  broker: BrokerServices,
): Promise<WriteTxnMarkersResponse> {
  const results = new MarkerResults();
  const writes: Promise<void>[] = [];
  const atStart = broker.metadata();
  const begin = (marker: TransactionMarker, partitions: readonly TopicPartition[]): void => {
    const written = write(marker, partitions, results, broker, atStart);
    // A partition may fail before all partitions have started. Its result is read later.
    written.catch(() => {});
    writes.push(written);
  };
  let left = APPEND_MARKERS_MAX;
  for (const requested of markers) {
    const marker = markerOf(requested);
    let partitions: TopicPartition[] = [];
    for (const topicPartition of partitionsOf(requested)) {
      partitions.push(topicPartition);
      if (--left > 0) continue;
      begin(marker, partitions);
      partitions = [];
      await nextTurn(broker.runtime.timers);
      left = APPEND_MARKERS_MAX;
    }
    if (partitions.length > 0) begin(marker, partitions);
  }
  await Promise.all(writes);
  return results.response();
}

function markerOf(requested: RequestedMarker): TransactionMarker {
  const { producerId, producerEpoch, coordinatorEpoch, transactionResult, transactionVersion } = requested;
  return { producerId, producerEpoch, coordinatorEpoch, isCommit: transactionResult, transactionVersion };
}

/** Removes duplicate partitions. */
function* partitionsOf({ topics }: RequestedMarker): Iterable<TopicPartition> {
  const seen = new Map<string, Set<number>>();
  for (const { name, partitionIndexes } of topics) {
    let indexes = seen.get(name);
    if (indexes === undefined) seen.set(name, (indexes = new Set()));
    for (const partition of partitionIndexes) {
      if (indexes.has(partition)) continue;
      indexes.add(partition);
      yield { topic: name, partition };
    }
  }
}

/** The synchronous half is done when this returns. `atStart` is the metadata from when the request began. */
async function write(
  marker: TransactionMarker,
  partitions: readonly TopicPartition[],
  results: MarkerResults,
  broker: BrokerServices,
  atStart: MetadataImage,
): Promise<void> {
  const { replicaManager, runtime, config } = broker;
  const appends: { topicPartition: TopicPartition; records: Buffer }[] = [];
  const completions: Promise<void>[] = [];
  const timestamp = runtime.clock.wallMs();
  for (const topicPartition of partitions) {
    const { topic, partition } = topicPartition;
    const replica = replicaManager.partition(topic, partition);
    if (replica === undefined || replica.isOffline) {
      results.add(marker.producerId, topicPartition, Errors.UNKNOWN_TOPIC_OR_PARTITION);
    } else if (epochIn(atStart, topicPartition) !== epochIn(broker.metadata(), topicPartition)) {
      // A long request takes several turns. Another leader may have written this marker meanwhile.
      results.add(marker.producerId, topicPartition, Errors.NOT_LEADER_OR_FOLLOWER);
    } else if (topic === InternalTopic.CONSUMER_OFFSETS) {
      completions.push(completeInGroups(marker, topicPartition, results, broker));
    } else {
      appends.push({ topicPartition, records: transactionMarkerBatch(marker, timestamp) });
    }
  }
  await new Promise<void>(resolve => {
    const { transactionVersion } = marker;
    const options = { origin: 'coordinator', transactionVersion } as const;
    replicaManager.appendRecords(
      appends,
      ALL_REPLICAS,
      config.int('request.timeout.ms'),
      options,
      answers => {
        for (const [at, { topicPartition }] of appends.entries()) {
          results.add(marker.producerId, topicPartition, answers[at]!.errorCode);
        }
        resolve();
      },
    );
  });
  await Promise.all(completions);
}

function epochIn({ topics }: MetadataImage, { topic, partition }: TopicPartition): number | undefined {
  return topics.partition(topic, partition)?.leaderEpoch;
}

async function completeInGroups(
  marker: TransactionMarker,
  topicPartition: TopicPartition,
  results: MarkerResults,
  broker: BrokerServices,
): Promise<void> {
  let errorCode: number = Errors.NONE;
  try {
    await broker.groupCoordinator.completeTransaction(topicPartition.partition, marker);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    const code = errorCodeOf(error);
    errorCode = NOT_READY.has(code) ? Errors.NOT_LEADER_OR_FOLLOWER : code;
  }
  results.add(marker.producerId, topicPartition, errorCode);
}

/** The last result of each partition, by producer. */
class MarkerResults {
  private readonly producers = new Map<ProducerId, Map<string, Map<number, number>>>();

  add(producerId: ProducerId, { topic, partition }: TopicPartition, errorCode: number): void {
    let topics = this.producers.get(producerId);
    if (topics === undefined) this.producers.set(producerId, (topics = new Map()));
    let partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, (partitions = new Map()));
    partitions.set(partition, errorCode);
  }

  response(): WriteTxnMarkersResponse {
    return {
      markers: Array.from(this.producers, ([producerId, topics]) => ({
        producerId,
        topics: Array.from(topics, ([name, partitions]) => ({
          name,
          partitions: Array.from(partitions, ([partitionIndex, errorCode]) => ({
            partitionIndex,
            errorCode,
          })),
        })),
      })),
    };
  }
}
