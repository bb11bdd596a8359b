import type { HttpLimits, IncomingRequest } from '../../common/runtime/runtime.ts';
import { parseJson, wrong } from './input.ts';

/** A browser opens six connections, and sends the cookies of all ports of the host. */
export const HTTP_LIMITS: HttpLimits = {
  connectionsMax: 1_024,
  headersMaxBytes: 64 * 1024,
  headersMs: 10_000,
  requestMs: 30_000,
  stallMs: 60_000,
};

export const JSON_TYPE = { 'content-type': 'application/json' };

/** The query of a GET, or the body of a POST. A form of another site cannot send the content type of JSON. */
export async function inputOf(request: IncomingRequest, maxBytes: number): Promise<unknown> {
  if (request.method === 'GET') {
    return Object.fromEntries(new URLSearchParams(request.target.replace(/^[^?]*/, '')));
  }
  if (!/^application\/json\s*(;|$)/i.test(request.header('content-type') ?? '')) {
    throw wrong('The Content-Type', 'application/json');
  }
  const body = await request.body(maxBytes);
  if (body === undefined) throw wrong('The body', `at most ${maxBytes} bytes long`);
  return body.length === 0 ? {} : parseJson(body.toString(), 'The body');
}
