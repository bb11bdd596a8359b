import * as http from 'node:http';
import { pipeline, Readable } from 'node:stream';
import type { HttpResponse, HttpServer, ServerSocket } from '../runtime.ts';

/** More clients than this are closed at once. */
const CONNECTIONS_MAX = 32;
/** The time limits for a client to send its request, and then to read the response. */
const REQUEST_MS = 10_000;
const ANSWER_MS = 30_000;
const HEADERS_MAX_BYTES = 8_192;

/** Answers over `node:http`. A request with a body, or that does not come in time, is refused. */
export class NodeHttpServer implements HttpServer {
  listen(
    address: { readonly host: string; readonly port: number },
    answer: (path: string) => HttpResponse,
  ): Promise<ServerSocket> {
    const server = http.createServer(
      { maxHeaderSize: HEADERS_MAX_BYTES, requestTimeout: REQUEST_MS, headersTimeout: REQUEST_MS },
      (request, response) => {
        response.setTimeout(ANSWER_MS, () => response.destroy());
        if (request.method !== 'GET' && request.method !== 'HEAD') {
          response.writeHead(405, { allow: 'GET, HEAD', connection: 'close' }).end();
          return;
        }
        send(response, answer(request.url?.split('?')[0] ?? '/'));
      },
    );
    server.maxConnections = CONNECTIONS_MAX;
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: address.host, port: address.port }, () => {
        server.off('error', reject);
        // An accept error (EMFILE) does not stop the server.
        server.on('error', () => {});
        const { port } = server.address() as { port: number };
        resolve({ port, close: () => close(server) });
      });
    });
  }
}

function send(response: http.ServerResponse, { status, contentType, body }: HttpResponse): void {
  response.writeHead(status, { 'content-type': contentType, 'cache-control': 'no-store' });
  if (typeof body === 'string' || response.req.method === 'HEAD') {
    response.end(typeof body === 'string' ? body : undefined);
    return;
  }
  // A client that goes away, or is too slow, ends the body.
  pipeline(Readable.from(body, { objectMode: false }), response, () => {});
}

function close(server: http.Server): Promise<void> {
  return new Promise(resolve => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
