/** A smaller message is live traffic, which fills no queue unless its readers fall behind and get larger ones. */
const MESSAGE_BYTES_MIN = 256 * 1024;
/** A link of 4 Mbit/s carries this much. A link that loses many packets carries far less. */
const SLOWEST_BYTES_PER_MS = 500;
const TRANSFER_MS_MAX = 20_000;

/** Tells whether a node sends or receives in bulk. It counts each large message for the time that a slow link takes. */
export class BulkTraffic {
  private readonly nowMs: () => number;
  private untilMs = Number.NEGATIVE_INFINITY;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  get isUnderWay(): boolean {
    return this.nowMs() < this.untilMs;
  }

  /** Takes the size of any request or response. */
  readonly note = (bytes: number): void => {
    if (bytes < MESSAGE_BYTES_MIN) return;
    const nowMs = this.nowMs();
    const endMs = Math.max(this.untilMs, nowMs) + bytes / SLOWEST_BYTES_PER_MS;
    this.untilMs = Math.min(endMs, nowMs + TRANSFER_MS_MAX);
  };
}
