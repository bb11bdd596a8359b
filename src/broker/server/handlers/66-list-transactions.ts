import { LIST_TRANSACTIONS } from '../../../common/protocol/messages/66-list-transactions.ts';
import { inListTurn } from './encoded-lists.ts';
import { defineHandler } from './handler.ts';

/**
 * ListTransactions, v0 to v2: the transactional ids that this broker serves, by state and producer id (KIP-664). v1
 * adds a filter by the time that a transaction is open (KIP-994), v2 one by a pattern of ids (KIP-1152).
 */
export const listTransactions = defineHandler({
  ...LIST_TRANSACTIONS,
  authorize: ['Describe TransactionalId'],
  async handle(_context, request, broker, rights) {
    await broker.transactionCoordinator.confirmAll();
    const answer = await inListTurn(broker.runtime, 'transactions', () =>
      broker.transactionCoordinator.listTransactions(request),
    );
    const transactionStates = answer.transactionStates?.filter(({ transactionalId }) =>
      rights.allowsQuietly('Describe TransactionalId', transactionalId),
    );
    return { ...answer, transactionStates: transactionStates ?? [] };
  },
});
