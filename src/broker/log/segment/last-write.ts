import type { Int64, Offset } from '../../../common/base/int64.ts';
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
