import * as http from 'node:http';
import * as https from 'node:https';
import { checkServerIdentity } from 'node:tls';
import type { HttpAnswer, HttpClient, HttpRequest, TlsSettings } from '../runtime.ts';
import { freeBuffer } from './free-buffer.ts';
import { contextOptions } from './node-tls.ts';

/** A body is written in slices, one in a turn of the event loop: TLS encrypts all bytes of a write at once. */
const SLICE_BYTES = 256 * 1024;
/** Servers close idle connections after 5 s or more. */
const IDLE_MS = 4000;
const TIMEOUT_MAX_MS = 0x7fff_ffff;

/** HTTP over `node:http` and `node:https`. Idle connections do not keep the process alive. */
export class NodeHttpClient implements HttpClient {
  private readonly plain = new http.Agent({ keepAlive: true, timeout: IDLE_MS });
  private readonly secure = new https.Agent({ keepAlive: true, timeout: IDLE_MS });

  async ask(question: HttpRequest): Promise<HttpAnswer> {
    const { timeoutMs, signal } = question;
    signal?.throwIfAborted();
    const body = typeof question.body === 'string' ? Buffer.from(question.body) : question.body;
    const request = this.open(question, body?.length);
    let giveUp = (_error: Error): void => {};
    const onAbort = (): void => giveUp(new Error('the request was cancelled'));
    const timer = setTimeout(
      () => giveUp(new Error(`ETIMEDOUT: no whole answer within ${timeoutMs} ms`)),
      Math.min(timeoutMs, TIMEOUT_MAX_MS),
    );
    signal?.addEventListener('abort', onAbort);
    const receiver = new BodyReceiver(question);
    try {
      const answer = await new Promise<HttpAnswer>((resolve, reject) => {
        giveUp = reject;
        request.on('error', reject);
        request.on('response', response => receiver.receive(response).then(resolve, reject));
        send(request, body);
      });
      // A server may answer before it has the whole body. The socket must not read the caller's memory any longer.
      if (body !== undefined && !request.writableFinished) request.destroy();
      return answer;
    } catch (error) {
      request.destroy();
      throw error;
    } finally {
      receiver.stop();
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
    }
  }

  private open(question: HttpRequest, bodyBytes: number | undefined): http.ClientRequest {
    const { url, method, tls, keepsAlive } = question;
    const headers =
      bodyBytes === undefined ? question.headers : { ...question.headers, 'content-length': bodyBytes };
    if (!url.startsWith('https:'))
      return http.request(url, { method, headers, agent: keepsAlive ? this.plain : false });
    // An agent cannot tell connections with a checked server name from others.
    const isPooled = keepsAlive && tls?.checksServerName !== false;
    return https.request(url, { method, headers, agent: isPooled ? this.secure : false, ...tlsOptions(tls) });
  }
}

function send(request: http.ClientRequest, body: Uint8Array | undefined): void {
  if (request.destroyed) return;
  if (body === undefined || body.length <= SLICE_BYTES) {
    request.end(body);
    return;
  }
  request.write(body.subarray(0, SLICE_BYTES), error => {
    if (!error) setImmediate(send, request, body.subarray(SLICE_BYTES));
  });
}

/** Collects the body of one answer. After {@link stop} it no longer writes to the request's target. */
class BodyReceiver {
  private readonly question: HttpRequest;
  private isStopped = false;
  private onStop = (): void => {};

  constructor(question: HttpRequest) {
    this.question = question;
  }

  receive(response: http.IncomingMessage): Promise<HttpAnswer> {
    const status = response.statusCode ?? 0;
    const target = status >= 200 && status < 300 ? this.question.target : undefined;
    const maxBytes = target?.length ?? this.question.maxBytes;
    const chunks: Buffer[] = [];
    let size = 0;
    if (target !== undefined) this.freeReadsOf(response);
    return new Promise((resolve, reject) => {
      response.on('error', reject);
      response.on('data', (chunk: Buffer) => {
        if (this.isStopped) return;
        if (size + chunk.length > maxBytes) {
          this.stop();
          reject(
            Object.assign(new Error(`the answer has more than ${maxBytes} bytes`), { code: 'EMSGSIZE' }),
          );
        } else if (target === undefined) chunks.push(chunk);
        else target.set(chunk, size);
        size += chunk.length;
        if (target !== undefined) freeBuffer(chunk);
      });
      response.on('end', () => {
        const headers = new Map(
          Object.entries(response.headers).map(([name, value]) => [name, String(value)]),
        );
        const body = target?.subarray(0, size) ?? Buffer.concat(chunks);
        resolve({ status, location: response.headers.location, headers, body });
      });
    });
  }

  stop(): void {
    this.isStopped = true;
    this.onStop();
  }

  /** The parser sees each read before this listener does. Only chunks that wait in `response` could need it. */
  private freeReadsOf(response: http.IncomingMessage): void {
    const { socket } = response;
    const onData = (read: Buffer): void => {
      if (!response.complete && response.readableLength === 0) freeBuffer(read);
    };
    socket.on('data', onData);
    this.onStop = () => socket.off('data', onData);
  }
}

function tlsOptions(tls: TlsSettings | undefined): https.RequestOptions {
  if (tls === undefined) return {};
  return {
    ...contextOptions(tls),
    checkServerIdentity: tls.checksServerName ? checkServerIdentity : () => undefined,
  };
}
