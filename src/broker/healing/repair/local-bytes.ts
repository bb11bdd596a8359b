import { isDiskError } from '../../log/disk/log-directory-state.ts';
import { BLOCK_BYTES } from '../../log/segment/batch-reader.ts';
import type { LogSegment } from '../../log/segment/log-segment.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import { RepairRefusedError } from './repair-source.ts';

/** Reads the bytes [`from`, `to`) of a .log, which may be corrupt. Zeros stand for unreadable or missing corrupt bytes. */
export async function readBytes(
  log: UnifiedLog,
  segment: LogSegment,
  from: number,
  to: number,
): Promise<Buffer> {
  const bytes = Buffer.alloc(to - from);
  if (await tryRead(segment, bytes, from)) return bytes;
  const corruptions = segment.corruption;
  const borders = corruptions.flatMap(({ position, endPosition }) => [position, endPosition]);
  for (let at = from; at < to;) {
    const end = Math.min(to, at - (at % BLOCK_BYTES) + BLOCK_BYTES, ...borders.filter(border => border > at));
    const isRead = await tryRead(segment, bytes.subarray(at - from, end - from), at);
    if (!isRead && !corruptions.some(({ position, endPosition }) => position <= at && at < endPosition))
      throw furtherCorruption(log, segment, at);
    at = end;
  }
  return bytes;
}

async function tryRead(segment: LogSegment, target: Buffer, position: number): Promise<boolean> {
  return segment.log.read(target, position).then(
    count => count === target.length,
    error => {
      if (!isDiskError(error)) throw error;
      return false;
    },
  );
}

/** The refusal for bad bytes that no check has found yet. */
export function furtherCorruption(
  log: UnifiedLog,
  segment: LogSegment,
  position: number,
): RepairRefusedError {
  log.corruption.suspect(segment, position, 'repair');
  return new RepairRefusedError(`${segment.log.path} cannot be read at position ${position} either`);
}
