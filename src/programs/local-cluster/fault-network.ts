import type {
  ConnectOptions,
  ListenOptions,
  Network,
  Runtime,
  ServerSocket,
  Socket,
  SocketHandlers,
  TlsPeer,
  TlsSettings,
} from '../../common/runtime/runtime.ts';
import { sleep } from '../../common/runtime/waits.ts';

/** The length of the accept queue of each port. */
const BACKLOG = 511;

/**
 * The start of the port range. The range is below the system's ephemeral ports, so that no outgoing connection takes
 * the port of a node that is down.
 */
const FIRST_PORT = 10_000;
const LAST_PORT = 32_000;
const PORT_ATTEMPTS_MAX = 100;

/** A port that the cluster keeps for one listener of a node. */
interface Reservation {
  readonly nodeId: number;
  /** `undefined` while the node is down: connections are refused then. */
  server: ServerSocket | undefined;
  /** Resolves when the previous server socket has closed and the port is free. */
  closed: Promise<void>;
  /** `undefined` until the node listens for the first time. Earlier connections are closed at once. */
  accept: ((socket: Socket) => void) | undefined;
  readonly hasTls: boolean;
  /** The settings of TLS for a new connection, once the node listens. */
  tls: (() => TlsSettings) | undefined;
  /** The further delay of the bytes that the node sends on the connections to this port. */
  delayMs: number;
}

interface ReserveOptions {
  readonly wanted?: number | undefined;
  readonly hasTls?: boolean;
}

/**
 * The network that the nodes of one process share: TCP, with faults between nodes.
 *
 * Ports are bound before any node starts, so that configurations can name them. Faults act on the bytes that a node
 * sends:
 *
 * - A *partition* withholds them, as a network does that drops packets: nothing is refused and nothing closes, bytes
 *   that were sent arrive when it heals, connections that are tried time out.
 * - A *delay* lets each byte arrive later. Order stays.
 *
 * On a listener with TLS they act on what is sent after the handshake.
 */
export class FaultNetwork {
  private readonly runtime: Runtime;
  private readonly host: string;
  private readonly reservations = new Map<number, Reservation>();
  /** The node that opened each open connection, by its ports as `from>to`. Connections to different ports share local ones. */
  private readonly openedBy = new Map<string, number>();
  /** Pairs of nodes as `from>to`. */
  private readonly cuts = new Set<string>();
  private readonly sockets = new Set<FaultSocket>();
  private readonly onHeal = new Set<() => void>();
  private delayMs = 0;

  constructor(runtime: Runtime, host: string) {
    this.runtime = runtime;
    this.host = host;
  }

  /**
   * Binds a port for a listener of `nodeId`: `wanted`, or else a free one. Rejects if `wanted` is in use. `hasTls` says
   * that the listener will use TLS.
   */
  async reserve(nodeId: number, { wanted, hasTls = false }: ReserveOptions = {}): Promise<number> {
    for (let attempt = 1; ; attempt++) {
      const port = wanted ?? FIRST_PORT + this.runtime.random.below(LAST_PORT - FIRST_PORT);
      const reservation: Reservation = {
        nodeId,
        server: undefined,
        closed: Promise.resolve(),
        accept: undefined,
        hasTls,
        tls: undefined,
        delayMs: 0,
      };
      try {
        await this.bind(reservation, port);
      } catch (error) {
        const isInUse = (error as { code?: string }).code === 'EADDRINUSE';
        if (isInUse && wanted !== undefined) throw new Error(`port: ${port} is in use on ${this.host}`);
        if (!isInUse || attempt === PORT_ATTEMPTS_MAX) throw error;
        continue;
      }
      this.reservations.set(port, reservation);
      return port;
    }
  }

  private async bind(reservation: Reservation, port: number): Promise<void> {
    reservation.server = await this.runtime.network.listen(
      {
        ...{ host: this.host, port, backlog: BACKLOG },
        ...(reservation.hasTls ? { tls: () => reservation.tls!() } : {}),
      },
      socket => {
        if (reservation.accept !== undefined) reservation.accept(socket);
        else refuse(socket);
      },
    );
  }

  /** The network as `nodeId` sees it. */
  viewOf(nodeId: number): Network {
    return {
      listen: (options, onConnection) => this.listen(nodeId, options, onConnection),
      connect: options => this.connect(nodeId, options),
      checkTls: async (settings, trial) => this.runtime.network.checkTls?.(settings, trial),
    };
  }

