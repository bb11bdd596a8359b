import type { ListenOptions, Network, ServerSocket, Socket } from '../../src/common/runtime/runtime.ts';
import type { Bandwidth } from './bandwidth.ts';
import { type NetworkOptions, SimConnection, type SimSocket } from './sim-connection.ts';
import type { SimProcess } from './sim-process.ts';
import type { SimRandom } from '../support/runtime/sim-random.ts';
import type { SimScheduler } from './sim-scheduler.ts';

/** How long after a lost SYN the next one follows; each time twice as long. */
const SYN_RETRY_MS = 1_000;
/** How long after a lost packet it is sent again; each time twice as long. */
const RETRANSMIT_MS = 200;
const FIRST_EPHEMERAL_PORT = 32_768;

/** What lies between two hosts, in one direction. */
export interface Link {
  /** Nothing arrives; what is sent waits, and arrives when this ends. */
  isBlocked: boolean;
  /** Added to the latency of everything. */
  extraDelayMs: number;
  /** A firewall drops the packets, in both directions, of the connections that the first host opens. */
  dropsCalls: boolean;
  /** The share of the packets that are lost, and sent again. */
  loss: number;
  /** Several links may share one. It is no fault, so healing the network keeps it. */
  bandwidth?: Bandwidth | undefined;
}

interface Listener {
  readonly process: SimProcess;
  readonly incarnation: number;
  readonly port: number;
  onConnection(socket: Socket): void;
}

function networkError(code: string, message: string): Error {
  return Object.assign(new Error(`${code}: ${message}`), { code });
}

/**
 * Connections between processes, as TCP makes them: two byte streams, each in order and without loss while the
 * connection lives. What goes wrong are the connections themselves, and time.
 */
export class SimNetwork {
  readonly scheduler: SimScheduler;
  readonly random: SimRandom;
  readonly options: NetworkOptions;
  readonly connections = new Set<SimConnection>();
  /** Bytes that were handed to sockets, of all connections. */
  sentBytes = 0;
  /** Processes that read from here: a read and its callback are one step. */
  readonly receiveBuffer = Buffer.alloc(256 * 1024);
  /** The socket that is calling `FileRange.send`, with its port for a descriptor. */
  sendingSocket: SimSocket | undefined;
  /** Bytes that sockets have taken as pages of files. */
  sentPageBytes = 0;
  /** By `host:port`: the addresses that lead to another one. */
  readonly forwards = new Map<string, { readonly host: string; readonly port: number }>();
  private readonly processes = new Map<string, SimProcess>();
  /** Sees the bytes of each plain write before they are sent, and may change them. */
  onSend: ((socket: SimSocket, bytes: Buffer) => void) | undefined;
  private readonly listeners = new Map<string, Listener>();
  private readonly links = new Map<string, Link>();
  private nextPort = FIRST_EPHEMERAL_PORT;
  private connectionCount = 0;

  constructor(scheduler: SimScheduler, random: SimRandom, options: NetworkOptions) {
    this.scheduler = scheduler;
    this.random = random;
    this.options = options;
  }

  addProcess(process: SimProcess): void {
    this.processes.set(process.host, process);
  }

  processAt(host: string): SimProcess | undefined {
    return this.processes.get(host);
  }

  link(fromHost: string, toHost: string): Link {
    const key = `${fromHost}>${toHost}`;
    let link = this.links.get(key);
    if (link === undefined) {
      link = { isBlocked: false, extraDelayMs: 0, dropsCalls: false, loss: 0 };
      this.links.set(key, link);
    }
    return link;
  }

  /** Nothing of what `from` sends arrives at `to`, until {@link unblock}. */
  block(fromHost: string, toHost: string): void {
    this.link(fromHost, toHost).isBlocked = true;
  }

  unblock(fromHost: string, toHost: string): void {
    this.link(fromHost, toHost).isBlocked = false;
    for (const connection of this.connections) connection.linkChanged();
  }

  /** See {@link Link.dropsCalls}. */
  dropCalls(fromHost: string, toHost: string, isDropped: boolean): void {
    this.link(fromHost, toHost).dropsCalls = isDropped;
    for (const connection of this.connections) connection.linkChanged();
  }

  /** All links work, at their usual speed. */
  heal(): void {
    for (const link of this.links.values()) {
      link.isBlocked = false;
      link.extraDelayMs = 0;
      link.dropsCalls = false;
      link.loss = 0;
    }
    for (const connection of this.connections) connection.linkChanged();
  }

  /** Time from one host to another, drawn anew for each piece. */
  latencyMs(fromHost: string, toHost: string): number {
    const { latencyMinMs, latencyMaxMs } = this.options;
    const base =
      fromHost === toHost ? 0.03 : latencyMinMs + this.random.next() * (latencyMaxMs - latencyMinMs);
    const { extraDelayMs, loss } = this.link(fromHost, toHost);
    let lostMs = 0;
    while (loss > 0 && this.random.chance(loss)) lostMs = 2 * lostMs + RETRANSMIT_MS;
    return base + extraDelayMs * this.random.next() + lostMs;
  }

  processStarted(process: SimProcess): void {
    for (const connection of this.connections) connection.hostStarted(process.host);
  }

  processEnded(process: SimProcess, how: 'killed' | 'powerLost'): void {
    for (const [address, listener] of this.listeners)
      if (listener.process === process) this.listeners.delete(address);
    for (const connection of [...this.connections]) connection.processEnded(process, how);
  }

