import type { MemoryReference } from '../../base/bytes/counted-memory.ts';
import { LimitedLogger, type Logger } from '../../base/logger.ts';
import { LinkCause, linkSubject } from '../../base/topic-causes.ts';
import { randomUuid, type Uuid } from '../../base/uuid.ts';
import type { HostAndPort } from '../../config/listeners.ts';
import type { Api } from '../../protocol/api.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { encodeStamp, type Leadership } from '../../protocol/request-stamp.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import { ExpiringMap } from '../../runtime/expiring-map.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import { ClientConnection, type ClientConnectionOptions, type VersionRange } from './client-connection.ts';
import { type ConnectionError, type ConnectionFailure, isOfCertificate } from './connection-error.ts';

export type { HostAndPort } from '../../config/listeners.ts';
export type { VersionRange } from './client-connection.ts';
export { ConnectionRefusedError } from './connection-error.ts';

export interface SendOptions {
  /**
   * The longest time from the call to the response, including the time to connect. It begins anew whenever the
   * connection has carried another 16 KiB, so a large transfer on a slow link is not given up.
   */
  readonly timeoutMs: number;
  /** The lowest version that can express the request. Default: the API's first version. */
  readonly minVersion?: number;
  /** The highest version that the caller supports. Default: the last stable version. */
  readonly maxVersion?: number;
  /** Gets the frame of the answer before the answer resolves. The caller releases it when it has read the answer. */
  readonly onFrame?: (frame: MemoryReference) => void;
  /**
   * Stamps a request of a node. The peer serves it only in these leader epochs, and never after a stamped request from
   * a later connection of this client.
   */
  readonly leaderships?: readonly Leadership[] | undefined;
}

/** The shortest time between two log lines about the lasting failures of one address. */
const LOG_PERIOD_MS = 60_000;

/** A peer that answers like another node for this long is connected anew. An election is shorter. */
export const DOUBT_MS = 5_000;
/** A doubt that is not repeated within this time is forgotten. */
const DOUBT_KEPT_MS = 60_000;
const DOUBTS_MAX = 1024;

const LINK_CAUSES: ReadonlyMap<ConnectionFailure, string> = new Map([
  ['wrong-node', LinkCause.wrongNode],
  ['certificate-for-other-name', LinkCause.otherCertificate],
  ['unresolved', LinkCause.unresolved],
]);

export type NetworkClientOptions = ClientConnectionOptions;

/**
 * Sends requests to nodes. It opens one connection to each address on first use, and asks for the peer's API versions
 * once per connection. Requests are pipelined and answered in order, so a long poll delays the requests behind it: use
 * a separate client for long polls.
 *
 * This class never retries. Only the caller knows whether a request is safe to repeat.
 */
export class NetworkClient {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: NetworkClientOptions;
  private readonly connections = new Map<string, ClientConnection>();
  private readonly limitedLogger: LimitedLogger;
  /** When the present doubt about a connection's peer began, monotonic, ms. */
  private readonly doubts = new WeakMap<ClientConnection, number>();
  /** The IP addresses that the next connection to a name avoids. */
  private readonly skipped: ExpiringMap<readonly string[]>;
  private connectionsOpened = 0;
  /** The id of this client in its stamps. */
  private sender: Uuid | undefined;
  private closed = false;

  constructor(runtime: Runtime, logger: Logger, options: NetworkClientOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.limitedLogger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.skipped = new ExpiringMap(runtime.clock, DOUBTS_MAX);
  }

  /**
   * Sends at the highest version that both sides know. `body` may be a function of that version; what it throws
   * rejects the promise. Rejects with `KafkaError`:
   *
   * - NETWORK_EXCEPTION: no connection, or it closed before the answer, which may or may not have taken effect.
   * - REQUEST_TIMED_OUT: no answer in time. The connection is closed, so later requests on it fail too.
   * - UNSUPPORTED_VERSION: the peer does not serve the API in any version that we support. Nothing was sent.
   *
   * The first two are a `ConnectionError` with the cause, unless this client was closed before.
   *
   * Bytes and records of the answer are views of its own frame, which they keep alive.
   */
  send<Req extends Message, Res extends Message>(
    to: HostAndPort,
    api: Api<Req, Res>,
    body: Input<Req> | ((version: number) => Input<Req>),
    { timeoutMs, minVersion, maxVersion, onFrame, leaderships }: SendOptions,
  ): Promise<Infer<Res>> {
    return new Promise<Infer<Res>>((resolve, reject) => {
      if (this.closed) {
        reject(new KafkaError(Errors.NETWORK_EXCEPTION, 'this client is closed'));
        return;
      }
      const { request, response } = api;
      const lastStable = request.latestVersionUnstable ? request.maxVersion - 1 : request.maxVersion;
      const connection = this.connection(to);
      connection.send({
        request,
        response,
        minVersion: Math.max(minVersion ?? 0, request.minVersion),
        maxVersion: Math.min(maxVersion ?? lastStable, request.maxVersion),
        body: typeof body === 'function' ? body : () => body,
        deadlineMs: this.runtime.clock.monotonicMs() + timeoutMs,
        stallMs: timeoutMs,
        onFrame,
        stamp: leaderships && this.stampOf(connection, leaderships),
        resolve: resolve as (answer: unknown) => void,
        reject,
      });
    });
  }

