import * as http from 'node:http';
import * as https from 'node:https';
import { isIP, isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import type { HttpProxy } from '../../runtime.ts';

export interface TunnelOptions extends https.RequestOptions {
  /** `options` are those of the request CONNECT. */
  readonly tunnel: { readonly proxy: HttpProxy; readonly options: https.RequestOptions };
}

/** Starts a request to a proxy. `target` is a whole URL, or host and port for CONNECT. */
export function askProxy(
  { url, authorization }: HttpProxy,
  target: string,
  host: string,
  options: https.RequestOptions,
): http.ClientRequest {
  const login = authorization === undefined ? {} : { 'proxy-authorization': authorization };
  const name = new URL(url).hostname.replace(/^\[|\]$/g, '');
  return (url.startsWith('https:') ? https : http).request(url, {
    ...options,
    path: target,
    headers: { ...options.headers, host, ...login },
    // Node would expect the name of the header Host in the proxy's certificate.
    servername: isIP(name) ? '' : name,
  });
}

/**
 * Makes TLS connections through a proxy, with CONNECT. Its requests need {@link TunnelOptions}. A refusal of the proxy
 * is an error with the code `EPROXY` and the status, as in `EPROXY407`.
 */
export class TunnelAgent extends https.Agent {
  override getName(options: TunnelOptions): string {
    const { url, authorization } = options.tunnel.proxy;
    return `${super.getName(options)} ${url} ${authorization}`;
  }

  override createConnection(
    options: TunnelOptions,
    done: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const { host, port, tunnel } = options;
    const target = `${isIPv6(host!) ? `[${host}]` : host}:${port}`;
    const request = askProxy(tunnel.proxy, target, target, {
      ...tunnel.options,
      method: 'CONNECT',
      agent: false,
      headers: { connection: 'keep-alive' },
    });
    const fail = (error: Error): void => done(error, undefined as never);
    request.on('error', fail);
    request.on('connect', ({ statusCode = 0 }, socket) => {
      if (statusCode >= 200 && statusCode < 300) {
        done(null, super.createConnection({ ...options, socket } as https.RequestOptions)!);
        return;
      }
      socket.destroy();
      fail(Object.assign(new Error(`the proxy answers ${statusCode}`), { code: `EPROXY${statusCode}` }));
    });
    request.end();
  }
}
