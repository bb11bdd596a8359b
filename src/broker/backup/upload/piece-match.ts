import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { storedBatchesOf } from '../../../common/record/stored-batch.ts';
import type { Piece } from '../format/backup-format.ts';

/** Whole batches of a log. */
export interface Batches {
  readonly bytes: Buffer;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
}

export interface Match {
  readonly head: Batches;
  /** The piece that has the bytes of `head`, if any. */
  readonly piece: Piece | undefined;
}

/** Cuts `chunk` where one of `pieces` begins or ends. They must be in the order of their offsets. */
export function matchPiece(pieces: readonly Piece[], chunk: Batches): Match {
  const { startOffset } = chunk;
  const next = pieces.find(({ endOffset }) => endOffset > startOffset);
  if (next === undefined) return { head: chunk, piece: undefined };
  const head = headOf(chunk, next.startOffset > startOffset ? next.startOffset : next.endOffset);
  const isSame =
    next.startOffset === startOffset &&
    next.endOffset === head.endOffset &&
    next.sizeInBytes === head.bytes.length &&
    next.crc === crc32c(head.bytes);
  return { head, piece: isSame ? next : undefined };
}

/** The batches of `chunk` up to `limit`; all of them if no batch ends there. */
function headOf(chunk: Batches, limit: Offset): Batches {
  if (limit >= chunk.endOffset) return chunk;
  for (const { nextOffset, end } of storedBatchesOf(chunk.bytes)) {
    if (nextOffset === limit) return { ...chunk, bytes: chunk.bytes.subarray(0, end), endOffset: limit };
  }
  return chunk;
}
