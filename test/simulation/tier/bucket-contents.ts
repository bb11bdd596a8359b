import type { Offset } from '../../../src/common/base/int64.ts';
import type { Uuid } from '../../../src/common/base/uuid.ts';
import type { UnifiedLog } from '../../../src/broker/log/unified-log.ts';
import { batchesOf, type RecordBatch } from '../../../src/common/record/record-batch.ts';

/** `<topic>-<topic id>/<partition>/<start offset>-<segment id>.<ending>` */
const SEGMENT_OBJECT = /^(.+)-([\w-]{22})\/(\d+)\/\d{20}-([\w-]{22})\.(log|indexes|rsm-manifest)$/;

export interface SegmentObject {
  readonly key: string;
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly segmentId: Uuid;
}

/** Reads the objects of a bucket without the code under test. */
export class BucketContents {
  private readonly objects: ReadonlyMap<string, Buffer>;
  private readonly parsed = new WeakMap<Buffer, readonly RecordBatch[]>();

  constructor(objects: ReadonlyMap<string, Buffer>) {
    this.objects = objects;
  }

  *segmentObjects(): Iterable<SegmentObject> {
    for (const key of this.objects.keys()) {
      const [, topic, topicId, partition, segmentId] = SEGMENT_OBJECT.exec(key) ?? [];
      if (topic !== undefined)
        yield { key, topic, topicId: topicId!, partition: Number(partition), segmentId: segmentId! };
    }
  }

  /** The batches of complete remote segments that have the epochs of `log`, from `from` up to its local start, in order. */
  batchesBelow(log: UnifiedLog, from: Offset): RecordBatch[] {
    const { topic, partition } = log.topicPartition;
    const prefix = `${topic}-${log.topicId}/${partition}/`;
    const end = log.segments.first!.baseOffset;
    const found = new Map<Offset, RecordBatch>();
    for (const [key, bytes] of this.objects) {
      if (!key.startsWith(prefix) || !key.endsWith('.log')) continue;
      if (!this.objects.has(key.replace(/log$/, 'rsm-manifest'))) continue;
      if (!this.parsed.has(bytes)) this.parsed.set(bytes, [...batchesOf(bytes)]);
      for (const batch of this.parsed.get(bytes)!) {
        const { baseOffset, lastOffset, partitionLeaderEpoch } = batch;
        if (lastOffset < from || baseOffset >= end) continue;
        const own = log.epochEntries.findLast(({ startOffset }) => startOffset <= lastOffset);
        if (own?.epoch === partitionLeaderEpoch) found.set(baseOffset, batch);
      }
    }
    return [...found.values()].sort((a, b) => (a.baseOffset < b.baseOffset ? -1 : 1));
  }

  /** The first offset from `from` up to the local start of `log` that the bucket lacks; `undefined` if it has all. */
  firstMissing(log: UnifiedLog, from: Offset): Offset | undefined {
    let next = from;
    for (const batch of this.batchesBelow(log, from)) if (batch.baseOffset <= next) next = batch.nextOffset;
    return next < log.localLogStartOffset ? next : undefined;
  }
}
