import type { Logger } from '../../../common/base/logger.ts';
import type { LogSegment } from './log-segment.ts';

/** Why segments are deleted. */
export interface DeletionCause {
  readonly reason: string;
  /** The setting that caused the deletion, as `key=value`. Absent if no setting did. */
  readonly setting?: string;
}

/** Logs that `segments` of the log in `directory` are deleted. They are in the order of their offsets. */
export function reportDeletion(
  logger: Logger,
  directory: string,
  segments: readonly LogSegment[],
  cause: DeletionCause,
): void {
  const bytes = segments.reduce((sum, segment) => sum + segment.writtenBytes, 0);
  if (bytes === 0) return;
  logger.info('deleting segments', {
    log: directory,
    ...cause,
    segments: segments.length,
    firstSegment: segments[0]!.baseOffset,
    lastSegment: segments.at(-1)!.baseOffset,
    bytes,
  });
}
