import { Errors } from '../../../common/protocol/errors.ts';

/**
 * The error code for a request in `version`. Clients before `firstVersion` do not know KAFKA_STORAGE_ERROR and would
 * give up. They get NOT_LEADER_OR_FOLLOWER, which they retry.
 */
export function knownErrorCode(errorCode: number, version: number, firstVersion: number): number {
  const isUnknown = errorCode === Errors.KAFKA_STORAGE_ERROR && version < firstVersion;
  return isUnknown ? Errors.NOT_LEADER_OR_FOLLOWER : errorCode;
}