  /** The versions that a node serves, by API key; `undefined` until a connection to the node is ready. */
  versionsOf(to: HostAndPort): ReadonlyMap<number, VersionRange> | undefined {
    return this.connections.get(connectionKey(to))?.peerVersions;
  }

  /** Whether the node at an address is connected and does not check stamps, as Apache Kafka does not. */
  ignoresStamps(to: HostAndPort): boolean {
    return this.connections.get(connectionKey(to))?.ignoresStamps ?? false;
  }

  /** Closes the connection to an address, if there is one. Its requests are rejected with NETWORK_EXCEPTION. */
  disconnect(to: HostAndPort): void {
    this.connections.get(connectionKey(to))?.close('other', 'was disconnected by this node');
  }

  /**
   * Reports that the peer has answered as another node would: it does not have the role that it was asked in. If that
   * goes on, the connection is closed, and the next request looks up the name again and prefers another of its
   * addresses. A reused address may have led to the wrong node, and controllers and older brokers do not check whom a
   * connection is meant for. A connection with pending requests is left open, so a false doubt fails no request.
   */
  doubt(to: HostAndPort): void {
    const key = connectionKey(to);
    const connection = this.connections.get(key);
    if (connection?.peerVersions === undefined) return;
    const nowMs = this.runtime.clock.monotonicMs();
    const forMs = nowMs - (this.doubts.get(connection) ?? Number.NEGATIVE_INFINITY);
    if (forMs > DOUBT_KEPT_MS) this.doubts.set(connection, nowMs);
    if (forMs < DOUBT_MS || forMs > DOUBT_KEPT_MS || !connection.isIdle) return;
    this.skipped.set(key, connection.addressesTried, DOUBT_KEPT_MS);
    connection.close('other', 'keeps answering like another node, and is connected anew');
  }

  /** Closes all connections; later requests are rejected. */
  close(): void {
    this.closed = true;
    for (const connection of [...this.connections.values()]) {
      connection.close('other', 'was disconnected by this node, which closes its client');
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }

  private stampOf({ number }: ClientConnection, leaderships: readonly Leadership[]): Buffer {
    this.sender ??= randomUuid(size => this.runtime.random.bytes(size));
    return encodeStamp({ sender: this.sender, connection: number, leaderships });
  }

  private connection(to: HostAndPort): ClientConnection {
    const key = connectionKey(to);
    let connection = this.connections.get(key);
    if (connection === undefined) {
      const number = this.connectionsOpened++;
      connection = new ClientConnection(
        this.runtime,
        this.logger,
        to,
        { number, skipped: this.skipped.get(key) ?? [] },
        this.options,
        (gone, error) => {
          if (this.connections.get(key) === gone) this.connections.delete(key);
          this.report(to, error);
        },
      );
      this.skipped.delete(key);
      this.connections.set(key, connection);
    }
    return connection;
  }

  /** Callers retry a failed connection quietly. This logs the failures that may not pass by themselves. */
  private report(to: HostAndPort, { failure, message: reason }: ConnectionError): void {
    if (failure === 'tls' || isOfCertificate(failure))
      this.limitedLogger.warn(addressKey(to), 'a TLS connection to another node fails', { reason });
    const cause = LINK_CAUSES.get(failure);
    if (cause === undefined || to.brokerId === undefined) return;
    const subject = { type: 'broker', name: linkSubject(to.brokerId) } as const;
    this.limitedLogger.cause(`${failure} ${connectionKey(to)}`, subject, cause, { reason });
  }
}

/** Two brokers may be registered with one address, if one has taken it over from the other. */
function connectionKey(to: HostAndPort): string {
  return to.brokerId === undefined ? addressKey(to) : `${to.brokerId}@${to.host}:${to.port}`;
}

/** The key of an address in maps: `host:port`. */
export function addressKey({ host, port }: HostAndPort): string {
  return `${host}:${port}`;
}
