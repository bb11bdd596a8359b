import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { MemoryPart } from '../../../common/runtime/memory-part.ts';
import type { Clock } from '../../../common/runtime/runtime.ts';
import type { MemoryAccount } from './producer-table.ts';

const LOG_PERIOD_MS = 60_000;

/** The memory of the producer state in all logs of a broker. Past its limit, new producers wait. */
export class ProducerBudget implements MemoryAccount {
  usedBytes = 0;
  private readonly part: MemoryPart;
  private readonly logger: LimitedLogger;

  constructor(part: MemoryPart, clock: Clock, logger: Logger) {
    this.part = part;
    this.logger = new LimitedLogger(logger, () => clock.monotonicMs(), LOG_PERIOD_MS);
    part.usedBytes = () => this.usedBytes;
  }

  /** Whether the expired producers of old batches must go before the next periodic check. */
  get isTight(): boolean {
    return this.usedBytes > this.part.limitBytes / 4;
  }

  /**
   * Checks a client's batch whose producer is new to `partition`. Throws NOT_ENOUGH_REPLICAS, which every client retries
   * without a new producer id.
   */
  admit(partition: string, batch: RecordBatch): void {
    const { usedBytes } = this;
    const { limitBytes } = this.part;
    if (usedBytes < limitBytes) return;
    this.logger.warn(
      'full',
      'the memory for producer state is used up, so new producers wait until others expire: reuse producers in ' +
        'the applications, lower producer.id.expiration.ms, or give the broker more memory',
      { partition, usedBytes, limitBytes },
    );
    throw new KafkaError(
      Errors.NOT_ENOUGH_REPLICAS,
      `the broker has no memory for the state of new producer ${batch.producerId} until other producers expire`,
    );
  }
}
