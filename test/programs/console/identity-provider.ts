import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import Provider from 'oidc-provider';
import { freePorts } from '../../support/processes/free-ports.ts';

const RESOURCE = 'https://kafka.example/';
/** A resource that the provider knows, and the brokers do not. */
export const OTHER_RESOURCE = 'https://mail.example/';
const SECRET = 'a secret: with + and %';
const LOGIN_PAGE = `<!doctype html><title>Provider</title><link rel="icon" href="data:,"><form method="post">
  <label>Account <input name="account"></label><button>Continue</button></form>`;

/** A real OpenID provider on loopback. Its login page asks only for an account, and refuses the account `stranger`. */
export class TestProvider {
  readonly issuer: string;
  /** The life of the next access tokens. */
  tokenSeconds = 3600;
  givesRefreshTokens = true;
  /** Every token that has been issued. */
  readonly tokens: string[] = [];
  renewals = 0;
  /** The accounts that have been closed. */
  readonly closed = new Set<string>();
  private readonly provider: Provider;
  private readonly server = createServer();

  private constructor(port: number, redirectUris: string[]) {
    this.issuer = `http://127.0.0.1:${port}`;
    const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' });
    const hour = 3600;
    const client = { redirect_uris: redirectUris, grant_types: ['authorization_code', 'refresh_token'] };
    this.provider = new Provider(this.issuer, {
      clients: [
        { ...client, client_id: 'console', client_secret: SECRET },
        { ...client, client_id: 'public', token_endpoint_auth_method: 'none' },
      ],
      jwks: { keys: [{ ...key, kid: 'only' }] },
      cookies: { keys: ['for cookies'] },
      pkce: { required: () => true },
      issueRefreshToken: () => this.givesRefreshTokens,
      rotateRefreshToken: true,
      findAccount: (_, sub) =>
        this.closed.has(sub) ? undefined : { accountId: sub, claims: () => ({ sub }) },
      ttl: {
        AccessToken: () => this.tokenSeconds,
        ...{ IdToken: hour, RefreshToken: hour, Grant: hour, Session: hour, Interaction: hour },
      },
      // The provider's own pages would load fonts from the internet.
      renderError: (context, { error }) => void Object.assign(context, { body: error }),
      features: {
        devInteractions: { enabled: false },
        resourceIndicators: {
          getResourceServerInfo: (_, audience) => ({ audience, scope: '', accessTokenFormat: 'jwt' }),
        },
      },
    });
    this.provider.on('grant.success', ({ body, oidc }) => {
      const { access_token, id_token, refresh_token } = body as Record<string, string | undefined>;
      this.tokens.push(...[access_token, id_token, refresh_token].filter(each => each !== undefined));
      if (oidc.params?.['grant_type'] === 'refresh_token') this.renewals++;
    });
    const serve = this.provider.callback();
    this.server.on('request', (request, response) =>
      request.url!.startsWith('/interaction/') ? this.interact(request, response) : serve(request, response),
    );
  }

  static async start(...redirectUris: string[]): Promise<TestProvider> {
    const provider = new TestProvider((await freePorts(1))[0]!, redirectUris);
    await provider.listen();
    return provider;
  }

  /** The keys with which the brokers of a secured `createCluster` accept this provider's tokens. */
  get brokerProperties(): Record<string, string> {
    return {
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512,OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': `${this.issuer}/jwks`,
      'sasl.oauthbearer.expected.issuer': this.issuer,
      'sasl.oauthbearer.expected.audience': `${RESOURCE},public`,
      'connection.failed.authentication.delay.ms': '0',
    };
  }

  /** The keys of `--oidc-config`. */
  get consoleProperties(): Record<string, string> {
    return { issuer: this.issuer, 'client.id': 'console', 'client.secret': SECRET, resource: RESOURCE };
  }

  async listen(): Promise<void> {
    await once(this.server.listen(Number(new URL(this.issuer).port), '127.0.0.1'), 'listening');
  }

  async stop(): Promise<void> {
    const closed = new Promise(resolve => this.server.close(resolve));
    this.server.closeAllConnections();
    await closed;
  }

  /** Logs in as a browser does. Resolves to the query with which the provider sends the browser back. */
  async visit(loginUrl: string, account: string): Promise<string> {
    const cookies: string[] = [];
    let url = new URL(loginUrl);
    while (url.origin === this.issuer) {
      const form = url.pathname.startsWith('/interaction/') && { method: 'POST', body: `account=${account}` };
      const headers = { cookie: cookies.join('; '), connection: 'close' };
      const response = await fetch(url, { ...form, headers, redirect: 'manual' });
      const body = await response.text();
      if (!response.headers.has('location')) throw new Error(`${url}: ${response.status} ${body}`);
      cookies.unshift(...response.headers.getSetCookie().map(each => each.split(';')[0]!));
      url = new URL(response.headers.get('location')!, url);
    }
    return url.search.slice(1);
  }

  private async interact(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method === 'GET') return void response.setHeader('content-type', 'text/html').end(LOGIN_PAGE);
    const { provider } = this;
    const accountId = new URLSearchParams(await text(request)).get('account')!;
    if (accountId === 'stranger') {
      const refusal = { error: 'access_denied', error_description: 'not of this company' };
      return await provider.interactionFinished(request, response, refusal);
    }
    const { params } = await provider.interactionDetails(request, response);
    const grant = new provider.Grant({ accountId, clientId: params['client_id'] as string });
    grant.addOIDCScope('openid');
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await provider.interactionFinished(request, response, result);
  }
}
