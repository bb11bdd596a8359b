import type { Offset } from '../../base/int64.ts';
import type { Uuid } from '../../base/uuid.ts';
import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf, KafkaError } from '../../protocol/errors.ts';
import { ProduceRequest, ProduceResponse } from '../../protocol/messages/00-produce.ts';
import { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts';
import { ListOffsetsRequest, ListOffsetsResponse } from '../../protocol/messages/02-list-offsets.ts';
import type { Leadership } from '../../protocol/request-stamp.ts';
import { CONSUMER, type FetchParams } from '../../replication/fetch-params.ts';
import { FINAL_EPOCH, NO_SESSION } from '../../replication/fetch-session.ts';
import { releaseRead, type TargetRead } from '../../replication/fetch-target.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type {
  CatalogChannel,
  CatalogFetch,
  FetchedRecords,
  LedPartition,
  ListedOffset,
} from '../../tiered/catalog/catalog-channel.ts';
import { leadershipOf, sendToLeader } from '../broker/leader-requests.ts';
import { whileLeader } from '../broker/while-leader.ts';
import type { BrokerServices } from '../broker-services.ts';
import { createTopicsOnDemand } from '../controller-requests.ts';

const TOPIC = InternalTopic.REMOTE_LOG_METADATA;
const PRODUCE = { request: ProduceRequest, response: ProduceResponse };
const FETCH = { request: FetchRequest, response: FetchResponse };
const LIST_OFFSETS = { request: ListOffsetsRequest, response: ListOffsetsResponse };
const ALL_REPLICAS = -1;
const TIMESTAMPS = { latest: -1, earliest: -2 } as const;
/** The first version of ListOffsets in which a new leader answers OFFSET_NOT_AVAILABLE instead of too low an offset. */
const LIST_OFFSETS_MIN_VERSION = 5;
const FETCH_MAX_BYTES = 1024 * 1024;
const PARTITION_MAX_BYTES = 256 * 1024;
/** The first batch of an answer may exceed {@link FETCH_MAX_BYTES}. */
const FRAME_MAX_BYTES = 64 * 1024 * 1024;

export type CatalogBroker = Pick<
  BrokerServices,
  'runtime' | 'logger' | 'nodeId' | 'config' | 'metadata' | 'replicaManager' | 'controllerChannel'
>;

/**
 * Reaches other leaders of `__remote_log_metadata` as a consumer and a producer on the inter-broker listener. It calls
 * the replica manager for this broker's own partitions, because a broker may not reach its own advertised address.
 */
export class BrokerCatalogChannel implements CatalogChannel {
  private readonly broker: CatalogBroker;
  /** For long polls only, which delay the requests behind them. */
  private readonly polls: NetworkClient;
  private readonly requests: NetworkClient;
  private readonly timeoutMs: number;

  constructor(broker: CatalogBroker, newClient: (purpose: string, maxFrameBytes: number) => NetworkClient) {
    this.broker = broker;
    this.polls = newClient('tier-catalog-reader', FRAME_MAX_BYTES);
    this.requests = newClient('tier-catalog', FRAME_MAX_BYTES);
    this.timeoutMs = broker.config.int('request.timeout.ms');
  }

  async createTopic(): Promise<void> {
    const { controllerChannel, config, metadata } = this.broker;
    const brokerCount = metadata().cluster.brokers.size;
    const errors = await createTopicsOnDemand(
      controllerChannel,
      [TOPIC],
      config,
      brokerCount,
      this.timeoutMs,
    );
    const error = errors.get(TOPIC);
    if (error !== undefined) throw error;
  }

  async fetch(request: CatalogFetch): Promise<FetchedRecords[]> {
    const { leader, topicId, maxWaitMs, signal } = request;
    if (leader === this.broker.nodeId) return this.fetchHere(request);
    const address = this.addressOf(leader);
    const disconnect = (): void => this.polls.disconnect(address);
    signal.addEventListener('abort', disconnect);
    const topics = [{ topic: TOPIC, topicId, partitions: fetchPartitionsOf(request) }];
    const { errorCode, responses } = await this.polls
      .send(
        address,
        FETCH,
        { maxWaitMs, minBytes: 1, maxBytes: FETCH_MAX_BYTES, topics },
        { timeoutMs: maxWaitMs + this.timeoutMs },
      )
      .finally(() => signal.removeEventListener('abort', disconnect));
    if (errorCode !== Errors.NONE) throw new KafkaError(errorCode);
    return responses.flatMap(({ partitions }) =>
      partitions.map(each => ({
        index: each.partitionIndex,
        errorCode: each.errorCode,
        logStartOffset: each.logStartOffset,
        hasDiverged: each.divergingEpoch.endOffset >= 0,
        records: each.records ?? Buffer.alloc(0),
      })),
    );
  }

