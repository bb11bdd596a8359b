import { KafkaError } from '../../../common/protocol/errors.ts';
import { orRefusal, ProblemError, problemOf } from '../problem.ts';
import type { UserSession } from '../user-session.ts';
import type { Attempt } from './attempt.ts';

/** One request of a change to the cluster. Sending it twice in a row must do no harm. */
export interface Step<Result = unknown> {
  /** Rejects with `stale-preview` unless the subject is as the preview has shown it. */
  check?(): Promise<void>;
  run(): Promise<Result>;
  /** Whether the cluster is as `run` leaves it. */
  isDone?(): Promise<boolean>;
  /** The error that a broker gives if the client has lost the first answer, and has sent the request again. */
  readonly errorOfRepeat?: number;
  /**
   * The request may be sent again after a pause, because it is bound to a topic's id. Users, ACLs and offsets have no
   * version, so they can look as before although the first attempt was made, and somebody has changed them back since.
   */
  readonly isRepeatable?: boolean;
}

/**
 * Takes a step, and finds out what has become of it if the broker's answer is lost. While that is unknown, the attempt
 * pauses. Resolves to `undefined` if only `isDone` has shown the success.
 */
export async function takeStep<Result>(
  session: UserSession,
  attempt: Attempt,
  step: Step<Result>,
): Promise<Result | undefined> {
  await step.check?.();
  let outcome: Result | KafkaError | undefined = await orRefusal(step.run());
  while (outcome instanceof KafkaError) {
    const problem = problemOf(outcome);
    if (outcome.code === step.errorOfRepeat) {
      await session.afterChange();
      const isDone: boolean | KafkaError = await orRefusal(step.isDone!());
      if (isDone === false) throw outcome;
      attempt.mayHaveEffect = true;
      outcome = isDone === true ? undefined : isDone;
    } else if (problem.code === 'unreachable' && attempt.mayPause) {
      await attempt.pause(problem);
      outcome = await orRefusal(takeAgain(step));
    } else {
      throw outcome;
    }
    // A right that is missing now says nothing about the first request.
    if (outcome instanceof KafkaError && problemOf(outcome).code === 'denied') throw unknownOutcome();
  }
  attempt.mayHaveEffect = true;
  return outcome;
}

async function takeAgain<Result>(step: Step<Result>): Promise<Result | undefined> {
  if (await step.isDone?.()) return undefined;
  if (!step.isRepeatable) throw unknownOutcome();
  await step.check?.().catch((error: unknown) => {
    throw error instanceof ProblemError ? unknownOutcome() : error;
  });
  return await step.run();
}

function unknownOutcome(): ProblemError {
  return new ProblemError(
    'stale-preview',
    'The first attempt may have taken effect, and others may have made changes since. Nothing more has been done.',
    'Look at the present state before you make the change anew. If a password was lost, give the user a new one.',
  );
}

/** A step of a change that has several. `what` completes "Done:". */
export interface NamedStep extends Step {
  readonly what: string;
}

/** The cluster has no transaction across steps, so a failure says how far they have come. */
export async function takeSteps(
  session: UserSession,
  attempt: Attempt,
  steps: readonly NamedStep[],
): Promise<void> {
  for (const [index, step] of steps.entries()) {
    // The checks of the later steps were made before the pause.
    if (attempt.hasPaused && !step.isRepeatable) throw unknownOutcome();
    const error = await orRefusal(takeStep(session, attempt, step));
    if (!(error instanceof KafkaError)) continue;
    if (steps.length === 1) throw error;
    const { code, message, advice } = problemOf(error);
    const named = (label: string, some: readonly NamedStep[]): string[] =>
      some.length === 0 ? [] : [`${label}: ${some.map(({ what }) => what).join(' and ')}.`];
    const sentences = [
      message,
      ...named('Done', steps.slice(0, index)),
      // Only a denial is sure to have changed nothing: the cluster takes each ACL alone.
      ...named(code === 'denied' ? 'Refused' : 'Failed, and perhaps done in part', [step]),
      ...named('Not begun', steps.slice(index + 1)),
    ];
    const again = 'A new preview shows what is still missing.';
    throw new ProblemError(code, sentences.join(' '), advice === null ? again : `${advice} ${again}`);
  }
}
