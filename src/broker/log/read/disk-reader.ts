import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import { type Offset, sub64 } from '../../../common/base/int64.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import { isDiskError } from '../disk/log-directory-state.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import type { LogState } from '../state/log-state.ts';
import type { FetchIsolation } from '../state/read-limit.ts';
import { findCachedRun, RUN_BYTES_MIN, type Run } from '../segment/cached-run.ts';
import { damageIn, readSegment, SegmentRange, SHORTER_FILE } from './segment-range.ts';

const EMPTY = Buffer.alloc(0);
/** The number of positions that are remembered for readers that continue where a read ended. */
const HINTS_MAX = 8;
/** Extra bytes to read when the position comes from an index entry, because the wanted batch starts somewhat later. */
const INDEX_SLACK_BYTES = 8 * 1024;
/** The bytes that are checked for a consumer between two looks at the time of the turn. */
const CHECK_STEP_BYTES = 128 * 1024;

/** The position of a batch that starts exactly where an earlier read ended. */
export interface ReadHint {
  readonly segment: LogSegment;
  readonly position: number;
}

export interface ReadLimits {
  readonly startOffset: Offset;
  readonly maxBytes: number;
  readonly maxOffset: Offset;
  readonly minOneMessage: boolean;
  readonly isolation: FetchIsolation;
}

/** One call of {@link DiskReader.load}. */
interface DiskRead extends ReadLimits {
  /** The memory that the call has read into. It is released when the call ends. */
  readonly buffers: MemoryReference[];
}

/**
 * Loads the batches of one log from its segment files. Checks their framing, checksums, offsets and leader epochs, and
 * reports a bad batch to the log's {@link LogDamage}. A read ends in front of damage, and fails if it starts there.
 */
export class DiskReader {
  private readonly log: LogState;
  private readonly hints = new Map<Offset, ReadHint>();

  constructor(log: LogState) {
    this.log = log;
  }

  /** The position where an earlier read ended at `offset`; `undefined` if it is not known or no batch follows there. */
  hintFor(offset: Offset): ReadHint | undefined {
    const hint = this.hints.get(offset);
    return hint !== undefined && canHoldBatch(hint) ? hint : undefined;
  }

  /** Forgets all hints. To be called when the log was changed other than by an append. */
  forgetHints(): void {
    this.hints.clear();
  }

  /**
   * The whole batches from the one that holds `startOffset`, or follows it, up to `maxBytes` and to those that end at
   * `maxOffset` or above (not included). `firstPosition` is at or before that batch. Empty if the log has changed since
   * the read was planned: the reader then plans a new one. CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR; OFFSET_OUT_OF_RANGE
   * if the segment was deleted meanwhile.
   */
  async load(firstSegment: LogSegment, firstPosition: number, limits: ReadLimits): Promise<MemoryReference> {
    const read: DiskRead = { ...limits, buffers: [] };
    try {
      return new MemoryReference(await this.loadAcross(firstSegment, firstPosition, read));
    } finally {
      for (const memory of read.buffers) memory.release();
    }
  }

  /**
   * Decides which reads get `sendfile`. Returns the batches of {@link load} as a range of the file, if that is safe,
   * if their checksums were checked lately, and if {@link findCachedRun} finds them. To be called in the turn in which
   * the read was planned.
   */
  leaveInFile(
    segment: LogSegment,
    position: number,
    { startOffset, maxBytes, maxOffset, isolation }: ReadLimits,
  ): { readonly range: FileRange; readonly nextOffset: Offset } | undefined {
    const { environment, dir } = this.log;
    // Followers read beyond the high watermark. A truncation can cut there, and would then end their connection.
    if (isolation === 'logEnd') return undefined;
    const isHinted = this.isHinted(segment, position, startOffset);
    const end = Math.min(segment.writtenBytes, position + maxBytes + (isHinted ? 0 : INDEX_SLACK_BYTES));
    if (end - position < RUN_BYTES_MIN || environment.verifyChecksumsOnRead) return undefined;
    // A log with synchronous writes truncates its files at once, whatever a socket holds.
    if (environment.writer.mode === 'synchronous') return undefined;
    if (segment.deleted || dir.isOffline) return undefined;
    const nowMs = environment.runtime.clock.monotonicMs();
    // This byte is in nearly every run. Asking for it first spares the headers of a run that must be loaded anyway.
    if (!segment.recentChecks.covers(position + RUN_BYTES_MIN - 1, position + RUN_BYTES_MIN, nowMs))
      return undefined;
    const isSound = (batch: RecordBatch): boolean => !this.log.damage.doubtsEpochOf(batch, segment);
    const expected = isHinted ? startOffset : segment.baseOffset;
    let run: Run | undefined;
    try {
      run = findCachedRun(segment.log.open(), {
        position,
        end,
        expected,
        startOffset,
        maxBytes,
        maxOffset,
        isSound,
      });
    } catch (error) {
      // The read into memory reports why the file cannot be read.
      if (!isDiskError(error) && !(error instanceof KafkaError)) throw error;
    }
    if (run === undefined || !segment.recentChecks.covers(run.position, run.position + run.length, nowMs))
      return undefined;
    this.setHint(segment, run.position + run.length, run.nextOffset);
    return {
      range: new SegmentRange(this.log, segment, run.position, run.length),
      nextOffset: run.nextOffset,
    };
  }

