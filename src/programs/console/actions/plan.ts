import type { Done, Preview } from '../api.ts';
import { ProblemError } from '../problem.ts';

/** A change that has been worked out, and not made yet. */
export interface Plan extends Omit<Preview, 'preview' | 'changeCount'> {
  /** Makes the change, and resolves to a sentence about it. Rejects with `stale-preview` if its basis has changed. */
  apply(): Promise<string | Omit<Done, 'command'>>;
}

/** Throws unless the two descriptions of a subject are equal. */
export function checkUnchanged(subject: string, previewed: string, present: string): void {
  if (previewed === present) return;
  throw new ProblemError(
    'stale-preview',
    `${subject} has changed since the preview. Nothing has been done.`,
    'Look at a new preview.',
  );
}
