import { TokenBucket } from '../../../common/base/metrics/token-bucket.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';

const FETCH_BYTES_MAX = 16 * 1024 * 1024;
/** One TCP connection gets only a part of a distant link that loses packets, or of a source with small send buffers. */
const CATCH_UP_LOOPS_MAX = 8;
/** A limited rate needs one connection for this much of it. More would only fetch in larger bursts. */
const BYTES_PER_SECOND_OF_LOOP = 1024 * 1024;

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
    const sharedBytes = Math.min(this.broker.runtime.memory.responses.limitBytes / 8, this.rate);
    return Math.min(FETCH_BYTES_MAX, sharedBytes / this.loops);
  }

  /** How many loops fetch the partitions that catch up with one broker of a source. */
  get catchUpLoops(): number {
    return Math.max(1, Math.min(CATCH_UP_LOOPS_MAX, Math.floor(this.rate / BYTES_PER_SECOND_OF_LOOP)));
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
