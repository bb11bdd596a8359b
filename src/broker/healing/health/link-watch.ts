import type { BrokerEpoch } from '../../../common/base/int64.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import { Symptom } from './symptom.ts';

/**
 * An answer is late if it takes this much longer than the quickest one, in ms. TCP sends a lost packet again after 200
 * ms at the earliest.
 */
const LATE_MS = 150;

/** Probes the way from this broker to one process of another broker, with one request at a time. */
export class LinkWatch {
  readonly brokerEpoch: BrokerEpoch;
  /** Rounds without any answer. */
  readonly silence = new Symptom('steady');
  /** Rounds with a late answer. */
  readonly delay = new Symptom('intermittent');
  private readonly clock: Clock;
  private readonly send: () => Promise<unknown>;
  /** When the probe in flight was sent. Monotonic clock, ms. */
  private sentMs: number | undefined;
  private quickestMs = Number.POSITIVE_INFINITY;
  private wasAnswered = true;
  private wasLate = false;

  /** `send` resolves with the other broker's answer, and rejects if none comes. */
  constructor(clock: Clock, brokerEpoch: BrokerEpoch, send: () => Promise<unknown>) {
    this.clock = clock;
    this.brokerEpoch = brokerEpoch;
    this.send = send;
  }

  /** Sends a probe, unless one is in flight. */
  probe(): void {
    if (this.sentMs !== undefined) return;
    const sentMs = this.clock.monotonicMs();
    this.sentMs = sentMs;
    this.send().then(
      () => {
        const tookMs = this.clock.monotonicMs() - sentMs;
        this.sentMs = undefined;
        this.wasAnswered = true;
        this.wasLate ||= tookMs > this.quickestMs + LATE_MS;
        this.quickestMs = Math.min(this.quickestMs, tookMs);
      },
      () => {
        this.sentMs = undefined;
      },
    );
  }

  /** `wasBusy`: this broker's event loop was late or it moved bulk data in the round, which explains a late answer. */
  endRound(wasBusy: boolean): void {
    const nowMs = this.clock.monotonicMs();
    const isOverdue = this.sentMs !== undefined && nowMs - this.sentMs > this.quickestMs + LATE_MS;
    const isLate = this.wasLate || isOverdue;
    this.silence.observe(!this.wasAnswered, nowMs);
    this.delay.observe(isLate && !wasBusy, nowMs);
    this.wasAnswered = false;
    this.wasLate = false;
  }
}