  /** Holds back the bytes that `a` and `b` send each other. */
  partition(a: number, b: number): void {
    if (a === b) return;
    this.cuts.add(`${a}>${b}`);
    this.cuts.add(`${b}>${a}`);
  }

  /** Ends all partitions, or the one between two nodes. */
  heal(a?: number, b?: number): void {
    if (a === undefined || b === undefined) {
      this.cuts.clear();
    } else {
      this.cuts.delete(`${a}>${b}`);
      this.cuts.delete(`${b}>${a}`);
    }
    for (const socket of this.sockets) socket.flush();
    for (const listener of [...this.onHeal]) listener();
  }

  /** Delays all bytes that nodes send from now on by `ms`. */
  delay(ms: number): void {
    this.delayMs = ms;
  }

  /** Delays the answers of the listener at a reserved port by `ms`, on top of {@link delay}. */
  delayPort(port: number, ms: number): void {
    const reservation = this.reservations.get(port);
    if (reservation !== undefined) reservation.delayMs = ms;
  }

  isCut(from: number, to: number | undefined): boolean {
    return to !== undefined && this.cuts.has(`${from}>${to}`);
  }

  /** Frees the ports. */
  async close(): Promise<void> {
    this.heal();
    const closed = [...this.reservations.values()].map(closeServer);
    this.reservations.clear();
    for (const socket of [...this.sockets]) socket.abandon();
    await Promise.all(closed);
  }

  private async listen(
    nodeId: number,
    options: ListenOptions,
    onConnection: (socket: Socket) => void,
  ): Promise<ServerSocket> {
    const reservation = this.reservations.get(options.port);
    if (reservation?.nodeId !== nodeId) {
      throw new Error(`port ${options.port} is not one of those that the cluster keeps for node ${nodeId}`);
    }
    const accept = (socket: Socket): void => {
      const ports = `${socket.remotePort}>${options.port}`;
      const to = (): number | undefined => this.openedBy.get(ports);
      onConnection(this.track(socket, nodeId, to, { ownDelayMs: () => reservation.delayMs }));
    };
    reservation.accept = accept;
    reservation.tls = options.tls;
    await reservation.closed;
    if (reservation.server === undefined) await this.bind(reservation, options.port);
    return {
      port: options.port,
      close: () => (reservation.accept === accept ? closeServer(reservation) : Promise.resolve()),
    };
  }

  private async connect(from: number, options: ConnectOptions): Promise<Socket> {
    const to = this.reservations.get(options.port)?.nodeId;
    if (this.delayMs > 0) await sleep(this.runtime.timers, this.delayMs);
    if (this.isCut(from, to)) await this.healed(from, to, options);
    const socket = await this.runtime.network.connect(options);
    const ports = `${socket.localPort}>${options.port}`;
    this.openedBy.set(ports, from);
    return this.track(socket, from, () => to, { onGone: () => this.openedBy.delete(ports) });
  }

  private track(
    socket: Socket,
    from: number,
    to: () => number | undefined,
    { onGone = () => {}, ownDelayMs = () => 0 }: { onGone?: () => void; ownDelayMs?: () => number },
  ): FaultSocket {
    const link: Link = {
      isCut: () => this.isCut(from, to()),
      delayMs: () => this.delayMs + ownDelayMs(),
      onGone: () => {
        this.sockets.delete(faulty);
        onGone();
      },
    };
    const faulty = new FaultSocket(this.runtime, socket, link);
    this.sockets.add(faulty);
    return faulty;
  }

  /** Waits until a partition has healed, for at most the connection timeout. */
  private healed(
    from: number,
    to: number | undefined,
    { host, port, timeoutMs }: ConnectOptions,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const stop = (): void => {
        timer.cancel();
        this.onHeal.delete(look);
      };
      const look = (): void => {
        if (this.isCut(from, to)) return;
        stop();
        resolve();
      };
      const timer = this.runtime.timers.after(timeoutMs, () => {
        stop();
        const error = new Error(`ETIMEDOUT: no connection to ${host}:${port} within ${timeoutMs} ms`);
        reject(Object.assign(error, { code: 'ETIMEDOUT' }));
      });
      this.onHeal.add(look);
    });
  }
}

function closeServer(reservation: Reservation): Promise<void> {
  if (reservation.server !== undefined) reservation.closed = reservation.server.close();
  reservation.server = undefined;
  return reservation.closed;
}

function refuse(socket: Socket): void {
  socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
  socket.destroy();
}

