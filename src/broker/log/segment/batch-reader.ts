import { add64, INT64_MAX, max64, type Offset, readInt64 } from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';
import { firstOffsetOf } from '../../../common/record/stored-batch.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import {
  framedBatch,
  LEGACY_BYTES_MIN,
  loadedBatch,
  mayBeginBatch,
  sizeAt,
  successorOf,
} from './batch-scanner.ts';
import { type CorruptRange, type Fault, isFramed } from './corrupt-range.ts';
import { FileWindow, type WindowOptions } from './file-window.ts';
import type { ReadSteps } from './read-steps.ts';

/** A larger batch is read only if a header follows it, because a corrupt length can claim the whole segment. */
const LARGE_BATCH_BYTES = 16 * 1024 * 1024;
/** The part of a file that a disk reads, or fails to read, as a whole. */
export const BLOCK_BYTES = 4096;
/** A power failure can leave gigabytes of these. */
const ZEROS = Buffer.alloc(BLOCK_BYTES + HEADER_SIZE_UP_TO_MAGIC);
/** Unreadable blocks are tried one by one up to this number. Then the steps grow, because each try can take seconds. */
const SINGLE_BLOCKS_MAX = 16;

/** A border between batches. `offset` is the lowest base offset that the batch at `position` may have. */
export interface ScanPlace {
  readonly position: number;
  readonly offset: Offset;
}

/** One read of a .log. It ends at `to`, or behind the first verified batch that reaches `until`. */
export interface BatchRead extends WindowOptions {
  readonly from: ScanPlace;
  /** The offset that follows the bytes up to `to`, if it is known. */
  readonly endOffset?: Offset | undefined;
  /** An offset that no batch may reach. Default: `endOffset`. */
  readonly limit?: Offset;
  /** Without `endOffset`: whether the last batch cannot follow a gap. It would end at `lowestEnd` without one. */
  refutesGap?(batch: RecordBatch, lowestEnd: Offset): boolean;
  /** A further check of each batch that has passed all others. */
  faultOf?(batch: RecordBatch, position: number): Fault | undefined;
  /** Gets each verified batch, valid during the call, and the offset after the one before. Returns whether to go on. */
  take?(batch: RecordBatch, position: number, expected: Offset): boolean;
  /** Gets each corrupt range, and returns whether to go on. Default: the read stops without looking for its end. */
  passes?(range: CorruptRange): boolean;
}

/** The end of a read, or the start of the batch or range at which it has stopped. */
export interface ReadEnd extends ScanPlace {
  readonly fault?: Fault | undefined;
  /** If the read has stopped at a batch with a right checksum: its end, with the lowest possible offset. */
  readonly refused?: Pick<CorruptRange, 'endPosition' | 'endOffset'>;
}

/**
 * Divides a .log into verified batches and corrupt ranges. A batch is verified if its length, magic and checksum are
 * right, and its base offset fits between its neighbours ({@link OffsetOrder}). Throws `DiskError`.
 */
export function* readBatches(file: DiskFile, read: BatchRead): ReadSteps<ReadEnd> {
  const window = new FileWindow(file, read);
  try {
    return yield* new BatchReader(window, read).run();
  } finally {
    window.release();
  }
}

function checksummed(batch: RecordBatch | Fault): RecordBatch | Fault {
  if (!(batch instanceof RecordBatch) || batch.isValid()) return batch;
  return { kind: 'checksum', evidence: `the batch at offset ${batch.baseOffset} has a wrong checksum` };
}

function lowestEndOf(batch: RecordBatch, expected: Offset): Offset {
  return add64(expected, Math.max(0, batch.lastOffsetDelta) + 1);
}

class BatchReader {
  private readonly window: FileWindow;
  private readonly read: BatchRead;
  private readonly endOffset: Offset;
  /** The start of the corrupt range whose end is not known yet. */
  private open: (Fault & { readonly position: number }) | undefined;

  constructor(window: FileWindow, read: BatchRead) {
    this.window = window;
    this.read = read;
    this.endOffset = read.endOffset ?? INT64_MAX;
  }

