import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';

/**
 * Whether the answer to a forwarded request, or the error that its handler threw, tells the broker to ask another
 * controller. As in Apache Kafka, that is NOT_CONTROLLER anywhere in the answer, or NOT_LEADER_OR_FOLLOWER for
 * DescribeQuorum. Brokers of Apache Kafka look for the active controller again only when they are told so.
 */
export function isForAnotherController(apiKey: number, outcome: unknown): boolean {
  const code = apiKey === ApiKeys.DESCRIBE_QUORUM ? Errors.NOT_LEADER_OR_FOLLOWER : Errors.NOT_CONTROLLER;
  return outcome instanceof KafkaError ? outcome.code === code : hasErrorCode(outcome, code);
}

function hasErrorCode(value: unknown, code: number): boolean {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return false;
  if ('errorCode' in value && value.errorCode === code) return true;
  return Object.values(value).some(field => hasErrorCode(field, code));
}
