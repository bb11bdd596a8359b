/* Requests to the console's JSON API, typed by its table of routes. */
import type { Problem, Routes } from '../../api.ts';
import { link, type Query } from './place.ts';

type RouteWith<Part extends string> = {
  [Route in keyof Routes]: Part extends keyof Routes[Route] ? Route : never;
}[keyof Routes];

export type JsonRoute = RouteWith<'response'>;
export type RequestOf<Route extends keyof Routes> = Routes[Route]['request'];
export type ResponseOf<Route extends JsonRoute> = Routes[Route]['response'];

/** The event on `window` that tells that the server no longer knows the session. Its detail is the problem. */
export const SESSION_ENDED = 'session-ended';

class ApiError extends Error {
  readonly problem: Problem;

  constructor(problem: Problem) {
    super(problem.message);
    this.problem = problem;
  }
}

/** The request may have reached the console, but no answer of the console has come back. */
class NoAnswer extends ApiError {}

/** The connection to the console's own process has failed or was broken off. */
export const NO_ANSWER: Problem = {
  code: 'unreachable',
  message: 'The console does not answer.',
  advice: 'Check that the process which serves this page is still running, then try again.',
  kafkaError: null,
};

export function problemOf(error: unknown): Problem {
  if (error instanceof ApiError) return error.problem;
  return { code: 'internal', message: String(error), advice: 'Load the page again.', kafkaError: null };
}

/** An error for input that the page refuses before it sends anything. */
export function badInput(message: string): Error {
  return new ApiError({ code: 'bad-request', message, advice: null, kafkaError: null });
}

function unreachable(): never {
  throw new NoAnswer(NO_ANSWER);
}

/** An answer that is not of the API comes from a proxy. */
function problemOfProxy(status: number): Problem {
  if (status >= 500)
    return { ...NO_ANSWER, message: `The console does not answer its proxy (status ${status}).` };
  const advice =
    status === 413 || status === 414
      ? 'The request is larger than the proxy allows. Its operator can raise that limit.'
      : 'Load the page again. If that does not help, look at the log of the proxy.';
  return {
    code: 'refused',
    message: `A proxy has refused the request (status ${status}).`,
    advice,
    kafkaError: null,
  };
}

async function send(route: keyof Routes, request: object, signal: AbortSignal | null): Promise<Response> {
  const [method, path] = route.split(' ') as [string, string];
  const headers = { 'Content-Type': 'application/json' };
  const sent =
    method === 'GET'
      ? fetch(link(path, request as Query), { signal })
      : fetch(link(path), { method, headers, body: JSON.stringify(request), signal });
  const response = await sent.catch(unreachable);
  if (response.ok) return response;
  const { error } = (await response.json().catch(() => ({}))) as { error?: Problem };
  if (error === undefined)
    throw new (response.status >= 500 ? NoAnswer : ApiError)(problemOfProxy(response.status));
  if (error.code === 'no-session') dispatchEvent(new CustomEvent(SESSION_ENDED, { detail: error }));
  throw new ApiError(error);
}

export async function ask<Route extends JsonRoute>(
  route: Route,
  request: RequestOf<Route>,
  signal: AbortSignal | null = null,
): Promise<ResponseOf<Route>> {
  return await (await send(route, request, signal)).json().catch(unreachable);
}

/** Asks for a change that has an id. If no answer comes, the error says that the change is unsettled. */
export async function askForChange<Route extends JsonRoute>(
  route: Route,
  request: RequestOf<Route>,
): Promise<ResponseOf<Route>> {
  try {
    return await ask(route, request);
  } catch (error) {
    if (!(error instanceof NoAnswer)) throw error;
    const advice =
      'The change may have taken effect. Check that the console runs, and try again: nothing is done twice.';
    throw new ApiError({ ...error.problem, advice, unsettled: true });
  }
}

/** Calls `onLines` with the lines of each piece of the answer, until the answer ends or `signal` aborts it. */
export async function stream<Route extends RouteWith<'lines'>>(
  route: Route,
  request: RequestOf<Route>,
  signal: AbortSignal,
  onLines: (lines: Routes[Route]['lines'][]) => void,
): Promise<void> {
  const response = await send(route, request, signal);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (;;) {
    const { done, value } = await reader.read().catch(unreachable);
    if (done || signal.aborted) return;
    const lines = (rest + value).split('\n');
    rest = lines.pop()!;
    onLines(lines.map(line => JSON.parse(line)));
  }
}

export function downloadLink<Route extends RouteWith<'download'>>(
  route: Route,
  request: RequestOf<Route>,
): string {
  return link(route.split(' ')[1]!, request as object as Query);
}