  listen(listener: Omit<Listener, 'port'>, wantedPort: number): number {
    const port = wantedPort === 0 ? this.nextPort++ : wantedPort;
    const address = `${listener.process.host}:${port}`;
    if (this.listeners.has(address)) throw networkError('EADDRINUSE', address);
    this.listeners.set(address, { ...listener, port });
    return port;
  }

  closeListener(host: string, port: number): void {
    this.listeners.delete(`${host}:${port}`);
  }

  connect(
    process: SimProcess,
    incarnation: number,
    options: { host: string; port: number; timeoutMs: number },
  ): Promise<Socket> {
    const to = this.forwards.get(`${options.host}:${options.port}`) ?? options;
    const isLocal = to.host === 'localhost' || to.host === '127.0.0.1';
    const host = isLocal ? process.host : to.host;
    const where = `${host}:${to.port}`;
    return new Promise((resolve, reject) => {
      let isOver = false;
      const settle = (delayMs: number, label: string, run: () => void): void => {
        process.schedule(incarnation, delayMs, label, () => {
          if (isOver) return;
          isOver = true;
          run();
        });
      };
      if (!process.hasFreeDescriptor) {
        settle(0, 'no descriptor', () => reject(networkError('EMFILE', where)));
        return;
      }
      const target = this.processes.get(host);
      if (target === undefined) {
        settle(1, 'lookup failed', () => reject(networkError('ENOTFOUND', host)));
        return;
      }
      settle(options.timeoutMs, `connect ${where} late`, () =>
        reject(networkError('ETIMEDOUT', `no connection to ${where} within ${options.timeoutMs} ms`)),
      );
      const knock = (retryMs: number): void => {
        this.scheduler.after(this.latencyMs(process.host, host), `syn ${process.name} ${where}`, () => {
          if (isOver || !process.isCurrent(incarnation)) return;
          const isLost =
            this.link(process.host, host).isBlocked ||
            this.link(host, process.host).isBlocked ||
            this.link(process.host, host).dropsCalls ||
            !target.isPowered;
          if (isLost) {
            this.scheduler.after(retryMs, `syn again ${process.name} ${where}`, () => knock(retryMs * 2));
            return;
          }
          const backMs = this.latencyMs(host, process.host);
          const listener = this.listeners.get(where);
          if (listener === undefined) {
            settle(backMs, `refused ${where}`, () => reject(networkError('ECONNREFUSED', where)));
            return;
          }
          const connection = this.open(process, incarnation, listener);
          const { client } = connection;
          process.schedule(incarnation, backMs, `connected ${connection.id}`, () => {
            if (isOver) {
              client.destroy();
            } else if (client.isClosed) {
              isOver = true;
              reject(networkError('ECONNRESET', where));
            } else {
              isOver = true;
              resolve(client);
            }
          });
        });
      };
      knock(SYN_RETRY_MS);
    });
  }

  private open(process: SimProcess, incarnation: number, listener: Listener): SimConnection {
    const connection = new SimConnection(this, `c${this.connectionCount++}`, {
      client: { process, incarnation, port: this.nextPort++ },
      server: { process: listener.process, incarnation: listener.incarnation, port: listener.port },
    });
    this.connections.add(connection);
    const { server } = connection;
    // The system takes connections for a process that is busy or paused.
    listener.process.schedule(listener.incarnation, 0, `accept ${connection.id}`, () => {
      if (server.isClosed) return;
      // Node closes the connections that it has no descriptor for.
      server.isAccepted = listener.process.hasFreeDescriptor;
      if (server.isAccepted) listener.onConnection(server);
      else server.destroy();
    });
    return connection;
  }

  /** The descriptors that the listeners and connections of a process take. */
  socketsOf(process: SimProcess): number {
    let count = 0;
    for (const listener of this.listeners.values()) if (listener.process === process) count++;
    for (const { client, server } of this.connections) {
      if (client.process === process && !client.isClosed) count++;
      if (server.process === process && !server.isClosed && server.isAccepted) count++;
    }
    return count;
  }

  /** The open connections between processes of which one is `host`, or all. */
  connectionsOf(host?: string): SimConnection[] {
    return [...this.connections].filter(
      ({ client, server }) =>
        host === undefined || client.process.host === host || server.process.host === host,
    );
  }
}

/** The network as one incarnation of a process reaches it. */
export class ProcessNetwork implements Network {
  private readonly process: SimProcess;
  private readonly network: SimNetwork;
  private readonly incarnation: number;

  constructor(process: SimProcess, network: SimNetwork, incarnation: number) {
    this.process = process;
    this.network = network;
    this.incarnation = incarnation;
  }

  listen(options: ListenOptions, onConnection: (socket: Socket) => void): Promise<ServerSocket> {
    const { process, network, incarnation } = this;
    return new Promise((resolve, reject) => {
      process.schedule(incarnation, 0.05, `listen ${options.port}`, () => {
        try {
          const port = network.listen({ process, incarnation, onConnection }, options.port);
          resolve({
            port,
            close: () => {
              if (process.isCurrent(incarnation)) network.closeListener(process.host, port);
              return new Promise(closed => process.schedule(incarnation, 0.02, 'listener closed', closed));
            },
          });
        } catch (error) {
          reject(error as Error);
        }
      });
    });
  }

  connect(options: { host: string; port: number; timeoutMs: number }): Promise<SimSocket> {
    return this.network.connect(this.process, this.incarnation, options) as Promise<SimSocket>;
  }
}
