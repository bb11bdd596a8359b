import * as oidc from 'openid-client';
import type { HttpProxies } from '../../../common/config/http-proxies.ts';
import { askServer } from '../../../common/security/oauth/endpoint.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { ProblemError } from '../problem.ts';
import type { SignOnConfig } from './sign-on-config.ts';

/** Shorter than the time that a connection to a broker has for its login. */
const TIMEOUT_MS = 4_000;
/** The longest piece of a provider's own error that is shown. */
const WORDS_MAX = 300;

/** The values that tie the provider's answer to one login of one browser. */
export interface Attempt {
  readonly redirectUri: string;
  readonly state: string;
  readonly nonce: string;
  /** The code verifier of PKCE (RFC 7636). */
  readonly verifier: string;
}

/** An answer of the token endpoint. */
export interface Grant {
  /** The token for the brokers. A provider need not renew an ID token. */
  readonly token: string | undefined;
  readonly refreshToken: string | undefined;
  /** Left out by some providers. */
  readonly lifetimeMs: number | undefined;
  /** The claims of the ID token, which a renewal may lack. */
  readonly identity: Readonly<Record<string, unknown>> | undefined;
}

/**
 * Speaks OpenID Connect with the provider. Only this module loads `openid-client`, so others import just its types.
 * Methods reject with {@link ProblemError}: `unreachable` if a later try may work, and otherwise `login-failed`.
 */
export class IdentityProvider {
  readonly config: SignOnConfig;
  private readonly runtime: Runtime;
  private readonly proxies: HttpProxies | undefined;
  /** The forms of the client's credentials for HTTP Basic. The first is the one that has worked last. */
  private readonly basicLogins: string[];
  /** Set by the first `begin`. No attempt or refresh token exists before that. */
  private known: oidc.Configuration | undefined;

  /** Asks nothing yet, so the console also starts while the provider is down. */
  constructor(runtime: Runtime, config: SignOnConfig, proxies?: HttpProxies) {
    this.runtime = runtime;
    this.config = config;
    this.proxies = proxies;
    // RFC 6749 asks for percent-encoding, but some providers do not decode it.
    const parts = [config.clientId, config.clientSecret ?? ''];
    const forms = new Set([parts.map(encodeURIComponent).join(':'), parts.join(':')]);
    this.basicLogins = [...forms].map(form => `Basic ${Buffer.from(form).toString('base64')}`);
  }

  /** The address to which the browser goes. The provider is asked anew, so nobody is sent to one that is down. */
  begin(newAttempt: () => Attempt): Promise<string> {
    return this.explained('the login', async () => {
      await this.discover();
      await this.checkRegistration(newAttempt());
      return await this.loginUrl(newAttempt());
    });
  }

