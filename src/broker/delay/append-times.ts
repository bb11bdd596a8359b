import type { Offset, Timestamp } from '../../common/base/int64.ts';
import type { Clock } from '../../common/runtime/runtime.ts';

/** Batches share a span while their shifts differ by less than twice this many ms. */
const SLACK_MS = 10;
const SPANS_MAX = 64;

/** From `firstOffset` on, no batch was appended later than its timestamp plus `shiftMs`, on the monotonic clock. */
interface Span {
  readonly firstOffset: Offset;
  shiftMs: number;
}

/**
 * Translates the timestamps of a log's batches to this process's monotonic clock. A timestamp comes from the wall clock
 * of a leader, which can step, and can differ from this broker's. But a batch was appended no later than this replica
 * got it. The *shift* between the two times rarely changes, so a few spans of offsets describe any number of batches.
 * For a batch that the replica has not seen arrive, the wall clock is the only evidence.
 */
export class AppendTimes {
  private readonly clock: Clock;
  private spans: Span[] = [];

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Notes the batch that the log gets now. `isFresh`: the leader has only just appended it. */
  add(firstOffset: Offset, timestamp: Timestamp, isFresh: boolean): void {
    const { spans } = this;
    const shiftMs = isFresh ? this.clock.monotonicMs() - Number(timestamp) : this.wallShiftMs();
    // The log was truncated.
    while (spans.length > 0 && spans.at(-1)!.firstOffset >= firstOffset) spans.pop();
    const last = spans.at(-1);
    if (last !== undefined && shiftMs <= last.shiftMs && shiftMs > last.shiftMs - 2 * SLACK_MS) return;
    spans.push({ firstOffset, shiftMs: shiftMs + SLACK_MS });
    if (spans.length > SPANS_MAX) this.joinClosest();
  }

  /** The shift of the batches from `offset` up to `endOffset`, or up to the end of the log. Forgets earlier batches. */
  from(offset: Offset): { readonly shiftMs: number; readonly endOffset: Offset | undefined } {
    const { spans } = this;
    while (spans.length > 1 && spans[1]!.firstOffset <= offset) spans.shift();
    const [first, second] = spans;
    if (first === undefined || offset < first.firstOffset)
      return { shiftMs: this.wallShiftMs(), endOffset: first?.firstOffset };
    return { shiftMs: first.shiftMs, endOffset: second?.firstOffset };
  }

  takeOver(other: AppendTimes): void {
    this.spans = other.spans;
  }

  /** A timestamp is rounded down, so the append may be up to 1 ms later. */
  private wallShiftMs(): number {
    const wallMs = this.clock.wallMs();
    return this.clock.monotonicMs() - wallMs + 1;
  }

  /** Joins the two neighbours with the most similar shifts. The higher shift stays, so no batch becomes due earlier. */
  private joinClosest(): void {
    const { spans } = this;
    const gapAt = (slot: number): number => Math.abs(spans[slot]!.shiftMs - spans[slot + 1]!.shiftMs);
    let closest = 0;
    for (let slot = 1; slot < spans.length - 1; slot++) if (gapAt(slot) < gapAt(closest)) closest = slot;
    const [removed] = spans.splice(closest + 1, 1);
    spans[closest]!.shiftMs = Math.max(spans[closest]!.shiftMs, removed!.shiftMs);
  }
}
