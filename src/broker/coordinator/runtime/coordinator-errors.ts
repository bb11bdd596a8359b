import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';

/** A reason may quote strings of the request, and must still fit into one string of the answer. */
const REASON_MAX_LENGTH = 4_000;

/**
 * Maps an error of the coordinator's log to the error for its client. A client that asked about a group cannot act on
 * the log's own errors.
 */
export function coordinatorErrorCode(code: number): number {
  switch (code) {
    case Errors.NETWORK_EXCEPTION:
      // Retriable at the same coordinator.
      return Errors.COORDINATOR_LOAD_IN_PROGRESS;
    case Errors.UNKNOWN_TOPIC_OR_PARTITION:
    case Errors.NOT_ENOUGH_REPLICAS:
    case Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case Errors.REQUEST_TIMED_OUT:
      return Errors.COORDINATOR_NOT_AVAILABLE;
    case Errors.NOT_LEADER_OR_FOLLOWER:
    case Errors.FENCED_LEADER_EPOCH:
    case Errors.KAFKA_STORAGE_ERROR:
      return Errors.NOT_COORDINATOR;
    case Errors.MESSAGE_TOO_LARGE:
    case Errors.RECORD_LIST_TOO_LARGE:
    case Errors.INVALID_FETCH_SIZE:
      return Errors.UNKNOWN_SERVER_ERROR;
    default:
      return code;
  }
}

/** Applies {@link coordinatorErrorCode} to a thrown error. */
export function coordinatorErrorOf(error: unknown): number {
  return coordinatorErrorCode(errorCodeOf(error));
}

/** The message of a thrown error for the client; `undefined` if the client gets another code than the error's. */
export function coordinatorReasonOf(error: unknown): string | undefined {
  const isPassedOn = error instanceof KafkaError && coordinatorErrorCode(error.code) === error.code;
  return isPassedOn ? error.message.slice(0, REASON_MAX_LENGTH) : undefined;
}
