import { fileURLToPath } from 'node:url';
import type { HttpRequest, Runtime, TlsSettings } from '../../runtime/runtime.ts';
import { readListenerTls } from '../tls/listener-tls.ts';

/** A file with keys or a token, and the answer of a server, are at most so large. */
const ANSWER_MAX_BYTES = 1024 * 1024;

/** A server or a file that gives keys or tokens. */
export interface Endpoint {
  /** `file:`, `http:` or `https:`. */
  readonly url: string;
  /** From the question to the last byte of the answer. */
  readonly timeoutMs: number;
  /** The values of the keys `ssl.*` for `https:`; empty for those of Node. */
  readonly tlsValues: ReadonlyMap<string, string>;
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
  return disk.readFileSync(path).toString('utf8');
}

/** Asks a server, and gives the status and the text of its answer. */
export async function askServer(
  runtime: Runtime,
  { url, timeoutMs, tlsValues }: Endpoint,
  request: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
): Promise<{ readonly status: number; readonly text: string }> {
  const { http } = runtime;
  if (http === undefined) throw new Error('this process cannot ask servers by HTTP');
  const headers = { accept: 'application/json', ...request.headers };
  const tls = url.startsWith('https:') && tlsValues.size > 0 ? tlsOf(runtime, url, tlsValues) : undefined;
  const answer = await http.ask({ ...request, headers, url, timeoutMs, maxBytes: ANSWER_MAX_BYTES, tls });
  return { status: answer.status, text: answer.body.toString('utf8') };
}

function tlsOf({ disk, clock }: Runtime, url: string, given: ReadonlyMap<string, string>): TlsSettings {
  const values = new Map([['ssl.endpoint.identification.algorithm', 'https'], ...given]);
  const input = { owner: url, isServer: false, host: undefined, values, nowMs: clock.wallMs() };
  return readListenerTls(input, path => disk.readFileSync(path)).settings;
}
