import { strictText } from '../../config/properties/text-encoding.ts';
import { fileURLToPath } from 'node:url';
import { VERSION } from '../../base/version.ts';
import { type HttpProxies, proxyFor } from '../../config/http-proxies.ts';
import type { HttpRequest, Runtime, TlsSettings } from '../../runtime/runtime.ts';
import { readListenerTls } from '../tls/listener-tls.ts';

/** The size limit of a key file, a token file or a server's response. */
const ANSWER_MAX_BYTES = 1024 * 1024;
const REDIRECTS_MAX = 5;
const REDIRECT_STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

/** A server or a file that gives keys or tokens. */
export interface Endpoint {
  /** `file:`, `http:` or `https:`. */
  readonly url: string;
  /** The time limit from the request to the last byte of the response, including redirects. */
  readonly timeoutMs: number;
  /** The `ssl.*` values for `https:`; empty for Node's defaults. */
  readonly tlsValues: ReadonlyMap<string, string>;
  readonly proxies?: HttpProxies | undefined;
  /** Whether a GET returns a redirect like any other answer. */
  readonly stopsAtRedirect?: boolean;
}

/** The path of a `file:` URL; `undefined` for others. */
export function pathOf(url: string): string | undefined {
  return url.startsWith('file:') ? fileURLToPath(url) : undefined;
}

/** Reads a small file of UTF-8. Throws an error that says what is wrong with it. */
export function readSmallFile({ disk }: Runtime, path: string): string {
  const stat = disk.statSync(path);
  if (stat === undefined) throw new Error('there is no such file');
  if (stat.isDirectory) throw new Error('it is a directory');
  if (stat.size > ANSWER_MAX_BYTES) throw new Error(`the file has more than ${ANSWER_MAX_BYTES} bytes`);
  return strictText(disk.readFileSync(path));
}

/**
 * Asks a server, and returns the status and the text of its answer. A GET follows redirects. A POST does not: it
 * carries credentials, which only the configured address may see.
 */
export async function askServer(
  runtime: Runtime,
  endpoint: Endpoint,
  request: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
): Promise<{ readonly status: number; readonly text: string }> {
  const { http, clock } = runtime;
  if (http === undefined) throw new Error('this process cannot ask servers by HTTP');
  const { tlsValues, proxies } = endpoint;
  // Firewalls in front of identity providers refuse requests without a User-Agent.
  const headers = { accept: 'application/json', 'user-agent': `odradek/${VERSION}`, ...request.headers };
  const startMs = clock.monotonicMs();
  let { url, timeoutMs } = endpoint;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const tls = url.startsWith('https:') && tlsValues.size > 0 ? tlsOf(runtime, url, tlsValues) : undefined;
    const proxy = proxies && proxyFor(proxies, url);
    const question = { ...request, headers, url, timeoutMs, maxBytes: ANSWER_MAX_BYTES, tls, proxy };
    const { status, location, body } = await http.ask(question).catch((error: Error) => {
      if (proxy === undefined) throw error;
      throw new Error(
        `${error.message} (through the proxy ${proxy.url}; NO_PROXY lists the hosts to reach directly)`,
      );
    });
    const follows = request.method === 'GET' && endpoint.stopsAtRedirect !== true;
    if (!follows || !REDIRECT_STATUSES.has(status) || location === undefined) {
      return { status, text: body.toString('utf8') };
    }
    url = redirectTarget(url, location);
    timeoutMs = endpoint.timeoutMs - Math.floor(clock.monotonicMs() - startMs);
    if (timeoutMs <= 0) throw new Error(`ETIMEDOUT: no whole answer within ${endpoint.timeoutMs} ms`);
  }
  throw new Error(`the server redirects more than ${REDIRECTS_MAX} times: configure the final address`);
}

/** Resolves the header `Location`. Throws if it leads from https to http, where others could replace the answer. */
function redirectTarget(from: string, location: string): string {
  if (!URL.canParse(location, from)) throw new Error('the server redirects to an address that is not a URL');
  const { protocol, host, href } = new URL(location, from);
  const allowed = new URL(from).protocol === 'https:' ? ['https:'] : ['https:', 'http:'];
  if (allowed.includes(protocol)) return href;
  throw new Error(
    `the server redirects to ${protocol}//${host}, and may redirect only to ${allowed.join(' or ')}. Configure the final address`,
  );
}

function tlsOf({ disk, clock }: Runtime, url: string, given: ReadonlyMap<string, string>): TlsSettings {
  const values = new Map([['ssl.endpoint.identification.algorithm', 'https'], ...given]);
  const input = { owner: url, isServer: false, host: undefined, values, nowMs: clock.wallMs() };
  return readListenerTls(input, path => disk.readFileSync(path)).settings;
}
