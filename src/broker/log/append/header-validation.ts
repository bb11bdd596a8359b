import { diff64, type Timestamp } from '../../../common/base/int64.ts';
import { TimestampType } from '../../../common/record/record.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { targetCompression } from './batch-rewriter.ts';
import type { ValidatorConfig } from './validated-append.ts';

/**
 * Whether a client's batch for `topic` is appended without a look at its records, as
 * `log.compressed.batch.validation=header` allows. The validator checks header and checksum in any case.
 *
 * This function refuses nothing. A batch with a doubtful header is opened, and gets the same answer as with `full`.
 * `logConfigOf` has already chosen `full` for a topic whose configuration makes demands on single records.
 */
export function isHeaderEnough(
  batch: RecordBatch,
  topic: string,
  config: ValidatorConfig,
  nowMs: Timestamp,
): boolean {
  if (config.compressedBatchValidation !== 'header' || !batch.isCompressed) return false;
  const { compressionType, baseTimestamp, maxTimestamp } = batch;
  return (
    // Brokers and the schema registry keep their own state in topics with such names.
    !topic.startsWith('_') &&
    targetCompression(config, compressionType, false) === compressionType &&
    // Readers spend time and memory on each offset, so a few bytes must not be able to claim billions of them.
    batch.count <= batch.sizeInBytes &&
    batch.timestampType === TimestampType.CREATE_TIME &&
    // Some producers leave the maximum timestamp at -1. The time index and retention need the true one.
    baseTimestamp >= 0 &&
    maxTimestamp >= baseTimestamp &&
    (config.messageTimestampType === 'LogAppendTime' ||
      (diff64(nowMs, baseTimestamp) <= config.messageTimestampBeforeMaxMs &&
        diff64(maxTimestamp, nowMs) <= config.messageTimestampAfterMaxMs))
  );
}
