import { VERSION } from '../../common/base/version.ts';
import { formatHostAndPort } from '../../common/config/listeners.ts';
import type { HttpResponse, IncomingRequest, ServerSocket } from '../../common/runtime/runtime.ts';
import type { Problem, Session } from './api.ts';
import type { ConsoleSettings } from './console-settings.ts';
import { HTTP_LIMITS, inputOf, JSON_TYPE } from './http-requests.ts';
import { PageFiles } from './page-files.ts';
import { ProblemError, problemOf, STATUS_OF } from './problem.ts';
import { RequestGuard, SECURITY_HEADERS } from './request-guard.ts';
import type { Entrance, Route } from './route.ts';
import { ROUTES } from './routes.ts';
import { Sessions } from './sessions.ts';
import { ATTEMPT_MS } from './sign-on/attempts.ts';
import type { UserSession } from './user-session.ts';

const BODY_MAX_BYTES = 8 * 1024 * 1024;
const PUBLIC_BODY_MAX_BYTES = 16 * 1024;
/** The requests of one session that may run at a time, and the searches and downloads among them. */
const REQUESTS_MAX = 64;
const STREAMS_MAX = 8;
/** A browser's tabs share six connections. Six streams would make all other requests wait, even a logout. */
const BROWSER_STREAMS_MAX = 5;
const ALL_STREAMS_MAX = 32;
/** Anybody on the machine can ask for a link, and must not be able to flood the terminal. */
const LINK_PAUSE_MS = 2_000;
/** The page to which an identity provider sends a browser back. */
const SIGNED_ON_PATH = '/signed-on';

const ROUTE_TABLE = new Map(Object.entries(ROUTES) as [string, Route<unknown, unknown>][]);

/**
 * Serves the page and the JSON API. A request passes these checks in order: its peer, its Host, its Origin, its
 * session, `readOnly`, the limits of the session, and the types of its fields. The brokers' ACLs decide the rest.
 */
export class ConsoleServer {
  private readonly settings: ConsoleSettings;
  private readonly guard: RequestGuard;
  private readonly page: PageFiles;
  private readonly sessions: Sessions;
  private socket: ServerSocket | undefined;
  private streams = 0;
  private linkShownMs = Number.NEGATIVE_INFINITY;

  private constructor(settings: ConsoleSettings) {
    this.settings = settings;
    this.guard = new RequestGuard(settings.listen, settings);
    this.page = new PageFiles(settings.runtime.disk, this.basePath);
    this.sessions = new Sessions(settings);
  }

