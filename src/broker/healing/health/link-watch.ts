import type { BrokerEpoch } from '../../../common/base/int64.ts';
import { Symptom } from './symptom.ts';

/**
 * Probes the way from this broker to one process of another broker, with one request at a time. A late answer counts
 * like any other, because high load delays answers just as a bad link does.
 */
export class LinkWatch {
  readonly brokerEpoch: BrokerEpoch;
  /** Rounds without any answer. */
  readonly silence = new Symptom('steady');
  private readonly send: () => Promise<unknown>;
  private isProbing = false;
  private wasAnswered = true;

  /** `send` resolves with the other broker's answer, and rejects if none comes. */
  constructor(brokerEpoch: BrokerEpoch, send: () => Promise<unknown>) {
    this.brokerEpoch = brokerEpoch;
    this.send = send;
  }

  /** Judges the round that ends, and sends a probe unless one is in flight. `nowMs` is on the monotonic clock. */
  endRound(nowMs: number): void {
    this.silence.observe(!this.wasAnswered, nowMs);
    this.wasAnswered = false;
    if (this.isProbing) return;
    this.isProbing = true;
    this.send().then(
      () => {
        this.isProbing = false;
        this.wasAnswered = true;
      },
      () => {
        this.isProbing = false;
      },
    );
  }
}
