import type { Offset } from '../../../common/base/int64.ts';
import { LatencyHistogram } from '../../../common/base/metrics/latency-histogram.ts';

/** This node's quorum activity since its start, for metrics. Times are on the monotonic clock, in ms. */
export class QuorumActivity {
  /** Records that this node has appended as the leader. */
  appendedRecords = 0;
  /** Records that this node has fetched from a leader. */
  fetchedRecords = 0;
  /** The time from an append of this leader to its commit. */
  readonly commitTimes = new LatencyHistogram();
  /** The durations for which this node knew no leader. */
  readonly electionTimes = new LatencyHistogram();
  private uncommitted: { readonly lastOffset: Offset; readonly appendedMs: number }[] = [];
  private leaderlessSinceMs: number | undefined;

  appended(count: number, lastOffset: Offset, nowMs: number): void {
    this.appendedRecords += count;
    this.uncommitted.push({ lastOffset, appendedMs: nowMs });
  }

  committed(highWatermark: Offset, nowMs: number): void {
    const { uncommitted } = this;
    while (uncommitted.length > 0 && uncommitted[0]!.lastOffset < highWatermark)
      this.commitTimes.record(nowMs - uncommitted.shift()!.appendedMs);
  }

  /** Call it at the start, and whenever the leader or the epoch has changed. */
  leaderChanged(leaderId: number | undefined, nowMs: number): void {
    this.uncommitted = [];
    if (leaderId === undefined) {
      this.leaderlessSinceMs ??= nowMs;
      return;
    }
    if (this.leaderlessSinceMs !== undefined) this.electionTimes.record(nowMs - this.leaderlessSinceMs);
    this.leaderlessSinceMs = undefined;
  }
}
