import { ProblemError } from '../problem.ts';
import type { Problem } from '../api.ts';

/** The execution of one change. All requests for that change share it. */
export class Attempt {
  /** Whether a later request can continue the change. Only a change with an id can. */
  readonly mayPause: boolean;
  /** Set as soon as the cluster may have changed. From then on a failure is final, and the work never begins anew. */
  mayHaveEffect = false;
  /** Whether the change has had to wait for a further request. */
  hasPaused = false;
  private outcome: Promise<unknown> | undefined;
  private interruption = Promise.withResolvers<never>();
  private resumption: PromiseWithResolvers<void> | undefined;

  constructor({ mayPause }: { mayPause: boolean }) {
    this.mayPause = mayPause;
  }

  /** Begins `work`, continues it after a pause, or joins it. When the work has ended, this gives its outcome again. */
  answer<Result>(work: (attempt: Attempt) => Promise<Result>): Promise<Result> {
    if (this.resumption !== undefined) {
      this.interruption = Promise.withResolvers();
      this.resumption.resolve();
      this.resumption = undefined;
    }
    this.outcome ??= work(this).catch((error: unknown) => {
      if (!this.mayHaveEffect) this.outcome = undefined;
      throw error;
    });
    return Promise.race([this.outcome as Promise<Result>, this.interruption.promise]);
  }

  /**
   * Fails the waiting requests, because a broker has not told whether it has made the change. Resolves when the change
   * is requested again, which may be never.
   */
  pause(problem: Problem): Promise<void> {
    const error = new ProblemError(problem.code, problem.message);
    const advice =
      'The change may have taken effect. Check that the brokers run, and try again: nothing is done twice.';
    Object.assign(error.problem, problem, { advice, unsettled: true });
    this.mayHaveEffect = true;
    this.hasPaused = true;
    this.interruption.reject(error);
    this.resumption ??= Promise.withResolvers();
    return this.resumption.promise;
  }
}