  /** `query` is that of the address to which the provider has sent the browser back. */
  redeem(query: string, { redirectUri, state, nonce, verifier }: Attempt): Promise<Grant> {
    const url = Object.assign(new URL(redirectUri), { search: query });
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier };
    return this.explained('the login', async () =>
      this.grantOf(await oidc.authorizationCodeGrant(this.known!, url, checks, this.resource)),
    );
  }

  renew(refreshToken: string): Promise<Grant> {
    return this.explained('to renew your token', async () =>
      this.grantOf(await oidc.refreshTokenGrant(this.known!, refreshToken, this.resource)),
    );
  }

  private async loginUrl({ redirectUri, state, nonce, verifier }: Attempt): Promise<string> {
    const url = oidc.buildAuthorizationUrl(this.known!, {
      ...this.config.parameters,
      ...this.resource,
      response_type: 'code',
      scope: this.config.scope,
      redirect_uri: redirectUri,
      state,
      nonce,
      code_challenge: await oidc.calculatePKCECodeChallenge(verifier),
      code_challenge_method: 'S256',
    });
    return url.href;
  }

  /**
   * A provider never sends a browser back to an address that it does not know, so the console would not learn of that
   * fault. It therefore opens the login page itself. Only status 400 counts: that page may be closed to the console.
   */
  private async checkRegistration(trial: Attempt): Promise<void> {
    const endpoint = { ...this.endpointAt(await this.loginUrl(trial)), stopsAtRedirect: true };
    const answer = await askServer(this.runtime, endpoint, { method: 'GET', headers: {} }).catch(() => {});
    if (answer?.status !== 400) return;
    throw new ProblemError(
      'login-failed',
      `The identity provider does not accept this console: ${wordsIn(answer.text) || 'status 400'}.`,
      `The provider must know the client ${this.config.clientId}, with the redirect address ${trial.redirectUri}`,
    );
  }

  private get resource(): Record<string, string> {
    const { resource } = this.config;
    return resource === undefined ? {} : { resource };
  }

  private async discover(): Promise<void> {
    const { issuer, clientId, clientSecret, postsSecret } = this.config;
    const bySecret = postsSecret ? oidc.ClientSecretPost : oidc.ClientSecretBasic;
    const authentication = clientSecret === undefined ? oidc.None() : bySecret(clientSecret);
    this.known = await oidc.discovery(issuer, clientId, undefined, authentication, {
      [oidc.customFetch]: (url, options) =>
        'authorization' in options.headers ? this.fetchWithBasic(url, options) : this.fetch(url, options),
      execute: issuer.protocol === 'http:' ? [oidc.allowInsecureRequests] : [],
    });
  }

  private async fetchWithBasic(url: string, options: oidc.CustomFetchOptions): Promise<Response> {
    const send = (authorization: string) =>
      this.fetch(url, { ...options, headers: { ...options.headers, authorization } });
    const [first, other] = this.basicLogins;
    const response = await send(first!);
    if (response.ok || other === undefined) return response;
    if (response.status !== 401 && !/(invalid|unauthorized)_client/.test(await response.clone().text()))
      return response;
    const second = await send(other);
    if (second.ok) this.basicLogins.splice(0, 2, other, first!);
    return second;
  }

  private async fetch(url: string, { method, headers, body }: oidc.CustomFetchOptions): Promise<Response> {
    const down = (reason: string): ProblemError =>
      new ProblemError(
        'unreachable',
        `The identity provider at ${new URL(url).origin} does not answer: ${reason}.`,
        'Try again in a moment. If that does not help, tell its operator.',
      );
    const request = { method: method as 'GET' | 'POST', headers, body: body?.toString() };
    const { status, text } = await askServer(this.runtime, this.endpointAt(url), request).catch(error => {
      throw down((error as Error).message);
    });
    if (status >= 500 || status === 429) throw down(`status ${status}`);
    return new Response(text || null, { status, headers: { 'content-type': 'application/json' } });
  }

  private endpointAt(url: string) {
    return { url, timeoutMs: TIMEOUT_MS, tlsValues: this.config.tlsValues, proxies: this.proxies };
  }

  private grantOf(answer: oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers): Grant {
    const token = answer[this.config.token];
    const lifetimeMs = answer.expires_in === undefined ? undefined : answer.expires_in * 1000;
    return { token, refreshToken: answer.refresh_token, lifetimeMs, identity: answer.claims() };
  }

  /** `what` completes "The identity provider has refused". */
  private async explained<T>(what: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (error instanceof oidc.AuthorizationResponseError || error instanceof oidc.ResponseBodyError) {
        const advice =
          error.error === 'invalid_client'
            ? "The console's operator must check client.id and client.secret in --oidc-config."
            : null;
        const message = `The identity provider has refused ${what}: ${wordsOf(error)}.`;
        throw new ProblemError('login-failed', message, advice);
      }
      if (!(error instanceof oidc.ClientError)) throw error;
      const { cause } = error;
      if (cause instanceof ProblemError) throw cause;
      throw new ProblemError(
        'login-failed',
        `The answer of the identity provider is not valid: ${(cause instanceof Error ? cause : error).message}.`,
        `The console's operator must check that the provider calls itself ${this.config.issuer}, and both clocks.`,
      );
    }
  }
}

function wordsOf({
  error,
  error_description: description,
}: {
  error?: unknown;
  error_description?: unknown;
}) {
  const words = [error, description].filter(each => typeof each === 'string');
  return words.join(', ').slice(0, WORDS_MAX).replace(/\.$/, '');
}

/** The error in a body of JSON; '' for any other body. */
function wordsIn(body: string): string {
  try {
    return wordsOf(JSON.parse(body));
  } catch {
    return '';
  }
}
