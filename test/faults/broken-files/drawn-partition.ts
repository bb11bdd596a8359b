import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import type { Write } from '../../support/ledger/entries.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';

export const PRODUCER_IDS = [9001, 9002];
const KEYS = 6;

interface Transaction {
  readonly producerId: number;
  outcome: 'open' | 'committed' | 'aborted';
  /** Compaction may have removed the batch at this offset. */
  firstOffset?: number;
}

export interface WrittenRecord {
  readonly content: string;
  readonly transaction: Transaction | undefined;
}

/** A batch to be sent. */
export interface Draft {
  readonly bytes: Buffer;
  acknowledge(baseOffset: number): void;
}

export function contentOf({ key, value }: { key: Buffer | null; value: Buffer | null }): string {
  return `${key?.toString('latin1')}=${value?.toString('latin1')}`;
}

/** Draws the batches of one partition, and remembers the acknowledged records. */
export class DrawnPartition {
  readonly topic: string;
  readonly index: number;
  /** The name of the partition's folder. */
  readonly name: string;
  readonly random: SimRandom;
  readonly records = new Map<number, WrittenRecord>();
  /** The offset of the last DeleteRecords request. */
  deletedBelow = 0;
  private readonly sequences = new Map<number, number>();
  private readonly open = new Map<number, Transaction>();
  private endOffset = 0;

  constructor(topic: string, index: number, random: SimRandom) {
    this.topic = topic;
    this.index = index;
    this.name = `${topic}-${index}`;
    this.random = random;
  }

  /** With a producer id, the batch is part of a transaction. */
  draft(producerId?: number): Draft {
    const { random, sequences, open } = this;
    const records = Array.from({ length: random.between(1, 4) }, () => ({
      timestamp: Date.now(),
      key: Buffer.from(`key ${random.below(random.chance(0.15) ? 1e9 : KEYS)}`),
      value: this.drawValue(),
    }));
    let producer = {};
    let transaction: Transaction | undefined;
    if (producerId !== undefined) {
      const baseSequence = sequences.get(producerId) ?? 0;
      sequences.set(producerId, baseSequence + records.length);
      transaction = open.get(producerId) ?? { producerId, outcome: 'open' };
      open.set(producerId, transaction);
      producer = { producerId, producerEpoch: 0, baseSequence, isTransactional: true };
    }
    const compression = random.chance(0.05) ? CompressionType.GZIP : CompressionType.NONE;
    const builder = new RecordBatchBuilder({ ...producer, compression });
    for (const record of records) builder.append(record);
    return {
      bytes: builder.build(),
      acknowledge: baseOffset => {
        this.endOffset = baseOffset;
        if (transaction !== undefined) transaction.firstOffset ??= baseOffset;
        for (const record of records)
          this.records.set(this.endOffset++, { content: contentOf(record), transaction });
      },
    };
  }

  /** The acknowledged records. A transaction that is still open counts as aborted. */
  get writes(): Write[] {
    return Array.from(this.records, ([offset, { content, transaction }]) => ({
      offset,
      value: content,
      outcome: (transaction?.outcome ?? 'committed') === 'committed' ? 'acknowledged' : 'aborted',
    }));
  }

  /** Returns false if the producer has no open transaction here. */
  endTransaction(producerId: number, isCommit: boolean): boolean {
    const transaction = this.open.get(producerId);
    if (transaction !== undefined) transaction.outcome = isCommit ? 'committed' : 'aborted';
    return this.open.delete(producerId);
  }

  /** Zeros look like a torn write, and a batch inside a value looks like the end of a corrupt range. */
  private drawValue(): Buffer | null {
    const { random } = this;
    if (random.chance(0.05)) return null;
    if (random.chance(0.15)) return Buffer.alloc(random.below(600));
    if (random.chance(0.9)) return random.bytes(random.below(200));
    const header = { baseOffset: this.endOffset + random.below(4), partitionLeaderEpoch: random.below(5) };
    return new RecordBatchBuilder(header).append({ timestamp: 0, key: null, value: random.bytes(8) }).build();
  }
}
