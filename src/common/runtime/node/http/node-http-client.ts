import * as http from 'node:http';
import * as https from 'node:https';
import { type ConnectionOptions, checkServerIdentity, TLSSocket } from 'node:tls';
import type { ConnectProgress, HttpAnswer, HttpClient, HttpRequest, TlsSettings } from '../../runtime.ts';
import { freeBuffer } from './free-buffer.ts';
import { keepAliveMs } from '../network/keep-alive.ts';
import { LOOKUP_MAX_MS } from '../network/name-lookups.ts';
import { type AgentRequestOptions, PlainAgent, SecureAgent } from './agents.ts';
import { contextOptions, TlsContext } from '../network/tls-context.ts';
import { askProxy, TunnelAgent, type TunnelOptions } from './proxy-tunnel.ts';
import { StallTimer } from './stall-timer.ts';
import { TransferTurns, TURN_BYTES } from './transfer-turns.ts';
import { clearTimeout, setTimeout, type Timeout } from '../real-time.ts';

/** Servers close idle connections after 5 s or more. */
const IDLE_MS = 4000;
const TIMEOUT_MAX_MS = 0x7fff_ffff;

/** HTTP over `node:http` and `node:https`. Idle connections do not keep the process alive. */
export class NodeHttpClient implements HttpClient {
  private readonly pooling = { keepAlive: true, keepAliveMsecs: keepAliveMs(), timeout: IDLE_MS };
  private readonly plain = new PlainAgent(this.pooling);
  private readonly secure = new SecureAgent(this.pooling);
  private readonly tunnels = new TunnelAgent(this.pooling);
  private readonly turns = new TransferTurns();

  async ask(question: HttpRequest): Promise<HttpAnswer> {
    const { timeoutMs, stallMs = Infinity, unseenMs = 0, signal } = question;
    signal?.throwIfAborted();
    const body = typeof question.body === 'string' ? Buffer.from(question.body) : question.body;
    let giveUp = (_error: Error): void => {};
    const onAbort = (): void => giveUp(new Error('the request was cancelled'));
    let timer: Timeout | undefined;
    const stall = new StallTimer(stallMs, ms =>
      giveUp(new Error(`ETIMEDOUT: no byte has moved for ${Math.round(ms)} ms`)),
    );
    /** Starts both limits anew. A look-up comes before all else, and has its own limit and error. */
    const startLimits = (lookUpMs: number): void => {
      clearTimeout(timer);
      timer = setTimeout(
        () => giveUp(new Error(`ETIMEDOUT: no whole answer within ${timeoutMs} ms`)),
        Math.min(timeoutMs + lookUpMs, TIMEOUT_MAX_MS),
      );
      stall.restart(stallMs + lookUpMs);
    };
    const failed = new AbortController();
    const progress = { onLookUp: () => startLimits(LOOKUP_MAX_MS), onLookedUp: () => startLimits(0) };
    const opening = {
      timeoutMs: TIMEOUT_MAX_MS,
      progress: progress as ConnectProgress | undefined,
      signal: failed.signal,
    };
    startLimits(0);
    let opened: http.ClientRequest | undefined;
    signal?.addEventListener('abort', onAbort);
    const receiver = new BodyReceiver(question, this.turns, stall);
    try {
      const request = this.open(question, body?.length, opening);
      opened = request;
      const answer = await new Promise<HttpAnswer>((resolve, reject) => {
        giveUp = reject;
        request.on('error', reject);
        request.on('socket', socket => {
          if (question.tls !== undefined && socket instanceof TLSSocket && !request.reusedSocket)
            TlsContext.of(question.tls).verifyServerOf(socket);
          stall.restart(stallMs + unseenMs);
        });
        request.on('response', response => {
          stall.restart(stallMs);
          receiver.receive(response).then(resolve, reject);
        });
        send(request, body, this.turns, stall);
      });
      // A server may answer before it has the whole body. The socket must not read the caller's memory any longer.
      if (body !== undefined && !request.writableFinished) request.destroy();
      return answer;
    } catch (error) {
      opened?.destroy();
      failed.abort();
      throw error;
    } finally {
      // An agent keeps the options of a connection's first request. They must not keep the body too.
      opening.progress = undefined;
      receiver.stop();
      stall.stop();
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
    }
  }

