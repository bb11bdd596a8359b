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
} from '../runtime.ts';
import { NodeSocket } from './node-socket.ts';
import type { NodeTls } from './node-tls.ts';
import { receiveDecrypted } from './receive-decrypted.ts';

/** One read takes up to this much. */
const RECEIVE_BUFFER_BYTES = 256 * 1024;

/** TCP over `node:net`, and TLS over `node:tls`. */
export class NodeNetwork implements Network {
  private readonly onAcceptError: (error: Error) => void;
  /** All sockets read into it: a read and its callback are one step of the loop. */
  private readonly receiveBuffer = Buffer.allocUnsafeSlow(RECEIVE_BUFFER_BYTES);
  private tls: Promise<NodeTls> | undefined;

  /**
   * `onAcceptError` hears of connections that could not be taken (EMFILE: no descriptors left). The listener stays
   * open: it goes on when descriptors are free again.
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
    const settings = options.tls;
    if (settings === undefined) {
      return this.open(options, socket => onConnection(takeOver(socket, this.receiveBuffer)));
    }
    const tls = await this.loadTls();
    return this.open(options, socket => onConnection(tls.accept(socket, this.receiveBuffer, settings)));
  }

  private open(options: ListenOptions, onAccepted: (socket: net.Socket) => void): Promise<ServerSocket> {
    return new Promise((resolve, reject) => {
      const server = net.createServer({ noDelay: true, pauseOnConnect: true }, onAccepted);
      server.once('error', reject);
      const where = {
        host: options.host === '' ? undefined : options.host,
        port: options.port,
        backlog: options.backlog,
        // Node 22.12 and later know it, older ones pass it over. Systems other than Linux may refuse it.
        reusePort: options.isShared === true && process.platform === 'linux',
      };
      server.listen(where, () => {
        server.off('error', reject);
        server.on('error', this.onAcceptError);
        resolve(new NodeServerSocket(server, where.reusePort));
      });
    });
  }

  /** Nodes without TLS do not load it. The others do when they check their stores, before they listen or connect. */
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

/** Resolves with what `make` gives at the event; rejects if the socket fails before, or takes too long. */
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

/**
 * Makes an accepted socket read into a buffer that is used again, as `net.connect` offers by `onread` and a server
 * does not: by itself Node allocates 64 KiB for each read, and the garbage of that costs a broker more than its work.
 * A Node whose sockets have no `_handle` to hand over goes on with one allocation for each read.
 */
function takeOver(accepted: net.Socket, buffer: Buffer): NodeSocket {
  const owner = accepted as unknown as { _handle: unknown };
  const handle = owner._handle;
  if (handle === null || handle === undefined) {
    const plain = new NodeSocket(accepted);
    accepted.on('data', chunk => plain.receive(chunk));
    return plain;
  }
  owner._handle = null;
  // Without its handle this only takes the socket off the server's count of open connections.
  accepted.destroy();
  let taken: NodeSocket | undefined;
  const options = {
    handle,
    onread: {
      buffer,
      callback: (size: number): boolean => {
        taken?.receive(buffer.subarray(0, size));
        return true;
      },
    },
  };
  taken = new NodeSocket(new net.Socket(options as unknown as net.SocketConstructorOpts));
  return taken;
}

/** Turns of the event loop in which connections are still taken at a shared port that closes. */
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

  /** The port is free when the promise resolves; connections that were taken stay open. */
  async close(): Promise<void> {
    if (this.isShared) await this.takeWaiting();
    this.server.close();
    await nextTurn();
  }

  /**
   * The system resets connections that wait to be accepted, although others listen at the port. So they are accepted
   * first: until a turn of the event loop brings none.
   */
  private async takeWaiting(): Promise<void> {
    let hasTaken = false;
    this.server.on('connection', () => {
      hasTaken = true;
    });
    for (let turn = 0; turn < LAST_TURNS_MAX; turn++) {
      hasTaken = false;
      await nextTurn();
      if (!hasTaken && turn > 0) return;
    }
  }
}
