import { Condition } from '../../../common/protocol/broker-health.ts';

/** The number of observations in `healing.handover.timeout.ms`. */
export const ROUNDS_PER_TIMEOUT = 10;
const HALF = ROUNDS_PER_TIMEOUT / 2;

/**
 * Turns one observation in each round into a {@link Condition}. A bad round raises a score, and a good round lowers it.
 * Rounds are counted instead of time, so a pause of this process is no evidence against a link or a disk.
 *
 * ```text
 *            score >= 5              score = 10
 *   HEALTHY ◄──────────► DOUBTFUL ───────────────► FAILING
 *      ▲                                              │ score < 5
 *      └──── after the recovery time ──── DOUBTFUL ◄──┘
 * ```
 */
export class Symptom {
  private readonly relief: number;
  private score = 0;
  private isFailing = false;
  private failedMs = Number.NEGATIVE_INFINITY;

  /** One good round disproves `steady` trouble. `intermittent` trouble needs only more bad rounds than good ones. */
  constructor(kind: 'steady' | 'intermittent') {
    this.relief = kind === 'steady' ? ROUNDS_PER_TIMEOUT : 1;
  }

  observe(isBad: boolean, nowMs: number): void {
    if (this.isFailing) this.failedMs = nowMs;
    this.score = isBad ? Math.min(ROUNDS_PER_TIMEOUT, this.score + 1) : Math.max(0, this.score - this.relief);
    this.isFailing = this.score >= (this.isFailing ? HALF : ROUNDS_PER_TIMEOUT);
  }

  condition(nowMs: number, recoveryMs: number): number {
    if (this.isFailing) return Condition.FAILING;
    return this.score >= HALF || nowMs - this.failedMs < recoveryMs ? Condition.DOUBTFUL : Condition.HEALTHY;
  }
}
