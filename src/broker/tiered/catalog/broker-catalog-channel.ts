import { placeableCount } from '../../controller/partitions/replica-placer.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { fetchRequestOf, partitionAnswersOf } from '../../../common/client/cluster/fetch.ts';
import type { TopicPartition } from '../../log/format/topic-partition.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import { FETCH, type FetchResponse } from '../../../common/protocol/messages/01-fetch.ts';
import { LIST_OFFSETS } from '../../../common/protocol/messages/02-list-offsets.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import { CONSUMER, type FetchParams } from '../../replication/fetch/fetch-params.ts';
import { FINAL_EPOCH, NO_SESSION } from '../../replication/fetch/fetch-session.ts';
import { releaseRead, type TargetRead } from '../../replication/fetch/fetch-target.ts';
import type {
  CatalogChannel,
  CatalogFetch,
  FetchedRecords,
  LedPartition,
  ListedOffset,
} from './catalog-channel.ts';
import { appendToLeader } from '../../channels/leader/append-to-leader.ts';
import type { LeaderChannel, OpenLeaderChannel } from '../../channels/leader/leader-channel.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import { createTopicsOnDemand } from '../../channels/controller/controller-requests.ts';

const TOPIC = InternalTopic.REMOTE_LOG_METADATA;
const TIMESTAMPS = { latest: -1, earliest: -2 } as const;
/** The first version of ListOffsets in which a new leader answers OFFSET_NOT_AVAILABLE instead of too low an offset. */
const LIST_OFFSETS_MIN_VERSION = 5;
const FETCH_MAX_BYTES = 1024 * 1024;
const PARTITION_MAX_BYTES = 256 * 1024;

interface CatalogBroker {
  readonly runtime: Runtime;
  readonly config: KafkaConfig;
  readonly metadata: () => MetadataImage;
  readonly replicaManager: ReplicaManager;
  readonly controllerChannel: BrokerToControllerChannel;
  readonly openLeaderChannel: OpenLeaderChannel;
}

/** Reads and writes `__remote_log_metadata` at its leaders, as a consumer and a producer. */
export class BrokerCatalogChannel implements CatalogChannel {
  private readonly broker: CatalogBroker;
  /** For long polls only, which delay the requests behind them. */
  private readonly polls: LeaderChannel;
  private readonly requests: LeaderChannel;

  constructor(broker: CatalogBroker) {
    this.broker = broker;
    this.polls = broker.openLeaderChannel('tier-catalog-reader');
    this.requests = broker.openLeaderChannel('tier-catalog');
  }

  async createTopic(): Promise<void> {
    const { controllerChannel, config, metadata } = this.broker;
    const brokerCount = placeableCount(metadata().cluster.brokers);
    const errors = await createTopicsOnDemand(
      controllerChannel,
      [TOPIC],
      config,
      brokerCount,
      this.requests.timeoutMs,
    );
    const error = errors.get(TOPIC);
    if (error !== undefined) throw error;
  }

  fetch(request: CatalogFetch): Promise<FetchedRecords[]> {
    const { leader, positions, maxWaitMs, signal } = request;
    return this.polls.send(leader, {
      partitions: positions.map(topicPartitionOf),
      api: FETCH,
      body: fetchRequestOf({ positions: fetchPositionsOf(request), maxWaitMs, maxBytes: FETCH_MAX_BYTES }),
      ifLate: 'harmless',
      poll: { maxWaitMs, signal },
      read: recordsIn,
      here: () => this.fetchHere(request),
    });
  }

  listOffsets(
    leader: number,
    wanted: readonly LedPartition[],
    end: 'earliest' | 'latest',
  ): Promise<ListedOffset[]> {
    const partitions = wanted.map(({ index, leaderEpoch }) => ({
      partitionIndex: index,
      currentLeaderEpoch: leaderEpoch,
      timestamp: TIMESTAMPS[end],
    }));
    return this.requests.send(leader, {
      partitions: wanted.map(topicPartitionOf),
      api: LIST_OFFSETS,
      minVersion: LIST_OFFSETS_MIN_VERSION,
      body: { replicaId: CONSUMER, topics: [{ name: TOPIC, partitions }] },
      ifLate: 'harmless',
      read: ({ topics }) =>
        topics
          .flatMap(topic => topic.partitions)
          .map(({ partitionIndex, errorCode, offset }) => ({ index: partitionIndex, errorCode, offset })),
      here: () => wanted.map(each => this.offsetHere(each, end)),
    });
  }

