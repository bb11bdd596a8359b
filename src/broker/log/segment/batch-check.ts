import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { readInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { countWhile } from '../../../common/base/collections/count-while.ts';
import {
  add64,
  INT64_MAX,
  type LeaderEpoch,
  type Offset,
  readInt64,
  sub64,
} from '../../../common/base/int64.ts';
import { OffsetOrder } from '../../../common/record/offset-order.ts';
import {
  BATCH_LENGTH_POSITION,
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD,
  type RecordBatch,
} from '../../../common/record/record-batch.ts';
import { storedBatchAt } from '../../../common/record/stored-batch.ts';
import type { BatchSearch, CheckedRun } from '../../../common/runtime/checked-run.ts';

/** The bytes that are checked between two pauses. */
const STEP_BYTES = 128 * 1024;

type Run = { -readonly [Key in keyof CheckedRun]: CheckedRun[Key] };

/**
 * Finds the batches of `search` in `bytes`, which are its range as far as the file has it. Checks their framing,
 * leader epochs, checksums and the order of their offsets, and stops at the first fault. Yields where it may pause.
 *
 * The addon's batch-check.c does the same for `DiskFile.checkBatches`, and must give the same results.
 */
export function* checkBatches(bytes: Buffer, search: BatchSearch): Generator<void, CheckedRun> {
  const { position } = search;
  const run: Run = {
    stop: 'end',
    from: position,
    to: position,
    firstOffset: -1,
    nextOffset: search.expected,
    lastPosition: -1,
    lastBaseOffset: -1,
    lastExpected: -1,
    badSkipped: -1,
    nextBytes: 0,
    successor: -1,
  };
  const order = new OffsetOrder(search.expected);
  for (let pauseAt = position + STEP_BYTES; ;) {
    const batch = nextBatch(bytes, search, run);
    const stop = typeof batch === 'string' ? batch : admit(batch, search, order, run);
    if (stop !== undefined) return { ...run, stop };
    if (run.to < pauseAt) continue;
    pauseAt = run.to + STEP_BYTES;
    yield;
  }
}

/** The whole batch behind `run`, or the reason why there is none. */
function nextBatch(bytes: Buffer, search: BatchSearch, run: Run): RecordBatch | Run['stop'] {
  const at = run.to - search.position;
  if (search.length - at < HEADER_SIZE_UP_TO_MAGIC) return 'end';
  if (bytes.length - at < HEADER_SIZE_UP_TO_MAGIC) return 'short';
  run.successor = readInt64(bytes, at);
  if (run.from === run.to) run.firstOffset = run.successor;
  try {
    const batch = storedBatchAt(bytes, at);
    if (batch !== undefined) return batch;
  } catch (error) {
    if (error instanceof MalformedError) return 'framing';
    throw error;
  }
  const size = readInt32BE(bytes, at + BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
  if (size <= search.length - at) return 'short';
  run.nextBytes = size;
  return 'end';
}

/** Skips `batch` or adds it to `run`, if it passes the checks. Returns the reason if the run ends. */
function admit(
  batch: RecordBatch,
  search: BatchSearch,
  order: OffsetOrder,
  run: Run,
): Run['stop'] | undefined {
  const { baseOffset, lastOffsetDelta, sizeInBytes } = batch;
  // The last offset of a corrupt header can lie beyond 64 bits.
  if (
    typeof baseOffset === 'bigint' &&
    (baseOffset < 0 || baseOffset >= sub64(INT64_MAX, Math.abs(lastOffsetDelta)))
  )
    return 'offset';
  const lastOffset = add64(baseOffset, lastOffsetDelta);
  const isFirst = run.from === run.to;
  const isSkipped = isFirst && lastOffset < search.startOffset;
  // The first batch is checked even then: if corruption has raised its offsets, the reader would wait without end.
  const isHidden = !isSkipped && lastOffset >= search.maxOffset;
  if (!isSkipped) {
    const fits = run.to + sizeInBytes - run.from <= search.maxBytes || (isFirst && search.minOneBatch);
    if (isHidden ? !isFirst : !fits) return 'limit';
    // A batch that has moved down is left to the check of the order.
    if (
      !isHidden &&
      baseOffset >= run.nextOffset &&
      hasOddEpoch(batch, { epochAt: offset => epochAt(search, offset) })
    )
      return 'epoch';
    if (!batch.isValid()) return 'checksum';
  }
  if (!order.admit(batch)) return 'offset';
  if (isSkipped) {
    run.badSkipped = batch.isValid() ? -1 : run.to;
    run.from += sizeInBytes;
    run.firstOffset = -1;
  }
  run.lastPosition = run.to;
  run.lastBaseOffset = baseOffset;
  run.lastExpected = run.nextOffset;
  run.nextOffset = order.expected;
  run.to += sizeInBytes;
  run.successor = -1;
  return isHidden ? 'hidden' : undefined;
}

function epochAt({ epochs }: BatchSearch, offset: Offset): LeaderEpoch | undefined {
  return epochs[countWhile(epochs.length, slot => epochs[slot]!.startOffset <= offset) - 1]?.epoch;
}

/** Whether a batch has another leader epoch than the log has recorded for all of its offsets. */
export function hasOddEpoch(
  batch: RecordBatch,
  log: { epochAt(offset: Offset): LeaderEpoch | undefined },
): boolean {
  const epoch = batch.partitionLeaderEpoch;
  const recorded = log.epochAt(batch.baseOffset);
  // Batches of old formats, also converted ones, have the epoch -1.
  if (recorded === undefined || epoch === recorded || epoch === -1) return false;
  // The last offset of an unchecked header can be beyond 64 bits.
  return typeof batch.baseOffset === 'bigint' || epoch !== log.epochAt(batch.lastOffset);
}
