import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { type LeaderEpoch, max64, type Offset, readInt64 } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { firstOffsetOf, isLegacyMagic, storedBatchAt } from '../../../common/record/stored-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import { type DamagedRange, type DamageKind, isFramed } from '../segment/damaged-range.ts';
import type { LogSegment, ScanPlace } from '../segment/log-segment.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { FileWindow } from './file-window.ts';
import { noteSteps, type TransactionStep } from './transaction-steps.ts';

/** The smallest message of the format v0. */
const LEGACY_BYTES_MIN = 26;
/** A larger batch is read only if a header follows it, because a damaged length can claim the whole segment. */
const LARGE_BATCH_BYTES = 16 * 1024 * 1024;
const BLOCK_BYTES = 4096;
/** A power failure can leave gigabytes of these. */
const ZEROS = Buffer.alloc(BLOCK_BYTES + HEADER_SIZE_UP_TO_MAGIC);
/** Unreadable blocks are tried one by one up to this number. Then the steps grow, because each try can take seconds. */
const SINGLE_BLOCKS_MAX = 16;

/** A .log, or the part of it that was written when the check began. */
export interface CheckedLog {
  readonly file: DiskFile;
  readonly end: number;
  /** The offset that follows the bytes up to `end`. */
  readonly endOffset: Offset;
  /** The leader epoch that the log has recorded for an offset; `undefined` if it is not known. */
  epochAt(offset: Offset): LeaderEpoch | undefined;
  /** No other copy exists, so a valid batch is served whatever its leader epoch is. */
  readonly isOnlyCopy?: boolean;
}

/** The start of a segment, or the end of a sound batch. */
export interface CheckPlace extends ScanPlace {
  /** The leader epoch of the batch before, if it contradicts the recorded ones. */
  readonly oddEpoch?: LeaderEpoch | undefined;
}

export interface Judgement {
  readonly ranges: readonly DamagedRange[];
  readonly next: CheckPlace;
  /** Several batches in a row contradict the recorded leader epochs. So those are wrong, and not the batches. */
  readonly hasOddEpochs: boolean;
  /** What the sound batches mean for transactions. */
  readonly steps: readonly TransactionStep[];
}

interface Fault {
  readonly kind: DamageKind;
  readonly evidence: string;
}

/**
 * Checks the batches from `from` on, up to the first sound one that ends at `until` or later. A batch is sound if its
 * length, magic and checksum are right, its base offset fits between its neighbours ({@link OffsetOrder}), and its
 * leader epoch is the recorded one. Throws every `DiskError` but EIO.
 */
export function* judgeSteps(log: CheckedLog, from: CheckPlace, until: number): ReadSteps<Judgement> {
  const window = new FileWindow(log.file);
  try {
    return yield* new Judge(log, window, Math.min(until, log.end)).run(from);
  } finally {
    window.release();
  }
}

/** As {@link judgeSteps}, without leader epochs: for the range that begins at `place`, or else the whole segment. */
export function* judgeSegment(
  segment: LogSegment,
  endOffset: Offset,
  place?: ScanPlace,
): ReadSteps<Judgement> {
  const log = { file: segment.log.pin(), end: segment.writtenBytes, endOffset, epochAt: () => undefined };
  try {
    const until = place === undefined ? log.end : place.position + 1;
    return yield* judgeSteps(log, place ?? { position: 0, offset: segment.baseOffset }, until);
  } finally {
    segment.log.unpin();
  }
}

/** Whether a batch has another leader epoch than the log has recorded for all of its offsets. */
export function hasOddEpoch(batch: RecordBatch, log: Pick<CheckedLog, 'epochAt'>): boolean {
  const epoch = batch.partitionLeaderEpoch;
  const recorded = log.epochAt(batch.baseOffset);
  // Batches of old formats, also converted ones, have the epoch -1.
  if (recorded === undefined || epoch === recorded || epoch === -1) return false;
  // The last offset of an unchecked header can be beyond 64 bits.
  return typeof batch.baseOffset === 'bigint' || epoch !== log.epochAt(batch.lastOffset);
}

class Judge {
  private readonly log: CheckedLog;
  private readonly window: FileWindow;
  private readonly until: number;

  constructor(log: CheckedLog, window: FileWindow, until: number) {
    this.log = log;
    this.window = window;
    this.until = until;
  }