  append(
    leader: number,
    topicId: Uuid,
    index: number,
    batch: Buffer,
    decidedIn?: Leadership,
  ): Promise<Offset> {
    const ifLate = { decidedIn: () => (decidedIn === undefined ? [] : [decidedIn]) };
    const append = { leader, topic: TOPIC, topicId, partition: index, batch, ifLate };
    return appendToLeader(this.requests, this.broker.replicaManager, append);
  }

  close(): void {
    this.polls.close();
    this.requests.close();
  }

  private fetchHere(request: CatalogFetch): Promise<FetchedRecords[]> {
    const { replicaManager, metadata } = this.broker;
    const { maxWaitMs, signal } = request;
    const partitions = fetchPositionsOf(request).map(({ offset, ...each }) => ({
      ...each,
      fetchOffset: offset,
      logStartOffset: -1,
    }));
    const context = replicaManager.fetchSessions.open(
      {
        sessionId: NO_SESSION,
        sessionEpoch: FINAL_EPOCH,
        usesTopicIds: true,
        replicaId: CONSUMER,
        partitions,
        forgotten: [],
      },
      { nameOf: id => metadata().topics.topicById(id)?.name },
    );
    const params: FetchParams = {
      replicaId: CONSUMER,
      replicaEpoch: -1,
      maxWaitMs,
      minBytes: 1,
      maxBytes: FETCH_MAX_BYTES,
      isolation: 'highWatermark',
      clientRack: undefined,
      ignoresHighWatermark: false,
    };
    return new Promise(resolve => {
      const onAbort = (): void => {
        cancel?.();
        resolve([]);
      };
      signal.addEventListener('abort', onAbort);
      const cancel = replicaManager.fetch(params, context, reads => {
        signal.removeEventListener('abort', onAbort);
        const answers = context.finish(reads).included.map(copyOf);
        reads.forEach(releaseRead);
        // A turn between two fetches keeps a reader of records in memory from holding the event loop.
        this.broker.runtime.timers.soon(() => resolve(answers));
      });
    });
  }

  private offsetHere({ index, leaderEpoch }: LedPartition, end: 'earliest' | 'latest'): ListedOffset {
    try {
      const partition = this.broker.replicaManager.partitionOrThrow({ topic: TOPIC, partition: index });
      const { logStartOffset, highWatermark } = partition.leaderLog();
      partition.checkLeaderEpoch(leaderEpoch);
      if (end === 'earliest') return { index, errorCode: Errors.NONE, offset: logStartOffset };
      // A new leader does not know yet how far its predecessor had committed (KIP-207).
      const isKnown = (partition.leaderEpochStartOffset ?? 0) <= highWatermark;
      return { index, errorCode: isKnown ? Errors.NONE : Errors.OFFSET_NOT_AVAILABLE, offset: highWatermark };
    } catch (error) {
      return { index, errorCode: errorCodeOf(error), offset: -1 };
    }
  }
}

function topicPartitionOf({ index }: LedPartition): TopicPartition {
  return { topic: TOPIC, partition: index };
}

function fetchPositionsOf({ topicId, positions }: CatalogFetch) {
  return positions.map(({ index, leaderEpoch, offset, lastEpoch }) => ({
    topic: TOPIC,
    topicId,
    partition: index,
    currentLeaderEpoch: leaderEpoch,
    offset,
    lastFetchedEpoch: lastEpoch,
    maxBytes: PARTITION_MAX_BYTES,
  }));
}

function recordsIn(response: FetchResponse): FetchedRecords[] {
  if (response.errorCode !== Errors.NONE) throw new KafkaError(response.errorCode);
  return partitionAnswersOf(response).map(each => ({ ...each, index: each.partition, records: each.bytes }));
}

/** Copies the records, because the pool reuses their memory. */
function copyOf({ target, result }: TargetRead): FetchedRecords {
  return {
    index: target.wanted.partition,
    errorCode: result.errorCode,
    logStartOffset: result.logStartOffset,
    hasDiverged: result.divergingEpoch !== undefined,
    records: Buffer.concat((result.data?.slices ?? []).map(slice => slice.load() as Buffer)),
  };
}
