import { ExpiringMap } from '../../common/runtime/expiring-map.ts';
import type { Clock } from '../../common/runtime/runtime.ts';
import { ProblemError } from './problem.ts';

/** The failed and running logins of one user from one address. Many people may share an address. */
const FAILURES_OF_USER_MAX = 10;
/** The failed and running logins of all users from one address. */
const FAILURES_OF_ADDRESS_MAX = 100;
/** A count is forgotten this long after its last failure. */
const FAILURES_MS = 60_000;
const COUNTS_MAX = 20_000;
/** One address cannot take all places. */
const RUNNING_OF_ADDRESS_MAX = 16;
const RUNNING_MAX = 32;

/** `failed`: a broker has seen the password, and has not accepted it. `untried`: no broker was reached. */
export type LoginOutcome = 'accepted' | 'failed' | 'untried';

/** Limits the guessing of passwords. A login counts while it runs, so that parallel ones cannot pass a limit. */
export class LoginLimits {
  /** By address, and by address and user. */
  private readonly failures: ExpiringMap<number>;
  /** The keys in `failures` of each running login. */
  private readonly running = new Set<readonly string[]>();

  constructor(clock: Clock) {
    this.failures = new ExpiringMap(clock, COUNTS_MAX);
  }

  /** Throws {@link ProblemError} at a limit. Otherwise returns the function that ends the login. */
  begin(address: string, user: string): (outcome: LoginOutcome) => void {
    const { failures, running } = this;
    const ofUser = `${address} ${user}`;
    const runningOf = (key: string): number => [...running].filter(each => each.includes(key)).length;
    const limits = [
      [ofUser, FAILURES_OF_USER_MAX, 'of this user from'],
      [address, FAILURES_OF_ADDRESS_MAX, 'from'],
    ] as const;
    for (const [key, max, whose] of limits) {
      if ((failures.get(key) ?? 0) < max) continue;
      const message = `There have been ${max} failed logins ${whose} ${address}.`;
      throw new ProblemError('too-many', message, 'Wait a minute, and try again.');
    }
    if (
      limits.some(([key, max]) => (failures.get(key) ?? 0) + runningOf(key) >= max) ||
      runningOf(address) >= RUNNING_OF_ADDRESS_MAX ||
      running.size >= RUNNING_MAX
    ) {
      throw new ProblemError('too-many', 'Too many logins are running.', 'Try again in a few seconds.');
    }
    const keys = [address, ofUser];
    running.add(keys);
    return outcome => {
      running.delete(keys);
      if (outcome === 'accepted') failures.delete(ofUser);
      if (outcome !== 'failed') return;
      for (const key of keys) failures.set(key, (failures.get(key) ?? 0) + 1, FAILURES_MS);
    };
  }

  sweep(): void {
    this.failures.sweep();
  }
}