  *run(from: CheckPlace): ReadSteps<Judgement> {
    const { log } = this;
    const ranges: DamagedRange[] = [];
    const steps: TransactionStep[] = [];
    let { position, offset, oddEpoch } = from;
    let order = new OffsetOrder(offset, log.endOffset);
    let hasOddEpochs = false;
    let open: (Fault & { position: number }) | undefined;
    const note = (fault: Fault): void => {
      open ??= { ...fault, position };
      if (isFramed(open.kind) && !isFramed(fault.kind)) open = { ...open, kind: fault.kind };
    };
    const close = (endOffset: Offset): void => {
      ranges.push({
        ...open!,
        endPosition: position,
        firstOffset: offset,
        endOffset: max64(offset, endOffset),
      });
      open = undefined;
    };
    while (position < (open === undefined ? this.until : log.end)) {
      const batch = yield* this.batchAt(position);
      if (!(batch instanceof RecordBatch)) {
        const [fault, next] = yield* this.passFault(batch, position, offset);
        note(fault);
        position = next;
        order = new OffsetOrder(offset, log.endOffset);
        continue;
      }
      const { baseOffset, sizeInBytes, partitionLeaderEpoch: epoch } = batch;
      const next = headerBehind(batch);
      const successor = position + sizeInBytes === log.end ? log.endOffset : next?.baseOffset;
      const isInOrder = order.accept(batch, successor);
      const isOdd = isInOrder && hasOddEpoch(batch, log);
      const isNextOdd = isOdd && next?.magic === MAGIC_V2 && hasOddEpoch(next, log);
      const isAlone = isOdd && oddEpoch === undefined && !isNextOdd;
      if (!isInOrder) {
        note({ kind: 'offset', evidence: `the base offset ${baseOffset} contradicts the batches around it` });
      } else if (isAlone && log.isOnlyCopy !== true) {
        const epochs = `${epoch}, not ${log.epochAt(baseOffset)}`;
        note({ kind: 'epoch', evidence: `the batch at offset ${baseOffset} has the leader epoch ${epochs}` });
      } else {
        if (open !== undefined) close(firstOffsetOf(batch));
        noteSteps(steps, batch, offset);
        offset = order.expected;
        hasOddEpochs ||= isOdd;
      }
      oddEpoch = isOdd ? epoch : undefined;
      position += sizeInBytes;
    }
    if (open !== undefined) close(log.endOffset);
    return { ranges, next: { position, offset, oddEpoch }, hasOddEpochs, steps };
  }

  private bytes(position: number, length: number): ReadSteps<Buffer | undefined> {
    const { end } = this.log;
    const aheadTo = position < this.until ? this.until : end;
    return this.window.bytes(position, Math.min(length, end - position), aheadTo);
  }

  /** The batch at `position` if its framing and checksum are right. Its buffer also has the next header, if readable. */
  private *batchAt(position: number): ReadSteps<RecordBatch | Fault> {
    const left = this.log.end - position;
    const unreadable: Fault = { kind: 'unreadable', evidence: 'the disk returns EIO for these bytes' };
    const missing: Fault = { kind: 'missing', evidence: 'the file is shorter than it was' };
    const header = yield* this.bytes(position, HEADER_SIZE_UP_TO_MAGIC);
    if (header === undefined) return unreadable;
    if (header.length < Math.min(left, HEADER_SIZE_UP_TO_MAGIC)) return missing;
    const size = sizeAt(header, 0, left);
    const unframed: Fault = { kind: 'framing', evidence: 'the length or the magic of a batch is wrong' };
    if (size === undefined) return unframed;
    if (size > LARGE_BATCH_BYTES && !(yield* this.mayBeginBatch(position + size))) return unframed;
    const bytes =
      (yield* this.bytes(position, size + RECORD_BATCH_OVERHEAD)) ?? (yield* this.bytes(position, size));
    if (bytes === undefined) return unreadable;
    if (bytes.length < size) return missing;
    try {
      const batch = storedBatchAt(bytes, 0)!;
      if (batch.isValid()) return batch;
      return { kind: 'checksum', evidence: `the batch at offset ${batch.baseOffset} has a wrong checksum` };
    } catch (error) {
      if (error instanceof MalformedError) return unframed;
      throw error;
    }
  }

