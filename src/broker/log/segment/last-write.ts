import { type Int64, type Offset, sub64 } from '../../../common/base/int64.ts';
import type { LogSegments } from './log-segments.ts';

/** A younger segment counts as just written, so that a follower which keeps up is told nothing. */
const AGE_MS_MIN = 60_000;

/**
 * No record below `endOffset` was written in the last `ageMs`. A copy of those records takes that time as its last
 * write, or else each new replica would keep them for another `retention.ms`.
 */
export interface LastWrite {
  readonly endOffset: Offset;
  readonly ageMs: Int64;
}

/** The last write to the segment that holds `offset`; `undefined` if that was just now. */
export function lastWriteAt(
  { segments, logEndOffset }: { readonly segments: LogSegments; readonly logEndOffset: Offset },
  offset: Offset,
  nowMs: number,
): LastWrite | undefined {
  const segment = segments.floor(offset);
  if (segment === undefined) return undefined;
  const ageMs = Math.floor(nowMs - segment.knownWrittenMs);
  return ageMs < AGE_MS_MIN ? undefined : { endOffset: segments.endOf(segment, logEndOffset), ageMs };
}

/**
 * When the newest record of a log was written, by the brokers' wall clocks and whatever its timestamp says; `undefined`
 * if the log never had a record. If that record has left the disk, the time is an upper bound: the next segment was
 * created after it.
 */
export function newestWriteOf({
  segments,
  logEndOffset,
}: {
  readonly segments: LogSegments;
  readonly logEndOffset: Offset;
}): { readonly atMs: number; readonly isBound: boolean } | undefined {
  if (logEndOffset === 0) return undefined;
  const segment = segments.floor(sub64(logEndOffset, 1));
  return { atMs: Math.floor((segment ?? segments.active).knownWrittenMs), isBound: segment === undefined };
}