/** The state of the network path between a socket and its peer. */
interface Link {
  isCut(): boolean;
  delayMs(): number;
  /** Called when both sides have closed the connection. */
  onGone(): void;
}

interface Held {
  readonly chunks: readonly Uint8Array[];
  readonly onWritten: (() => void) | undefined;
  readonly bytes: number;
  readonly dueMs: number;
}

/**
 * ```text
 *            write                       due and not cut
 *   owner ──────────► held (a queue) ─────────────────────► the real socket
 *            end      waits for the queue ─────────────────► end
 *            destroy  drops the queue; while cut the real socket stays open: the peer must not notice
 * ```
 */
class FaultSocket implements Socket {
  readonly handshake: (() => Promise<TlsPeer>) | undefined;
  readonly remoteAddress: string;
  readonly remotePort: number;
  readonly localAddress: string;
  readonly localPort: number;
  private readonly runtime: Runtime;
  private readonly socket: Socket;
  private readonly link: Link;
  private handlers: SocketHandlers | undefined;
  private readonly held: Held[] = [];
  private heldBytes = 0;
  private timerRuns = false;
  private ending = false;
  /** Whether the owner has destroyed the socket, or has been told that it closed. */
  private over = false;

  constructor(runtime: Runtime, socket: Socket, link: Link) {
    this.runtime = runtime;
    this.socket = socket;
    this.link = link;
    this.remoteAddress = socket.remoteAddress;
    this.remotePort = socket.remotePort;
    this.localAddress = socket.localAddress;
    this.localPort = socket.localPort;
    const handlers: SocketHandlers = {
      onData: chunk => {
        if (!this.over) this.handlers?.onData(chunk);
      },
      onDrain: () => {
        if (!this.over && this.held.length === 0) this.handlers?.onDrain();
      },
      onClose: error => {
        link.onGone();
        this.close(error);
      },
    };
    socket.setHandlers(handlers);
    this.handshake =
      socket.handshake &&
      (async () => {
        const peer = await socket.handshake!();
        // A TLS socket starts reading only when it gets its handlers after the handshake.
        socket.setHandlers(handlers);
        return peer;
      });
  }

  get bufferedBytes(): number {
    return this.heldBytes + this.socket.bufferedBytes;
  }

  setHandlers(handlers: SocketHandlers): void {
    this.handlers = handlers;
  }

  write(chunks: readonly Uint8Array[], onWritten?: () => void): void {
    if (this.over || this.ending) return;
    const delayMs = this.link.delayMs();
    if (this.held.length === 0 && delayMs === 0 && !this.link.isCut()) {
      this.socket.write(chunks, onWritten);
      return;
    }
    let bytes = 0;
    for (const chunk of chunks) bytes += chunk.length;
    this.heldBytes += bytes;
    this.held.push({ chunks, onWritten, bytes, dueMs: this.runtime.clock.monotonicMs() + delayMs });
    this.flush();
  }

  /** Sends the held bytes that are due. Called again when a partition heals. */
  flush(): void {
    if (this.link.isCut()) return;
    if (this.over) {
      this.socket.destroy();
      return;
    }
    const now = this.runtime.clock.monotonicMs();
    const hadSome = this.held.length > 0;
    while (this.held.length > 0 && this.held[0]!.dueMs <= now) {
      const { chunks, onWritten, bytes } = this.held.shift()!;
      this.heldBytes -= bytes;
      this.socket.write(chunks, onWritten);
    }
    if (this.held.length > 0) this.flushAfter(this.held[0]!.dueMs - now);
    else if (this.ending) this.socket.end();
    else if (hadSome && this.socket.bufferedBytes === 0) this.handlers?.onDrain();
  }

  private flushAfter(ms: number): void {
    if (this.timerRuns) return;
    this.timerRuns = true;
    this.runtime.timers.after(ms, () => {
      this.timerRuns = false;
      this.flush();
    });
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  end(): void {
    if (this.over || this.ending) return;
    this.ending = true;
    this.flush();
  }

  destroy(): void {
    if (this.over) return;
    this.held.length = 0;
    this.heldBytes = 0;
    if (!this.link.isCut()) {
      this.socket.destroy();
      return;
    }
    this.runtime.timers.soon(() => this.close(undefined));
  }

  /** Destroys the real socket, even during a partition. */
  abandon(): void {
    this.socket.destroy();
  }

  private close(error: Error | undefined): void {
    if (this.over) return;
    this.over = true;
    this.handlers?.onClose(error);
  }
}