  /** Whether `position` is the end, or has the length and magic of a batch. */
  private *mayBeginBatch(position: number): ReadSteps<boolean> {
    const left = this.log.end - position;
    if (left === 0) return true;
    const header = yield* this.bytes(position, HEADER_SIZE_UP_TO_MAGIC);
    return header === undefined || sizeAt(header, 0, left) !== undefined;
  }

  /** Returns the position of the next batch with a right checksum, or the end, and the fault as it looks from there. */
  private *passFault(fault: Fault, position: number, lowest: Offset): ReadSteps<[Fault, number]> {
    const { end } = this.log;
    if (fault.kind === 'missing') return [fault, end];
    const header = yield* this.bytes(position, LOG_OVERHEAD);
    const length = header?.length === LOG_OVERHEAD ? header.readInt32BE(BATCH_LENGTH_POSITION) : 0;
    const declared = position + LOG_OVERHEAD + length;
    // Trust the length first: a search could find a batch that a producer has put into a record.
    if (length > 0 && (declared === end || (declared < end && (yield* this.isBatchFrom(declared, lowest)))))
      return [fault, declared];
    const next = yield* this.search(position + 1, lowest);
    return [isFramed(fault.kind) ? { ...fault, kind: 'framing' } : fault, next];
  }

  private *isBatchFrom(position: number, lowest: Offset): ReadSteps<boolean> {
    const batch = yield* this.batchAt(position);
    return (
      batch instanceof RecordBatch && batch.baseOffset >= lowest && batch.baseOffset < this.log.endOffset
    );
  }

  /** The first position from `from` on with a valid batch whose offsets fit, or else the end. */
  private *search(from: number, lowest: Offset): ReadSteps<number> {
    const { end, endOffset } = this.log;
    let failures = 0;
    for (let position = from; end - position >= LEGACY_BYTES_MIN; ) {
      const inBlock = BLOCK_BYTES - (position % BLOCK_BYTES);
      const bytes =
        (yield* this.bytes(position, inBlock + HEADER_SIZE_UP_TO_MAGIC)) ??
        (yield* this.bytes(position, inBlock));
      if (bytes === undefined) {
        position += inBlock + BLOCK_BYTES * (2 ** Math.max(0, ++failures - SINGLE_BLOCKS_MAX) - 1);
        continue;
      }
      if (bytes.length === 0) break;
      failures = 0;
      let at = bytes.equals(ZEROS.subarray(0, bytes.length)) ? inBlock : 0;
      for (; at < inBlock; at++) {
        if (sizeAt(bytes, at, end - position - at) === undefined) continue;
        const baseOffset = readInt64(bytes, at);
        if (baseOffset >= lowest && baseOffset < endOffset) break;
      }
      position += at;
      if (at === inBlock) continue;
      const size = sizeAt(bytes, at, end - position)!;
      // A batch in a record is followed by the rest of that record, and not by a header.
      if ((yield* this.mayBeginBatch(position + size)) && (yield* this.isBatchFrom(position, lowest)))
        return position;
      // The next read gives the event loop a turn, however many false headers these bytes have.
      this.window.release();
      position++;
    }
    return end;
  }
}

/** The size of the batch at `at`, if its magic is known and its length fits into `left` bytes. */
function sizeAt(bytes: Buffer, at: number, left: number): number | undefined {
  const magic = bytes[at + MAGIC_POSITION];
  if (magic !== MAGIC_V2 && !isLegacyMagic(magic)) return undefined;
  const size = bytes.readInt32BE(at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
  return size >= (magic === MAGIC_V2 ? RECORD_BATCH_OVERHEAD : LEGACY_BYTES_MIN) && size <= left
    ? size
    : undefined;
}

/** The unchecked header behind `batch` in its buffer. Only its base offset and magic are valid for an old format. */
function headerBehind({ buffer, end }: RecordBatch): RecordBatch | undefined {
  const isV2 = buffer[end + MAGIC_POSITION] === MAGIC_V2;
  const needed = isV2 ? RECORD_BATCH_OVERHEAD : HEADER_SIZE_UP_TO_MAGIC;
  return buffer.length - end >= needed ? new RecordBatch(buffer, end) : undefined;
}
