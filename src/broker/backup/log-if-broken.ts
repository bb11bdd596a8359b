import { InvariantError } from '../../common/base/assert.ts';
import type { Logger } from '../../common/base/logger.ts';

/** Logs a failed assertion with its stack. The status has only the message, and other problems can hide it. */
export function logIfBroken(logger: Logger, error: unknown): void {
  if (error instanceof InvariantError) logger.error('an invariant of the backup is broken', { error });
}
