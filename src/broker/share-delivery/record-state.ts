/** The states of a record in a share group, with the ids under which the share coordinator stores them. */
export const RecordState = {
  AVAILABLE: 0,
  ACQUIRED: 1,
  ACKNOWLEDGED: 2,
  /** Waiting for its dead letter to be written. */
  ARCHIVING: 3,
  ARCHIVED: 4,
} as const;
export type RecordState = (typeof RecordState)[keyof typeof RecordState];

/** The ways in which a consumer can acknowledge an acquired record. */
export const AcknowledgeType = {
  /** There is no record at the offset. */
  GAP: 0,
  ACCEPT: 1,
  RELEASE: 2,
  REJECT: 3,
  /** The consumer needs more time (KIP-1222). */
  RENEW: 4,
} as const;

/** Whether nothing more happens to a record in this state. */
export function isComplete(state: RecordState): boolean {
  return state === RecordState.ACKNOWLEDGED || state === RecordState.ARCHIVED;
}

/** The reason why a record goes to the dead-letter topic. */
export type DeadLetterCause = 'rejected' | 'exhausted';

/** Consecutive offsets whose state is to be stored. */
export interface StateBatch {
  /** Inclusive. */
  readonly first: number;
  /** Inclusive. */
  readonly last: number;
  readonly state: RecordState;
  readonly deliveryCount: number;
  /** Set only for the state ARCHIVING. */
  readonly cause?: DeadLetterCause | undefined;
}
