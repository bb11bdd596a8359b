import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { onTestFinished } from 'vitest';

/** An HTTP proxy on 127.0.0.1 for one test. It passes every request to `port` of 127.0.0.1, whatever host it names. */
export async function startProxy(port: number, tls?: { key: string; cert: string }) {
  const proxy = {
    url: '',
    /** The method and the target of each request. */
    asked: [] as string[],
    /** The `user:password` that it requires. */
    login: undefined as string | undefined,
    /** For the next requests: a status to answer with, or no answer. */
    faults: [] as (number | 'silence')[],
    tunnels: new Set<Duplex>(),
  };
  const faultOf = ({ method, url, headers }: IncomingMessage) => {
    proxy.asked.push(`${method} ${url}`);
    const wanted = proxy.login && `Basic ${Buffer.from(proxy.login).toString('base64')}`;
    return headers['proxy-authorization'] === wanted ? proxy.faults.shift() : 407;
  };
  const forward: RequestListener = (incoming, response) => {
    const fault = faultOf(incoming);
    if (fault === 'silence') return;
    if (fault !== undefined) return void response.writeHead(fault).end('<html>no</html>');
    const { method, headers } = incoming;
    const path = incoming.url!.replace(/^http:\/\/[^/]+/, '');
    const outgoing = request({ host: '127.0.0.1', port, method, path, headers, agent: false }, answer =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(outgoing.on('error', () => response.destroy()));
  };
  const server = tls === undefined ? createServer(forward) : createSecureServer(tls, forward);
  server.on('connect', (incoming: IncomingMessage, socket: Duplex) => {
    proxy.tunnels.add(socket);
    socket
      .on('error', () => {})
      .on('end', () => socket.destroy())
      .on('close', () => proxy.tunnels.delete(socket));
    const fault = faultOf(incoming);
    if (fault === 'silence') return void socket.resume();
    socket.write(`HTTP/1.1 ${fault ?? 200} Text\r\n\r\n`);
    if (fault !== undefined) return void socket.end();
    const onward = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    // A socket tells of its end only while it is read.
    onward.on('close', () => setImmediate(() => socket.resume()));
    socket
      .on('close', () => onward.destroy())
      .pipe(onward)
      .pipe(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    for (const socket of proxy.tunnels) socket.destroy();
    server.closeAllConnections();
    server.close();
  });
  proxy.url = `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return proxy;
}
