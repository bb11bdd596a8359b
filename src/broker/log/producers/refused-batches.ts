import { RecentMap } from '../../../common/base/recent-map.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';

/** How long a partition waits for the sequence of a refused first batch. It is far above the timeouts of clients. */
const AWAITED_MS = 900_000;

/** The sequence that a partition needs next from a producer epoch that it has no batch of. */
interface Awaited {
  sequence: number;
  /** Monotonic. */
  untilMs: number;
}

/**
 * A log takes any sequence from a producer that it does not know. If the first batch is refused, the next one in flight
 * would overtake it, and librdkafka would then report the refused batch as delivered. So later sequences get
 * OUT_OF_ORDER_SEQUENCE_NUMBER, as they do from a log that knows the producer.
 */
export class AwaitedSequences {
  private readonly clock: Clock;
  /** By partition, producer and epoch. */
  private readonly awaited = new RecentMap<Awaited>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Call it for each batch whose producer epoch is new to `partition`. Throws OUT_OF_ORDER_SEQUENCE_NUMBER. */
  keepOrder(partition: string, batch: RecordBatch, isRefused: boolean): void {
    const { producerId, producerEpoch, baseSequence: sequence } = batch;
    const key = `${partition} ${producerId} ${producerEpoch}`;
    const nowMs = this.clock.monotonicMs();
    const awaited = this.awaited.get(key, nowMs);
    if (awaited !== undefined && nowMs < awaited.untilMs && sequence > awaited.sequence) {
      throw new KafkaError(
        Errors.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `sequence ${sequence} of producer ${producerId} may not come before ${awaited.sequence}, which was refused`,
      );
    }
    const next = { sequence, untilMs: isRefused ? nowMs + AWAITED_MS : 0 };
    if (awaited !== undefined) Object.assign(awaited, next);
    else if (isRefused) this.awaited.add(key, next, nowMs);
  }
}