  async listOffsets(
    leader: number,
    wanted: readonly LedPartition[],
    end: 'earliest' | 'latest',
  ): Promise<ListedOffset[]> {
    if (leader === this.broker.nodeId) return wanted.map(each => this.offsetHere(each, end));
    const partitions = wanted.map(({ index, leaderEpoch }) => ({
      partitionIndex: index,
      currentLeaderEpoch: leaderEpoch,
      timestamp: TIMESTAMPS[end],
    }));
    const answer = this.requests.send(
      this.addressOf(leader),
      LIST_OFFSETS,
      { replicaId: CONSUMER, topics: [{ name: TOPIC, partitions }] },
      { timeoutMs: this.timeoutMs, minVersion: LIST_OFFSETS_MIN_VERSION },
    );
    const { topics } = await whileLeader(this.broker.runtime.timers, answer, () =>
      wanted.some(({ index }) => this.leadershipOf(index, leader) !== undefined),
    );
    const answers = topics.flatMap(topic => topic.partitions);
    return answers.map(({ partitionIndex, errorCode, offset }) => ({
      index: partitionIndex,
      errorCode,
      offset,
    }));
  }

  async append(
    leader: number,
    topicId: Uuid,
    index: number,
    batch: Buffer,
    decidedIn?: Leadership,
  ): Promise<Offset> {
    const result = await (leader === this.broker.nodeId
      ? this.appendHere(index, batch)
      : this.appendThere(leader, topicId, index, batch, decidedIn));
    if (result?.errorCode === Errors.NONE) return result.baseOffset;
    throw new KafkaError(result?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR, result?.errorMessage ?? undefined);
  }

  close(): void {
    this.polls.close();
    this.requests.close();
  }

  private addressOf(brokerId: number): HostAndPort {
    const { metadata, config } = this.broker;
    const address = brokerEndPoint(metadata(), brokerId, config.interBrokerListenerName);
    if (address !== undefined) return address;
    throw new KafkaError(Errors.LEADER_NOT_AVAILABLE, `it has no listener ${config.interBrokerListenerName}`);
  }

  private leadershipOf(partition: number, brokerId: number): Leadership | undefined {
    return leadershipOf(this.broker.metadata(), { topic: TOPIC, partition }, brokerId);
  }

  private fetchHere(request: CatalogFetch): Promise<FetchedRecords[]> {
    const { replicaManager, metadata } = this.broker;
    const { topicId, maxWaitMs, signal } = request;
    const partitions = fetchPartitionsOf(request).map(each => ({
      ...each,
      topic: TOPIC,
      topicId,
      logStartOffset: -1,
      maxBytes: each.partitionMaxBytes,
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

  private appendHere(partition: number, records: Buffer): Promise<AppendResult | undefined> {
    return new Promise(resolve => {
      this.broker.replicaManager.appendRecords(
        [{ topicPartition: { topic: TOPIC, partition }, records }],
        ALL_REPLICAS,
        this.timeoutMs,
        { origin: 'client' },
        ([result]) => resolve(result),
      );
    });
  }

  private async appendThere(
    leader: number,
    topicId: Uuid,
    index: number,
    batch: Buffer,
    decidedIn: Leadership | undefined,
  ): Promise<AppendResult | undefined> {
    const { timeoutMs, requests, broker } = this;
    const leadership = this.leadershipOf(index, leader);
    if (leadership === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    const topicData = [{ name: TOPIC, topicId, partitionData: [{ index, records: [batch] }] }];
    const request = { acks: ALL_REPLICAS, timeoutMs, topicData };
    const address = this.addressOf(leader);
    const { responses } = await sendToLeader(broker.runtime.timers, requests, address, PRODUCE, request, {
      timeoutMs,
      leaderships: decidedIn === undefined ? [leadership] : [leadership, decidedIn],
      isLeader: () => this.leadershipOf(index, leader) !== undefined,
    });
    return responses[0]?.partitionResponses[0];
  }
}

interface AppendResult {
  readonly errorCode: number;
  readonly errorMessage: string | null;
  readonly baseOffset: Offset;
}

function fetchPartitionsOf({ positions }: CatalogFetch) {
  return positions.map(({ index, leaderEpoch, offset, lastEpoch }) => ({
    partition: index,
    currentLeaderEpoch: leaderEpoch,
    fetchOffset: offset,
    lastFetchedEpoch: lastEpoch,
    partitionMaxBytes: PARTITION_MAX_BYTES,
  }));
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