  /** Asks no broker, so it also starts before the cluster. Rejects with `ToolError`, or the error of the network. */
  static async start(settings: ConsoleSettings): Promise<ConsoleServer> {
    const { runtime, listen } = settings;
    if (runtime.httpServer === undefined) throw new Error('this runtime has no HTTP server');
    const server = new ConsoleServer(settings);
    try {
      server.socket = await runtime.httpServer.listen(listen, HTTP_LIMITS, request => server.answer(request));
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  /** The address to open in a browser. Without logins it has a token, and changes when that token has been used. */
  get link(): string {
    const { token } = this.sessions;
    return `${this.urlAt(this.ownOrigin)}/${token === undefined ? '' : `#token=${token}`}`;
  }

  /** The address that an identity provider must know. Without a public URL, it has the host that the browser uses. */
  redirectUri(directOrigin = this.ownOrigin): string {
    return this.urlAt(directOrigin) + SIGNED_ON_PATH;
  }

  private urlAt(directOrigin: string): string {
    return (this.settings.publicUrl?.origin ?? directOrigin) + this.basePath;
  }

  /** The address at which the console listens, and to which a proxy connects. */
  get ownOrigin(): string {
    const { host, tls } = this.settings.listen;
    return `${tls === undefined ? 'http' : 'https'}://${formatHostAndPort({ host, port: this.socket!.port })}`;
  }

  private get basePath(): string {
    return this.settings.publicUrl?.path ?? '';
  }

  async close(): Promise<void> {
    this.sessions.close();
    await this.socket?.close();
  }

  private async answer(request: IncomingRequest): Promise<HttpResponse> {
    const response = await this.dispatch(request).catch((error: unknown): HttpResponse => {
      const problem = this.problemOf(error);
      return {
        status: STATUS_OF[problem.code],
        headers: JSON_TYPE,
        body: JSON.stringify({ error: problem }),
      };
    });
    return { ...response, headers: { ...SECURITY_HEADERS, ...response.headers } };
  }

  private async dispatch(request: IncomingRequest): Promise<HttpResponse> {
    this.guard.checkPeer(request);
    this.guard.checkHost(request);
    const { method, target } = request;
    const [whole = ''] = target.split('?', 1);
    // A proxy may pass the sub-path on, or take it away.
    const path = whole.startsWith(`${this.basePath}/`) ? whole.slice(this.basePath.length) : whole;
    const isPage = !path.startsWith('/api/') && (method === 'GET' || method === 'HEAD');
    if (isPage) return await this.page.answer(request, path);
    this.guard.checkOrigin(request);
    const route = ROUTE_TABLE.get(`${method} ${path}`);
    if (route === undefined) {
      throw new ProblemError(
        'not-found',
        'The API has no such method and path.',
        'docs/reference/CONSOLE-REFERENCE.md lists the routes.',
      );
    }
    const secret = cookieOf(request, this.cookieName);
    const session = this.sessions.find(secret);
    if (route.access === 'public') {
      const headers: Record<string, string> = { ...JSON_TYPE };
      const input = route.read(await inputOf(request, PUBLIC_BODY_MAX_BYTES), '');
      const body = JSON.stringify(await route.json(this.entrance(request, session, headers), input));
      return { status: 200, headers, body };
    }
    if (session === undefined) throw noSession(this.sessions.endingOf(secret));
    if (route.access === 'change' && this.settings.readOnly) {
      throw new ProblemError(
        'read-only',
        'This console changes nothing.',
        'It was started with --read-only.',
      );
    }
    if (session.load.requests >= REQUESTS_MAX) throw tooMany('requests');
    session.load.requests++;
    try {
      await session.checkToken();
      return await this.run(route, request, session);
    } catch (error) {
      throw session.isClosed ? noSession(session.ending) : error;
    } finally {
      session.load.requests--;
    }
  }

  private async run(
    route: Exclude<Route<unknown, unknown>, { access: 'public' }>,
    request: IncomingRequest,
    session: UserSession,
  ): Promise<HttpResponse> {
    const input = route.read(await inputOf(request, BODY_MAX_BYTES), '');
    if ('json' in route) {
      try {
        return { status: 200, headers: JSON_TYPE, body: JSON.stringify(await route.json(session, input)) };
      } finally {
        // A change that has failed may have been made in part.
        if (route.access === 'change') await session.afterChange();
      }
    }
    const call = { session, signal: request.signal };
    this.countStream(session, request);
    if ('lines' in route) {
      const body = this.jsonLines(await started(route.lines(call, input)), session);
      return {
        status: 200,
        headers: { ...this.streamHeaders, 'content-type': 'application/x-ndjson' },
        body,
      };
    }
    const { fileName, contentType, body } = await route.download(call, input);
    const headers = {
      'content-type': contentType,
      'content-disposition': `attachment; filename="${fileName}"`,
    };
    if (Buffer.isBuffer(body)) return { status: 200, headers, body };
    return { status: 200, headers: { ...this.streamHeaders, ...headers }, body: await started(body) };
  }

  /**
   * By default nginx collects an answer in buffers, which holds the lines of a stream back. It also asks with HTTP/1.0,
   * in which a broken answer looks like a whole one. It reads chunks all the same, and then passes a break on.
   */
  private get streamHeaders(): Record<string, string> {
    const isProxied = this.settings.publicUrl !== undefined || !this.guard.proxies.isEmpty;
    return { 'x-accel-buffering': 'no', ...(isProxied && { 'transfer-encoding': 'chunked' }) };
  }

  private countStream({ load }: UserSession, request: IncomingRequest): void {
    const { signal } = request;
    const streamsMax = request.header('sec-fetch-site') === undefined ? STREAMS_MAX : BROWSER_STREAMS_MAX;
    if (load.streams >= streamsMax || this.streams >= ALL_STREAMS_MAX) throw tooMany('searches');
    const count = (change: number): void => {
      load.streams += change;
      this.streams += change;
    };
    if (signal.aborted) return;
    count(1);
    signal.addEventListener('abort', () => count(-1), { once: true });
  }

  private async *jsonLines(lines: AsyncIterable<unknown>, session: UserSession): AsyncGenerator<string> {
    try {
      for await (const line of lines) {
        await session.checkToken();
        if (session.isClosed) throw noSession();
        yield `${JSON.stringify(line)}\n`;
      }
    } catch (error) {
      const problem = this.problemOf(session.isClosed ? noSession(session.ending) : error);
      yield `${JSON.stringify({ type: 'error', error: problem })}\n`;
    }
  }

  /** `headers` are those of the response, and get the cookie. */
  private entrance(
    request: IncomingRequest,
    present: UserSession | undefined,
    headers: Record<string, string>,
  ): Entrance {
    const { runtime, publicUrl, provider, showLink } = this.settings;
    const setCookie = (name: string, value: string, seconds?: number): void => {
      const flags = `Path=${this.basePath || '/'}; HttpOnly; SameSite=Strict${this.isSecure ? '; Secure' : ''}`;
      headers['set-cookie'] =
        `${name}=${value}; ${flags}${seconds === undefined ? '' : `; Max-Age=${seconds}`}`;
    };
    const address = this.guard.proxies.clientOf(request);
    const signOnCookie = `${this.cookieName}-sign-on`;
    const visitor = {
      // The tabs of a browser share the secret, so each of them can finish its login.
      secret: cookieOf(request, signOnCookie) || this.sessions.newSecret(),
      redirectUri: this.redirectUri(this.guard.directOrigin(request)),
    };
    return {
      describeSession: () => this.describe(present),
      beginSignOn: async () => {
        const origin = request.header('origin');
        if (
          provider !== undefined &&
          publicUrl !== undefined &&
          (origin ?? publicUrl.origin) !== publicUrl.origin
        ) {
          const message = `The identity provider sends you back to ${publicUrl.origin}, but this page is at ${origin}.`;
          throw new ProblemError('login-failed', message, `Log in at ${this.link}`);
        }
        const url = await this.sessions.beginSignOn(visitor, address);
        setCookie(signOnCookie, visitor.secret, ATTEMPT_MS / 1000);
        return url;
      },
      logIn: async login => {
        const { secret, session } = await this.sessions.logIn(login, address, visitor);
        present?.close();
        setCookie(this.cookieName, secret);
        return this.describe(session);
      },
      logOut: () => {
        present?.close();
        setCookie(this.cookieName, '', 0);
      },
      showNewLink: () => {
        if (this.sessions.token === undefined) throw this.sessions.otherLogin();
        if (showLink === undefined) {
          throw new ProblemError(
            'unsupported',
            'This console runs inside a program, and cannot print a link.',
            'Let that program read consoleUrl of its cluster again, which gives a new link.',
          );
        }
        const nowMs = runtime.clock.monotonicMs();
        if (nowMs - this.linkShownMs < LINK_PAUSE_MS) {
          throw new ProblemError(
            'too-many',
            'A link has just been printed.',
            'Use it, or ask again in a moment.',
          );
        }
        this.linkShownMs = nowMs;
        showLink(this.link);
      },
    };
  }

  private describe(session: UserSession | undefined): Session {
    const { mechanisms, readOnly, bootstrap, decoders, provider } = this.settings;
    const active = session && {
      user: session.user,
      bootstrap: bootstrap.map(formatHostAndPort).join(','),
      version: VERSION,
      formats: [...decoders.formats],
    };
    const own = provider === undefined ? 'password' : 'sign-on';
    const login = mechanisms.length === 0 ? 'token' : own;
    return { login, mechanisms: [...mechanisms], readOnly, active: active ?? null };
  }

  /** Whether browsers use TLS. */
  private get isSecure(): boolean {
    return this.settings.publicUrl?.isSecure ?? this.settings.listen.tls !== undefined;
  }

  /**
   * Browsers share cookies among the ports of a host. Other hosts cannot set a cookie with the prefix `__Host-`, but such
   * a cookie would go to every other application under that host.
   */
  private get cookieName(): string {
    const prefix = this.basePath === '' ? '__Host-' : '__Secure-';
    return `${this.isSecure ? prefix : ''}odradek-${this.settings.publicUrl?.port ?? this.socket!.port}`;
  }

  private problemOf(error: unknown): Problem {
    const problem = problemOf(error);
    if (problem.code === 'internal') this.settings.reportError(error);
    return problem;
  }
}

/** Waits for the first item, so that an early failure gets a status of its own. */
async function started<T>(items: AsyncGenerator<T>): Promise<AsyncIterable<T>> {
  const first = await items.next();
  return (async function* () {
    try {
      if (first.done === true) return;
      yield first.value;
      yield* items;
    } finally {
      await items.return(undefined);
    }
  })();
}

function cookieOf(request: IncomingRequest, name: string): string | undefined {
  const cookies = request
    .header('cookie')
    ?.split(';')
    .map(each => each.trim());
  return cookies?.find(each => each.startsWith(`${name}=`))?.slice(name.length + 1);
}

/** `ending` is the reason why the session has ended, if there is more to say than that. */
function noSession(ending?: ProblemError): ProblemError {
  const advice = [ending?.message, ending?.problem.advice, 'Log in again.'].filter(Boolean).join(' ');
  return new ProblemError('no-session', 'You have no session, or it has ended.', advice);
}

function tooMany(what: string): ProblemError {
  return new ProblemError(
    'too-many',
    `Too many ${what} are running.`,
    'Close some tabs, or try again later.',
  );
}