  /** Whether `position` is known to be exact for `offset`. */
  private isHinted(segment: LogSegment, position: number, offset: Offset): boolean {
    const hint = this.hints.get(offset);
    return hint?.segment === segment && hint.position === position;
  }

  private async loadAcross(firstSegment: LogSegment, firstPosition: number, read: DiskRead): Promise<Buffer> {
    let segment = firstSegment;
    let position = firstPosition;
    for (;;) {
      const records = await this.loadFrom(segment, position, read);
      if (records !== undefined) return records;
      // After a compaction the next segment is not the one that followed when the read was planned.
      if (segment.replaced) return EMPTY;
      const next = this.log.segments.higher(segment.baseOffset);
      if (next === undefined) return EMPTY;
      segment = next;
      position = 0;
    }
  }

  /**
   * As {@link load}, from one segment. `undefined` if the segment has no batch at or behind `startOffset`; an empty
   * buffer if the segment was truncated or replaced since the read was planned.
   */
  private async loadFrom(
    segment: LogSegment,
    firstPosition: number,
    read: DiskRead,
  ): Promise<Buffer | undefined> {
    const { startOffset, maxBytes, maxOffset, minOneMessage } = read;
    const passed = segment.damage.findLast(
      each => each.endOffset <= startOffset && each.endPosition > firstPosition,
    );
    let position = passed?.endPosition ?? firstPosition;
    const isHinted = this.isHinted(segment, firstPosition, startOffset);
    // Without a hint the position comes from an index entry, and the batch starts up to one index interval later.
    let wanted = Math.max(maxBytes, minOneMessage ? 1 : 0) + (isHinted ? 0 : INDEX_SLACK_BYTES);
    const order = new OffsetOrder(passed?.endOffset ?? (isHinted ? startOffset : segment.baseOffset));
    let skipped: RecordBatch | undefined;
    for (;;) {
      const size = Math.min(wanted, soundEnd(segment, position, startOffset) - position);
      if (size <= 0) return undefined;
      if (segment.replaced) return EMPTY;
      const { truncations } = segment;
      const memory = memoryPool.take(size);
      read.buffers.push(memory);
      const bytes = await readSegment(this.log, segment, position, memory.bytes);
      if (segment.truncations !== truncations) return EMPTY;
      const nowMs = this.log.environment.runtime.clock.monotonicMs();
      // Readers up to the log end check checksums themselves. One that has refused a batch asks for it first next time.
      const checksAll =
        read.isolation !== 'logEnd' || !segment.recentChecks.covers(position, position + size, nowMs);
      let from: number | undefined;
      let at = 0;
      /** The last batch to return, and the lowest base offset that it may have. */
      let last: RecordBatch | undefined;
      let lowest = order.expected;
      /** The first batch that ends at `maxOffset` or above. */
      let beyond: RecordBatch | undefined;
      let stepEnd = read.isolation === 'logEnd' ? Number.POSITIVE_INFINITY : CHECK_STEP_BYTES;
      try {
        for (const batch of storedBatchesOf(bytes)) {
          at = batch.end;
          if (at > stepEnd) {
            stepEnd = at + CHECK_STEP_BYTES;
            const { answers } = this.log.environment.runtime.turns;
            if (answers.isOver) await answers.next();
            if (segment.truncations !== truncations) return EMPTY;
          }
          if (from === undefined && batch.lastOffset < startOffset) {
            this.check(batch, segment, position, order, false);
            skipped = batch;
            continue;
          }
          const isFirst = from === undefined;
          if (isFirst && batch.baseOffset > startOffset) this.checkPassed(skipped, segment);
          from ??= batch.position;
          if (batch.lastOffset >= maxOffset) {
            beyond = batch;
            break;
          }
          if (batch.end - from > maxBytes && !(isFirst && minOneMessage)) break;
          const { expected } = order;
          // A batch that has moved down is left to the check of the order.
          if (batch.baseOffset >= expected) this.checkEpoch(batch, segment, position);
          this.check(batch, segment, position, order, checksAll || isFirst);
          last = batch;
          lowest = expected;
        }
      } catch (error) {
        // Good batches before the damage are returned. The next read starts at the damage and reports it.
        if (last === undefined)
          return this.passDamagedEnd(error, segment, position + at, order.expected, skipped);
      }
      if (from !== undefined) {
        // If damage has moved the first batch beyond `maxOffset`, the reader would wait for it without end.
        if (last === undefined) this.checkPassed(beyond, segment);
        const final = last ?? beyond;
        if (final === undefined) return EMPTY;
        if (last === undefined) this.check(final, segment, position, order, false);
        const isMoved = order.followsGap && !order.confirms(await this.successorOf(segment, position, final));
        if (segment.truncations !== truncations) return EMPTY;
        if (last !== undefined && checksAll)
          segment.recentChecks.add(position + from, position + last.end, nowMs);
        if (!isMoved)
          return last ? this.finish(segment, position, bytes, from, last.end, order.expected) : EMPTY;
        if (final.position > from) return this.finish(segment, position, bytes, from, final.position, lowest);
        throw damageIn(this.log, segment, position + from, `offset ${final.baseOffset} is out of order`);
      }
      if (bytes.length < size) throw damageIn(this.log, segment, position, SHORTER_FILE);
      const more = this.sizeOfBatchAt(segment, bytes, at, position, order.expected);
      if (more === undefined) {
        this.checkPassed(skipped, segment);
        return undefined;
      }
      // A first batch that is too large would be read only to be left out.
      const isWanted = bytes.length - at >= HEADER_SIZE_UP_TO_MAGIC && order.expected === startOffset;
      if (isWanted && !minOneMessage && more > maxBytes) return EMPTY;
      // The buffer ends inside a batch that the read needs: read again from the start of that batch.
      position += at;
      // Only the buffer with the last skipped batch is still needed.
      if (at > 0) for (const earlier of read.buffers.splice(0, read.buffers.length - 1)) earlier.release();
      wanted = Math.max(wanted, more);
    }
  }

