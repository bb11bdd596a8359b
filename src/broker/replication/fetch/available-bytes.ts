import { storedBatch } from '../../../common/record/stored-batch.ts';
import { CONSUMER, type FetchParams } from './fetch-params.ts';
import type { TargetRead } from './fetch-target.ts';
import type { Offset } from '../../../common/base/int64.ts';
import type { FetchDataInfo } from '../../log/read/fetch-data-info.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

/**
 * The bytes of a partition that count towards `minBytes`, as in Apache Kafka: all that the fetcher may read, up to the
 * partition's limit, also if whole batches do not fill that limit. Infinite if the read is in an older segment than
 * their end, because a read stays in one segment.
 */
export function availableBytes({ target, result }: TargetRead, params: FetchParams): number {
  const { data } = result;
  const log = target.partition?.log;
  if (data === undefined || log === undefined || result.isAtEnd || data.pending !== undefined) return 0;
  const isConsumer = params.replicaId === CONSUMER;
  const last = data.slices.at(-1);
  // No batch fits, or the follower is throttled.
  if (last === undefined) return isConsumer ? target.wanted.maxBytes : 0;
  const end = isConsumer ? log.upperBound(params.isolation) : log.logEndOffset;
  if (isInOlderSegment(log, data, end)) return Number.POSITIVE_INFINITY;
  if (!last.isLoaded) return data.sizeInBytes;
  const records = last.load() as Buffer;
  let batch = storedBatch(records, 0);
  while (batch.end < records.length) batch = storedBatch(records, batch.end);
  return batch.nextOffset < end ? Math.max(data.sizeInBytes, target.wanted.maxBytes) : data.sizeInBytes;
}

/** Whether `data` begins in an older segment than the offset `end`. */
export function isInOlderSegment(log: UnifiedLog, data: FetchDataInfo, end: Offset): boolean {
  const next = log.segments.higher(data.fetchOffset.segmentBaseOffset);
  return next !== undefined && next.baseOffset <= end;
}
