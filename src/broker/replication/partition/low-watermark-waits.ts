import type { Offset } from '../../../common/base/int64.ts';
import type { KafkaError } from '../../../common/protocol/errors.ts';

/** `lowWatermark` is the low watermark reached; -1 with an error. */
export type LowWatermarkCallback = (error: KafkaError | undefined, lowWatermark: Offset) => void;

interface LowWatermarkWait {
  /** The low watermark to wait for. */
  readonly offset: Offset;
  readonly callback: LowWatermarkCallback;
}

/** DeleteRecords requests that wait until all live replicas of a partition have deleted the records. */
export class LowWatermarkWaits {
  private waits: LowWatermarkWait[] = [];

  get isEmpty(): boolean {
    return this.waits.length === 0;
  }

  /** Calls `callback` once, later. Returns a function that ends the wait without a call. */
  add(offset: Offset, callback: LowWatermarkCallback): () => void {
    const wait = { offset, callback };
    this.waits.push(wait);
    return () => {
      this.waits = this.waits.filter(each => each !== wait);
    };
  }

  onLowWatermark(lowWatermark: Offset): void {
    const done = this.waits.filter(({ offset }) => offset <= lowWatermark);
    if (done.length === 0) return;
    this.waits = this.waits.filter(({ offset }) => offset > lowWatermark);
    for (const { callback } of done) callback(undefined, lowWatermark);
  }

  /** Fails all waits after a role change: this broker no longer knows the low watermark. */
  failAll(makeError: () => KafkaError): void {
    if (this.isEmpty) return;
    const { waits } = this;
    this.waits = [];
    const error = makeError();
    for (const { callback } of waits) callback(error, -1);
  }
}
