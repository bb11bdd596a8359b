import type { Offset } from '../../../common/base/int64.ts';

/**
 * How far a read may go. `logEnd`: to the log end offset, for replicas; `highWatermark`: for consumers; `txnCommitted`:
 * to the last stable offset, for consumers with read_committed. Consumers also stop at the log's {@link ReadLimit}; the
 * two `unlimited` forms, which tools use, do not.
 */
export type FetchIsolation =
  'logEnd' | 'highWatermark' | 'txnCommitted' | 'unlimited' | 'unlimitedTxnCommitted';

export function consumerIsolation(onlyCommitted: boolean, isUnlimited: boolean): FetchIsolation {
  if (isUnlimited) return onlyCommitted ? 'unlimitedTxnCommitted' : 'unlimited';
  return onlyCommitted ? 'txnCommitted' : 'highWatermark';
}

export function isReadCommitted(isolation: FetchIsolation): boolean {
  return isolation === 'txnCommitted' || isolation === 'unlimitedTxnCommitted';
}

export function isLimited(isolation: FetchIsolation): boolean {
  return isolation === 'highWatermark' || isolation === 'txnCommitted';
}

/** Keeps the newest committed records of a log from consumers. */
export interface ReadLimit {
  /** The first offset that consumers do not see. It is not above the high watermark. */
  readonly offset: Offset;
  /** While this is false, {@link offset} may be far too low. */
  readonly isKnown: boolean;
  /** Throws OFFSET_NOT_AVAILABLE unless {@link isKnown}. */
  checkKnown(): void;
  /** Throws a retriable error if the position of a consumer must not even be compared with the log. */
  checkOpen?(): void;
  /** Resolves when {@link offset} is up to date. Rejects with OFFSET_NOT_AVAILABLE. */
  refresh(): Promise<void>;
  /** Notes batches that are staged now. The leader has only just appended those from `freshFrom` on, if it is given. */
  onAppend(records: Buffer, freshFrom: Offset | undefined): void;
  onHighWatermarkUpdated(): void;
  /** Continues where the limit of an earlier log of the same replica has stopped. */
  takeOver(other: this): void;
  stop(): void;
}