  /** Throws `error` or CORRUPT_MESSAGE, unless the unreadable bytes lie behind the last record of a closed segment. */
  private passDamagedEnd(
    error: unknown,
    segment: LogSegment,
    position: number,
    expected: Offset,
    skipped: RecordBatch | undefined,
  ): undefined {
    if (!(error instanceof MalformedError)) throw error;
    if (!this.isAtNextSegment(segment, expected)) throw damageIn(this.log, segment, position, error.message);
    this.logDamagedEnd(segment, position, expected);
    this.checkPassed(skipped, segment);
    return undefined;
  }

  /** The successor of `batch` for {@link OffsetOrder}. `position` is that of the batch's buffer in the segment. */
  private async successorOf(segment: LogSegment, position: number, batch: RecordBatch): Promise<Offset> {
    const damage = segment.damage.find(each => each.position === position + batch.end);
    if (damage !== undefined) return damage.firstOffset;
    let header = batch.buffer.subarray(batch.end);
    if (header.length < LOG_OVERHEAD && position + batch.end + LOG_OVERHEAD <= segment.writtenBytes)
      header = await readSegment(this.log, segment, position + batch.end, Buffer.alloc(LOG_OVERHEAD));
    return header.length < LOG_OVERHEAD
      ? this.log.segments.endOf(segment, this.log.logEndOffset)
      : new RecordBatch(header).baseOffset;
  }

