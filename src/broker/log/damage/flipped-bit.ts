import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { type Offset, writeInt64 } from '../../../common/base/int64.ts';
import {
  ATTRIBUTES_POSITION,
  BATCH_LENGTH_POSITION,
  CRC_POSITION,
  LOG_OVERHEAD,
  MAGIC_POSITION,
  MAGIC_V2,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../common/record/record-batch.ts';

/** The polynomial of CRC-32C, with its bits reversed. */
const POLYNOMIAL = 0x82f6_3b78;
/** Up to this size, worse damage of a batch looks like one flipped bit in less than one case of 16,000. */
export const CERTAIN_FLIP_BYTES = 32 * 1024;

/**
 * Returns the v2 batch that differs from `bytes` in exactly one bit, if there is one. `baseOffset` is given if the
 * stored one is the damaged field. Random bytes of 1 MiB pass in one case of 500, so the result must never be served.
 */
export function batchBeforeFlip(bytes: Buffer, baseOffset: Offset | undefined): RecordBatch | undefined {
  if (bytes.length < RECORD_BATCH_OVERHEAD) return undefined;
  const copy = Buffer.from(bytes);
  if (baseOffset !== undefined) writeInt64(copy, 0, baseOffset);
  copy.writeInt32BE(copy.length - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
  copy[MAGIC_POSITION] = MAGIC_V2;
  const crc = crc32c(copy, ATTRIBUTES_POSITION);
  const difference = crc ^ copy.readInt32BE(CRC_POSITION);
  const bit = difference === 0 ? undefined : bitWith(difference, copy.length);
  if (bit === undefined) copy.writeUInt32BE(crc, CRC_POSITION);
  else copy[bit >>> 3]! ^= 1 << (bit & 7);
  let flips = 0;
  for (let at = 0; at < copy.length; at++)
    for (let bits = copy[at]! ^ bytes[at]!; bits !== 0; bits &= bits - 1) flips++;
  return flips === 1 ? new RecordBatch(copy) : undefined;
}

/** The bit of a batch whose flip changes the checksum by `difference`. A CRC is linear, so the bytes do not matter. */
function bitWith(difference: number, size: number): number | undefined {
  let effect = 1;
  for (let bit = size * 8 - 1; bit >= ATTRIBUTES_POSITION * 8; bit--) {
    effect = (effect >>> 1) ^ (-(effect & 1) & POLYNOMIAL);
    if (effect === difference) return bit;
  }
  return undefined;
}
