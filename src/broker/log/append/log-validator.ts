import { readInt8 } from '../../../common/base/bytes/big-endian.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { diff64, max64, type Timestamp } from '../../../common/base/int64.ts';
import { compress, withDecompressed } from '../../../common/compression/codecs.ts';
import { CompressionType, isCompressionType } from '../../../common/compression/compression-type.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { NO_TIMESTAMP, recordTimestamp, TimestampType } from '../../../common/record/record.ts';
import {
  batchesOf,
  HEADER_SIZE_UP_TO_MAGIC,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { RecordCursor } from '../../../common/record/record-cursor.ts';
import { type RecordScan, scanRecords } from '../../../common/record/record-scan.ts';
import { recompressed, renumbered, targetCompression, targetLevel } from './batch-rewriter.ts';
import { isHeaderEnough } from './header-validation.ts';
import { validateMessageSet } from './message-set-validator.ts';
import { scannedBatch } from './large-batches.ts';
import {
  checkSize,
  corruptMessage,
  invalidRecord,
  RecordErrors,
  recordsError,
  unreadableRecords,
} from './record-errors.ts';
import {
  ValidatedAppend,
  type ValidationContext,
  type ValidationResult,
  type ValidatorConfig,
} from './validated-append.ts';

export { type RecordError, RecordValidationError } from './record-errors.ts';
export type {
  ValidationContext,
  ValidationResult,
  ValidatorConfig,
} from './validated-append.ts';

/*
 * The validation functions and their callers:
 *
 *   Produce handler   checkProducedRecords(records, apiVersion): the rules of the request version.
 *   appendAsLeader    validateAndAssignOffsets(records, {origin, firstOffset, leaderEpoch, nowMs, config}), then stages
 *                     `result.records`. This is usually `records` itself, with base offset and leader epoch written into
 *                     it and an incomplete last batch cut off; else a new buffer.
 *   appendAsFollower  validateReplicated(records) in replicated-records.ts: framing, checksums, order.
 *
 * All three throw KafkaError. A RecordValidationError (record-errors.ts) lists the invalid records.
 */

/** The first API version whose records must be v2 batches, and the first that may use zstd. */
export const PRODUCE_V2_RECORDS_VERSION = 3;
const PRODUCE_ZSTD_VERSION = 7;

/**
 * Checks the rules for one partition's records in a Produce request of `apiVersion`: from v3 on exactly one v2 batch,
 * and zstd only from v7 on. Returns that batch; `undefined` for older formats. Throws INVALID_RECORD and
 * UNSUPPORTED_COMPRESSION_TYPE.
 */
export function checkProducedRecords(records: Buffer, apiVersion: number): RecordBatch | undefined {
  if (apiVersion < PRODUCE_V2_RECORDS_VERSION) return undefined;
  if (records.length < HEADER_SIZE_UP_TO_MAGIC) {
    throw invalidRecord(
      `a Produce request of version ${apiVersion} must have a record batch for each partition`,
    );
  }
  const first = batchAt(records, 0);
  if (first === undefined) {
    throw invalidRecord(
      `a Produce request of version ${apiVersion} must have a whole record batch for each partition`,
    );
  }
  if (apiVersion < PRODUCE_ZSTD_VERSION && first.compressionType === CompressionType.ZSTD) {
    throw new KafkaError(
      Errors.UNSUPPORTED_COMPRESSION_TYPE,
      `a Produce request of version ${apiVersion} may not use zstd, which came with version ${PRODUCE_ZSTD_VERSION}`,
    );
  }
  if (batchAt(records, first.end) !== undefined) {
    throw invalidRecord(
      `a Produce request of version ${apiVersion} must have exactly one batch for each partition`,
    );
  }
  return first;
}

/**
 * Returns the v2 batch at `position`; `undefined` if no complete batch is there. Throws INVALID_RECORD for another
 * format.
 */
function batchAt(records: Buffer, position: number): RecordBatch | undefined {
  try {
    return RecordBatch.at(records, position);
  } catch (error) {
    const magic = records.readInt8(position + MAGIC_POSITION);
    if (magic === MAGIC_V2 || magic < 0 || magic > MAGIC_V2) throw corruptMessage(error);
    throw invalidRecord(`a record batch has magic ${magic} where ${MAGIC_V2} is the only one allowed`);
  }
}

/**
 * Validates the records that a leader is about to append, and assigns offsets to them: in place, unless they have to be
 * rewritten. Throws the same errors as Kafka's validator, and then nothing may be appended:
 *
 *     INVALID_RECORD       several batches or a wrong base offset in a client's append, offsets and count that do not
 *                          fit, control records from a client, a producer id without sequence, transactional without
 *                          producer id, records that are malformed,
 *                          (per record) no key in a compacted topic
 *     CORRUPT_MESSAGE      lengths, magic or checksum of a batch are wrong
 *     MESSAGE_TOO_LARGE    a batch is larger than `max.message.bytes`, before or after it was rewritten, or its
 *                          decompressed records exceed the limit
 *     INVALID_TIMESTAMP    (per record) too far from the clock, or a producer that sets LogAppendTime
 */
export function validateAndAssignOffsets(records: Buffer, context: ValidationContext): ValidationResult {
  const append = new ValidatedAppend(context);
  try {
    if (records.length < HEADER_SIZE_UP_TO_MAGIC) return append.result(records.subarray(0, 0), false);
    const magic = readInt8(records, MAGIC_POSITION);
    return magic === MAGIC_V2 ? validateBatches(records, append) : validateMessageSet(records, append);
  } catch (error) {
    throw corruptMessage(error);
  }
}

function validateBatches(records: Buffer, append: ValidatedAppend): ValidationResult {
  const { context } = append;
  const first = RecordBatch.at(records, 0);
  if (first === undefined) return append.result(records.subarray(0, 0), false);
  const firstEnd = first.end;
  if (firstEnd === records.length) {
    checkBatch(first, context);
    const rewritten = validateBatch(first, append);
    return append.result(rewritten ?? records, rewritten !== undefined);
  }

  // Check the headers of all batches before changing the first one, and before checking the number of batches.
  let batchCount = 0;
  let end = 0;
  for (const batch of batchesOf(records)) {
    checkBatch(batch, context);
    batchCount++;
    end = batch.end;
  }
  if (context.origin === 'client' && batchCount > 1)
    throw invalidRecord(`${batchCount} batches where one is expected`);
  const parts: Buffer[] = [];
  let rewritten = false;
  for (const batch of batchesOf(records, 0, end)) {
    const changed = validateBatch(batch, append);
    if (changed !== undefined) rewritten = true;
    parts.push(changed ?? batch.bytes);
  }
  return append.result(rewritten ? Buffer.concat(parts) : records.subarray(0, end), rewritten);
}

/** Checks the header and the checksum of a batch. */
function checkBatch(batch: RecordBatch, { origin, config, leaderEpoch }: ValidationContext): void {
  if (origin === 'raftLeader' && batch.partitionLeaderEpoch !== leaderEpoch) {
    throw invalidRecord(
      `a batch of leader epoch ${batch.partitionLeaderEpoch} was appended in epoch ${leaderEpoch}`,
    );
  }
  const { baseOffset } = batch;
  if (origin === 'client' && baseOffset !== 0) {
    throw invalidRecord(`the base offset of a batch to append should be 0, but it is ${baseOffset}`);
  }
  checkSize(batch.sizeInBytes, config.maxMessageBytes);
  if (!batch.isValid()) {
    throw new KafkaError(
      Errors.CORRUPT_MESSAGE,
      `a record batch has the checksum ${batch.crc} where its bytes give ${batch.computeCrc()}`,
    );
  }
  const { count, lastOffsetDelta, attributes } = batch;
  if (lastOffsetDelta < 0) throw invalidRecord(`a batch has the last offset delta ${lastOffsetDelta}`);
  if (count <= 0) throw invalidRecord(`a batch declares ${count} records`);
  if (count !== lastOffsetDelta + 1) {
    throw invalidRecord(`a batch declares ${count} records for ${lastOffsetDelta + 1} offsets`);
  }
  if (!isCompressionType(attributes & 7))
    throw invalidRecord(`a batch has the unknown codec ${attributes & 7}`);
  const { isTransactional, isControlBatch, hasProducerId } = batch;
  if (origin === 'client') {
    if (isControlBatch) throw invalidRecord('clients may not write control records');
    if (hasProducerId && batch.baseSequence < 0) {
      throw invalidRecord(`a batch of producer ${batch.producerId} has the sequence ${batch.baseSequence}`);
    }
    if (hasProducerId && batch.producerEpoch < 0) {
      throw invalidRecord(`a batch of producer ${batch.producerId} has the epoch ${batch.producerEpoch}`);
    }
  }
  if (isTransactional && !hasProducerId) throw invalidRecord('a transactional batch has no producer id');
}

/**
 * Checks the records of a batch with a valid header, and assigns offsets to them. Returns a new batch if it had to be
 * rewritten, else `undefined`.
 */
function validateBatch(batch: RecordBatch, append: ValidatedAppend): Buffer | undefined {
  const { origin, topic, config, nowMs } = append.context;
  const { compressionType } = batch;
  if (origin === 'client' && isHeaderEnough(batch, topic, config, nowMs))
    return accept(batch, { maxTimestamp: batch.maxTimestamp, sequential: true }, append, compressionType);
  const target = targetCompression(config, compressionType, batch.isControlBatch);
  const mayBeScanned = batch.position === 0 && (batch.isCompressed || target !== compressionType);
  const scanned = mayBeScanned ? scannedBatch(batch.buffer) : undefined;
  if (scanned?.problem !== undefined) throw unreadableRecords(scanned.problem, scanned.isTooLarge === true);
  if (scanned?.scan !== undefined && scanned.plainBytes <= maxRecordBytes(batch, config)) {
    const look = lookAtScan(batch, scanned.scan, append);
    const keepsCodec = target === compressionType;
    if (look !== undefined && keepsCodec && !scanned.isUncommon) return accept(batch, look, append, target);
    // The topic's configuration may have changed since the worker compressed the records.
    const done = scanned.recompressed;
    if (
      look !== undefined &&
      done?.type === target &&
      (keepsCodec || done.level === targetLevel(config, target))
    )
      return accept(batch, look, append, target, done.records);
  }
  const maxBytes = Math.max(append.maxDecompressedBytes, scanned?.plainBytes ?? 0);
  try {
    if (compressionType === CompressionType.NONE && target === compressionType) {
      // The most frequent case needs no view of the records, which costs as much as checking a few of them.
      const look = lookAtRecords(batch, batch.cursor(), append);
      if (look.sequential) return accept(batch, look, append, target);
    }
    return withDecompressed(compressionType, batch.payload, maxBytes, (plainRecords, isCommon) =>
      validateRecords(batch, plainRecords, append, target, isCommon),
    );
  } catch (error) {
    throw recordsError(error);
  }
}

function maxRecordBytes(batch: RecordBatch, config: ValidatorConfig): number {
  return batch.isCompressed ? config.maxDecompressedMessageBytes : Number.POSITIVE_INFINITY;
}

/**
 * {@link validateBatch} with the decompressed records, which are valid only during this call. Records that were not
 * compressed in the common form are compressed again: a consumer that cannot read a batch never gets past it.
 */
function validateRecords(
  batch: RecordBatch,
  plainRecords: Buffer,
  append: ValidatedAppend,
  target: CompressionType,
  isCommon: boolean,
): Buffer | undefined {
  const { config } = append.context;
  const maxBytes = maxRecordBytes(batch, config);
  if (plainRecords.length > maxBytes) checkRecordSizes(new RecordCursor(plainRecords), maxBytes);
  const look = lookAtRecords(batch, new RecordCursor(plainRecords), append);
  if (!look.sequential) {
    const replacement = renumbered(batch, plainRecords, append, target);
    append.add(batch.count, storedMaxTimestamp(look, append));
    return replacement;
  }
  if (target === batch.compressionType && isCommon) return accept(batch, look, append, target);
  return accept(batch, look, append, target, compress(target, plainRecords, targetLevel(config, target)));
}

/**
 * Assigns offsets to a batch of valid records: in place, or in a new batch of `targetRecords`, which are the same
 * records compressed with `target`. Returns the new batch, if any.
 */
function accept(
  batch: RecordBatch,
  look: RecordsLook,
  append: ValidatedAppend,
  target: CompressionType,
  targetRecords?: Uint8Array,
): Buffer | undefined {
  const { count } = batch;
  const maxTimestamp = storedMaxTimestamp(look, append);
  let replacement: Buffer | undefined;
  if (targetRecords !== undefined) {
    replacement = recompressed(batch, targetRecords, append, target, maxTimestamp);
  } else {
    batch.setBaseOffset(append.nextOffset);
    batch.setPartitionLeaderEpoch(append.context.leaderEpoch);
    batch.setMaxTimestamp(append.topicTimestampType, maxTimestamp);
  }
  append.add(count, maxTimestamp);
  return replacement;
}

function storedMaxTimestamp(look: RecordsLook, { topicTimestampType, context }: ValidatedAppend): Timestamp {
  return topicTimestampType === TimestampType.LOG_APPEND_TIME ? context.nowMs : look.maxTimestamp;
}

/** Refuses records that are larger than `maxBytes`, not counting their length field. */
function checkRecordSizes(cursor: RecordCursor, maxBytes: number): void {
  while (!cursor.done) {
    cursor.next();
    let lengthEnd = cursor.start;
    while (cursor.buffer[lengthEnd]! >= 0x80) lengthEnd++;
    const size = cursor.position - (lengthEnd + 1);
    if (size > maxBytes) {
      throw invalidRecord(`a record has ${size} bytes, max.decompressed.message.bytes allows ${maxBytes}`);
    }
  }
}

interface RecordsLook {
  /** The highest timestamp; -1 if no record has one. */
  readonly maxTimestamp: Timestamp;
  /** Whether the offset deltas are 0, 1, 2, ... */
  readonly sequential: boolean;
}

function lookAtRecords(batch: RecordBatch, cursor: RecordCursor, append: ValidatedAppend): RecordsLook {
  const scan: RecordScan = { maxTimestampDelta: 0, minTimestampDelta: 0, nullKeys: false };
  const look = scanRecords(cursor, batch.count, scan) ? lookAtScan(batch, scan, append) : undefined;
  return look ?? walkRecords(batch, cursor, append);
}

/** The properties of the records if the scan shows that all are valid; `undefined` if some record may be invalid. */
function lookAtScan(batch: RecordBatch, scan: RecordScan, append: ValidatedAppend): RecordsLook | undefined {
  const { config, nowMs } = append.context;
  // A scan does not cover two rare cases: a producer that sets LogAppendTime, which only a broker may do, and
  // timestamps above 2^53, which can overflow 64 bits.
  const { baseTimestamp, timestampType } = batch;
  if (timestampType !== TimestampType.CREATE_TIME || typeof baseTimestamp !== 'number') return undefined;
  const latest = recordTimestamp(baseTimestamp, scan.maxTimestampDelta);
  const maxTimestamp = max64<Timestamp>(NO_TIMESTAMP, latest);
  const minTimestamp = recordTimestamp(baseTimestamp, scan.minTimestampDelta);
  const keysFit = !scan.nullKeys || !config.cleanupPolicy.has('compact');
  const timestampsFit =
    append.topicTimestampType === TimestampType.LOG_APPEND_TIME ||
    (diff64(nowMs, minTimestamp) <= config.messageTimestampBeforeMaxMs &&
      diff64(maxTimestamp, nowMs) <= config.messageTimestampAfterMaxMs);
  return keysFit && timestampsFit ? { maxTimestamp, sequential: true } : undefined;
}

/** Checks each record separately, and reports every invalid one. */
function walkRecords(batch: RecordBatch, cursor: RecordCursor, append: ValidatedAppend): RecordsLook {
  const { count, baseTimestamp } = batch;
  const errors = new RecordErrors(append.conditions, batch.timestampType);
  const logAppendTime =
    batch.timestampType === TimestampType.LOG_APPEND_TIME ? batch.maxTimestamp : undefined;
  let maxTimestamp: Timestamp = NO_TIMESTAMP;
  let sequential = true;
  for (let index = 0; index < count; index++) {
    if (cursor.done) throw new MalformedError(`a batch declares ${count} records and holds ${index}`);
    cursor.next();
    if (cursor.hasOddNull) throw invalidRecord(`record ${index} has a length below -1: use -1 for null`);
    const timestamp = logAppendTime ?? recordTimestamp(baseTimestamp, cursor.timestampDelta);
    errors.check(index, cursor.keyLength < 0, timestamp);
    if (timestamp > maxTimestamp) maxTimestamp = timestamp;
    if (cursor.offsetDelta !== index) sequential = false;
  }
  if (!cursor.done) throw new MalformedError(`a batch declares ${count} records and holds more`);
  errors.throwIfAny();
  return { maxTimestamp, sequential };
}
