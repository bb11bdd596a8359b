import { InternalTopic } from '../../metadata/topic-name.ts';
import { ADD_OFFSETS_TO_TXN } from '../../../common/protocol/messages/25-add-offsets-to-txn.ts';
import { defineHandler } from './handler.ts';
import { producerErrorCode } from './producer-error-code.ts';

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_MIN_VERSION = 2;

/**
 * AddOffsetsToTxn, v0 to v4: adds a group's partition of `__consumer_offsets` to the producer's transaction, so that
 * the producer can commit the group's offsets in it.
 *
 * v2: PRODUCER_FENCED. v3: flexible. v4: TRANSACTION_ABORTABLE. Clients of transaction version 2 do not send it.
 */
export const addOffsetsToTxn = defineHandler({
  ...ADD_OFFSETS_TO_TXN,
  authorize: ['Write TransactionalId', 'Read Group'],
  async handle({ apiVersion }, { groupId, ...producer }, broker, rights) {
    rights.require('Write TransactionalId', producer.transactionalId);
    rights.require('Read Group', groupId);
    const partition = broker.groupCoordinator.partitionFor(groupId);
    const code = await broker.transactionCoordinator.addPartitions({
      ...producer,
      partitions: [{ topic: InternalTopic.CONSUMER_OFFSETS, partition }],
      transactionVersion: 0,
    });
    return { errorCode: producerErrorCode(code, apiVersion, FENCED_MIN_VERSION) };
  },
});
