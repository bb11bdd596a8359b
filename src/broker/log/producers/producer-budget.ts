import type { ProducerId } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { StateGate } from '../../memory/state-gate.ts';
import type { ProducerStateEntry } from './producer-state-entry.ts';
import type { ProducerAccount, ProducerTable } from './producer-table.ts';

/**
 * The memory of the producer state in all logs of a broker. A refusal is NOT_ENOUGH_REPLICAS, which clients retry
 * without a new producer id. No producer is forgotten before it expires, because its retry would be stored twice.
 */
export class ProducerBudget extends StateGate implements ProducerAccount {
  readonly tables = new Set<ProducerTable>();
  /** The last result of {@link isKnown}. The batches of a request have one producer. */
  private last: { readonly producerId: ProducerId; readonly isKnown: boolean } | undefined;

  constructor(runtime: Runtime, logger: Logger) {
    super(runtime, logger, runtime.memory.producers, Errors.NOT_ENOUGH_REPLICAS);
  }

  /** Whether the expired producers of old batches must go before the next periodic check. */
  get isTight(): boolean {
    return this.usedBytes > this.part.limitBytes / 4;
  }

  /** Checks a client's new batch. `entry` is the state of its producer in the partition. Throws `KafkaError`. */
  admit(batch: RecordBatch, entry: ProducerStateEntry | undefined): void {
    // A new epoch replaces the remembered batches.
    if (entry !== undefined && (entry.isGrown || entry.producerEpoch !== batch.producerEpoch)) return;
    if (this.hasRoom()) return;
    if (entry !== undefined || batch.isTransactional || this.isKnown(batch.producerId))
      this.admitGrowth(`more state of producer ${batch.producerId}`);
    else this.admitNew(`the state of new producer ${batch.producerId}`);
  }

  /** Whether the producer has written to another partition of this broker. */
  private isKnown(producerId: ProducerId): boolean {
    if (this.last?.producerId !== producerId)
      this.last = { producerId, isKnown: this.tables.values().some(table => table.entries.has(producerId)) };
    return this.last.isKnown;
  }
}
