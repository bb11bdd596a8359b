import type { Clock } from '../../../common/runtime/runtime.ts';
import { type Claims, claimsOf, shown } from '../../../common/security/oauth/token-claims.ts';
import { ProblemError } from '../problem.ts';
import type { Grant, IdentityProvider } from './identity-provider.ts';

/** A token is renewed after this share of its life. */
const RENEWAL_SHARE = 0.7;
/** A token is not used in its last 5 s, or the last tenth of a short life, because a broker would get it too late. */
const LAST_MS = 5_000;
/** A provider that is down is asked again after this time. */
const RETRY_MS = 2_000;
/** The life of an opaque token whose provider does not tell it. */
const UNTOLD_LIFE_MS = 5 * 60_000;

interface Held {
  readonly token: string;
  /** `undefined` for an opaque token. */
  readonly claims: Claims | undefined;
  /** Both on the wall clock, which also runs while the machine sleeps. */
  readonly renewAtMs: number;
  readonly uselessAtMs: number;
}

/** The token of one session. It is renewed only while the session is used, and never leaves for the browser. */
export class UserToken {
  readonly user: string;
  private readonly provider: IdentityProvider;
  private readonly clock: Clock;
  private held: Held;
  private refreshToken: string | undefined;
  private renewing: Promise<void> | undefined;
  private failure: { readonly error: unknown; readonly atMs: number } | undefined;

  /** Throws {@link ProblemError} if the token names no user, or has expired. */
  constructor(provider: IdentityProvider, clock: Clock, grant: Grant) {
    this.provider = provider;
    this.clock = clock;
    this.held = this.hold(grant);
    this.refreshToken = grant.refreshToken;
    const user = this.userOf(this.held, grant);
    if (typeof user !== 'string' || user === '') {
      throw new ProblemError(
        'login-failed',
        `Your token has no claim ${provider.config.userClaim} with the name of a user.`,
        "The console's operator must check user.claim and scope in --oidc-config.",
      );
    }
    this.user = user;
  }

  /** The facts that an operator needs when a broker has refused the token. */
  get refusalAdvice(): string {
    const { claims } = this.held;
    if (claims === undefined) {
      return 'It is not a JSON Web Token. The provider may need resource or parameter.audience in --oidc-config.';
    }
    const facts = `Its issuer is ${shown(claims.get('iss'))} and its audience ${shown(claims.get('aud'))}.`;
    return `${facts} Compare them with sasl.oauthbearer.expected.* of the brokers, whose log has the reason.`;
  }

  /** Rejects with {@link ProblemError}: `unreachable` while the provider is down, `login-failed` for good. */
  async current(): Promise<string> {
    if (this.clock.wallMs() >= this.held.renewAtMs) {
      const renewing = this.renew();
      if (this.isUseless) await renewing;
    }
    const error = this.failure?.error;
    if (error !== undefined && !isPassing(error)) throw error;
    if (!this.isUseless) return this.held.token;
    if (isPassing(error)) {
      throw new ProblemError('unreachable', `Your token has expired. ${error.message}`, error.problem.advice);
    }
    throw new ProblemError(
      'login-failed',
      'Your token has expired, and the identity provider has given no refresh token.',
      'Some providers give one only for the scope offline_access.',
    );
  }

  private get isUseless(): boolean {
    return this.clock.wallMs() >= this.held.uselessAtMs;
  }

  /** Never rejects. One renewal runs at a time, because a provider may accept a refresh token only once. */
  private async renew(): Promise<void> {
    const { refreshToken, failure, clock } = this;
    const isBarred = failure && (!isPassing(failure.error) || clock.monotonicMs() - failure.atMs < RETRY_MS);
    if (refreshToken === undefined || isBarred) return;
    this.renewing ??= this.provider
      .renew(refreshToken)
      .then(grant => this.take(grant))
      .catch((error: unknown) => {
        this.failure = { error, atMs: clock.monotonicMs() };
      })
      .finally(() => {
        this.renewing = undefined;
      });
    await this.renewing;
  }

  private take(grant: Grant): void {
    // Without a new token, the present one serves until it expires. The provider is asked once more then.
    const isKept = grant.token === undefined && !this.isUseless;
    const held = isKept ? { ...this.held, renewAtMs: this.held.uselessAtMs } : this.hold(grant);
    // Open connections keep the principal of their login.
    if ((this.userOf(held, grant) ?? this.user) !== this.user) {
      throw new ProblemError('login-failed', 'The renewed token is for another user.');
    }
    this.held = held;
    this.refreshToken = grant.refreshToken ?? this.refreshToken;
    this.failure = undefined;
  }

  private userOf({ claims }: Held, { identity }: Grant): unknown {
    const { userClaim } = this.provider.config;
    return claims === undefined ? identity?.[userClaim] : claims.get(userClaim);
  }

  private hold({ token, lifetimeMs = UNTOLD_LIFE_MS }: Grant): Held {
    if (token === undefined) {
      throw new ProblemError(
        'login-failed',
        'The identity provider has given no new ID token.',
        "Log in again. For longer sessions, the console's operator can set token=access_token in --oidc-config.",
      );
    }
    const nowMs = this.clock.wallMs();
    const claims = readableClaims(token);
    const end = claims?.get('exp');
    const lifeMs = typeof end === 'number' ? end * 1000 - nowMs : lifetimeMs;
    if (lifeMs <= 0) {
      throw new ProblemError(
        'login-failed',
        `The identity provider has given a token that expired ${Math.round(-lifeMs / 1000)} s ago.`,
        "The clock of the provider or of the console's machine is wrong.",
      );
    }
    const uselessAtMs = nowMs + lifeMs - Math.min(LAST_MS, lifeMs / 10);
    return { token, claims, renewAtMs: nowMs + lifeMs * RENEWAL_SHARE, uselessAtMs };
  }
}

function isPassing(error: unknown): error is ProblemError {
  return error instanceof ProblemError && error.problem.code === 'unreachable';
}

function readableClaims(token: string): Claims | undefined {
  try {
    return claimsOf(token);
  } catch {
    // Some brokers ask the provider about an opaque token.
    return undefined;
  }
}
