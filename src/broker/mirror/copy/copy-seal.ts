import { add64, type Offset } from '../../../common/base/int64.ts';
import { Slots } from '../../../common/base/slots.ts';
import type { CopyState } from '../../../common/protocol/mirror-structs.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import { foreignMarker, stamped } from '../../../common/record/transaction-marker.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { installBatches, openTransactionsOf } from '../../replication/append/install-batches.ts';
import type { Partition } from '../../replication/partition/partition.ts';
import type { MirrorBroker } from '../shared/mirror-broker.ts';
import { reasonOf } from '../shared/notes.ts';

const FLUSHES_AT_ONCE = 64;

/** Limits the flushes of a promotion in each log directory, so that a disk that hangs holds up no other. */
export class SealFlushes {
  private readonly slots = new Map<string, Slots>();

  flush(log: UnifiedLog): Promise<void> {
    const slots = this.slots.get(log.logDirectory) ?? new Slots(FLUSHES_AT_ONCE);
    this.slots.set(log.logDirectory, slots);
    return slots.run(() => log.flush().then(() => log.start.persistLogStartOffset(true)));
  }
}

/**
 * A leader's part in a promotion. It ends the copy so that no later leader can have an open transaction of the
 * source, or records that the source has deleted.
 */
export class CopySeal {
  private readonly broker: MirrorBroker;
  private readonly partition: Partition;
  private flushed: { readonly start: Offset; readonly end: Offset } | undefined;
  private isBusy = false;
  private failure = '';

  constructor(broker: MirrorBroker, partition: Partition) {
    this.broker = broker;
    this.partition = partition;
  }

  stateOf(log: UnifiedLog): { readonly state: CopyState; readonly reason: string } {
    const reason = this.awaitedReplicas(log);
    if (reason !== undefined) return { state: 'waiting', reason };
    const isFlushed = this.flushed?.start === log.logStartOffset && this.flushed.end === log.stagedEndOffset;
    const isSealed = isFlushed && log.producerState.firstUndecidedOffset === undefined;
    return isSealed ? { state: 'sealed', reason: '' } : { state: 'halted', reason: this.failure };
  }

  /** Begins the next step, unless one is running. `mayAbort`: the controller has stored where the copy has ended. */
  advance(log: UnifiedLog, mayAbort: boolean, flushes: SealFlushes): void {
    if (this.isBusy || this.stateOf(log).state !== 'halted') return;
    const isOpen = log.producerState.firstUndecidedOffset !== undefined;
    if (isOpen && !mayAbort) return;
    this.isBusy = true;
    void (isOpen ? this.abortOpenTransactions(log) : this.flush(log, flushes))
      .catch((error: unknown) => {
        this.failure = reasonOf(error, this.broker.logger);
      })
      .finally(() => {
        this.isBusy = false;
      });
  }

  /**
   * A follower that has not fetched from this leader may still have a longer log, from an earlier one. It reports a log
   * start only when that is on its disk.
   */
  private awaitedReplicas(log: UnifiedLog): string | undefined {
    const { partition } = this;
    if (partition.isUnderMinIsr) return 'the promotion waits until the ISR has min.insync.replicas replicas';
    const end = log.stagedEndOffset;
    const { maximalIsr } = partition.partitionState;
    const late = maximalIsr.find(id => {
      const replica = partition.replica(id);
      return (
        replica !== undefined && (replica.logEndOffset !== end || replica.logStartOffset < log.logStartOffset)
      );
    });
    if (late !== undefined) return `the promotion waits for the replica on broker ${late}`;
    return log.highWatermark < end ? 'the promotion waits until the last records are committed' : undefined;
  }

  /** Once the topic is writable, nothing would write a marker again that a power failure has taken. */
  private async flush(log: UnifiedLog, flushes: SealFlushes): Promise<void> {
    const range = { start: log.logStartOffset, end: log.stagedEndOffset };
    await flushes.flush(log);
    this.flushed = range;
  }

  private async abortOpenTransactions(log: UnifiedLog): Promise<void> {
    const { clock, timers } = this.broker.runtime;
    const { stagedEndOffset: fromOffset, logStartOffset } = log;
    const markers = openTransactionsOf(log).map((producer, slot) => {
      const bytes = foreignMarker(producer, false, clock.wallMs());
      const batch = new RecordBatch(log.config.deliveryDelayMs > 0 ? stamped(bytes) : bytes);
      batch.setBaseOffset(add64(fromOffset, slot));
      return batch.bytes;
    });
    await installBatches(timers, this.partition, {
      fromOffset,
      logStartOffset,
      records: Buffer.concat(markers),
    });
  }
}
