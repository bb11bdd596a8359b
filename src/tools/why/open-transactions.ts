import type { Offset, ProducerId } from '../../base/int64.ts';
import type { ClusterClient } from '../admin/cluster-client.ts';
import { describeProducers, describeTransaction, listTransactions } from '../admin/transactions.ts';
import { partitionKey, type TopicPartition } from '../records/topic-leaders.ts';

/** A transaction that has records in a partition and has not ended there. */
export interface OpenTransaction {
  readonly producerId: ProducerId;
  /** Of its first record in the partition. */
  readonly startOffset: Offset;
  /** What its coordinator knows; `undefined` if no coordinator knows the producer. */
  readonly known:
    | {
        readonly transactionalId: string;
        readonly state: string;
        /** Ms since the epoch; -1 if no transaction is open. */
        readonly startedAt: number;
        readonly timeoutMs: number;
      }
    | undefined;
}

/** The open transactions of a partition, by their first offset. */
export async function openTransactions(
  client: ClusterClient,
  { topic, partition }: TopicPartition,
): Promise<OpenTransaction[]> {
  const producers = (await describeProducers(client, [{ topic, partition }])).get(
    partitionKey(topic, partition),
  );
  const open = (producers ?? []).filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0);
  const producerIds = open.map(({ producerId }) => producerId);
  const listed = open.length === 0 ? [] : await listTransactions(client, { producerIds });
  return Promise.all(
    open
      .sort((a, b) => (a.currentTxnStartOffset < b.currentTxnStartOffset ? -1 : 1))
      .map(async ({ producerId, currentTxnStartOffset: startOffset }) => {
        const transaction = listed.find(each => each.producerId === producerId);
        return {
          producerId,
          startOffset,
          known: transaction && (await stateOf(client, transaction.transactionalId)),
        };
      }),
  );
}

async function stateOf(client: ClusterClient, transactionalId: string): Promise<OpenTransaction['known']> {
  const state = await describeTransaction(client, transactionalId);
  return {
    transactionalId,
    state: state.transactionState,
    startedAt: Number(state.transactionStartTimeMs),
    timeoutMs: state.transactionTimeoutMs,
  };
}
