import type { ProducerId } from '../../base/int64.ts';
import type { Logger } from '../../base/logger.ts';
import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import type {
  MarkerOutcome,
  TransactionMarkers,
  TransactionMarkerWriter,
} from '../../coordinator/transaction/transaction-marker-writer.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/topic-partition.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { NO_LEADER } from '../../metadata/partition-registration.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorName, KafkaError } from '../../protocol/errors.ts';
import {
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse,
} from '../../protocol/messages/27-write-txn-markers.ts';
import type { Leadership } from '../../protocol/request-stamp.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { leadershipOf, sendToLeader } from '../broker/leader-requests.ts';
import { partitionsByTopic } from '../broker/partitions-by-topic.ts';

const WRITE_TXN_MARKERS = { request: WriteTxnMarkersRequest, response: WriteTxnMarkersResponse };

/** The pause before markers are sent again to a partition that could not write them, in ms. */
const RETRY_MS = 100;
/** The most requests in progress to one broker. Later markers are collected for the next request. */
const IN_FLIGHT_MAX = 5;
/** The most partitions in one request. A newly elected coordinator can have thousands of transactions to complete. */
const PARTITIONS_MAX = 2_000;

/**
 * Errors that end the attempts for a transaction: a later coordinator or a later producer epoch has written to the
 * partition.
 */
const FENCED: ReadonlySet<number> = new Set([
  Errors.TRANSACTION_COORDINATOR_FENCED,
  Errors.INVALID_PRODUCER_EPOCH,
]);
/** Temporary errors that are not logged. */
const PASSING: ReadonlySet<number> = new Set([
  Errors.UNKNOWN_TOPIC_OR_PARTITION,
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.NOT_ENOUGH_REPLICAS,
  Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  Errors.REQUEST_TIMED_OUT,
  Errors.NETWORK_EXCEPTION,
  Errors.KAFKA_STORAGE_ERROR,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.COORDINATOR_NOT_AVAILABLE,
  Errors.NOT_COORDINATOR,
]);

type WritableTxnMarker = WriteTxnMarkersRequest['markers'][number];

export interface TransactionMarkerChannelOptions {
  readonly nodeId: number;
  readonly metadata: () => MetadataImage;
  /** Returns the partition of `__transaction_state` that holds a transactional id. */
  readonly partitionFor: (transactionalId: string) => number;
  /** Returns the address of another broker's inter-broker listener; `undefined` if it is unknown. */
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** The connections to other brokers. They must not be used for anything else. */
  readonly client: NetworkClient;
  readonly requestTimeoutMs: () => number;
  /** Writes markers to the partitions that this broker leads. */
  readonly writeHere: (request: WriteTxnMarkersRequest) => Promise<WriteTxnMarkersResponse>;
}

/** The markers of one transaction that are being written. */
interface Job {
  readonly markers: TransactionMarkers;
  readonly isWanted: () => boolean;
  readonly resolve: (outcome: MarkerOutcome) => void;
  /** The partitions that have no marker yet, by {@link topicPartitionKey}. */
  readonly left: Map<string, TopicPartition>;
  isDone: boolean;
}

interface Destination {
  readonly brokerId: number;
  readonly queue: Map<Job, TopicPartition[]>;
  inFlight: number;
  isScheduled: boolean;
}

/**
 * Sends transaction markers to the leaders of their partitions, with many transactions in one request. Repeats them
 * until every partition has its marker. Before transaction version 2, a marker does not say which transaction of its
 * producer it ends. So the requests are stamped: an attempt that was given up is not served after a later one (R13).
 */
