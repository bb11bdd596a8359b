import type { Logger } from '../../base/logger.ts';
import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import { topicPartitionKey } from '../../log/topic-partition.ts';
import { Errors, errorCodeOf } from '../../protocol/errors.ts';
import {
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse,
} from '../../protocol/messages/24-add-partitions-to-txn.ts';
import type { TransactionOperation } from '../../protocol/transaction-operation.ts';
import type { TransactionVerification, TransactionVerifier } from '../../replication/transaction-verifier.ts';
import type { Timers } from '../../runtime/runtime.ts';
import { partitionsByTopic } from '../broker/partitions-by-topic.ts';
import { whileLeader } from '../broker/while-leader.ts';

const ADD_PARTITIONS_TO_TXN = { request: AddPartitionsToTxnRequest, response: AddPartitionsToTxnResponse };
/** The first version for requests of brokers. They can contain several transactions. */
const BROKER_MIN_VERSION = 4;

type RequestedTransaction = AddPartitionsToTxnRequest['transactions'][number];
type Answer = Pick<AddPartitionsToTxnResponse, 'errorCode' | 'resultsByTransaction'>;

export interface AddPartitionsToTxnManagerOptions {
  readonly nodeId: number;
  readonly timers: Timers;
  /** Returns the leader of the transactional id's partition of `__transaction_state`; -1 if there is none. */
  readonly coordinatorOf: (transactionalId: string) => number;
  /** Returns the address of another broker's inter-broker listener; `undefined` if it is unknown. */
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** The connections to other brokers. They must not be used for anything else. */
  readonly client: NetworkClient;
  readonly requestTimeoutMs: () => number;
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
      const asked = await this.ask(verification);
      if (asked === undefined) return all(Errors.COORDINATOR_NOT_AVAILABLE);
      answer = asked;
    } catch (error) {
      const { code, reason } = { code: errorCodeOf(error), reason: String(error) };
      this.logger.warn('could not ask the transaction coordinator to verify a transaction', {
        transactionalId,
        reason,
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
    this.options.client.close();
  }

  /** Sends the request. Returns `undefined` if the coordinator cannot be reached. */
  private async ask(verification: TransactionVerification): Promise<Answer | undefined> {
    const { nodeId, timers, coordinatorOf, addressOf, client, requestTimeoutMs, askHere } = this.options;
    const { transactionalId, producerId, producerEpoch, operation, partitions } = verification;
    const transaction = {
      transactionalId,
      producerId,
      producerEpoch,
      verifyOnly: operation !== 'addPartition',
      topics: partitionsByTopic(partitions, (name, indexes) => ({ name, partitions: indexes })),
    };
    const transactions = [transaction];
    const coordinator = coordinatorOf(transactionalId);
    if (coordinator === nodeId) return askHere(transactions);
    const address = addressOf(coordinator);
    if (address === undefined) return undefined;
    const answer = client.send(
      address,
      ADD_PARTITIONS_TO_TXN,
      { transactions },
      {
        timeoutMs: requestTimeoutMs(),
        minVersion: BROKER_MIN_VERSION,
      },
    );
    const isCoordinator = () => coordinatorOf(transactionalId) === coordinator;
    return whileLeader(timers, answer, isCoordinator, Errors.NOT_COORDINATOR);
  }
}

/** Converts an error code for the producer, since older producers do not know all codes. */
function codeForProducer(code: number, operation: TransactionOperation): number {
  if (code === Errors.PRODUCER_FENCED) return Errors.INVALID_PRODUCER_EPOCH;
  const isUnknown = code === Errors.TRANSACTION_ABORTABLE && operation === 'defaultError';
  return isUnknown ? Errors.INVALID_TXN_STATE : code;
}
