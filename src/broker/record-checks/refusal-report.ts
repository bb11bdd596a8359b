import type { LimitedLogger } from '../../common/base/logger.ts';
import { REFUSED_RECORDS_CAUSE, UNCHECKED_RECORDS_CAUSE } from '../../common/schemas/check/causes.ts';
import { Errors, type KafkaError } from '../../common/protocol/errors.ts';
import type { RecordBatch } from '../../common/record/record-batch.ts';
import { RecordValidationError } from '../log/append/record-errors.ts';
import { clientFields } from '../access/administrative-causes.ts';
import type { Requester } from '../access/requester.ts';
import type { CheckedTopic } from './checked-topic.ts';

/** Counts and logs a batch that its verdict has kept out of the log. */
export function reportRefusal(
  logger: LimitedLogger,
  { name, counts }: CheckedTopic,
  partition: number,
  { hasProducerId, producerId }: RecordBatch,
  refusal: KafkaError,
  client: Requester,
): void {
  const isForGood = refusal.code === Errors.INVALID_RECORD;
  counts[isForGood ? 'refused' : 'unchecked']++;
  const [first] = refusal instanceof RecordValidationError ? refusal.recordErrors : [];
  const message = isForGood ? REFUSED_RECORDS_CAUSE : UNCHECKED_RECORDS_CAUSE;
  // The client id is left out of the key, because a client can choose a new one for each request.
  const key = `${name} ${isForGood} ${client.principal} ${client.clientAddress}`;
  logger.cause(key, { type: 'topic', name }, message, {
    topic: name,
    partition: `${name}-${partition}`,
    ...clientFields(client),
    producerId: hasProducerId ? String(producerId) : undefined,
    record: first?.batchIndex,
    // The message on JSON ends with the value, and no log may have a record's contents.
    problem: (first ?? refusal).message.split(', not ')[0],
  });
}
