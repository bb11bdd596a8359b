import type { ProducerId } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type {
  MarkerOutcome,
  TransactionMarkers,
  TransactionMarkerWriter,
} from '../../coordinator/transaction/transaction-marker-writer.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { NO_LEADER } from '../../metadata/image/partition-registration.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import {
  WRITE_TXN_MARKERS,
  type WriteTxnMarkersRequest,
  type WriteTxnMarkersResponse,
} from '../../../common/protocol/messages/27-write-txn-markers.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { LeaderChannel } from '../leader/leader-channel.ts';
import { LeaderQueue } from '../leader/leader-queue.ts';
import { partitionsByTopic } from '../leader/partitions-by-topic.ts';

/** The pause before markers are sent again to a partition that could not write them, in ms. */
const RETRY_MS = 100;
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
  readonly channel: LeaderChannel;
  readonly metadata: () => MetadataImage;
  /** Returns the partition of `__transaction_state` that holds a transactional id. */
  readonly partitionFor: (transactionalId: string) => number;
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

/** The partitions of a job that have the same leader. */
interface Part {
  readonly job: Job;
  readonly partitions: readonly TopicPartition[];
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
  private readonly queue: LeaderQueue<Part>;
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, options: TransactionMarkerChannelOptions) {
    this.runtime = runtime;
    this.logger = logger.child('transaction-markers');
    this.options = options;
    this.queue = new LeaderQueue(runtime.timers, {
      partitionsMax: PARTITIONS_MAX,
      sizeOf: ({ partitions }) => partitions.length,
      keyOf: ({ job }) => job.markers.producerId,
      send: (leader, parts) => this.request(leader, parts),
    });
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
    this.options.channel.close();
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
    const byLeader = new Map<number, TopicPartition[]>();
    for (const each of partitions) {
      const leader = topics.partition(each.topic, each.partition)?.leader;
      // The partition existed when it was added to the transaction, so it was deleted since.
      if (leader === undefined) job.left.delete(topicPartitionKey(each));
      else if (byLeader.has(leader)) byLeader.get(leader)!.push(each);
      else byLeader.set(leader, [each]);
    }
    if (job.left.size === 0) end(job, 'written');
    for (const [leader, led] of byLeader) {
      if (leader === NO_LEADER) this.sendLater(job, led);
      else this.queue.add(leader, { job, partitions: led });
    }
  }

  private sendLater(job: Job, partitions: readonly TopicPartition[]): void {
    this.runtime.timers.after(RETRY_MS, () => this.send(job, partitions));
  }

  private async request(brokerId: number, queued: readonly Part[]): Promise<void> {
    const parts = queued.filter(({ job }) => !this.isOver(job));
    if (parts.length === 0) return;
    const body = { markers: parts.map(markerOf) };
    try {
      const answer = await this.options.channel.send(brokerId, {
        partitions: parts.flatMap(({ partitions }) => partitions),
        api: WRITE_TXN_MARKERS,
        body,
        ifLate: { decidedIn: () => parts.map(({ job }) => this.coordinationOf(job)) },
        read: answer => answer,
        here: () => this.options.writeHere(body),
      });
      const codes = codesIn(answer);
      for (const part of parts) this.take(brokerId, part, codes);
    } catch (error) {
      this.logger.debug('transaction markers are sent again', { broker: brokerId, error: String(error) });
      for (const { job, partitions } of parts) this.sendLater(job, partitions);
    }
  }

  /** Returns this broker's leadership as the coordinator. Throws NOT_LEADER_OR_FOLLOWER if it has ended. */
  private coordinationOf({ markers }: Job): Leadership {
    const { channel, partitionFor } = this.options;
    const partition = partitionFor(markers.transactionalId);
    const leadership = channel.leadershipOf({ topic: InternalTopic.TRANSACTION_STATE, partition });
    if (leadership === undefined) throw new KafkaError(Errors.NOT_LEADER_OR_FOLLOWER);
    return leadership;
  }

  private take(brokerId: number, { job, partitions }: Part, codes: AnsweredCodes): void {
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

/** The error codes of an answer, by producer id and partition. */
type AnsweredCodes = ReadonlyMap<ProducerId, ReadonlyMap<string, number>>;

function end(job: Job, outcome: MarkerOutcome): void {
  job.isDone = true;
  job.resolve(outcome);
}

function markerOf({ job, partitions }: Part): WritableTxnMarker {
  const { producerId, producerEpoch, coordinatorEpoch, isCommit, transactionVersion } = job.markers;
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
