import { Errors } from '../../../common/protocol/errors.ts';
import { AddPartitionsToTxnManager } from '../../channels/coordinators/add-partitions-to-txn-manager.ts';
import { addPartitions } from '../handlers/24-add-partitions-to-txn.ts';
import { writeTransactionMarkers } from '../handlers/27-write-txn-markers.ts';
import { TransactionMarkerChannel } from '../../channels/coordinators/transaction-marker-channel.ts';
import type { BrokerContext } from './broker-context.ts';

/** The first transaction version in which the first write to a partition adds it to the transaction (KIP-890). */
const ADDED_TRANSACTION_VERSION = 2;

/**
 * The requests that brokers send each other for transactions: partition leaders ask transaction coordinators for
 * verification, and coordinators ask leaders to write markers.
 */
export class TransactionChannels {
  readonly verifier: AddPartitionsToTxnManager;
  readonly markers: TransactionMarkerChannel;

  constructor({ runtime, logger, metadata, openLeaderChannel: open, parts }: BrokerContext) {
    const broker = () => parts().services;
    const partitionFor = (id: string) => broker().transactionCoordinator.partitionFor(id);
    this.verifier = new AddPartitionsToTxnManager(logger, {
      channel: open('transaction-verifier'),
      partitionFor,
      askHere: async transactions => ({
        errorCode: Errors.NONE,
        resultsByTransaction: await addPartitions(transactions, ADDED_TRANSACTION_VERSION, broker()),
      }),
    });
    this.markers = new TransactionMarkerChannel(runtime, logger, {
      channel: open('transaction-markers'),
      metadata,
      partitionFor,
      writeHere: request => writeTransactionMarkers(request, broker()),
    });
  }

  close(): void {
    this.verifier.close();
    this.markers.close();
  }
}
