import { END_TXN } from '../../../common/protocol/messages/26-end-txn.ts';
import { defineHandler } from './handler.ts';
import { producerErrorCode } from './producer-error-code.ts';

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_MIN_VERSION = 2;
/** The first version whose clients continue with the producer epoch of the answer. */
const EPOCH_BUMP_MIN_VERSION = 5;

/**
 * EndTxn, v0 to v5: commits or aborts the producer's transaction. The response is sent when the decision is committed.
 * The next transaction waits until all partitions have their marker (CONCURRENT_TRANSACTIONS).
 *
 * v2: PRODUCER_FENCED. v3: flexible. v4: TRANSACTION_ABORTABLE. v5: the producer id and epoch of the next transaction
 * (KIP-890); an empty transaction may be aborted.
 */
export const endTxn = defineHandler({
  ...END_TXN,
  authorize: ['Write TransactionalId'],
  async handle({ apiVersion }, { committed, ...producer }, broker, rights) {
    rights.require('Write TransactionalId', producer.transactionalId);
    const answer = await broker.transactionCoordinator.endTransaction({
      isCommit: committed,
      transactionVersion: apiVersion >= EPOCH_BUMP_MIN_VERSION ? 2 : 0,
      ...producer,
    });
    return { ...answer, errorCode: producerErrorCode(answer.errorCode, apiVersion, FENCED_MIN_VERSION) };
  },
});
