import { uuidFromBytes } from '../../../src/common/base/uuid.ts';
import {
  type RemoteSegment,
  SegmentState,
  type TopicIdPartition,
} from '../../../src/broker/tiered/remote-segment.ts';

export const ORDERS: TopicIdPartition = { topicId: 'q1Sh-9_ISia_zwGINzRvyQ', topic: 'orders', partition: 7 };

/** The segment with the offsets from `100 * number` on, in the state COPY_STARTED. Its id follows from `number`. */
export function segmentOf(
  partition: TopicIdPartition,
  number: number,
  more?: Partial<RemoteSegment>,
): RemoteSegment {
  const id = Buffer.alloc(16, 7);
  id.writeInt32BE(number, 12);
  return {
    partition,
    id: uuidFromBytes(id),
    startOffset: 100 * number,
    endOffset: 100 * number + 99,
    maxTimestamp: 1_700_000_000_000 + number,
    sizeInBytes: 4096,
    epochs: [{ epoch: 0, startOffset: 100 * number }],
    isTxnIndexEmpty: true,
    customMetadata: null,
    brokerId: 3,
    changedMs: 1_700_000_001_000,
    state: SegmentState.COPY_STARTED,
    ...more,
  };
}