  *run(): ReadSteps<ReadEnd> {
    const { window, read } = this;
    const { to, until = to, limit = read.endOffset } = read;
    const stopsAtFault = read.passes === undefined;
    // Recovery must get a large batch in front of a torn one.
    const trustedBytes = stopsAtFault ? Infinity : LARGE_BATCH_BYTES;
    let { position, offset } = read.from;
    let order = new OffsetOrder(offset, limit);
    while (position < to && (position < until || this.open !== undefined)) {
      const batch = checksummed(
        loadedBatch(window, position) ?? (yield* framedBatch(window, position, trustedBytes)),
      );
      if (!(batch instanceof RecordBatch)) {
        if (stopsAtFault) return { position, offset, fault: batch };
        const [fault, next] = yield* this.passFault(batch, position, offset);
        this.note(fault, position);
        position = next;
        order = new OffsetOrder(offset, limit);
        continue;
      }
      const endPosition = position + batch.sizeInBytes;
      const fault = this.faultOf(batch, position, order);
      const stop = fault === undefined && this.open && this.close(position, offset, firstOffsetOf(batch));
      if (stop) return stop;
      if (fault === undefined ? read.take?.(batch, position, offset) === false : stopsAtFault)
        return { position, offset, fault, refused: { endPosition, endOffset: lowestEndOf(batch, offset) } };
      if (fault === undefined) offset = order.expected;
      else this.note(fault, position);
      position = endPosition;
    }
    return (this.open && this.close(position, offset, this.endOffset)) ?? { position, offset };
  }

  private faultOf(batch: RecordBatch, position: number, order: OffsetOrder): Fault | undefined {
    const { read } = this;
    let successor = successorOf(batch) ?? read.endOffset;
    if (successor === undefined && read.refutesGap?.(batch, lowestEndOf(batch, order.expected)))
      successor = lowestEndOf(batch, order.expected);
    if (order.accept(batch, successor)) return read.faultOf?.(batch, position);
    return {
      kind: 'offset',
      evidence: `the base offset ${batch.baseOffset} contradicts the batches around it`,
    };
  }

  private note(fault: Fault, position: number): void {
    this.open ??= { ...fault, position };
    if (isFramed(this.open.kind) && !isFramed(fault.kind)) this.open = { ...this.open, kind: fault.kind };
  }

  /** Reports the open range. Returns the end of the read if the caller does not pass it. */
  private close(endPosition: number, firstOffset: Offset, endOffset: Offset): ReadEnd | undefined {
    const fault = { ...this.open!, endPosition, firstOffset, endOffset: max64(firstOffset, endOffset) };
    this.open = undefined;
    return this.read.passes!(fault) ? undefined : { position: fault.position, offset: firstOffset, fault };
  }

  /** Returns the position of the next batch with a right checksum, or the end, and the fault as it looks from there. */
  private *passFault(fault: Fault, position: number, lowest: Offset): ReadSteps<[Fault, number]> {
    const end = this.window.to;
    if (fault.kind === 'missing') return [fault, end];
    const header = yield* this.window.bytes(position, LOG_OVERHEAD);
    const length = header?.length === LOG_OVERHEAD ? header.readInt32BE(BATCH_LENGTH_POSITION) : 0;
    const declared = position + LOG_OVERHEAD + length;
    // Trust the length first: a search could find a batch that a producer has put into a record.
    if (length > 0 && (declared === end || (declared < end && (yield* this.isBatchFrom(declared, lowest)))))
      return [fault, declared];
    const next = yield* this.search(position + 1, lowest);
    return [isFramed(fault.kind) ? { ...fault, kind: 'framing' } : fault, next];
  }

  private *isBatchFrom(position: number, lowest: Offset): ReadSteps<boolean> {
    const batch = checksummed(yield* framedBatch(this.window, position, LARGE_BATCH_BYTES));
    return batch instanceof RecordBatch && batch.baseOffset >= lowest && batch.baseOffset < this.endOffset;
  }

  /** The first position from `from` on with a valid batch whose offsets fit, or else the end. */
  private *search(from: number, lowest: Offset): ReadSteps<number> {
    const { window, endOffset } = this;
    const end = window.to;
    let failures = 0;
    for (let position = from; end - position >= LEGACY_BYTES_MIN;) {
      const inBlock = BLOCK_BYTES - (position % BLOCK_BYTES);
      const bytes =
        (yield* window.bytes(position, inBlock + HEADER_SIZE_UP_TO_MAGIC)) ??
        (yield* window.bytes(position, inBlock));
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
      if ((yield* mayBeginBatch(window, position + size)) && (yield* this.isBatchFrom(position, lowest)))
        return position;
      // The next read gives the event loop a turn, however many false headers these bytes have.
      window.release();
      position++;
    }
    return end;
  }
}
