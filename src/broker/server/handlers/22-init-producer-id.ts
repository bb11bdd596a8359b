import { invalidRequest } from '../../../common/protocol/errors.ts';
import { INIT_PRODUCER_ID } from '../../../common/protocol/messages/22-init-producer-id.ts';
import { defineHandler } from './handler.ts';
import { producerErrorCode } from './producer-error-code.ts';

/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_MIN_VERSION = 4;

/**
 * InitProducerId, v0 to v5: the id and epoch of an idempotent producer, or of a transactional one, whose predecessor
 * with the same transactional id is fenced.
 *
 * - v2: flexible. v3: a producer may give the id and epoch it had, to go on with them (KIP-360). v4: PRODUCER_FENCED.
 *   v5: the client knows TRANSACTION_ABORTABLE (KIP-890). v6, which is not served, is for two-phase commits.
 */
export const initProducerIdHandler = defineHandler({
  ...INIT_PRODUCER_ID,
  authorize: ['Write TransactionalId', 'IdempotentWrite Cluster', 'Write Topic'],
  async handle({ apiVersion }, request, broker, rights) {
    const { transactionalId } = request;
    if (transactionalId !== null) rights.require('Write TransactionalId', transactionalId);
    // The right to write to any topic includes idempotent writes (KIP-679).
    else if (!rights.allowsQuietly('IdempotentWrite Cluster') && !rights.allowsSome('Write Topic')) {
      rights.require('IdempotentWrite Cluster');
    }
    if ((request.producerId === -1) !== (request.producerEpoch === -1)) {
      throw invalidRequest('a producer id and its epoch come together, or neither does');
    }
    const answer = await broker.transactionCoordinator.initProducerId(request);
    return {
      ...answer,
      errorCode: producerErrorCode(answer.errorCode, apiVersion, FENCED_MIN_VERSION),
    };
  },
  failure: (_request, errorCode) => ({ errorCode, producerId: -1, producerEpoch: -1 }),
});
