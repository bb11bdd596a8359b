import * as http from 'node:http';
import * as https from 'node:https';
import { isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import type { HttpProxy } from '../../runtime.ts';
import { type AgentRequestOptions, SecureAgent } from './agents.ts';

export interface TunnelOptions extends AgentRequestOptions {
  /** `options` returns those of the request CONNECT. */
  readonly tunnel: { readonly proxy: HttpProxy; readonly options: () => AgentRequestOptions };
}

/** Starts a request to a proxy. `target` is a whole URL, or host and port for CONNECT. */
export function askProxy(
  { url, authorization }: HttpProxy,
  target: string,
  host: string,
  options: https.RequestOptions,
): http.ClientRequest {
  const login = authorization === undefined ? {} : { 'proxy-authorization': authorization };
  return (url.startsWith('https:') ? https : http).request(url, {
    ...options,
    path: target,
    headers: { ...options.headers, host, ...login },
  });
}

/**
 * Makes TLS connections through a proxy, with CONNECT. Its requests need {@link TunnelOptions}. A refusal of the proxy
 * is an error with the code `EPROXY` and the status, as in `EPROXY407`.
 */
export class TunnelAgent extends SecureAgent {
  override getName(options: TunnelOptions): string {
    const { url, authorization } = options.tunnel.proxy;
    return `${super.getName(options)} ${url} ${authorization}`;
  }

  protected override carrier({ host, port, tunnel, opening }: TunnelOptions): Promise<Duplex> {
    const target = `${isIPv6(host!) ? `[${host}]` : host}:${port}`;
    return new Promise((resolve, reject) => {
      const request = askProxy(tunnel.proxy, target, target, {
        ...tunnel.options(),
        method: 'CONNECT',
        headers: { connection: 'keep-alive' },
        signal: opening.signal,
      });
      request.on('error', reject);
      request.on('connect', ({ statusCode = 0 }, socket) => {
        if (statusCode >= 200 && statusCode < 300) {
          resolve(socket);
          return;
        }
        socket.destroy();
        reject(Object.assign(new Error(`the proxy answers ${statusCode}`), { code: `EPROXY${statusCode}` }));
      });
      request.end();
    });
  }
}
