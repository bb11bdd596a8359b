import { createHash } from 'node:crypto';
import { Errors } from '../../common/protocol/errors.ts';
import { ExpiringMap } from '../../common/runtime/expiring-map.ts';
import { Scheduler } from '../../common/runtime/scheduler.ts';
import type { Login } from './api.ts';
import type { ConsoleSettings } from './console-settings.ts';
import { wrong } from './input.ts';
import { LoginLimits } from './login-limits.ts';
import { ProblemError } from './problem.ts';
import { SchemasFinder } from './schemas/schemas-finder.ts';
import { Attempts, type Visitor } from './sign-on/attempts.ts';
import type { IdentityProvider } from './sign-on/identity-provider.ts';
import { UserToken } from './sign-on/user-token.ts';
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
  /** Why sessions have ended, for their next request. The keys are those of `open`. */
  private readonly endings: ExpiringMap<ProblemError>;
  private readonly limits: LoginLimits;
  private readonly attempts: Attempts;
  private readonly scheduler: Scheduler;
  private readonly schemasFinder: SchemasFinder;
  private unspentToken: string;

  constructor(settings: ConsoleSettings) {
    this.settings = settings;
    this.limits = new LoginLimits(settings.runtime.clock);
    this.endings = new ExpiringMap(settings.runtime.clock, SESSIONS_MAX);
    this.schemasFinder = new SchemasFinder(settings);
    this.attempts = new Attempts(settings.runtime);
    this.unspentToken = this.newSecret();
    this.scheduler = new Scheduler(settings.runtime.timers);
    this.scheduler.every(SWEEP_MS, () => this.sweep());
  }

  /** The token that opens the next session; `undefined` if users log in. */
  get token(): string | undefined {
    return this.settings.mechanisms.length === 0 ? this.unspentToken : undefined;
  }

  find(secret: string | undefined): UserSession | undefined {
    const session = secret === undefined ? undefined : this.open.get(digestOf(secret));
    if (session === undefined || this.isOver(session)) return undefined;
    session.usedMs = this.settings.runtime.clock.monotonicMs();
    return session;
  }

  /** Why a token of single sign-on has ended the session with this secret. */
  endingOf(secret: string | undefined): ProblemError | undefined {
    const digest = digestOf(secret ?? '');
    return this.open.get(digest)?.ending ?? this.endings.get(digest);
  }

  /** Resolves to the address of the provider's login page. Rejects with {@link ProblemError}. */
  beginSignOn(visitor: Visitor, address: string): Promise<string> {
    return this.withProvider(address, provider => provider.begin(() => this.attempts.begin(visitor)));
  }

  /** Rejects with {@link ProblemError}, or with `KafkaError` if no broker answers. */
  async logIn(
    login: Login,
    address: string,
    visitor: Visitor,
  ): Promise<{ secret: string; session: UserSession }> {
    let session: UserSession;
    if ('token' in login) session = this.spend(login.token);
    else if ('callback' in login) session = await this.finishSignOn(login.callback, visitor, address);
    else session = await this.askBrokers(login, address);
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
    this.schemasFinder.close();
  }

  /** The error for a login of a kind that this console does not have. */
  otherLogin(): ProblemError {
    if (this.settings.provider !== undefined) return wrong('A login', 'by single sign-on');
    return wrong('A login', this.token === undefined ? 'a user and a password' : 'the token of a link');
  }

  newSecret(): string {
    return this.settings.runtime.random.bytes(SECRET_BYTES).toString('base64url');
  }

  private spend(token: string): UserSession {
    if (this.token === undefined) throw this.otherLogin();
    if (digestOf(token) !== digestOf(this.token)) {
      throw new ProblemError(
        'login-failed',
        'This link has been used, or is from an earlier start.',
        'Ask for a new link. It is printed in the terminal where the first one was.',
      );
    }
    this.unspentToken = this.newSecret();
    return new UserSession(this.settings, this.schemasFinder, undefined);
  }

  private finishSignOn(callback: string, visitor: Visitor, address: string): Promise<UserSession> {
    return this.withProvider(address, async provider => {
      const attempt = this.attempts.resume(visitor, new URLSearchParams(callback).get('state') ?? '');
      const grant = await provider.redeem(callback, attempt);
      const token = new UserToken(provider, this.settings.runtime.clock, grant);
      const session = new UserSession(this.settings, this.schemasFinder, token);
      this.loggingIn.add(session);
      try {
        await session.checkLogin();
        return session;
      } catch (error) {
        session.close();
        throw session.ending ?? error;
      } finally {
        this.loggingIn.delete(session);
      }
    });
  }

  /** A code cannot be guessed, so failures do not count. Only the number of running logins is limited. */
  private async withProvider<T>(
    address: string,
    work: (provider: IdentityProvider) => Promise<T>,
  ): Promise<T> {
    const { provider } = this.settings;
    if (provider === undefined) throw this.otherLogin();
    const end = this.limits.begin(address, '');
    try {
      return await work(provider);
    } finally {
      end('untried');
    }
  }

  private async askBrokers(login: Extract<Login, { user: string }>, address: string): Promise<UserSession> {
    const { mechanisms, provider } = this.settings;
    const { user, password, mechanism = mechanisms[0] } = login;
    if (mechanism === undefined || mechanisms.length === 0 || provider !== undefined) throw this.otherLogin();
    if (!mechanisms.includes(mechanism)) throw wrong('mechanism', `one of ${mechanisms.join(', ')}`);
    // PLAIN separates its fields by this character.
    if (user === '' || `${user}${password}`.includes('\0')) throw wrong('A login', 'a user and a password');
    const end = this.limits.begin(address, user);
    const session = new UserSession(this.settings, this.schemasFinder, { mechanism, user, password });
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
      if (session.ending !== undefined) this.endings.set(digest, session.ending, IDLE_MS);
    }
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
