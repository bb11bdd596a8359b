import type { Done, Preview } from '../api.ts';
import { ProblemError } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import type { Attempt } from './attempt.ts';
import { type NamedStep, takeSteps } from './step.ts';

/** A change that has been worked out, and not made yet. */
export interface Plan extends Omit<Preview, 'preview'> {
  /** Makes the change, and resolves to a sentence about it. Rejects with `stale-preview` if its basis has changed. */
  apply(attempt: Attempt): Promise<string | Omit<Done, 'command'>>;
}

/** The share of one step in a plan. */
export interface PlanPart extends Pick<Plan, 'warnings' | 'changes'> {
  readonly commands: readonly string[];
  /** Rejects with `stale-preview` if the basis of the part has changed. */
  check(): Promise<void>;
  readonly step: NamedStep;
}

/** A plan that checks all parts before it takes the first step. `message` is its sentence after the change. */
export function planOfParts(
  session: UserSession,
  parts: readonly PlanPart[],
  { summary, message }: { summary: string; message: string },
): Plan {
  return {
    summary,
    warnings: parts.flatMap(({ warnings }) => warnings),
    changes: parts.flatMap(({ changes }) => changes),
    command: parts.flatMap(({ commands }) => commands).join('\n'),
    async apply(attempt) {
      await Promise.all(parts.map(part => part.check()));
      await takeSteps(
        session,
        attempt,
        parts.map(({ step }) => step),
      );
      return message;
    },
  };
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
