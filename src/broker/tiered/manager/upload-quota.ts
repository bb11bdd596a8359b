import { TokenBucket } from '../../../common/base/metrics/token-bucket.ts';
import type { BrokerKeyName } from '../../../common/config/keys/broker-keys.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';

/** A wait is cut into steps of this length, so that a raised quota or a lost leadership takes effect soon. */
const WAIT_STEP_MS = 500;

/**
 * Limits the bytes that a broker uploads (KIP-956). Apache Kafka waits before a segment and then sends all of it. Here
 * each piece of an upload waits, so a burst is at most one window of the quota and one piece.
 */
export class UploadQuota {
  /** The sum of all waits. */
  throttledMs = 0;
  private readonly runtime: Runtime;
  private readonly config: () => KafkaConfig;
  private readonly rateKey: BrokerKeyName<'LONG'>;
  private readonly bucket: TokenBucket;
  /** Settles when the latest caller has had its turn. */
  private queue: Promise<unknown> = Promise.resolve();
  private readonly throttled: Sleepers;

  constructor(
    runtime: Runtime,
    config: () => KafkaConfig,
    rateKey: BrokerKeyName<'LONG'> = 'remote.log.manager.copy.max.bytes.per.second',
  ) {
    this.runtime = runtime;
    this.throttled = new Sleepers(runtime.timers);
    this.config = config;
    this.rateKey = rateKey;
    const sampleMs = config().int('remote.log.manager.copy.quota.window.size.seconds') * 1_000;
    this.bucket = new TokenBucket({ samples: 1, sampleMs });
  }

  /** Resolves when `bytes` may be sent. Callers are served in order. Rejects as soon as `check` throws. */
  take(bytes: number, check: () => void): Promise<void> {
    const turn = this.queue.then(() => this.waitAndTake(bytes, check));
    this.queue = turn.catch(() => {});
    return turn;
  }

  /** Lets the waiting caller run its `check` now. */
  interrupt(): void {
    this.throttled.wakeAll();
  }

  private async waitAndTake(bytes: number, check: () => void): Promise<void> {
    for (;;) {
      check();
      const rate = this.config().long(this.rateKey);
      const nowMs = this.runtime.clock.monotonicMs();
      const waitMs = Math.min(this.bucket.throttleMs(rate, nowMs), WAIT_STEP_MS);
      if (waitMs === 0) return this.bucket.record(bytes, nowMs, rate);
      this.throttledMs += waitMs;
      await this.throttled.sleep(waitMs);
    }
  }
}
