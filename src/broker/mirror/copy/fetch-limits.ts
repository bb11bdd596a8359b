import { Backoff } from '../../../common/base/backoff.ts';
import { TokenBucket } from '../../../common/base/metrics/token-bucket.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';

const FETCH_BYTES_MIN = 64 * 1024;
const FETCH_BYTES_FIRST = 1024 * 1024;
const FETCH_BYTES_MAX = 16 * 1024 * 1024;
/** The size of fetches moves towards what the link carries in a time between these. */
const QUICK_MS = 1_500;
const SLOW_MS = 4_000;
/** A batch comes whole, however long a slow link takes for it. */
const TIMEOUT = new Backoff(30_000, 300_000);

/** The limits that all fetch loops of a broker share: a quarter of its memory for responses, and its rate. */
export class FetchLimits {
  loops = 0;
  private readonly broker: MirrorBroker;
  private readonly bucket = new TokenBucket({ samples: 1, sampleMs: 1_000 });

  constructor(broker: MirrorBroker) {
    this.broker = broker;
  }

  /** A loop has two answers at most: one is appended while the next arrives. */
  get bytesPerFetch(): number {
    return Math.min(this.broker.runtime.memory.responses.limitBytes / 8, this.rate) / this.loops;
  }

  /** Counts fetched bytes, and returns the time until the next fetch may begin. */
  record(bytes: number): number {
    const nowMs = this.broker.runtime.clock.monotonicMs();
    this.bucket.record(bytes, nowMs, this.rate);
    return this.bucket.throttleMs(this.rate, nowMs);
  }

  private get rate(): number {
    return this.broker.config().long('odradek.mirror.max.bytes.per.second');
  }
}

/** Fits the size of a mirror's fetches to its link. */
export class FetchPace {
  readonly limits: FetchLimits;
  private bytes = FETCH_BYTES_FIRST;
  private timeouts = 0;

  constructor(limits: FetchLimits) {
    this.limits = limits;
  }

  get maxBytes(): number {
    return Math.max(FETCH_BYTES_MIN, Math.floor(Math.min(this.bytes, this.limits.bytesPerFetch)));
  }

  get timeoutMs(): number {
    return TIMEOUT.delayMs(this.timeouts);
  }

  onAnswer(bytes: number, elapsedMs: number): void {
    if (elapsedMs < TIMEOUT.delayMs(0) / 2) this.timeouts = 0;
    if (elapsedMs > SLOW_MS) this.bytes = this.maxBytes / 2;
    else if (elapsedMs < QUICK_MS) this.bytes = Math.min(FETCH_BYTES_MAX, Math.max(this.bytes, 2 * bytes));
  }

  onTimeout(): void {
    this.timeouts++;
    this.bytes = FETCH_BYTES_MIN;
  }
}
