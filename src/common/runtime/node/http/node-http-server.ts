import { once } from 'node:events';
import * as http from 'node:http';
import type { Socket } from 'node:net';
import type { HttpAddress, HttpLimits, HttpServer, IncomingRequest, ServerSocket } from '../../runtime.ts';
import { clearTimeout, setTimeout } from '../real-time.ts';
import { keepAliveMs } from '../network/keep-alive.ts';
import { listenOnAll } from '../network/listen-on-all.ts';

/** How often Node looks for requests that are past their time limit. */
const CHECK_INTERVAL_MS = 2_000;

type Answer = Parameters<HttpServer['listen']>[2];

export class NodeHttpServer implements HttpServer {
  async listen(
    { host, port: wanted, tls }: HttpAddress,
    limits: HttpLimits,
    answer: Answer,
  ): Promise<ServerSocket> {
    const options = {
      maxHeaderSize: limits.headersMaxBytes,
      headersTimeout: limits.headersMs,
      requestTimeout: limits.requestMs,
      connectionsCheckingInterval: CHECK_INTERVAL_MS,
    };
    const secure = tls && {
      https: await import('node:https'),
      options: {
        ...options,
        ...(await import('../network/tls-context.ts')).contextOptions(tls),
        handshakeTimeout: limits.headersMs,
      },
    };
    // `closeAllConnections` does not know the connections that are in their handshake.
    const sockets = new Set<Socket>();
    const { servers, port } = await listenOnAll({ host, port: wanted }, () => {
      const server = secure ? secure.https.createServer(secure.options) : http.createServer(options);
      server.maxConnections = limits.connectionsMax;
      server.on('connection', (socket: Socket) => {
        sockets.add(socket.setKeepAlive(true, keepAliveMs()));
        socket.once('close', () => sockets.delete(socket));
      });
      server.on('request', (request, response) => {
        serve(new NodeRequest(request, response), response, limits.stallMs, answer).catch(() =>
          response.destroy(),
        );
      });
      // An accept error (EMFILE) does not stop the server.
      return server.on('error', () => {});
    });
    return {
      port,
      close: async () => {
        const closed = servers.map(server => new Promise(resolve => server.close(resolve)));
        for (const socket of sockets) socket.destroy();
        await Promise.all(closed);
      },
    };
  }
}

class NodeRequest implements IncomingRequest {
  readonly method: string;
  readonly target: string;
  readonly remoteAddress: string;
  private readonly request: http.IncomingMessage;
  private readonly socket: Socket;
  private readonly response: http.ServerResponse;
  private ended: AbortSignal | undefined;

  constructor(request: http.IncomingMessage, response: http.ServerResponse) {
    this.method = request.method ?? 'GET';
    this.target = request.url ?? '/';
    this.remoteAddress = request.socket.remoteAddress ?? '';
    this.request = request;
    this.socket = request.socket;
    this.response = response;
  }

  /** It is made at its first use, because a signal and its abort are costly beside a small answer. */
  get signal(): AbortSignal {
    return (this.ended ??= signalOfEnd(this.socket, this.response));
  }

  header(name: string): string | undefined {
    return this.request.headers[name]?.toString();
  }

  body(maxBytes: number): Promise<Buffer | undefined> {
    return readBody(this.request, maxBytes);
  }
}

function signalOfEnd(socket: Socket, response: http.ServerResponse): AbortSignal {
  if (response.destroyed || socket.destroyed) return AbortSignal.abort();
  const ended = new AbortController();
  const end = (): void => {
    socket.off('close', end);
    ended.abort();
  };
  response.once('close', end);
  // A pipelined response that still waits for its turn gets no `close` of its own.
  socket.setMaxListeners(0).once('close', end);
  return ended.signal;
}

async function serve(
  request: IncomingRequest,
  response: http.ServerResponse,
  stallMs: number,
  answer: Answer,
): Promise<void> {
  const { status, headers, body } = await answer(request);
  if (typeof body === 'string' || Buffer.isBuffer(body)) {
    const length = status === 304 ? {} : { 'content-length': Buffer.byteLength(body) };
    response.writeHead(status, { ...headers, ...length });
    response.end(body);
  } else if (request.method === 'HEAD') {
    response.writeHead(status, headers).end();
  } else {
    response.writeHead(status, headers).flushHeaders();
    for await (const part of body) {
      if (request.signal.aborted) return;
      if (!response.write(part)) await taken(response, 'drain', request.signal, stallMs);
    }
    response.end();
  }
  if (!response.writableFinished) await taken(response, 'finish', request.signal, stallMs);
}

/** Waits until the client has taken the buffered bytes. Rejects if it goes away or stalls. */
async function taken(
  response: http.ServerResponse,
  event: string,
  signal: AbortSignal,
  stallMs: number,
): Promise<void> {
  const timer = setTimeout(() => response.destroy(), stallMs);
  try {
    await once(response, event, { signal });
  } finally {
    clearTimeout(timer);
  }
}

/** The rest of a body that is too large is read and dropped, so that the client gets the answer. */
function readBody(request: http.IncomingMessage, maxBytes: number): Promise<Buffer | undefined> {
  return new Promise(resolve => {
    const chunks: Buffer[] = [];
    let size = 0;
    request.on('data', (chunk: Buffer) => {
      size += chunk.length;
      if (size <= maxBytes) chunks.push(chunk);
      else resolve(undefined);
    });
    request.once('end', () => resolve(Buffer.concat(chunks)));
    request.once('close', () => resolve(undefined));
    if (request.destroyed) resolve(undefined);
  });
}