  /**
   * The number of bytes to read for the batch that starts at `at` and continues past the end of `bytes`; `undefined` at
   * the end of the segment. A closed segment may end in a partial batch or in stray bytes. The read then continues with
   * the next segment, if no record is missing in between.
   */
  private sizeOfBatchAt(
    segment: LogSegment,
    bytes: Buffer,
    at: number,
    position: number,
    expected: Offset,
  ): number | undefined {
    const left = segment.writtenBytes - position - at;
    if (left <= 0) return undefined;
    if (left >= HEADER_SIZE_UP_TO_MAGIC) {
      if (bytes.length - at < HEADER_SIZE_UP_TO_MAGIC) return INDEX_SLACK_BYTES;
      const size = bytes.readInt32BE(at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
      if (size <= left) return size;
    }
    if (!this.isAtNextSegment(segment, expected))
      throw damageIn(this.log, segment, position + at, 'a batch goes on past the end');
    this.logDamagedEnd(segment, position + at, expected);
    return undefined;
  }

  /** Whether the segment after `segment` starts at or below `offset`, so that no record is missing in between. */
  private isAtNextSegment(segment: LogSegment, offset: Offset): boolean {
    const next = this.log.segments.higher(segment.baseOffset);
    return next !== undefined && offset >= next.baseOffset;
  }

  private logDamagedEnd(segment: LogSegment, position: number, nextOffset: Offset): void {
    this.log.damage.suspect(segment, position, 'read');
    this.log.environment.logger.error(
      'a segment ends with an incomplete batch: the read continues in the next segment',
      {
        path: segment.log.path,
        position,
        bytes: segment.writtenBytes - position,
        nextOffset,
        nextSegment: this.log.segments.higher(segment.baseOffset)?.baseOffset,
      },
    );
  }

  /** The bytes of the batches in [`from`, `to`), after setting a hint for the read that continues at `nextOffset`. */
  private finish(
    segment: LogSegment,
    position: number,
    bytes: Buffer,
    from: number,
    to: number,
    nextOffset: Offset,
  ): Buffer {
    this.setHint(segment, position + to, nextOffset);
    return bytes.subarray(from, to);
  }

  private setHint(segment: LogSegment, position: number, offset: Offset): void {
    if (segment.deleted || position >= segment.writtenBytes) return;
    const { hints } = this;
    hints.delete(offset);
    hints.set(offset, { segment, position });
    if (hints.size > HINTS_MAX) hints.delete(hints.keys().next().value!);
  }

  /** `position` is that of the batch's buffer in the segment. Without `isWhole` only the offsets are checked. */
  private check(
    batch: RecordBatch,
    segment: LogSegment,
    position: number,
    order: OffsetOrder,
    isWhole: boolean,
  ): void {
    const at = position + batch.position;
    if ((isWhole || this.log.environment.verifyChecksumsOnRead) && !batch.isValid())
      throw this.wrongChecksum(batch, segment, at);
    if (!order.admit(batch))
      throw damageIn(this.log, segment, at, `offset ${batch.baseOffset} is out of order`);
  }

  /** Throws an error that clients retry, because only the check of the segment can tell whether `batch` is at fault. */
  private checkEpoch(batch: RecordBatch, segment: LogSegment, position: number): void {
    const { damage } = this.log;
    if (!damage.doubtsEpochOf(batch, segment)) return;
    damage.suspect(segment, position + batch.position, 'read');
    throw new KafkaError(
      Errors.KAFKA_STORAGE_ERROR,
      `the leader epoch at offset ${batch.baseOffset} is in doubt`,
    );
  }

  /**
   * Throws CORRUPT_MESSAGE if `batch` has a wrong checksum. Called for a batch that is left out because of its last
   * offset, when no batch with the start offset is returned. If damage has lowered that offset, a consumer would skip
   * records without noticing. If damage has raised it, the consumer would wait without end.
   */
  private checkPassed(batch: RecordBatch | undefined, segment: LogSegment): void {
    if (batch === undefined || batch.isValid()) return;
    throw this.wrongChecksum(batch, segment, batch.position);
  }

  private wrongChecksum({ baseOffset }: RecordBatch, segment: LogSegment, position: number): KafkaError {
    return damageIn(this.log, segment, position, `the batch at offset ${baseOffset} has a wrong checksum`);
  }
}

/** The position up to which a read of `offset` from `position` on meets no known damage. Throws CORRUPT_MESSAGE. */
function soundEnd(segment: LogSegment, position: number, offset: Offset): number {
  const damage = segment.damage.find(({ endOffset }) => endOffset > offset);
  if (damage === undefined) return segment.writtenBytes;
  if (damage.firstOffset > offset && damage.position > position) return damage.position;
  const offsets = `${damage.firstOffset} to ${sub64(damage.endOffset, 1)}`;
  throw new KafkaError(Errors.CORRUPT_MESSAGE, `the offsets ${offsets} are corrupt on this disk`);
}

/** Whether the segment still exists and has room for a batch between the position and its end. */
function canHoldBatch({ segment, position }: ReadHint): boolean {
  return !segment.deleted && segment.writtenBytes - position >= RECORD_BATCH_OVERHEAD;
}
