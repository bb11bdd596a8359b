import type { ProducerId } from '../../../common/base/int64.ts';

/**
 * Represents one request to the transaction coordinator that asks whether a partition belongs to the open transaction
 * of a producer (KIP-890). Guards are compared by identity. A transaction marker invalidates the guard, so that a late
 * answer about an earlier transaction does not let records into the log.
 */
export class VerificationGuard {
  readonly producerId: ProducerId;

  constructor(producerId: ProducerId) {
    this.producerId = producerId;
  }
}

/** The state of a producer whose first records of a transaction wait for verification. */
export class VerificationStateEntry {
  readonly guard: VerificationGuard;
  /** When the first batch started the verification. Wall clock, ms. */
  readonly timestampMs: number;
  /** Whether the producer gets a new epoch with each transaction (transaction version 2). */
  readonly supportsEpochBump: boolean;
  producerEpoch: number;
  /**
   * The lowest sequence number that waits for verification in this epoch. If the verification of its batch fails and
   * the batch is sent again, later batches must not be appended before it, or it would be out of order forever.
   */
  lowestSequence: number;

  constructor(
    producerId: ProducerId,
    sequence: number,
    producerEpoch: number,
    supportsEpochBump: boolean,
    timestampMs: number,
  ) {
    this.guard = new VerificationGuard(producerId);
    this.timestampMs = timestampMs;
    this.supportsEpochBump = supportsEpochBump;
    this.producerEpoch = producerEpoch;
    this.lowestSequence = sequence;
  }

  /** Records that another batch of the producer waits for verification. */
  note(sequence: number, producerEpoch: number): void {
    if (producerEpoch === this.producerEpoch && sequence < this.lowestSequence)
      this.lowestSequence = sequence;
    if (producerEpoch > this.producerEpoch) {
      this.producerEpoch = producerEpoch;
      this.lowestSequence = sequence;
    }
  }
}
