import { Errors } from '../../../common/protocol/errors.ts';

/**
 * The error code for a producer. Before `fencedMinVersion`, clients do not know PRODUCER_FENCED and get
 * INVALID_PRODUCER_EPOCH instead.
 */
export function producerErrorCode(code: number, apiVersion: number, fencedMinVersion: number): number {
  return code === Errors.PRODUCER_FENCED && apiVersion < fencedMinVersion
    ? Errors.INVALID_PRODUCER_EPOCH
    : code;
}
