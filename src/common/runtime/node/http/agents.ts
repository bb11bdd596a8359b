import * as http from 'node:http';
import * as https from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type OpenOptions, openSocket } from '../network/open-socket.ts';
import { serverNameOf } from '../network/server-name.ts';
import { setImmediate } from '../real-time.ts';

/* Agents whose connections follow the rules of `openSocket`. Their requests need `AgentRequestOptions`. */

export interface AgentRequestOptions extends https.RequestOptions {
  readonly opening: Pick<OpenOptions, 'timeoutMs' | 'progress' | 'signal'>;
}

export type OnConnection = (error: Error | null, socket: Duplex) => void;

export class PlainAgent extends http.Agent {
  override createConnection(options: AgentRequestOptions, done: OnConnection): undefined {
    handOver(open(options), done);
  }
}

export class SecureAgent extends https.Agent {
  override createConnection(options: AgentRequestOptions, done: OnConnection): undefined {
    // Without an empty name, Node would send the one in the header Host, and expect it in the certificate.
    const servername = serverNameOf(options.host!) ?? '';
    const secure = (socket: Duplex): Duplex =>
      super.createConnection({
        ...options,
        servername,
        socket: connectingAgain(socket),
      } as https.RequestOptions)!;
    handOver(this.carrier(options).then(secure), done);
  }

  /** Opens the connection over which TLS runs. */
  protected carrier(options: AgentRequestOptions): Promise<Duplex> {
    return open(options);
  }
}

/**
 * Makes TLS begin its handshake only after the request has taken the socket, as it does with Node's own agent. On Node 26.15,
 * a request fails with "socket hang up" if bytes wait on its socket at that moment, and a near server answers so soon.
 */
function connectingAgain(socket: Duplex): Duplex {
  setImmediate(() => Object.assign(socket, { connecting: false }).emit('connect'));
  return Object.assign(socket, { connecting: true });
}

function open({ host, port, opening }: AgentRequestOptions): Promise<Socket> {
  return openSocket({ ...opening, host: host!, port: Number(port) });
}

function handOver(opening: Promise<Duplex>, done: OnConnection): void {
  opening.then(
    socket => done(null, socket),
    error => done(error, undefined as never),
  );
}
