import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { ProblemError } from '../problem.ts';
import type { Attempt } from './identity-provider.ts';

/** The time that a person has at the provider. */
export const ATTEMPT_MS = 15 * 60_000;

/** A browser that logs in. */
export interface Visitor {
  /** The secret in its cookie for sign-on. */
  readonly secret: string;
  readonly redirectUri: string;
}

/**
 * The logins that wait for the provider. Anybody can begin one, so they take no memory: the state has its time and a
 * signature for one browser's cookie, and the nonce and the verifier are derived from both.
 */
export class Attempts {
  private readonly runtime: Runtime;
  private readonly key: Buffer;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
    this.key = runtime.random.bytes(32);
  }

  begin(visitor: Visitor): Attempt {
    const { clock, random } = this.runtime;
    return this.attemptOf(visitor, `${Math.floor(clock.wallMs())}.${random.bytes(16).toString('base64url')}`);
  }

  /** Throws {@link ProblemError} unless this browser has begun an attempt with this state, and in time. */
  resume(visitor: Visitor, state: string): Attempt {
    const [time, random] = state.split('.');
    const attempt = this.attemptOf(visitor, `${time}.${random}`);
    if (this.runtime.clock.wallMs() - Number(time) > ATTEMPT_MS) {
      const message = `The login has taken more than ${ATTEMPT_MS / 60_000} minutes.`;
      throw new ProblemError('login-failed', message, 'Log in again.');
    }
    if (timingSafeEqual(this.signed(state), this.signed(attempt.state))) return attempt;
    throw new ProblemError(
      'login-failed',
      'This login was not begun in this browser, or the console has been started again since.',
      'Log in again. The browser must accept cookies.',
    );
  }

  private attemptOf({ secret, redirectUri }: Visitor, id: string): Attempt {
    const derived = (purpose: string): string =>
      this.signed(JSON.stringify([purpose, secret, id])).toString('base64url');
    return {
      redirectUri,
      state: `${id}.${derived('state')}`,
      nonce: derived('nonce'),
      verifier: derived('verifier'),
    };
  }

  private signed(text: string): Buffer {
    return createHmac('sha256', this.key).update(text).digest();
  }
}
