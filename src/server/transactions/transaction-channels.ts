import type { Logger } from '../../base/logger.ts';
import { interBrokerClient } from '../../client/connection/inter-broker-client.ts';
import type { KafkaConfig } from '../../config/kafka-config.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors } from '../../protocol/errors.ts';
import { brokerEndPoint } from '../../replication/replication-options.ts';
import type { Runtime, TlsSettings } from '../../runtime/runtime.ts';
import { AddPartitionsToTxnManager } from './add-partitions-to-txn-manager.ts';
import type { BrokerServices } from '../broker-services.ts';
import { addPartitions } from '../handlers/24-add-partitions-to-txn.ts';
import { writeTransactionMarkers } from '../handlers/27-write-txn-markers.ts';
import { TransactionMarkerChannel } from './transaction-marker-channel.ts';

/** The first transaction version in which the first write to a partition adds it to the transaction (KIP-890). */
const ADDED_TRANSACTION_VERSION = 2;
/**
 * The largest response. It has a few bytes for each partition of a request, of which there are at most a few thousand.
 */
const FRAME_MAX_BYTES = 0x400_0000;

/**
 * The requests that brokers send each other for transactions: partition leaders ask transaction coordinators for
 * verification, and coordinators ask leaders to write markers. Requests to this broker itself need no connection.
 */
export class TransactionChannels {
  readonly verifier: AddPartitionsToTxnManager;
  readonly markers: TransactionMarkerChannel;

  /**
   * `tls` gives the TLS settings for connections between brokers, if these use TLS. `broker` returns the services of
   * the broker. It is not called before they exist.
   */
  constructor(
    runtime: Runtime,
    logger: Logger,
    config: KafkaConfig,
    tls: (() => TlsSettings) | undefined,
    broker: () => BrokerServices,
  ) {
    const { nodeId } = config;
    const metadata = () => broker().metadata();
    const addressOf = (id: number) => brokerEndPoint(metadata(), id, config.interBrokerListenerName);
    const requestTimeoutMs = () => config.int('request.timeout.ms');
    const partitionFor = (id: string) => broker().transactionCoordinator.partitionFor(id);
    const client = (purpose: string) =>
      interBrokerClient(runtime, logger, config, { purpose, maxFrameBytes: FRAME_MAX_BYTES, tls });
    this.verifier = new AddPartitionsToTxnManager(logger, {
      nodeId,
      timers: runtime.timers,
      coordinatorOf: id =>
        metadata().topics.partition(InternalTopic.TRANSACTION_STATE, partitionFor(id))?.leader ?? -1,
      addressOf,
      client: client('transaction-verifier'),
      requestTimeoutMs,
      askHere: async transactions => ({
        errorCode: Errors.NONE,
        resultsByTransaction: await addPartitions(transactions, ADDED_TRANSACTION_VERSION, broker()),
      }),
    });
    this.markers = new TransactionMarkerChannel(runtime, logger, {
      nodeId,
      metadata,
      partitionFor,
      addressOf,
      client: client('transaction-markers'),
      requestTimeoutMs,
      writeHere: request => writeTransactionMarkers(request, broker()),
    });
  }

  close(): void {
    this.verifier.close();
    this.markers.close();
  }
}
