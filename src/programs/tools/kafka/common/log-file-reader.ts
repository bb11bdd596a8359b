import type { DiskFile } from '../../../../common/runtime/runtime.ts';
import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RecordBatch,
} from '../../../../common/record/record-batch.ts';
import { LegacyMessage } from '../../../../common/record/message-set.ts';

/** One batch of a log file, or one message of an old format. */
export interface FileBatch {
  readonly position: number;
  readonly batch: RecordBatch | LegacyMessage;
}

const HEADER_BYTES = MAGIC_POSITION + 1;

/** Yields the batches from `start` up to the first incomplete one. Only one batch is in memory at a time. */
export function* batchesInFile(file: DiskFile, start = 0): Generator<FileBatch, void, undefined> {
  const end = file.sizeSync();
  const header = Buffer.alloc(HEADER_BYTES);
  let position = start;
  while (position + HEADER_BYTES <= end) {
    if (file.readSync(header, 0, HEADER_BYTES, position) < HEADER_BYTES) return;
    const size = header.readInt32BE(BATCH_LENGTH_POSITION) + LOG_OVERHEAD;
    // An impossible length comes from a crash or from corruption. Nothing after it can be read.
    if (size < HEADER_BYTES || position + size > end) return;
    const bytes = Buffer.alloc(size);
    file.readSync(bytes, 0, size, position);
    const isNew = header.readInt8(MAGIC_POSITION) === MAGIC_V2;
    const batch = isNew ? RecordBatch.at(bytes, 0) : LegacyMessage.at(bytes, 0);
    if (batch === undefined) return;
    yield { position, batch };
    position += size;
  }
}
