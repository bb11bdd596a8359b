import { lookup } from 'node:dns/promises';
import * as net from 'node:net';
import type { TLSSocket } from 'node:tls';
import type {
  ConnectOptions,
  ListenOptions,
  Network,
  ServerSocket,
  Socket,
  TlsSettings,
} from '../../runtime.ts';
import { acceptHandles } from './accept-handles.ts';
import { NodeSocket } from './node-socket.ts';
import type { NodeTls } from './node-tls.ts';
import { receiveDecrypted } from './receive-decrypted.ts';
import { clearTimeout, setImmediate, setTimeout } from '../real-time.ts';

/** One read takes up to this much. */
const RECEIVE_BUFFER_BYTES = 256 * 1024;
/** A server's event for each connection, also for one that {@link acceptHandles} takes. */
const ACCEPTED = 'accepted';

/** TCP over `node:net`, and TLS over `node:tls`. */
export class NodeNetwork implements Network {
  private readonly onAcceptError: (error: Error) => void;
  /** The read buffer shared by all sockets. This is safe because a read and its callback run in one step. */
  private readonly receiveBuffer = Buffer.allocUnsafeSlow(RECEIVE_BUFFER_BYTES);
  private tls: Promise<NodeTls> | undefined;

  /**
   * `onAcceptError` is called when a connection cannot be accepted (EMFILE: no descriptors left). The listener stays
   * open and resumes when descriptors are free again.
   */
  constructor(onAcceptError: (error: Error) => void = () => {}) {
    this.onAcceptError = onAcceptError;
  }

  async lookUp(host: string): Promise<readonly string[]> {
    const found = await lookup(host, { all: true });
    return found.map(({ address }) => address);
  }

  async checkTls(settings: TlsSettings): Promise<void> {
    (await this.loadTls()).check(settings);
  }

  async listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<ServerSocket> {
    const { receiveBuffer } = this;
    const settings = options.tls;
    const tls = settings && (await this.loadTls());
    const server = net.createServer({ noDelay: true, pauseOnConnect: true });
    const accept = (socket: Socket): void => {
      server.emit(ACCEPTED);
      onConnection(socket);
    };
    server.on('connection', socket =>
      accept(settings && tls ? tls.accept(socket, receiveBuffer, settings) : readInChunks(socket)),
    );
    if (settings === undefined) server.once('listening', () => acceptHandles(server, receiveBuffer, accept));
    return this.open(server, options);
  }

  private open(server: net.Server, options: ListenOptions): Promise<ServerSocket> {
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      const where = {
        host: options.host === '' ? undefined : options.host,
        port: options.port,
        backlog: options.backlog,
        // Supported since Node 22.12; older versions ignore it. Systems other than Linux may refuse it.
        reusePort: options.isShared === true && process.platform === 'linux',
      };
      server.listen(where, () => {
        server.off('error', reject);
        server.on('error', this.onAcceptError);
        resolve(new NodeServerSocket(server, where.reusePort));
      });
    });
  }

  /** Loads the TLS module on demand. Nodes with TLS load it when they check their stores, before any connection. */
  private loadTls(): Promise<NodeTls> {
    this.tls ??= import('./node-tls.ts').then(module => new module.NodeTls());
    return this.tls;
  }

  connect(options: ConnectOptions): Promise<Socket> {
    return options.tls === undefined ? this.connectPlain(options) : this.connectTls(options);
  }

  private async connectPlain(options: ConnectOptions): Promise<Socket> {
    let connected: NodeSocket | undefined;
    const buffer = this.receiveBuffer;
    const onread = {
      buffer,
      callback: (size: number): boolean => {
        connected?.receive(buffer.subarray(0, size));
        return true;
      },
    };
    const socket = net.connect({ host: options.host, port: options.port, noDelay: true, onread });
    return whenReady(socket, 'connect', options, () => {
      connected = new NodeSocket(socket);
      return connected;
    });
  }

  private async connectTls(options: ConnectOptions): Promise<Socket> {
    const socket = (await this.loadTls()).connect(options);
    return whenReady(socket, 'secureConnect', options, () => {
      const connected = new NodeSocket(socket);
      receiveDecrypted(socket, this.receiveBuffer, chunk => connected.receive(chunk));
      return connected;
    });
  }
}

/** Resolves with the result of `make` at the event. Rejects if the socket fails first or times out. */
function whenReady(
  socket: net.Socket | TLSSocket,
  event: 'connect' | 'secureConnect',
  { host, port, timeoutMs }: ConnectOptions,
  make: () => NodeSocket,
): Promise<NodeSocket> {
  return new Promise((resolve, reject) => {
    const give = setTimeout(() => {
      const error = new Error(`ETIMEDOUT: no connection to ${host}:${port} within ${timeoutMs} ms`);
      socket.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
    }, timeoutMs);
    const fail = (error: Error): void => {
      clearTimeout(give);
      reject(error);
    };
    socket.once('error', fail);
    socket.once(event, () => {
      clearTimeout(give);
      socket.off('error', fail);
      resolve(make());
    });
  });
}

/** For a Node on which {@link acceptHandles} has no effect: one allocation for each read. */
function readInChunks(accepted: net.Socket): NodeSocket {
  const plain = new NodeSocket(accepted);
  accepted.on('data', chunk => plain.receive(chunk)).resume();
  return plain;
}

/** The most event loop turns that a closing shared port keeps accepting connections. */
const LAST_TURNS_MAX = 1_000;

function nextTurn(): Promise<void> {
  return new Promise(resolve => setImmediate(resolve));
}

class NodeServerSocket implements ServerSocket {
  readonly port: number;
  private readonly server: net.Server;
  private readonly isShared: boolean;

  constructor(server: net.Server, isShared: boolean) {
    this.server = server;
    this.isShared = isShared;
    this.port = (server.address() as net.AddressInfo).port;
  }

  /** The port is free when the promise resolves. Accepted connections stay open. */
  async close(): Promise<void> {
    if (this.isShared) await this.takeWaiting();
    this.server.close();
    await nextTurn();
  }

  /**
   * Accepts the pending connections until an event loop turn brings none. On close the system would reset them, even
   * though other processes listen on the port.
   */
  private async takeWaiting(): Promise<void> {
    let hasTaken = false;
    this.server.on(ACCEPTED, () => {
      hasTaken = true;
    });
    for (let turn = 0; turn < LAST_TURNS_MAX; turn++) {
      hasTaken = false;
      await nextTurn();
      if (!hasTaken && turn > 0) return;
    }
  }
}
