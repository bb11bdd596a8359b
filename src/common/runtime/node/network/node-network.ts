import * as net from 'node:net';
import type {
  ConnectOptions,
  ConnectProgress,
  ListenOptions,
  Network,
  ServerSocket,
  Socket,
  TlsSettings,
  TlsTrial,
  TlsTrialOptions,
} from '../../runtime.ts';
import { READ_BYTES_MAX } from '../../read-sizes.ts';
import { acceptHandles } from './accept-handles.ts';
import { NodeSocket } from './node-socket.ts';
import type { NodeTls } from './node-tls.ts';
import { receiveDecrypted } from './receive-decrypted.ts';
import { clearTimeout, monotonicMs, setImmediate, setTimeout } from '../real-time.ts';
import { keepAliveMs } from './keep-alive.ts';
import { listenOnAll } from './listen-on-all.ts';
import { nameLookups } from './name-lookups.ts';
import { openSocket, timeoutOf } from './open-socket.ts';

/** A server's event for each connection, also for one that {@link acceptHandles} takes. */
const ACCEPTED = 'accepted';

/** TCP over `node:net`, and TLS over `node:tls`. */
export class NodeNetwork implements Network {
  private readonly onAcceptError: (error: Error) => void;
  /** The read buffer shared by all sockets. This is safe because a read and its callback run in one step. */
  private readonly receiveBuffer = Buffer.allocUnsafeSlow(READ_BYTES_MAX);
  private tls: Promise<NodeTls> | undefined;

  /**
   * `onAcceptError` is called when a connection cannot be accepted (EMFILE: no descriptors left). The listener stays
   * open and resumes when descriptors are free again.
   */
  constructor(onAcceptError: (error: Error) => void = () => {}) {
    this.onAcceptError = onAcceptError;
  }

  async lookUp(host: string): Promise<readonly string[]> {
    return (await nameLookups.addressesOf(host)).addresses;
  }

  async checkTls(settings: TlsSettings, trial?: TlsTrialOptions): Promise<TlsTrial> {
    return (await this.loadTls()).check(settings, trial);
  }

  async listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<ServerSocket> {
    const { receiveBuffer } = this;
    const settings = options.tls;
    const tls = settings && (await this.loadTls());
    const createServer = (): net.Server => {
      const server = net.createServer({ noDelay: true, pauseOnConnect: true });
      const accept = (socket: Socket): void => {
        server.emit(ACCEPTED);
        onConnection(socket);
      };
      server.on('connection', socket => {
        socket.setKeepAlive(true, keepAliveMs());
        accept(settings && tls ? tls.accept(socket, receiveBuffer, settings) : readInChunks(socket));
      });
      if (settings === undefined)
        server.once('listening', () => acceptHandles(server, receiveBuffer, accept));
      return server;
    };
    const { host, backlog } = options;
    // Systems other than Linux may refuse it.
    const reusePort = options.isShared === true && process.platform === 'linux';
    const where = { host, port: options.port, backlog, reusePort };
    const { servers, port } = await listenOnAll(where, createServer);
    for (const server of servers) server.on('error', this.onAcceptError);
    return {
      port,
      close: async () => void (await Promise.all(servers.map(each => closeServer(each, reusePort)))),
    };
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
    connected = new NodeSocket(await openSocket({ ...options, onread }));
    return connected;
  }

  private async connectTls(options: ConnectOptions): Promise<Socket> {
    const secure = (await this.loadTls()).clientOf(options);
    const { progress: caller, timeoutMs } = options;
    let begunMs = monotonicMs();
    const progress: ConnectProgress = {
      onLookUp: () => caller?.onLookUp(),
      onLookedUp: () => {
        begunMs = monotonicMs();
        caller?.onLookedUp();
      },
      onConnected: (address, addresses) => caller?.onConnected?.(address, addresses),
    };
    const socket = secure(await openSocket({ ...options, progress }));
    return new Promise((resolve, reject) => {
      const leftMs = Math.max(0, begunMs + timeoutMs - monotonicMs());
      const limit = setTimeout(() => socket.destroy(timeoutOf(options)), leftMs);
      const fail = (error: Error): void => {
        clearTimeout(limit);
        reject(error);
      };
      socket.once('error', fail);
      socket.once('secureConnect', () => {
        clearTimeout(limit);
        const connected = new NodeSocket(socket.off('error', fail));
        receiveDecrypted(socket, this.receiveBuffer, chunk => connected.receive(chunk));
        resolve(connected);
      });
    });
  }
}

/** For a Node on which {@link acceptHandles} has no effect: one allocation for each read. */
function readInChunks(accepted: net.Socket): NodeSocket {
  const plain = new NodeSocket(accepted);
  accepted.on('data', (chunk: Buffer) => plain.receive(chunk)).resume();
  return plain;
}

/** The most event loop turns that a closing shared port keeps accepting connections. */
const LAST_TURNS_MAX = 1_000;

function nextTurn(): Promise<void> {
  return new Promise(resolve => setImmediate(resolve));
}

/** The port is free when the promise resolves. Accepted connections stay open. */
async function closeServer(server: net.Server, isShared: boolean): Promise<void> {
  if (isShared) await takeWaiting(server);
  server.close();
  await nextTurn();
}

/**
 * Accepts the pending connections until an event loop turn brings none. On close the system would reset them, even
 * though other processes listen on the port.
 */
async function takeWaiting(server: net.Server): Promise<void> {
  let hasTaken = false;
  server.on(ACCEPTED, () => {
    hasTaken = true;
  });
  for (let turn = 0; turn < LAST_TURNS_MAX; turn++) {
    hasTaken = false;
    await nextTurn();
    if (!hasTaken && turn > 0) return;
  }
}
