import { randomUUID } from 'node:crypto';
import { ownCopy } from '../../../base/bytes/own-copy.ts';
import type { HttpAnswer, HttpRequest, RequestToSign } from '../../runtime.ts';
import { MOVED, runHere, type TaskLocation } from '../workers/worker-task.ts';
import { freeBuffer } from './free-buffer.ts';
import { NodeHttpClient } from './node-http-client.ts';

/* Both ends of `HttpClient.askInWorker`. The worker keeps the connections, and never has the caller's target. */

const TRANSFER: TaskLocation = { module: import.meta.url, export: 'transfer' };

interface Order {
  readonly request: Omit<HttpRequest, 'target' | 'signal'>;
  readonly targetBytes: number | undefined;
  readonly signer: TaskLocation;
  readonly key: unknown;
}

/** A message without an order cancels the transfer with its id. */
interface TransferInput {
  readonly id: string;
  readonly order?: Order;
}

/** An error loses its `code` on the way between threads, so a failure is an output. */
type Outcome =
  | { readonly answer: HttpAnswer; readonly [MOVED]: ArrayBuffer[] }
  | { readonly failure: { readonly message: string; readonly code: string | undefined } };

/** Settles only when the worker has let go of the body: it has answered, or it has ended. */
export async function askInWorker(
  run: (location: TaskLocation, input: TransferInput) => Promise<unknown>,
  { target, signal, body, ...rest }: HttpRequest,
  signer: TaskLocation,
  key: unknown,
): Promise<HttpAnswer> {
  signal?.throwIfAborted();
  const id = randomUUID();
  const order = { request: { ...rest, body: sendable(body) }, targetBytes: target?.length, signer, key };
  const cancel = (): void => void run(TRANSFER, { id }).catch(() => {});
  signal?.addEventListener('abort', cancel);
  const outcome = (await run(TRANSFER, { id, order }).finally(() =>
    signal?.removeEventListener('abort', cancel),
  )) as Outcome;
  if ('failure' in outcome) throw Object.assign(new Error(), outcome.failure);
  const { answer } = outcome;
  const bytes = Buffer.from(answer.body.buffer, answer.body.byteOffset, answer.body.length);
  if (target === undefined || answer.status < 200 || answer.status >= 300) return { ...answer, body: bytes };
  const size = bytes.copy(target);
  freeBuffer(bytes);
  return { ...answer, body: target.subarray(0, size) };
}

/** A message would copy all the memory behind a view, unless that memory is shared. */
function sendable(body: HttpRequest['body']): HttpRequest['body'] {
  if (typeof body !== 'object' || body.buffer instanceof SharedArrayBuffer) return body;
  return body.length === body.buffer.byteLength ? body : new Uint8Array(body);
}

/** The worker's connections, and its transfers by their ids. */
const client = new NodeHttpClient();
const running = new Map<string, AbortController>();

/** The task of the worker. */
export async function transfer({ id, order }: TransferInput): Promise<Outcome | undefined> {
  if (order === undefined) return void running.get(id)?.abort();
  const { request, targetBytes, signer, key } = order;
  const cancelled = new AbortController();
  running.set(id, cancelled);
  try {
    const headers = (await runHere(signer, {
      request,
      key,
    } satisfies RequestToSign)) as HttpRequest['headers'];
    const target = targetBytes === undefined ? undefined : Buffer.allocUnsafeSlow(targetBytes);
    const answer = await client.ask({ ...request, headers, target, signal: cancelled.signal });
    // A small body lies in memory that it shares with other buffers.
    const body = answer.body.length < Buffer.poolSize / 2 ? ownCopy(answer.body) : answer.body;
    return { answer: { ...answer, body }, [MOVED]: [body.buffer as ArrayBuffer] };
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    return { failure: { message, code: typeof code === 'string' ? code : undefined } };
  } finally {
    running.delete(id);
  }
}