export class TransactionMarkerChannel implements TransactionMarkerWriter {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: TransactionMarkerChannelOptions;
  private readonly destinations = new Map<number, Destination>();
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, options: TransactionMarkerChannelOptions) {
    this.runtime = runtime;
    this.logger = logger.child('transaction-markers');
    this.options = options;
  }

  /** See {@link TransactionMarkerWriter}. */
  write(markers: TransactionMarkers, isWanted: () => boolean): Promise<MarkerOutcome> {
    return new Promise(resolve => {
      const left = new Map(markers.partitions.map(each => [topicPartitionKey(each), each]));
      this.send({ markers, isWanted, resolve, left, isDone: false }, [...left.values()]);
    });
  }

  /** Closes the connections. Pending writes end as cancelled. */
  close(): void {
    this.closed = true;
    this.options.client.close();
  }

  private isOver(job: Job): boolean {
    if (job.isDone) return true;
    if (!this.closed && job.isWanted()) return false;
    end(job, 'cancelled');
    return true;
  }

  /** Sends the markers of a job for some of its partitions. */
  private send(job: Job, partitions: readonly TopicPartition[]): void {
    if (this.isOver(job)) return;
    const { topics } = this.options.metadata();
    const leaderless: TopicPartition[] = [];
    for (const each of partitions) {
      const leader = topics.partition(each.topic, each.partition)?.leader;
      // The partition existed when it was added to the transaction, so it was deleted since.
      if (leader === undefined) job.left.delete(topicPartitionKey(each));
      else if (leader === NO_LEADER) leaderless.push(each);
      else this.enqueue(job, leader, each);
    }
    if (job.left.size === 0) end(job, 'written');
    else if (leaderless.length > 0) this.sendLater(job, leaderless);
  }

  private sendLater(job: Job, partitions: readonly TopicPartition[]): void {
    this.runtime.timers.after(RETRY_MS, () => this.send(job, partitions));
  }

  private enqueue(job: Job, brokerId: number, partition: TopicPartition): void {
    let destination = this.destinations.get(brokerId);
    if (destination === undefined) {
      destination = { brokerId, queue: new Map(), inFlight: 0, isScheduled: false };
      this.destinations.set(brokerId, destination);
    }
    const waiting = destination.queue.get(job);
    if (waiting === undefined) destination.queue.set(job, [partition]);
    else waiting.push(partition);
    this.schedule(destination);
  }

  /** Sends the queue at the end of this turn of the event loop, so that all markers of the turn share a request. */
  private schedule(destination: Destination): void {
    if (destination.isScheduled || destination.inFlight >= IN_FLIGHT_MAX || destination.queue.size === 0)
      return;
    destination.isScheduled = true;
    this.runtime.timers.soon(() => {
      destination.isScheduled = false;
      void this.flush(destination);
    });
  }

  private async flush(destination: Destination): Promise<void> {
    const jobs = this.takeJobs(destination);
    if (jobs.size === 0) {
      this.forgetIfIdle(destination);
      return;
    }
    destination.inFlight++;
    this.schedule(destination);
    try {
      const answer = await this.request(destination.brokerId, [...jobs]);
      for (const [job, partitions] of jobs) this.take(destination.brokerId, job, partitions, answer);
    } catch (error) {
      this.logger.debug('transaction markers are sent again', {
        broker: destination.brokerId,
        error: String(error),
      });
      for (const [job, partitions] of jobs) this.sendLater(job, partitions);
    } finally {
      destination.inFlight--;
      this.schedule(destination);
      this.forgetIfIdle(destination);
    }
  }

  private forgetIfIdle({ brokerId, inFlight, isScheduled, queue }: Destination): void {
    if (inFlight === 0 && !isScheduled && queue.size === 0) this.destinations.delete(brokerId);
  }

  /**
   * Takes the jobs for the next request out of the queue: at most one per producer, because the response identifies
   * transactions by producer id only.
   */
  private takeJobs({ queue }: Destination): Map<Job, TopicPartition[]> {
    const taken = new Map<Job, TopicPartition[]>();
    const producers = new Set<ProducerId>();
    let count = 0;
    for (const [job, partitions] of queue) {
      if (count >= PARTITIONS_MAX) break;
      if (producers.has(job.markers.producerId)) continue;
      queue.delete(job);
      if (this.isOver(job)) continue;
      producers.add(job.markers.producerId);
      taken.set(job, partitions);
      count += partitions.length;
    }
    return taken;
  }

  /** Sends the request. Returns the error codes by producer id and partition. */
  private async request(
    brokerId: number,
    jobs: readonly (readonly [Job, readonly TopicPartition[]])[],
  ): Promise<AnsweredCodes> {
    const { nodeId, metadata, addressOf, client, requestTimeoutMs, writeHere } = this.options;
    const body = { markers: jobs.map(([{ markers }, partitions]) => markerOf(markers, partitions)) };
    if (brokerId === nodeId) return codesIn(await writeHere(body));
    const address = addressOf(brokerId);
    if (address === undefined) throw new KafkaError(Errors.BROKER_NOT_AVAILABLE);
    const isLed = (each: TopicPartition) => leadershipOf(metadata(), each, brokerId) !== undefined;
    const answer = await sendToLeader(this.runtime.timers, client, address, WRITE_TXN_MARKERS, body, {
      timeoutMs: requestTimeoutMs(),
      leaderships: this.leadershipsOf(brokerId, jobs),
      isLeader: () => jobs.some(([, partitions]) => partitions.some(isLed)),
    });
    return codesIn(answer);
  }

  /**
   * Returns the leaderships of this broker as the coordinator, and of `brokerId` over the partitions. Throws
   * NOT_LEADER_OR_FOLLOWER if one has ended while the jobs were queued.
   */
  private leadershipsOf(
    brokerId: number,
    jobs: readonly (readonly [Job, readonly TopicPartition[]])[],
  ): Leadership[] {
    const { nodeId, metadata, partitionFor } = this.options;
    const leaderships = new Map<string, Leadership>();
    const add = (partition: TopicPartition, leader: number): void => {
      const leadership = leadershipOf(metadata(), partition, leader);
      if (leadership === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
      leaderships.set(topicPartitionKey(partition), leadership);
    };
    for (const [{ markers }, partitions] of jobs) {
      add(
        { topic: InternalTopic.TRANSACTION_STATE, partition: partitionFor(markers.transactionalId) },
        nodeId,
      );
      for (const partition of partitions) add(partition, brokerId);
    }
    return [...leaderships.values()];
  }

  private take(
    brokerId: number,
    job: Job,
    partitions: readonly TopicPartition[],
    codes: AnsweredCodes,
  ): void {
    if (this.isOver(job)) return;
    const byPartition = codes.get(job.markers.producerId);
    const again: TopicPartition[] = [];
    for (const each of partitions) {
      const key = topicPartitionKey(each);
      const code = byPartition?.get(key) ?? Errors.UNKNOWN_SERVER_ERROR;
      if (FENCED.has(code)) {
        const { transactionalId, producerEpoch, coordinatorEpoch } = job.markers;
        const why = { partition: key, broker: brokerId, error: errorName(code) };
        this.logger.info('this transaction coordinator was fenced and cannot complete a transaction', {
          transactionalId,
          producerEpoch,
          coordinatorEpoch,
          ...why,
        });
        end(job, 'fenced');
        return;
      }
      // A partition with an old message format cannot have records of a transaction.
      if (code === Errors.NONE || code === Errors.UNSUPPORTED_FOR_MESSAGE_FORMAT) job.left.delete(key);
      else {
        if (!PASSING.has(code)) this.tell(brokerId, job, key, code);
        again.push(each);
      }
    }
    if (job.left.size === 0) end(job, 'written');
    else if (again.length > 0) this.sendLater(job, again);
  }

  private tell(brokerId: number, { markers }: Job, partition: string, code: number): void {
    this.logger.error('a transaction marker cannot be written; the transaction stays open until it is', {
      transactionalId: markers.transactionalId,
      partition,
      broker: brokerId,
      error: errorName(code),
    });
  }
}

type AnsweredCodes = ReadonlyMap<ProducerId, ReadonlyMap<string, number>>;

function end(job: Job, outcome: MarkerOutcome): void {
  job.isDone = true;
  job.resolve(outcome);
}

function markerOf(markers: TransactionMarkers, partitions: readonly TopicPartition[]): WritableTxnMarker {
  const { producerId, producerEpoch, coordinatorEpoch, isCommit, transactionVersion } = markers;
  return {
    producerId,
    producerEpoch,
    transactionResult: isCommit,
    topics: partitionsByTopic(partitions, (name, partitionIndexes) => ({ name, partitionIndexes })),
    coordinatorEpoch,
    transactionVersion,
  };
}

function codesIn({ markers }: WriteTxnMarkersResponse): AnsweredCodes {
  const codes = new Map<ProducerId, ReadonlyMap<string, number>>();
  for (const { producerId, topics } of markers) {
    const byPartition = new Map<string, number>();
    for (const { name, partitions } of topics) {
      for (const { partitionIndex, errorCode } of partitions) {
        byPartition.set(topicPartitionKey({ topic: name, partition: partitionIndex }), errorCode);
      }
    }
    codes.set(producerId, byPartition);
  }
  return codes;
}
