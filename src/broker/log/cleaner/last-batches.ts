import { type Offset, type ProducerId, writeInt64 } from '../../../common/base/int64.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import type { HashSecret } from './key-hash.ts';
import { OFFSET_MAP_ENTRY_BYTES, OffsetMap, type OffsetMapState } from './offset-map.ts';

const KEY_BYTES = 18;

/** The last batch of a producer that is still active. */
export interface LastOfProducer {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** The last offset of its last batch with records; `undefined` if only a marker is left. */
  readonly lastOffset: Offset | undefined;
}

/**
 * The last batches of a log's producers, as keys of an {@link OffsetMap}. Workers share its memory, so a step costs the
 * same with any number of producers. If two keys are confused, one batch too many is kept.
 */
export class LastBatches {
  readonly state: OffsetMapState;
  private readonly map: OffsetMap;
  private readonly key = Buffer.alloc(KEY_BYTES);

  constructor(state: OffsetMapState) {
    this.state = state;
    this.map = new OffsetMap(state);
  }

  static withRoomFor(producers: number, secret: HashSecret): LastBatches {
    const slots = 2 * producers + 1;
    const memory = new SharedArrayBuffer(slots * OFFSET_MAP_ENTRY_BYTES);
    const empty = { firstOffset: 0, latestOffset: 0, entries: 0 };
    return new LastBatches({ memory, slots, secret, entriesMax: producers, ...empty });
  }

  add({ producerId, producerEpoch, lastOffset }: LastOfProducer): void {
    this.map.put(this.keyOf(producerId, producerEpoch, lastOffset), 0, KEY_BYTES, 0);
  }

  /** Whether `batch` is the last one of its producer, or a marker in the epoch of a producer without other batches. */
  has(batch: RecordBatch): boolean {
    if (!batch.hasProducerId) return false;
    return this.hasKey(batch, batch.lastOffset) || (batch.isControlBatch && this.hasKey(batch, undefined));
  }

  private hasKey({ producerId, producerEpoch }: RecordBatch, lastOffset: Offset | undefined): boolean {
    return this.map.get(this.keyOf(producerId, producerEpoch, lastOffset), 0, KEY_BYTES) !== undefined;
  }

  private keyOf(producerId: ProducerId, producerEpoch: number, lastOffset: Offset | undefined): Buffer {
    const { key } = this;
    writeInt64(key, 0, producerId);
    writeInt64(key, 8, lastOffset ?? -1);
    key.writeInt16BE(lastOffset === undefined ? producerEpoch : 0, 16);
    return key;
  }
}
