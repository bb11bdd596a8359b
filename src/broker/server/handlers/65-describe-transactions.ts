import { Errors } from '../../../common/protocol/errors.ts';
import { DESCRIBE_TRANSACTIONS } from '../../../common/protocol/messages/65-describe-transactions.ts';
import { defineHandler } from './handler.ts';

/**
 * DescribeTransactions, v0: the state of the given transactional ids, from their coordinator (KIP-664). Each id has its
 * own error.
 */
export const describeTransactions = defineHandler({
  ...DESCRIBE_TRANSACTIONS,
  authorize: ['Describe TransactionalId', 'Describe Topic'],
  async handle({ arrivedMs }, { transactionalIds }, broker, rights) {
    const mayDescribe = rights.filter('Describe TransactionalId');
    const mayDescribeTopic = rights.filter('Describe Topic');
    const allowed = transactionalIds.filter(id => mayDescribe?.(id) !== false);
    const refusals = await broker.transactionCoordinator.confirm(allowed, arrivedMs);
    const described = allowed
      .map(transactionalId => {
        const errorCode = refusals.get(transactionalId)?.code;
        if (errorCode !== undefined) return { transactionalId, errorCode };
        return broker.transactionCoordinator.describeTransactions([transactionalId])[0]!;
      })
      .map(state =>
        mayDescribeTopic === undefined
          ? state
          : { ...state, topics: state.topics?.filter(({ topic }) => mayDescribeTopic(topic)) ?? [] },
      );
    const forbidden = transactionalIds.filter(id => mayDescribe?.(id) === false);
    const errorCode = Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return {
      transactionStates: [
        ...described,
        ...forbidden.map(transactionalId => ({ transactionalId, errorCode })),
      ],
    };
  },
  failure: ({ transactionalIds }, errorCode) => ({
    transactionStates: transactionalIds.map(transactionalId => ({ transactionalId, errorCode })),
  }),
});
