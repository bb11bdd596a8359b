import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import { memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import {
  CONNECTION_LIMIT_ADVICE,
  type ConnectionLimitName,
} from '../../../common/protocol/connection-limit-names.ts';
import type { ListenOptions, Runtime, ServerSocket, Socket, Timer } from '../../../common/runtime/runtime.ts';
import { Sleepers } from '../../../common/runtime/waits.ts';
import { Connection, type ConnectionOptions } from './connection.ts';
import { ConnectionAcceptor } from './connection-acceptor.ts';
import { type ConnectionLimitOptions, ConnectionLimits, type ConnectionUse } from './connection-limits.ts';
import { SURPLUS_MAX } from './descriptor-limit.ts';
import { type ListenerCounts, newListenerCounts } from './listener-counts.ts';
import { RequestBudget } from './request-budget.ts';
import type { ListenerKind } from './request-context.ts';
import { ConnectionRates, NO_RATE_LIMITS } from '../quotas/connection-rates.ts';
import { listeningHost } from './listening-host.ts';
import { lookUpOverrides } from './named-overrides.ts';
import type { RequestRouter } from './request-router.ts';
import type { SaslListener } from './sasl-listener.ts';
import { TlsHandshakes } from './tls-handshakes.ts';
import type { LoginMapping } from '../../access/modules/login-mapping.ts';
import { principalParts } from '../../access/kafka-principal.ts';
import { ANONYMOUS, type ListenerSecurity } from './tls-stores.ts';

/** An address on which the server listens. */
export interface Endpoint {
  readonly listenerName: string;
  readonly kind: ListenerKind;
  /** Empty for all interfaces. */
  readonly host: string;
  /** 0 for any free port. */
  readonly port: number;
  /** Defined if clients must log in by SASL. */
  readonly sasl?: SaslListener | undefined;
  /** The TLS settings. Left out for a listener without TLS. */
  readonly tls?: ListenerSecurity | undefined;
  /** Defined if a module maps client certificates. */
  readonly logins?: LoginMapping | undefined;
}

export interface SocketServerOptions extends ConnectionOptions, ConnectionLimitOptions {
  /** `socket.listen.backlog.size`. */
  readonly backlog: number;
  /** `queued.max.request.bytes`; no limit unless it is positive. */
  readonly maxQueuedBytes?: number;
  /** Default: {@link SURPLUS_MAX}. */
  readonly surplusMax?: number;
  /** All listeners of the node, for {@link listeningHost}. */
  readonly listeners?: readonly HostAndPort[];
}

/** An open endpoint. */
interface Listener {
  readonly endpoint: Endpoint;
  readonly acceptor: ConnectionAcceptor;
  readonly server: ServerSocket;
}

/** The interval at which the deadlines of connections are checked. */
const SWEEP_MS = 1_000;
/** A client that has been idle for this long gives way when the node lacks memory or descriptors, ms. */
const GIVE_WAY_MS = 30_000;
const COMMANDS_MAX = 32;
const LOG_PERIOD_MS = 10_000;

/**
 * Accepts connections on its endpoints and enforces the connection limits. If memory or descriptors run out, the client
 * that has been idle for longest makes room.
 *
 * A connection above a limit is refused, except on listeners to which other nodes of the cluster connect: many clients
 * must not keep nodes out. There it stays open until its first request:
 *
 * ```text
 *                       ┌─ a node's ───► stays; the least important client connection closes in its stead
 *  surplus ──request────┤
 *     │                 └─ a client's ─► closes
 *     └─ one of 64 others that came later takes its place
 * ```
 */
export class SocketServer {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly limitedLogger: LimitedLogger;
  private readonly options: SocketServerOptions;
  private readonly limits: ConnectionLimits;
  private readonly rates: ConnectionRates;
  private readonly connections = new Map<Connection, Socket>();
  /** The connections above a limit, oldest first, with their listener. The limits do not count them. */
  private readonly surplus = new Map<Socket, string>();
  /** See {@link admitCommand}. */
  private readonly commands = new Set<Connection>();
  /** By listener name. */
  private readonly countsByListener = new Map<string, ListenerCounts>();
  /** By listener name. */
  private readonly listeners = new Map<string, Listener>();
  /** Maps each port of {@link listenToo} to the own port of its listener. */
  private readonly ownPorts = new Map<number, number>();
  private readonly handshakes: TlsHandshakes;
  /** Settles when the latest limits apply. `undefined` if they have applied at once. */
  private limitsLookUp: Promise<void> | undefined;
  private readonly budget: RequestBudget;
  /** The arguments of {@link closeIdle} since the last sweep, with the clients that may go, the longest idle last. */
  private readonly idle = new Map<string | undefined, Connection[]>();
  private sweepTimer: Timer | undefined;
  private accepted = 0;
  private serving = false;
  private stopping = false;
  /** The wait of {@link close} for the last connection. */
  private readonly grace: Sleepers;

  /** Without `rates` the rate of new connections is not limited. */
  constructor(runtime: Runtime, logger: Logger, options: SocketServerOptions, rates?: ConnectionRates) {
    this.runtime = runtime;
    this.logger = logger.child('network');
    this.limitedLogger = new LimitedLogger(this.logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.options = options;
    this.limits = new ConnectionLimits(options, runtime.memory);
    const { requests } = runtime.memory;
    const ofOtherServers = requests.usedBytes;
    this.budget = new RequestBudget(requests, options.maxQueuedBytes ?? 0);
    requests.usedBytes = () => ofOtherServers() + this.budget.usedBytes;
    this.handshakes = new TlsHandshakes(runtime.timers, this.limitedLogger);
    this.grace = new Sleepers(runtime.timers);
    this.rates = rates ?? unlimitedRates(runtime, this.limitedLogger);
    this.setConnectionLimits(options);
  }

  /** Sets new limits for new connections. Limits with host names apply when those have been looked up. */
  setConnectionLimits(limits: ConnectionLimitOptions): void {
    const lookUp = lookUpOverrides(this.runtime.network, this.logger, limits.perIpOverrides)?.then(
      perIpOverrides => {
        if (this.limitsLookUp === lookUp) this.limits.limits = { ...limits, perIpOverrides };
      },
    );
    this.limitsLookUp = lookUp;
    if (lookUp === undefined) this.limits.limits = limits;
  }

  /** The connections by listener name. */
  get counts(): ReadonlyMap<string, Readonly<ListenerCounts>> {
    return this.countsByListener;
  }

  /** The open connections, for metrics. */
  openConnections(): Iterable<Connection> {
    return this.connections.keys();
  }

  /** The bytes that count against `queued.max.request.bytes`. */
  get queuedBytes(): number {
    return this.budget.frameBytes;
  }

  get connectionUses(): ConnectionUse[] {
    return this.limits.uses;
  }

  /** Open connections. */
  get connectionCount(): number {
    return this.limits.count;
  }

  /**
   * Opens `endpoint`, whose requests go to `router` once {@link serve} has been called. Returns the port in use. Throws
   * the error of the network.
   */
  async listen(endpoint: Endpoint, router: RequestRouter): Promise<number> {
    const { listenerName, host, sasl, tls, logins } = endpoint;
    if (this.limitsLookUp !== undefined) await this.limitsLookUp;
    this.limits.memory.addListener(listenerName, tls !== undefined);
    const counts = newListenerCounts();
    this.countsByListener.set(listenerName, counts);
    const open = (socket: Socket, principal: string): Connection => {
      const connection = this.open(socket, endpoint, router, counts, principal);
      // The listener was removed during the handshake.
      if (this.countsByListener.get(listenerName) !== counts) connection.destroy();
      return connection;
    };
    const dropped = (socket: Socket): void => this.uncount(socket, listenerName);
    const acceptor = new ConnectionAcceptor(this.runtime.timers, this.rates, listenerName, {
      blocked: ms => {
        counts.blockedMs += ms;
      },
      open: socket => {
        if (tls === undefined) {
          open(socket, ANONYMOUS);
          return;
        }
        this.handshakes.begin(socket, listenerName, tls, {
          secured: (principal, certificate) => {
            if (logins !== undefined && sasl === undefined && certificate !== undefined) {
              const login = {
                user: principalParts(principal).name,
                mechanism: 'SSL',
                listener: listenerName,
              };
              open(socket, ANONYMOUS).awaitIdentity(logins.identify({ ...login, certificate }));
              return;
            }
            // A SASL login follows the handshake, and is counted instead.
            if (sasl === undefined) counts.successfulAuthentications++;
            open(socket, principal);
          },
          refused: () => {
            counts.failedAuthentications++;
          },
          dropped: () => dropped(socket),
        });
      },
      dropped,
    });
    let server: ServerSocket;
    try {
      server = await this.runtime.network.listen(this.optionsOf(endpoint), socket =>
        this.accept(socket, listenerName, acceptor),
      );
    } catch (error) {
      sasl?.close();
      this.countsByListener.delete(listenerName);
      throw error;
    }
    this.listeners.set(listenerName, { endpoint, acceptor, server });
    this.sweepTimer ??= this.runtime.timers.after(SWEEP_MS, () => this.sweep());
    this.logger.info('listening', { listener: listenerName, host, port: server.port });
    return server.port;
  }

  /** Closes an open listener. Its connections close when their requests in flight are answered. */
  async closeListener(listenerName: string): Promise<void> {
    const { endpoint, acceptor, server } = this.listeners.get(listenerName)!;
    this.listeners.delete(listenerName);
    this.countsByListener.delete(listenerName);
    const closed = server.close();
    acceptor.close();
    endpoint.sasl?.close();
    for (const connection of [...this.connections.keys()]) {
      if (connection.listenerName === listenerName) connection.shutdown();
    }
    await closed;
    this.logger.info('a listener is closed', { listener: listenerName, port: server.port });
  }

  /**
   * Opens another port for the listener of that name, which must be open. Other processes may have the same port: a
   * connection to it is treated like a connection to the listener's own port. Throws as {@link listen}. The caller
   * closes it.
   */
  async listenToo(listenerName: string, { host, port }: HostAndPort): Promise<ServerSocket> {
    const { endpoint, acceptor, server } = this.listeners.get(listenerName)!;
    this.ownPorts.set(port, server.port);
    return this.runtime.network.listen(
      { ...this.optionsOf({ ...endpoint, host, port }), isShared: true },
      socket => this.accept(socket, listenerName, acceptor),
    );
  }

  private optionsOf({ host, port, tls }: Endpoint): ListenOptions {
    const { backlog, listeners } = this.options;
    return {
      host: listeningHost({ host, port }, listeners),
      port,
      backlog,
      ...(tls === undefined ? {} : { tls: () => tls.settings() }),
    };
  }

  /** Starts to serve requests, including requests on connections that were accepted earlier. */
  serve(): void {
    this.serving = true;
    for (const connection of this.connections.keys()) connection.serve();
  }

  /**
   * Takes no more connections and requests, lets requests in flight be answered for up to `graceMs`, then closes the
   * remaining connections.
   */
  async stop(graceMs: number): Promise<void> {
    this.stopping = true;
    this.sweepTimer?.cancel();
    const closed = [...this.listeners.values()].map(({ server }) => server.close());
    for (const { acceptor } of this.listeners.values()) acceptor.close();
    this.handshakes.close();
    for (const { endpoint } of this.listeners.values()) endpoint.sasl?.close();
    for (const connection of [...this.connections.keys()]) connection.shutdown();
    if (this.connections.size > 0) await this.grace.sleep(graceMs);
    for (const connection of [...this.connections.keys()]) connection.destroy();
    await Promise.all(closed);
  }

  private accept(socket: Socket, listenerName: string, acceptor: ConnectionAcceptor): void {
    const address = socket.remoteAddress;
    const verdict = this.stopping ? 'stopping' : this.admit(address, listenerName);
    if (verdict !== 'admitted' && verdict !== 'stopping' && this.limits.isNodeListener(listenerName)) {
      this.surplus.set(socket, listenerName);
      if (this.surplus.size > (this.options.surplusMax ?? SURPLUS_MAX)) this.closeOldestSurplus();
    } else if (verdict !== 'admitted') {
      socket.setHandlers({ onData() {}, onDrain() {}, onClose() {} });
      socket.destroy();
      if (verdict !== 'stopping') this.reportRefusal(verdict, address, listenerName);
      return;
    }
    acceptor.accept(socket);
  }

  private admit(address: string, listenerName: string): 'admitted' | ConnectionLimitName {
    const verdict = this.limits.admit(address, listenerName);
    if (verdict !== 'memory' && verdict !== 'open files') return verdict;
    // Only a connection of the same listener frees as much memory as the new one takes.
    if (!this.closeIdle(this.limits.memory.hasRoom(listenerName) ? undefined : listenerName)) return verdict;
    this.limits.add(address, listenerName);
    return 'admitted';
  }

  private reportRefusal(reason: ConnectionLimitName, address: string, listener: string): void {
    if (reason === 'memory') this.runtime.memory.connections.refusals++;
    const fields = {
      reason,
      address,
      listener,
      open: this.limits.count,
      advice: CONNECTION_LIMIT_ADVICE[reason],
    };
    this.limitedLogger.warn(`refused ${reason}`, 'a connection is refused', fields);
  }

  /** Closes a client of one listener, or of any. Returns false if none has been idle for long enough. */
  private closeIdle(listenerName: string | undefined): boolean {
    const sinceMs = this.runtime.clock.monotonicMs() - GIVE_WAY_MS;
    const mayGo = (each: Connection): boolean =>
      this.connections.has(each) &&
      each.listenerName === (listenerName ?? each.listenerName) &&
      each.isIdleSince(sinceMs);
    const idle =
      this.idle.get(listenerName) ??
      [...this.connections.keys()].filter(mayGo).sort((a, b) => b.activeMs - a.activeMs);
    this.idle.set(listenerName, idle);
    for (let oldest = idle.pop(); oldest !== undefined; oldest = idle.pop()) {
      if (!mayGo(oldest)) continue;
      this.connections.delete(oldest);
      oldest.drop('an idle connection is closed to make room for another', { address: oldest.clientAddress });
      return true;
    }
    return false;
  }

  /** Returns false if the connection has to close, because there is no memory for its larger buffers. */
  private enlarge(connection: Connection): boolean {
    const { memory } = this.limits;
    const { peerRole, listenerName, clientAddress } = connection;
    if (peerRole === 'node' || memory.hasRoom(listenerName) || this.closeIdle(listenerName)) {
      memory.addBuffers(connection);
      return true;
    }
    this.reportRefusal('memory', clientAddress, listenerName);
    return false;
  }

  private open(
    socket: Socket,
    endpoint: Endpoint,
    router: RequestRouter,
    counts: ListenerCounts,
    principal: string,
  ): Connection {
    const { listenerName, kind } = endpoint;
    const address = socket.remoteAddress;
    const { localAddress, localPort, remotePort } = socket;
    const connectionId = `${localAddress}:${localPort}-${address}:${remotePort}-${this.accepted++}`;
    const connection = new Connection(
      this.runtime,
      socket,
      {
        listenerName,
        listenerKind: kind,
        clientAddress: address,
        clientPort: remotePort,
        localAddress: { host: localAddress, port: this.ownPorts.get(localPort) ?? localPort },
        connectionId,
        principal,
      },
      {
        router,
        logger: this.limitedLogger,
        options: this.options,
        sasl: endpoint.sasl,
        budget: this.budget,
        isServing: this.serving,
        onClosed: closed => {
          counts.connections--;
          counts.closed++;
          this.release(closed, socket);
        },
        onAuthenticated: isSuccessful => {
          if (isSuccessful) counts.successfulAuthentications++;
          else counts.failedAuthentications++;
        },
        onLargeTlsMessage: busy => this.enlarge(busy),
        onIdentified: identified => this.settleSurplus(identified, socket),
      },
    );
    counts.connections++;
    counts.created++;
    this.connections.set(connection, socket);
    return connection;
  }

  private release(connection: Connection, socket: Socket): void {
    this.connections.delete(connection);
    this.commands.delete(connection);
    this.limits.memory.onClosed(connection);
    this.uncount(socket, connection.listenerName);
    if (this.connections.size === 0) this.grace.wakeAll();
  }

  private uncount(socket: Socket, listenerName: string): void {
    if (!this.surplus.delete(socket)) this.limits.release(socket.remoteAddress, listenerName);
  }

  private closeOldestSurplus(): void {
    for (const [socket, listenerName] of this.surplus) {
      // The connection counts until the system has closed it.
      this.surplus.delete(socket);
      this.limits.add(socket.remoteAddress, listenerName);
      socket.destroy();
      return;
    }
  }

  /** Returns false if a surplus connection has to close now that its peer is known. */
  private settleSurplus(connection: Connection, socket: Socket): boolean {
    if (!this.surplus.has(socket)) return true;
    const { clientAddress, listenerName } = connection;
    const isNode = connection.peerRole === 'node';
    if (isNode) {
      this.limits.add(clientAddress, listenerName);
    } else {
      const verdict = this.admit(clientAddress, listenerName);
      if (verdict !== 'admitted' && !this.admitCommand(connection, verdict)) {
        this.reportRefusal(verdict, clientAddress, listenerName);
        return false;
      }
    }
    this.surplus.delete(socket);
    if (isNode && this.limits.isExceeded) this.closeLeastImportant();
    return true;
  }

  /** Lets a few of our own commands exceed a limit that no key has set, so that an operator can see what is wrong. */
  private admitCommand(connection: Connection, limit: ConnectionLimitName): boolean {
    const hasRoom = (limit === 'memory' || limit === 'open files') && this.commands.size < COMMANDS_MAX;
    if (!hasRoom || connection.software?.name !== SOFTWARE_NAME) return false;
    this.commands.add(connection);
    this.limits.add(connection.clientAddress, connection.listenerName);
    return true;
  }

  /**
   * Closes the client connection that was idle for longest, preferring connections that never sent a request of their
   * own.
   */
  private closeLeastImportant(): void {
    let least: Connection | undefined;
    for (const [connection, socket] of this.connections) {
      if (connection.peerRole === 'node' || this.surplus.has(socket)) continue;
      if (least === undefined || isLessImportant(connection, least)) least = connection;
    }
    if (least === undefined) return;
    const { connectionId } = least;
    const message = 'a client connection is closed to make room for a node of the cluster';
    this.limitedLogger.warn('room for nodes', message, { connectionId });
    this.connections.delete(least);
    least.destroy();
  }

  private sweep(): void {
    const now = this.runtime.clock.monotonicMs();
    // A consumer that catches up frees a whole response at once, and new memory would cost a fault for each page.
    memoryPool.freeBytesMax = this.runtime.memory.responses.limitBytes / 4;
    memoryPool.trimSometimes(now);
    this.budget.followMemory();
    this.idle.clear();
    for (const connection of this.connections.keys()) connection.checkDeadlines(now);
    this.sweepTimer = this.runtime.timers.after(SWEEP_MS, () => this.sweep());
  }
}

function isLessImportant(one: Connection, other: Connection): boolean {
  const isUnknown = one.peerRole === 'unknown';
  if (isUnknown !== (other.peerRole === 'unknown')) return isUnknown;
  return one.activeMs < other.activeMs;
}

function unlimitedRates({ clock }: Runtime, logger: LimitedLogger): ConnectionRates {
  return new ConnectionRates(clock, logger, { samples: 1, sampleMs: 1_000 }, NO_RATE_LIMITS);
}
