import { once } from 'node:events';
import * as http from 'node:http';
import type { Socket } from 'node:net';
import type { ServerSocket } from '../runtime.ts';
import type { WebListenOptions, WebRequest, WebResponse, WebServer } from '../web-server.ts';

/** More connections than this are closed at once. A browser opens six. */
const CONNECTIONS_MAX = 1_024;
const HEADERS_MAX_BYTES = 64 * 1024;
/** The time limits for the TLS handshake, for the headers of a request, and for all of it. */
const HEADERS_MS = 10_000;
const REQUEST_MS = 30_000;
const CHECK_INTERVAL_MS = 2_000;
/** A client that takes nothing of a response for this long is disconnected. */
const STALL_MS = 60_000;

type Answer = (request: WebRequest) => Promise<WebResponse>;

export class NodeWebServer implements WebServer {
  async listen({ host, port, tls }: WebListenOptions, answer: Answer): Promise<ServerSocket> {
    const limits = {
      maxHeaderSize: HEADERS_MAX_BYTES,
      headersTimeout: HEADERS_MS,
      requestTimeout: REQUEST_MS,
      connectionsCheckingInterval: CHECK_INTERVAL_MS,
    };
    const server =
      tls === undefined
        ? http.createServer(limits)
        : (await import('node:https')).createServer({
            ...limits,
            ...(await import('./node-tls.ts')).contextOptions(tls),
            handshakeTimeout: HEADERS_MS,
          });
    server.maxConnections = CONNECTIONS_MAX;
    // `closeAllConnections` does not know the connections that are in their handshake.
    const sockets = new Set<Socket>();
    server.on('connection', (socket: Socket) => {
      sockets.add(socket);
      socket.once('close', () => sockets.delete(socket));
    });
    server.on('request', (request, response) => {
      serve(request, response, answer).catch(() => response.destroy());
    });
    server.listen({ host, port });
    await once(server, 'listening');
    // An accept error (EMFILE) does not stop the server.
    server.on('error', () => {});
    return {
      port: (server.address() as { port: number }).port,
      close: () =>
        new Promise(resolve => {
          server.close(() => resolve());
          for (const socket of sockets) socket.destroy();
        }),
    };
  }
}

async function serve(
  request: http.IncomingMessage,
  response: http.ServerResponse,
  answer: Answer,
): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  response.once('close', () => ended.abort());
  const { status, headers, body } = await answer({
    method: request.method ?? 'GET',
    target: request.url ?? '/',
    remoteAddress: request.socket.remoteAddress ?? '',
    signal,
    header: name => request.headers[name]?.toString(),
    body: maxBytes => readBody(request, maxBytes),
  });
  if (typeof body === 'string' || Buffer.isBuffer(body)) {
    const length = status === 304 ? {} : { 'content-length': Buffer.byteLength(body) };
    response.writeHead(status, { ...headers, ...length });
    response.end(body);
  } else {
    response.writeHead(status, headers).flushHeaders();
    for await (const part of body) {
      if (signal.aborted) return;
      if (!response.write(part)) await taken(response, 'drain', signal);
    }
    response.end();
  }
  if (!response.writableFinished) await taken(response, 'finish', signal);
}

/** Waits until the client has taken the buffered bytes. Rejects if it goes away or stalls. */
async function taken(response: http.ServerResponse, event: string, signal: AbortSignal): Promise<void> {
  const timer = setTimeout(() => response.destroy(), STALL_MS);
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
