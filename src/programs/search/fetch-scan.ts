import { createHash } from 'node:crypto';
import { MalformedError } from '../../common/base/bytes/byte-reader.ts';
import { add64, diff64, max64, min64, type Offset, sub64, type Timestamp } from '../../common/base/int64.ts';
import {
  BatchFilter,
  type FetchedPartition,
  type ReadRecord,
} from '../../common/client/consumer/fetched-records.ts';
import { SchemaPending } from '../decoding/schema-lookup.ts';
import { RegistryAway } from '../decoding/schema-reader.ts';
import { LegacyMessage, legacyRecords } from '../../common/record/message-set.ts';
import {
  incrementSequence,
  NO_SEQUENCE,
  recordTimestamp,
  TimestampType,
} from '../../common/record/record.ts';
import {
  HEADER_SIZE_UP_TO_MAGIC,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../common/record/record-batch-builder.ts';
import { RecordCursor } from '../../common/record/record-cursor.ts';
import type { LoopShare } from '../../common/runtime/turn-budget.ts';
import { UnreadableBatchError } from '../../common/record/unreadable-batch.ts';
import type { RecordMatcher, Verdict } from './record-matcher.ts';
import type { SearchQuery } from './search-query.ts';
import { memoryOf, type Tally } from './tally.ts';
import type { CandidateFinder } from './text-finder.ts';

/** A batch that holds more is reported as not read. */
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
/** A record with more headers is reported as not read: a header of two bytes becomes an object of over a hundred. */
const HEADERS_MAX = 100_000;
const KEY_ID_BYTES_MAX = 32;
const KEY_MEMORY_BYTES = 100;

/** The parts of a search that all its scans share. */
export interface ScanContext {
  readonly query: SearchQuery;
  readonly matcher: RecordMatcher;
  readonly turns: LoopShare;
  readonly signal: AbortSignal | undefined;
}

export interface ScanRequest {
  /** Inclusive. */
  readonly from: Offset;
  /** Exclusive. */
  readonly to: Offset;
  readonly tally: Tally;
  /** The scan ends early when the tally has so many hits, or takes so much memory. */
  readonly hitsMax: number;
  readonly bytesMax: number;
  /** For `latestPerKey`: the keys of newer records, by {@link keyId}. */
  readonly newerKeys: ReadonlySet<string> | undefined;
}

/** A short string that stands for a key. */
export function keyId(bytes: Buffer, start = 0, end = bytes.length): string {
  if (end - start < KEY_ID_BYTES_MAX) return bytes.toString('latin1', start, end);
  return createHash('sha256').update(bytes.subarray(start, end)).digest('binary');
}

/** The state of the walk through one batch, which pauses between turns and for schemas. */
interface BatchWalk {
  readonly batch: RecordBatch;
  readonly cursor: RecordCursor;
  readonly findText: CandidateFinder | undefined;
  /** The next position at which the text may start. */
  candidate: number;
  recordsLeft: number;
}

/** Checks the records of one partition in one Fetch response. */
export class FetchScan {
  /** The first offset that was not checked. */
  next: Offset;
  /** The scan has ended at a limit of its request. */
  isFull = false;
  /** Why the partition cannot be read beyond {@link next}. */
  obstacle: string | undefined;
  /** The size of the whole batches that were looked at, their offsets, and the size of the largest. */
  batchBytes = 0;
  batchOffsets = 0;
  largestBatchBytes = 0;
  private readonly context: ScanContext;
  private readonly fetched: FetchedPartition;
  private readonly request: ScanRequest;

  constructor(context: ScanContext, fetched: FetchedPartition, request: ScanRequest) {
    this.context = context;
    this.fetched = fetched;
    this.request = request;
    this.next = request.from;
  }

  private get isOver(): boolean {
    const isStopped = this.isFull || this.obstacle !== undefined || this.context.signal?.aborted === true;
    return isStopped || this.next >= this.request.to;
  }

  async run(): Promise<void> {
    const { bytes, abortedTransactions } = this.fetched;
    const { turns } = this.context;
    const filter = new BatchFilter(abortedTransactions);
    for (let position = 0; !this.isOver && bytes.length - position >= HEADER_SIZE_UP_TO_MAGIC;) {
      const entry = this.entryAt(position);
      if (entry === undefined) return;
      position = entry.end;
      const isBatch = entry instanceof RecordBatch;
      const end = min64(add64(isBatch ? entry.lastOffset : entry.offset, 1), this.request.to);
      const start = isBatch ? entry.baseOffset : this.next;
      this.batchBytes += entry.sizeInBytes;
      this.batchOffsets += isBatch ? entry.lastOffsetDelta + 1 : diff64(end, start);
      this.largestBatchBytes = Math.max(this.largestBatchBytes, entry.sizeInBytes);
      this.next = max64(this.next, min64(start, this.request.to));
      try {
        if (!entry.isValid()) throw new MalformedError('its checksum is wrong');
        const batch = isBatch ? entry : batchOf(entry);
        const walk = filter.skips(batch) || this.next >= end ? undefined : this.walkOf(batch);
        while (walk !== undefined && !this.isOver) {
          const pause = this.walk(walk);
          if (pause === undefined) break;
          await pause;
        }
        if (!this.isOver) this.next = max64(this.next, end);
      } catch (error) {
        if (!(error instanceof MalformedError)) throw error;
        const reason = error instanceof UnreadableBatchError ? error.batch.reason : error.message;
        this.skipTo(end, `a batch cannot be read: ${reason}`);
      }
      if (turns.isOver) await turns.next();
    }
  }

  /** `undefined` for the cut batch at the end of a response, and if the bytes are no batch. */
  private entryAt(position: number): RecordBatch | LegacyMessage | undefined {
    const { bytes } = this.fetched;
    try {
      const isBatch = bytes[position + MAGIC_POSITION] === MAGIC_V2;
      return isBatch ? RecordBatch.at(bytes, position) : LegacyMessage.at(bytes, position);
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.obstacle = `the log is corrupt: ${error.message}`;
      return undefined;
    }
  }

  private skipTo(end: Offset, reason: string): void {
    if (end <= this.next) return;
    const range = {
      partition: this.fetched.partition,
      fromOffset: this.next,
      toOffset: sub64(end, 1),
      reason,
    };
    this.request.tally.problems.unread.push(range);
    this.next = end;
  }

  private walkOf(batch: RecordBatch): BatchWalk {
    const data = batch.isCompressed ? batch.cursor(DECOMPRESSED_BYTES_MAX).buffer : batch.payload;
    const findText = this.context.matcher.text?.candidatesIn(data);
    return { batch, cursor: new RecordCursor(data), findText, candidate: -1, recordsLeft: batch.count };
  }

  /** Checks records until the batch or the scan ends. Returns a promise if it must be called again after that. */
  private walk(walk: BatchWalk): Promise<void> | undefined {
    const { batch, cursor, findText } = walk;
    const { matcher, turns, query } = this.context;
    const { to, tally, newerKeys } = this.request;
    const { baseOffset, baseTimestamp } = batch;
    const { fromTimeMs = Number.NEGATIVE_INFINITY, toTimeMs = Number.POSITIVE_INFINITY } = query;
    const appendTime = batch.timestampType === TimestampType.LOG_APPEND_TIME ? batch.maxTimestamp : undefined;
    for (let walked = 1; walk.recordsLeft > 0; walk.recordsLeft--, walked++) {
      // Reading the clock takes longer than passing over a record.
      if (walked % 1024 === 0 && turns.isOver) return turns.next();
      cursor.next();
      const offset = add64(baseOffset, cursor.offsetDelta);
      if (offset < this.next) continue;
      if (offset >= to) return undefined;
      this.next = offset;
      const timestamp = appendTime ?? recordTimestamp(baseTimestamp, cursor.timestampDelta);
      tally.lastMs = Number(timestamp);
      tally.firstMs ??= tally.lastMs;
      if (timestamp < fromTimeMs || timestamp >= toTimeMs) continue;
      if (cursor.headerCount > HEADERS_MAX) {
        this.skipTo(add64(offset, 1), `the record has more than ${HEADERS_MAX} headers`);
        continue;
      }
      if (!matcher.mayHaveKey(cursor)) continue;
      if (newerKeys !== undefined && !this.isLiveKey(cursor, offset, newerKeys)) {
        if (this.isFull) return undefined;
        continue;
      }
      if (findText !== undefined) {
        if (walk.candidate < cursor.start) {
          const found = findText(cursor.start);
          walk.candidate = found < 0 ? cursor.end : found;
        }
        if (walk.candidate >= cursor.position && !matcher.mayHaveEncodedText(cursor)) continue;
      }
      const pause = this.check(batch, cursor, offset, timestamp);
      if (pause !== undefined) {
        cursor.position = cursor.start;
        return pause;
      }
      if (this.isFull || this.obstacle !== undefined) return undefined;
      this.next = add64(offset, 1);
      if (turns.isOver) {
        walk.recordsLeft--;
        return turns.next();
      }
    }
    if (!cursor.done) throw new MalformedError('it holds more records than it declares');
    return undefined;
  }

  /** Notes the key. Returns whether the record has a value, and may be the newest of its key. */
  private isLiveKey(cursor: RecordCursor, offset: Offset, newerKeys: ReadonlySet<string>): boolean {
    if (cursor.keyLength < 0) return false;
    const id = keyId(cursor.buffer, cursor.keyStart, cursor.keyStart + cursor.keyLength);
    if (newerKeys.has(id)) return false;
    const { tally, bytesMax } = this.request;
    if (!tally.keys.has(id)) {
      this.isFull = tally.bytes >= bytesMax;
      if (this.isFull) return false;
      tally.bytes += KEY_MEMORY_BYTES;
    }
    tally.keys.set(id, offset);
    return cursor.valueLength >= 0;
  }

  /** Returns a promise if the record needs a schema, and must be checked again after that. */
  private check(
    batch: RecordBatch,
    cursor: RecordCursor,
    offset: Offset,
    timestamp: Timestamp,
  ): Promise<void> | undefined {
    const { partition } = this.fetched;
    const { tally, hitsMax, bytesMax } = this.request;
    let verdict: Verdict;
    try {
      verdict = this.context.matcher.check(cursor, partition, offset, timestamp);
    } catch (error) {
      if (error instanceof SchemaPending) return error.loaded;
      if (!(error instanceof RegistryAway)) throw error;
      this.obstacle = error.message;
      return undefined;
    }
    if (verdict === true) {
      this.isFull = tally.hits.length > 0 && (tally.hits.length >= hitsMax || tally.bytes >= bytesMax);
      if (this.isFull) return undefined;
      const record = this.copyOf(batch, cursor, offset, timestamp);
      tally.hits.push(record);
      tally.bytes += memoryOf(record);
    } else if (verdict !== false) {
      const problems = tally.problems[verdict.kind];
      problems.count++;
      problems.first ??= { partition, offset, reason: verdict.reason };
    }
    return undefined;
  }

  /** A hit has its own bytes, because the memory of the response is reused. */
  private copyOf(batch: RecordBatch, cursor: RecordCursor, offset: Offset, timestamp: Timestamp): ReadRecord {
    const own = new RecordCursor(Buffer.from(cursor.buffer.subarray(cursor.start, cursor.position)));
    own.next();
    const { baseSequence } = batch;
    return {
      topic: this.fetched.topic,
      partition: this.fetched.partition,
      offset,
      timestamp,
      timestampType: timestamp < 0 ? undefined : batch.timestampType,
      key: own.key(),
      value: own.value(),
      headers: own.headers(),
      sequence: baseSequence === NO_SEQUENCE ? NO_SEQUENCE : incrementSequence(baseSequence, own.offsetDelta),
    };
  }
}

/** The records of a message of the formats v0 and v1, as a batch. */
function batchOf(message: LegacyMessage): RecordBatch {
  const { timestampType, timestamp: logAppendTime } = message;
  let builder: RecordBatchBuilder | undefined;
  try {
    for (const record of legacyRecords(message, DECOMPRESSED_BYTES_MAX)) {
      builder ??= new RecordBatchBuilder({ baseOffset: record.offset, timestampType, logAppendTime });
      builder.append(record, record.offset);
    }
  } catch (error) {
    throw error instanceof RangeError ? new MalformedError('its offsets do not ascend') : error;
  }
  return new RecordBatch(builder!.build());
}