  private open(
    question: HttpRequest,
    bodyBytes: number | undefined,
    opening: AgentRequestOptions['opening'],
  ): http.ClientRequest {
    const { url, method, tls, keepsAlive, proxy } = question;
    const headers =
      bodyBytes === undefined ? question.headers : { ...question.headers, 'content-length': bodyBytes };
    // An agent cannot tell connections with a checked server name from others.
    const isPooled = keepsAlive && tls?.checksServerName !== false;
    const optionsFor = (hop: string, mayShare = keepsAlive): AgentRequestOptions =>
      hop.startsWith('https:')
        ? {
            method,
            headers,
            opening,
            agent: mayShare && isPooled ? this.secure : new SecureAgent(),
            ...tlsOptions(tls),
          }
        : { method, headers, opening, agent: mayShare ? this.plain : new PlainAgent() };
    if (proxy === undefined) return (url.startsWith('https:') ? https : http).request(url, optionsFor(url));
    if (!url.startsWith('https:')) return askProxy(proxy, url, new URL(url).host, optionsFor(proxy.url));
    const tunnel: TunnelOptions['tunnel'] = { proxy, options: () => optionsFor(proxy.url, false) };
    const options = { ...optionsFor(url), agent: isPooled ? this.tunnels : new TunnelAgent(), tunnel };
    return https.request(url, options);
  }
}

/** Writes a large body in slices: TLS encrypts all bytes of a write at once. */
function send(
  request: http.ClientRequest,
  body: Uint8Array | undefined,
  turns: TransferTurns,
  stall: StallTimer,
): void {
  if (body === undefined || body.length <= TURN_BYTES) {
    request.end(body);
    return;
  }
  turns.wait(bytes => {
    if (request.destroyed) return;
    const size = Math.min(bytes, body.length - 1);
    request.write(body.subarray(0, size), error => {
      if (error || request.destroyed) return;
      stall.restart();
      send(request, body.subarray(size), turns, stall);
    });
  });
}

/** Collects the body of one answer. After {@link stop} it no longer writes to the request's target. */
class BodyReceiver {
  private readonly question: HttpRequest;
  private readonly turns: TransferTurns;
  private readonly stall: StallTimer;
  /** The bytes that may still arrive before the download waits for its next turn. */
  private allowedBytes = TURN_BYTES / 2;
  /** The reads of the socket that the parser has seen. Chunks that wait in the response may be views of them. */
  private readonly reads: Buffer[] = [];
  private isStopped = false;
  private onStop = (): void => {};

  constructor(question: HttpRequest, turns: TransferTurns, stall: StallTimer) {
    this.stall = stall;
    this.question = question;
    this.turns = turns;
  }

  receive(response: http.IncomingMessage): Promise<HttpAnswer> {
    const status = response.statusCode ?? 0;
    const target = status >= 200 && status < 300 ? this.question.target : undefined;
    const maxBytes = target?.length ?? this.question.maxBytes;
    const chunks: Buffer[] = [];
    let size = 0;
    if (target !== undefined) this.collectReads(response);
    return new Promise((resolve, reject) => {
      response.on('error', reject);
      response.on('data', (chunk: Buffer) => {
        if (this.isStopped) return;
        this.stall.restart();
        const position = size;
        size += chunk.length;
        if (size > maxBytes) {
          this.stop();
          reject(
            Object.assign(new Error(`the answer has more than ${maxBytes} bytes`), { code: 'EMSGSIZE' }),
          );
          return;
        }
        this.pace(response, chunk.length);
        if (target === undefined) chunks.push(chunk);
        else {
          target.set(chunk, position);
          freeBuffer(chunk);
          if (response.readableLength === 0) for (const read of this.reads.splice(0)) freeBuffer(read);
        }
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

  private pace(response: http.IncomingMessage, bytes: number): void {
    this.allowedBytes -= bytes;
    if (this.allowedBytes > 0 || response.complete) return;
    response.pause();
    this.turns.wait(allowed => {
      this.allowedBytes = allowed;
      response.resume();
    });
  }

  private collectReads(response: http.IncomingMessage): void {
    const { socket } = response;
    const onData = (read: Buffer): void => {
      if (!response.complete) this.reads.push(read);
    };
    socket.on('data', onData);
    this.onStop = () => socket.off('data', onData);
  }
}

function tlsOptions(tls: TlsSettings | undefined): https.RequestOptions & ConnectionOptions {
  if (tls === undefined) return {};
  return {
    // An agent tells its pools apart by these options.
    ...contextOptions(tls),
    // Node would make a context for each connection, and leaks about 500 bytes with each.
    secureContext: TlsContext.of(tls).secureContext,
    checkServerIdentity: tls.checksServerName ? checkServerIdentity : () => undefined,
  };
}
