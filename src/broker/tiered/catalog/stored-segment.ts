import type { LeaderEpoch, Offset, Timestamp } from '../../../common/base/int64.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { EpochEntry } from '../../log/state/leader-epoch-file-cache.ts';
import type { RemoteSegment, SegmentState, TopicIdPartition } from '../remote-segment.ts';

type StateChange = Pick<RemoteSegment, 'state' | 'brokerId' | 'changedMs' | 'customMetadata'>;

/**
 * A segment as the catalog holds it, in about 200 bytes. Most segments have a single leader epoch. Its list would take
 * another 100 bytes, so the segment keeps the number alone, and makes the list for each reader.
 */
export class StoredSegment implements RemoteSegment {
  /** An own property, unlike a getter of the class, is copied by `{ ...segment }`. */
  private static readonly EPOCHS: PropertyDescriptor = {
    enumerable: true,
    get(this: StoredSegment): readonly EpochEntry[] {
      const epochs = this.#epochs;
      return typeof epochs === 'number' ? [{ epoch: epochs, startOffset: this.startOffset }] : epochs;
    },
  };

  readonly partition: TopicIdPartition;
  readonly id: Uuid;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  readonly maxTimestamp: Timestamp;
  readonly sizeInBytes: number;
  readonly isTxnIndexEmpty: boolean;
  readonly customMetadata: Buffer | null;
  readonly brokerId: number;
  readonly changedMs: Timestamp;
  readonly state: SegmentState;
  declare readonly epochs: readonly EpochEntry[];
  readonly #epochs: LeaderEpoch | readonly EpochEntry[];

  /** All segments of a partition share the object `partition`. */
  constructor(partition: TopicIdPartition, segment: RemoteSegment, change: StateChange = segment) {
    const { epochs, startOffset } = segment;
    this.partition = partition;
    this.id = segment.id;
    this.startOffset = startOffset;
    this.endOffset = segment.endOffset;
    this.maxTimestamp = segment.maxTimestamp;
    this.sizeInBytes = segment.sizeInBytes;
    this.isTxnIndexEmpty = segment.isTxnIndexEmpty;
    this.customMetadata = change.customMetadata ?? segment.customMetadata;
    this.brokerId = change.brokerId;
    this.changedMs = change.changedMs;
    this.state = change.state;
    this.#epochs = epochs.length === 1 && epochs[0]!.startOffset === startOffset ? epochs[0]!.epoch : epochs;
    Object.defineProperty(this, 'epochs', StoredSegment.EPOCHS);
  }
}
