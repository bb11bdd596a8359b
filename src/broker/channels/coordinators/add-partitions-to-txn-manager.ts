import type { Logger } from '../../../common/base/logger.ts';
import { topicPartitionKey } from '../../log/format/topic-partition.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import {
  ADD_PARTITIONS_TO_TXN,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
} from '../../../common/protocol/messages/24-add-partitions-to-txn.ts';
import type { TransactionOperation } from '../../../common/protocol/transaction-operation.ts';
import type {
  TransactionVerification,
  TransactionVerifier,
} from '../../replication/append/transaction-verifier.ts';
import { coordinatorCodeOf, type LeaderChannel } from '../leader/leader-channel.ts';
import { partitionsByTopic } from '../leader/partitions-by-topic.ts';

/** The first version for requests of brokers. They can contain several transactions. */
const BROKER_MIN_VERSION = 4;

type RequestedTransaction = AddPartitionsToTxnRequest['transactions'][number];
type Answer = Pick<AddPartitionsToTxnResponse, 'errorCode' | 'resultsByTransaction'>;

export interface AddPartitionsToTxnManagerOptions {
  readonly channel: LeaderChannel;
  /** Returns the partition of `__transaction_state` that holds a transactional id. */
  readonly partitionFor: (transactionalId: string) => number;
  /** Sends the request to the transaction coordinator of this broker. */
  readonly askHere: (transactions: readonly RequestedTransaction[]) => Promise<Answer>;
}

/**
 * Asks the transaction coordinator whether a partition belongs to the open transaction, before the first records of the
 * transaction are appended to it (KIP-890). For producers with transaction version 2 it also adds the partition.
 * Requests to the same coordinator are answered in order.
 */
export class AddPartitionsToTxnManager implements TransactionVerifier {
  private readonly logger: Logger;
  private readonly options: AddPartitionsToTxnManagerOptions;

  constructor(logger: Logger, options: AddPartitionsToTxnManagerOptions) {
    this.logger = logger.child('add-partitions-to-txn');
    this.options = options;
  }

  /** See {@link TransactionVerifier}. */
  async verify(verification: TransactionVerification): Promise<readonly number[]> {
    const { transactionalId, operation, partitions } = verification;
    const all = (code: number): number[] => partitions.map(() => code);
    let answer: Answer;
    try {
      answer = await this.ask(verification);
    } catch (error) {
      const code = coordinatorCodeOf(errorCodeOf(error));
      if (code === Errors.COORDINATOR_NOT_AVAILABLE) return all(code);
      this.logger.warn('could not ask the transaction coordinator to verify a transaction', {
        transactionalId,
        reason: String(error),
      });
      // The coordinator's broker is too old for this request. Accept the records, as brokers did before it existed.
      if (code === Errors.UNSUPPORTED_VERSION && operation !== 'addPartition') return all(Errors.NONE);
      return all(code === Errors.REQUEST_TIMED_OUT ? Errors.NETWORK_EXCEPTION : code);
    }
    if (answer.errorCode !== Errors.NONE) {
      // The missing permission is that of this broker. The producer must not get an authorization error for it.
      const isForbidden = answer.errorCode === Errors.CLUSTER_AUTHORIZATION_FAILED;
      return all(isForbidden ? Errors.INVALID_TXN_STATE : answer.errorCode);
    }
    const codes = new Map<string, number>();
    for (const { name, resultsByPartition } of answer.resultsByTransaction[0]?.topicResults ?? []) {
      for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
        codes.set(topicPartitionKey({ topic: name, partition: partitionIndex }), partitionErrorCode);
      }
    }
    return partitions.map(each =>
      codeForProducer(codes.get(topicPartitionKey(each)) ?? Errors.UNKNOWN_SERVER_ERROR, operation),
    );
  }

  close(): void {
    this.options.channel.close();
  }

  private ask(verification: TransactionVerification): Promise<Answer> {
    const { channel, partitionFor, askHere } = this.options;
    const { transactionalId, producerId, producerEpoch, operation, partitions } = verification;
    const transaction = {
      transactionalId,
      producerId,
      producerEpoch,
      verifyOnly: operation !== 'addPartition',
      topics: partitionsByTopic(partitions, (name, indexes) => ({ name, partitions: indexes })),
    };
    const transactions = [transaction];
    const state = { topic: InternalTopic.TRANSACTION_STATE, partition: partitionFor(transactionalId) };
    return channel.send(channel.leaderOf(state), {
      partitions: [state],
      api: ADD_PARTITIONS_TO_TXN,
      minVersion: BROKER_MIN_VERSION,
      body: { transactions },
      ifLate: 'harmless',
      read: (answer): Answer => answer,
      here: () => askHere(transactions),
    });
  }
}

/** Converts an error code for the producer, since older producers do not know all codes. */
function codeForProducer(code: number, operation: TransactionOperation): number {
  if (code === Errors.PRODUCER_FENCED) return Errors.INVALID_PRODUCER_EPOCH;
  const isUnknown = code === Errors.TRANSACTION_ABORTABLE && operation === 'defaultError';
  return isUnknown ? Errors.INVALID_TXN_STATE : code;
}
