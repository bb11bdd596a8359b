import { compress } from '../../../src/common/compression/codecs.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import {
  ATTRIBUTES_POSITION,
  BATCH_LENGTH_POSITION,
  LOG_OVERHEAD,
  RECORD_BATCH_OVERHEAD,
  RecordBatch,
} from '../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';

/** An uncompressed batch with the keys `k0`, `k1`, ... at these offset deltas. */
function plainBatch(timestamp: number, deltas: readonly number[]): Buffer {
  const builder = new RecordBatchBuilder();
  for (const [index, delta] of deltas.entries())
    builder.append({ timestamp, key: Buffer.from(`k${index}`), value: Buffer.from('hidden') }, delta);
  return builder.build();
}

function recordsAt(...deltas: number[]): Buffer {
  return plainBatch(0, deltas).subarray(RECORD_BATCH_OVERHEAD);
}

/** Three records, of which the last has the offset delta `delta`, a varint of one byte. */
function endingAt(delta: number): Buffer {
  const records = recordsAt(0, 1, 2);
  records[(records.length * 2) / 3 + 3] = (delta << 1) ^ (delta >> 31);
  return records;
}

/** A zstd frame without a declared size, whose blocks of four bytes each expand to 128 KiB. */
function zstdOfZeros(bytes: number): Buffer {
  const blocks = Buffer.alloc((bytes / 131_072) * 4, '02001000', 'hex');
  blocks[blocks.length - 4]! |= 1;
  return Buffer.concat([Buffer.from('28b52ffd0038', 'hex'), blocks]);
}

const { GZIP, SNAPPY, LZ4, ZSTD } = CompressionType;

const PAYLOADS = {
  'is not in the format of its codec': [LZ4, () => Buffer.alloc(40, 'garbage')],
  'is cut off': [GZIP, () => compress(GZIP, recordsAt(0, 1, 2)).subarray(0, -12)],
  'is empty': [SNAPPY, () => Buffer.alloc(0)],
  'holds no records': [SNAPPY, () => compress(SNAPPY, Buffer.alloc(50, 0xff))],
  'holds too few records': [GZIP, () => compress(GZIP, recordsAt(0, 1))],
  'holds too many records': [LZ4, () => compress(LZ4, recordsAt(0, 1, 2, 3))],
  'has an offset beyond its header': [LZ4, () => compress(LZ4, endingAt(60))],
  'has an offset twice': [GZIP, () => compress(GZIP, endingAt(1))],
  'has a negative offset': [LZ4, () => compress(LZ4, endingAt(-2))],
  'expands to 8 GiB': [ZSTD, () => zstdOfZeros(2 ** 33)],
} as const;

export type Flaw = keyof typeof PAYLOADS;
export const FLAWS = Object.keys(PAYLOADS) as Flaw[];

/** A compressed batch of three offsets with a valid header and checksum, whose content has `flaw`. */
export function unreadableBatch(flaw: Flaw, timestamp: number): Buffer {
  const [codec, payload] = PAYLOADS[flaw];
  const header = plainBatch(timestamp, [0, 1, 2]).subarray(0, RECORD_BATCH_OVERHEAD);
  const bytes = Buffer.concat([header, payload()]);
  bytes.writeInt32BE(bytes.length - LOG_OVERHEAD, BATCH_LENGTH_POSITION);
  bytes[ATTRIBUTES_POSITION + 1] = codec;
  new RecordBatch(bytes).updateCrc();
  return bytes;
}
