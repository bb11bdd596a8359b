import { createHash } from 'node:crypto';
import { Errors } from '../../common/protocol/errors.ts';
import { Scheduler } from '../../common/runtime/scheduler.ts';
import type { Login } from './api.ts';
import type { ConsoleSettings } from './console-settings.ts';
import { wrong } from './input.ts';
import { LoginLimits } from './login-limits.ts';
import { ProblemError } from './problem.ts';
import { UserSession } from './user-session.ts';

const SECRET_BYTES = 32;
const SESSIONS_MAX = 200;
/** A further login of a user ends the session that the user has used least recently. */
const SESSIONS_OF_USER_MAX = 10;
const HOUR_MS = 3_600_000;
const IDLE_MS = 4 * HOUR_MS;
const LIFETIME_MS = 24 * HOUR_MS;
const SWEEP_MS = 30_000;

/** Opens, finds and ends sessions. A session's secret is the value of its cookie. */
export class Sessions {
  private readonly settings: ConsoleSettings;
  /** By the digest of the secret, so that the time of a look-up tells nothing of it. */
  private readonly open = new Map<string, UserSession>();
  private readonly loggingIn = new Set<UserSession>();
  private readonly limits: LoginLimits;
  private readonly scheduler: Scheduler;
  private unspentToken: string;

  constructor(settings: ConsoleSettings) {
    this.settings = settings;
    this.limits = new LoginLimits(settings.runtime.clock);
    this.unspentToken = this.newSecret();
    this.scheduler = new Scheduler(settings.runtime.timers);
    this.scheduler.every(SWEEP_MS, () => this.sweep());
  }

  /** The token that opens the next session; `undefined` if users log in with passwords. */
  get token(): string | undefined {
    return this.settings.mechanisms.length === 0 ? this.unspentToken : undefined;
  }

  find(secret: string | undefined): UserSession | undefined {
    const session = secret === undefined ? undefined : this.open.get(digestOf(secret));
    if (session === undefined || this.isOver(session)) return undefined;
    session.usedMs = this.settings.runtime.clock.monotonicMs();
    return session;
  }

  /** Rejects with {@link ProblemError}, or with `KafkaError` if no broker answers. */
  async logIn(login: Login, address: string): Promise<{ secret: string; session: UserSession }> {
    const session = 'token' in login ? this.spend(login.token) : await this.askBrokers(login, address);
    this.sweep();
    const own = [...this.open.values()].filter(({ user }) => user === session.user);
    if (own.length >= SESSIONS_OF_USER_MAX) {
      own.sort((a, b) => a.usedMs - b.usedMs)[0]!.close();
    } else if (this.open.size >= SESSIONS_MAX) {
      session.close();
      throw new ProblemError(
        'too-many',
        `${SESSIONS_MAX} sessions are open.`,
        'Try again when somebody has logged out.',
      );
    }
    const secret = this.newSecret();
    this.open.set(digestOf(secret), session);
    return { secret, session };
  }

  close(): void {
    this.scheduler.shutdown();
    for (const session of [...this.open.values(), ...this.loggingIn]) session.close();
    this.open.clear();
  }

  private spend(token: string): UserSession {
    if (this.token === undefined) throw wrong('A login', 'a user and a password');
    if (digestOf(token) !== digestOf(this.token)) {
      throw new ProblemError(
        'login-failed',
        'This link has been used, or is from an earlier start.',
        'Ask for a new link. It is printed in the terminal where the first one was.',
      );
    }
    this.unspentToken = this.newSecret();
    return new UserSession(this.settings, undefined);
  }

  private async askBrokers(login: Exclude<Login, { token: string }>, address: string): Promise<UserSession> {
    const { mechanisms } = this.settings;
    const { user, password, mechanism = mechanisms[0] } = login;
    if (mechanism === undefined || mechanisms.length === 0) throw wrong('A login', 'the token of a link');
    if (!mechanisms.includes(mechanism)) throw wrong('mechanism', `one of ${mechanisms.join(', ')}`);
    // PLAIN separates its fields by this character.
    if (user === '' || `${user}${password}`.includes('\0')) throw wrong('A login', 'a user and a password');
    const end = this.limits.begin(address, user);
    const session = new UserSession(this.settings, { mechanism, user, password });
    this.loggingIn.add(session);
    try {
      await session.checkLogin();
      end('accepted');
      return session;
    } catch (error) {
      session.close();
      // A password whose refusal has not come in time counts too: the delay tells that it is wrong.
      end(session.hasTriedPassword ? 'failed' : 'untried');
      throw loginProblem(session, mechanism) ?? error;
    } finally {
      this.loggingIn.delete(session);
    }
  }

  private isOver({ isClosed, startedMs, usedMs, load }: UserSession): boolean {
    const nowMs = this.settings.runtime.clock.monotonicMs();
    return isClosed || nowMs - startedMs > LIFETIME_MS || (load.streams === 0 && nowMs - usedMs > IDLE_MS);
  }

  private sweep(): void {
    this.limits.sweep();
    for (const [digest, session] of this.open) {
      session.sweep();
      if (!this.isOver(session)) continue;
      session.close();
      this.open.delete(digest);
    }
  }

  private newSecret(): string {
    return this.settings.runtime.random.bytes(SECRET_BYTES).toString('base64url');
  }
}

/** Why a login has failed; `undefined` if no broker was reached. */
function loginProblem(
  { refusal, hasTriedPassword }: UserSession,
  mechanism: string,
): ProblemError | undefined {
  if (refusal?.code === Errors.SASL_AUTHENTICATION_FAILED) {
    return new ProblemError(
      'login-failed',
      'The cluster has refused this user and password.',
      `Use the login of a Kafka client, and check that it is for ${mechanism}.`,
    );
  }
  if (refusal !== undefined) {
    return new ProblemError('login-failed', `The broker has refused the login: ${refusal.message}.`);
  }
  if (!hasTriedPassword) return undefined;
  return new ProblemError(
    'unreachable',
    'A broker was reached, but has not finished the login.',
    'Check the password, and try again. A broker may delay its answer to a wrong one.',
  );
}

function digestOf(secret: string): string {
  return createHash('sha256').update(secret).digest('base64');
}
