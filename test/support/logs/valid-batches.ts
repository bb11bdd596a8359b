import {
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../src/common/record/record-batch.ts';

/** All batches with a valid checksum in `bytes`, also those behind corruption. */
export function validBatches(bytes: Buffer): RecordBatch[] {
  const batches: RecordBatch[] = [];
  for (let position = 0; position + RECORD_BATCH_OVERHEAD <= bytes.length; position++) {
    if (bytes[position + MAGIC_POSITION] !== MAGIC_V2) continue;
    const size = LOG_OVERHEAD + bytes.readInt32BE(position + BATCH_LENGTH_POSITION);
    if (size < RECORD_BATCH_OVERHEAD || position + size > bytes.length) continue;
    const batch = new RecordBatch(bytes, position);
    if (!batch.isValid()) continue;
    batches.push(batch);
    position += size - 1;
  }
  return batches;
}

/** The batches that none of `files` contains. Base offsets and leader epochs are not compared: no checksum covers them. */
export function missingFrom(files: readonly Buffer[], batches: readonly RecordBatch[]): RecordBatch[] {
  return batches.filter(({ bytes }) => !files.some(file => file.includes(bytes.subarray(MAGIC_POSITION))));
}

/** Whether a file or folder of this name is removed sooner or later, so that bytes in it do not count as kept. */
export function isTemporary(name: string): boolean {
  return /(\.deleted|\.cleaned|\.tmp|-delete)$/.test(name);
}
