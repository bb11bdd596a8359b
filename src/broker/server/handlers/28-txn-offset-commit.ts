import { Errors } from '../../../common/protocol/errors.ts';
import { TXN_OFFSET_COMMIT } from '../../../common/protocol/messages/28-txn-offset-commit.ts';
import { commitKnownTopics, failedTopics } from './committed-topics.ts';
import { defineHandler } from './handler.ts';

/** The first version whose clients retry after COORDINATOR_LOAD_IN_PROGRESS. Older ones fail (KAFKA-7296). */
const LOAD_IN_PROGRESS_MIN_VERSION = 2;
/** The first version with topic ids in place of names. */
const TOPIC_ID_MIN_VERSION = 6;

/**
 * TxnOffsetCommit, v0 to v6: a producer commits the offsets of a group with its transaction. They are pending until the
 * transaction is committed.
 *
 * - v0-v2: without a member. v2: leader epochs, COORDINATOR_LOAD_IN_PROGRESS.
 * - v3: flexible; generation, member and instance, which fence members that have been replaced (KIP-447).
 * - v4: TRANSACTION_ABORTABLE, where the partition does not belong to the open transaction (KIP-890).
 * - v5: the partition is added to the transaction here: no AddOffsetsToTxn has come before (KIP-890).
 * - v6: topics by id; GROUP_ID_NOT_FOUND for a member of a group that is not there.
 */
export const txnOffsetCommit = defineHandler({
  ...TXN_OFFSET_COMMIT,
  authorize: ['Write TransactionalId', 'Read Group', 'Read Topic'],
  handle({ apiVersion }, request, broker, rights) {
    rights.require('Write TransactionalId', request.transactionalId);
    rights.require('Read Group', request.groupId);
    const byId = apiVersion >= TOPIC_ID_MIN_VERSION;
    const checks = { byId, image: broker.metadata(), mayCommit: rights.filter('Read Topic') };
    return commitKnownTopics(request, checks, known =>
      broker.groupCoordinator.commitTransactionalOffsets(known, apiVersion),
    );
  },
  failure(request, errorCode, _message, { apiVersion }) {
    const isKnown =
      apiVersion >= LOAD_IN_PROGRESS_MIN_VERSION || errorCode !== Errors.COORDINATOR_LOAD_IN_PROGRESS;
    return { topics: failedTopics(request.topics, isKnown ? errorCode : Errors.COORDINATOR_NOT_AVAILABLE) };
  },
});
