import type { Int64 } from '../../base/int64.ts';
import { Errors } from '../../protocol/errors.ts';
import { ADD_PARTITIONS_TO_TXN } from '../../protocol/messages/24-add-partitions-to-txn.ts';
import { END_TXN } from '../../protocol/messages/26-end-txn.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';
import { askCoordinator, CoordinatorKind, takeTransactionalId } from '../cluster/coordinator.ts';

export interface ProducerIdentity {
  readonly id: Int64;
  readonly epoch: number;
}

/** The default of `transaction.timeout.ms`. */
const TIMEOUT_MS = 60_000;
/** Later versions of AddPartitionsToTxn are for brokers. Later versions of EndTxn bump the epoch each time. */
const ADD_PARTITIONS_MAX_VERSION = 3;
const END_TXN_MAX_VERSION = 4;
const kind = CoordinatorKind.TRANSACTION;

/**
 * The transactions of a producer that writes to one topic. The producer adds each partition before it writes there,
 * which every broker since 0.11 understands. All methods reject with `KafkaError`.
 */
export class ProducerTransaction {
  readonly transactionalId: string;
  private readonly client: ClusterClient;
  private readonly topic: string;
  private readonly timeoutMs: number;
  private identity: ProducerIdentity | undefined;
  /** The partitions of the open transaction. */
  private readonly partitions = new Set<number>();

  constructor(client: ClusterClient, transactionalId: string, topic: string, timeoutMs = TIMEOUT_MS) {
    this.client = client;
    this.transactionalId = transactionalId;
    this.topic = topic;
    this.timeoutMs = timeoutMs;
  }

  /** Fences earlier producers with this transactional id, and aborts their open transaction. */
  async start(): Promise<ProducerIdentity> {
    const { client, transactionalId, timeoutMs } = this;
    const what = `get the producer id of ${transactionalId}`;
    const { producerId, producerEpoch } = await takeTransactionalId(client, transactionalId, what, timeoutMs);
    return (this.identity = { id: producerId, epoch: producerEpoch });
  }

  /** Adds partitions to the open transaction, or begins one with them. */
  async include(partitions: readonly number[]): Promise<void> {
    const added = partitions.filter(partition => !this.partitions.has(partition));
    if (added.length === 0) return;
    const { transactionalId, identity } = this;
    await askCoordinator(
      this.client,
      transactionalId,
      `add partitions of ${this.topic} to the transaction of ${transactionalId}`,
      ADD_PARTITIONS_TO_TXN,
      {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: identity!.id,
        v3AndBelowProducerEpoch: identity!.epoch,
        v3AndBelowTopics: [{ name: this.topic, partitions: added }],
      },
      ({ resultsByTopicV3AndBelow }) =>
        resultsByTopicV3AndBelow
          .flatMap(topic => topic.resultsByPartition.map(each => ({ errorCode: each.partitionErrorCode })))
          .find(({ errorCode }) => errorCode !== Errors.NONE && errorCode !== Errors.OPERATION_NOT_ATTEMPTED),
      { kind, maxVersion: ADD_PARTITIONS_MAX_VERSION },
    );
    for (const partition of added) this.partitions.add(partition);
  }

  /** Commits the open transaction, if there is one. */
  async commit(): Promise<void> {
    if (this.partitions.size === 0) return;
    const { transactionalId, identity } = this;
    await askCoordinator(
      this.client,
      transactionalId,
      `commit the transaction of ${transactionalId}`,
      END_TXN,
      { transactionalId, producerId: identity!.id, producerEpoch: identity!.epoch, committed: true },
      topLevel,
      { kind, maxVersion: END_TXN_MAX_VERSION },
    );
    this.partitions.clear();
  }
}
