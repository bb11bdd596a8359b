import { ByteReader } from '../../base/bytes/byte-reader.ts';
import { ByteWriter } from '../../base/bytes/byte-writer.ts';
import type { MemoryReference } from '../../base/bytes/counted-memory.ts';
import type { Logger } from '../../base/logger.ts';
import { VERSION } from '../../base/version.ts';
import type { HostAndPort } from '../../config/listeners.ts';
import { ApiKeys } from '../../protocol/api-keys.ts';
import type { Api } from '../../protocol/api.ts';
import { codecOf } from '../../protocol/codec.ts';
import { errorName, Errors, KafkaError } from '../../protocol/errors.ts';
import { FrameDecoder } from '../../protocol/frame-decoder.ts';
import {
  API_VERSIONS,
  ApiVersionsRequest,
  type ApiVersionsResponse,
} from '../../protocol/messages/18-api-versions.ts';
import { isOldController, OLD_PEER_MESSAGE } from '../../protocol/old-peers.ts';
import { STAMPS_LEVEL, StampedRequestHeader } from '../../protocol/request-stamp.ts';
import { inVersions } from '../../protocol/schema.ts';
import type { ConnectProgress, Runtime, Socket, Timer, TlsSettings } from '../../runtime/runtime.ts';
import { tlsFailureOf } from '../../runtime/tls-failure.ts';
import { NoTicketError } from '../../security/sasl/sasl-mechanism.ts';
import { ConnectionError, type ConnectionFailure, failureOf } from './connection-error.ts';
import { sameFamily } from './name-addresses.ts';
import type { AskOnConnection, SaslLogin } from './sasl-login.ts';

export interface ClientConnectionOptions {
  readonly clientId: string;
  /** The longest time to connect, exchange versions and log in, after the look-up of the name. */
  readonly connectTimeoutMs: number;
  /** Whether the look-up also extends the timeouts of requests. That suits commands, which soon give up. */
  readonly waitsForLookUps?: boolean;
  /** This side's cluster. With it, an address that has a `brokerId` must lead to that broker (KIP-1242). */
  readonly clusterId?: string;
  /** A login may take this much longer, because a broker delays its answer to a wrong password. Default: 0. */
  readonly refusalDelayMs?: number;
  /** The size limit of a response. */
  readonly maxFrameBytes: number;
  /** Returns the TLS settings for a new connection. Left out if the peer has no TLS. */
  readonly tls?: (() => TlsSettings) | undefined;
  /** Left out if the peer requires no login. */
  readonly sasl?: SaslLogin | undefined;
  /** Where the connection counts what it sends and receives. */
  readonly traffic?: ClientTraffic | undefined;
}

/** The requests and answers of some connections, for metrics. */
export class ClientTraffic {
  requests = 0;
  responses = 0;
  bytesOut = 0;
  bytesIn = 0;
}

/** A request that has no response yet. Its body is built once the version is known. */
export interface PendingRequest extends Api {
  readonly minVersion: number;
  readonly maxVersion: number;
  body(version: number): unknown;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** If set, the request does not time out before the connection has made no progress for this long. */
  readonly stallMs?: number;
  /** See `SendOptions.onFrame`. */
  readonly onFrame?: ((frame: MemoryReference) => void) | undefined;
  /** The encoded `RequestStamp`. It is sent only to a peer that checks stamps. */
  readonly stamp?: Buffer | undefined;
  resolve(answer: unknown): void;
  reject(error: unknown): void;
}

/** A request that has been written to the socket. */
interface InFlight {
  readonly correlationId: number;
  readonly version: number;
  readonly bytes: number;
  readonly pending: PendingRequest;
}

/** The versions of an API that a node serves, both inclusive. */
export interface VersionRange {
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** How the client names itself (KIP-511). */
export const SOFTWARE_NAME = 'odradek';
/** How nodes and commands introduce themselves in ApiVersions, which allows no `+` in a version. */
export const SOFTWARE = {
  clientSoftwareName: SOFTWARE_NAME,
  clientSoftwareVersion: VERSION.replace('+', '-'),
};
/** The answer to ApiVersions begins with correlation id and error code, in every version. */
const API_VERSIONS_ERROR_AT = 4;
const NO_TAGGED_FIELDS = 0;
/** The connection logs in again after this fraction of the session's lifetime. */
const RENEWAL_SHARE = 0.85;
/** The memory that a connection allocates at a time for its requests, bytes. */
const WRITER_BYTES = 4096;
/** So many bytes count as progress. A peer cannot keep a request alive with a trickle. */
const PROGRESS_BYTES = 16 * 1024;

/**
 * One connection to a node.
 *
 * ```text
 *  connecting ──► exchanging versions, logging in ──► ready ◄──► logging in again
 *      │                  │                 │ closed by the peer, junk, or an answer that does not come in time
 *      └──────────────────┴────────►  closed: all pending requests are rejected
 * ```
 *
 * A name may stand for several nodes. If the node at one of its IP addresses accepts the connection but does not get as
 * far as telling its versions, the connection begins again at the next one. No request has been sent by then.
 *
 * Requests leave in the order in which they were given and their answers must come in the same order. An answer that
 * does not match the oldest request, is too large, or cannot be decoded, ends the connection: what follows it could
 * not be told apart.
 */
export class ClientConnection {
  readonly to: HostAndPort;
  /** The place of this connection among those of its `NetworkClient`, in the order in which they were opened. */
  readonly number: number;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: ClientConnectionOptions;
  private readonly onClosed: (connection: ClientConnection, error: ConnectionError) => void;
  private decoder: FrameDecoder;
  /** Requests follow each other in this writer's memory: an allocation for each would cost more than its encoding. */
  private readonly writer = new ByteWriter(WRITER_BYTES);

  private state: 'connecting' | 'negotiating' | 'ready' | 'renewing' | 'closed' = 'connecting';
  /** When the next login is due, monotonic, ms. */
  private renewAtMs = Number.POSITIVE_INFINITY;
  private socket: Socket | undefined;
  private versions: ReadonlyMap<number, VersionRange> = new Map();
  private checksStamps = false;
  private versionsAsked = ApiVersionsRequest.maxVersion;
  private nextCorrelationId = 0;
  /** Requests queued until the connection is ready. */
  private waiting: PendingRequest[] = [];
  private inFlight: InFlight[] = [];
  /** The index in `inFlight` of the oldest unanswered request. */
  private head = 0;
  private timer: Timer | undefined;
  private timerAtMs = Number.POSITIVE_INFINITY;
  private readyByMs = 0;
  /** The bytes of partial answers, and of whole answers with their requests, since the last progress or idle time. */
  private movedBytes = 0;
  private progressMs = Number.NEGATIVE_INFINITY;
  /** When the look-up that is under way began, monotonic, ms. */
  private lookUpSinceMs: number | undefined;
  /** The IP addresses that further attempts leave out. */
  private reached: readonly string[];
  /** The IP address that has accepted the current attempt, and whether the name has others that were not reached. */
  private peer: { readonly address: string; readonly hasOthers: boolean } | undefined;
  /** The failure at the first address that was given up. It is reported if no other address works. */
  private firstError: ConnectionError | undefined;

  /**
   * Connects at once, to an IP address outside `skipped` if there is one. `onClosed` is called before the first request
   * is rejected.
   */
  constructor(
    runtime: Runtime,
    logger: Logger,
    to: HostAndPort,
    { number, skipped }: { readonly number: number; readonly skipped: readonly string[] },
    options: ClientConnectionOptions,
    onClosed: (connection: ClientConnection, error: ConnectionError) => void,
  ) {
    this.runtime = runtime;
    this.logger = logger;
    this.to = to;
    this.number = number;
    this.options = options;
    this.onClosed = onClosed;
    this.decoder = new FrameDecoder(options.maxFrameBytes);
    this.reached = skipped;
    this.connect();
  }

  /** The IP addresses of the name that this connection has reached or skipped, for a successor that avoids them. */
  get addressesTried(): readonly string[] {
    return this.peer?.hasOthers ? this.reached : [];
  }

  /** Whether no request waits for an answer. */
  get isIdle(): boolean {
    return this.inFlight.length === 0 && this.waiting.length === 0;
  }

  /** The versions that the peer serves, by API key; `undefined` until the connection is ready. */
  get peerVersions(): ReadonlyMap<number, VersionRange> | undefined {
    return this.state === 'ready' || this.state === 'renewing' ? this.versions : undefined;
  }

  /** Whether requests may have been sent to a peer that does not check their stamps. */
  get ignoresStamps(): boolean {
    return this.peerVersions !== undefined && !this.checksStamps;
  }

  send(pending: PendingRequest): void {
    const isRenewalDue =
      this.renewAtMs !== Number.POSITIVE_INFINITY && this.runtime.clock.monotonicMs() >= this.renewAtMs;
    if (this.state === 'ready' && !isRenewalDue) {
      this.write(pending);
      return;
    }
    if (this.state === 'ready') {
      this.state = 'renewing';
      this.logIn(this.runtime.clock.monotonicMs() + this.options.connectTimeoutMs);
    }
    this.waiting.push(pending);
    this.armTimer(pending.deadlineMs);
  }

  /** Rejects all requests with a sentence that ends in `reason`, and closes the socket. */
  close(failure: ConnectionFailure, reason: string): void {
    this.closeWith(this.errorOf(failure, reason));
  }

  private failed(what: string, error: unknown): void {
    this.giveUp(failureOf(error), `${what}: ${tlsFailureOf(error) ?? messageOf(error)}`);
  }

  /** Goes on with the next address of the name if that may help, and else closes the connection. */
  private giveUp(failure: ConnectionFailure, reason: string): void {
    const error = this.errorOf(failure, reason);
    const hasVersions = this.versions.size > 0;
    if (hasVersions || this.isClosed() || !this.peer?.hasOthers) {
      this.closeWith(hasVersions ? error : (this.firstError ?? error));
      return;
    }
    this.firstError ??= error;
    const { socket } = this;
    this.socket = undefined;
    socket?.destroy();
    this.inFlight = [];
    this.head = 0;
    this.decoder = new FrameDecoder(this.options.maxFrameBytes);
    this.versionsAsked = ApiVersionsRequest.maxVersion;
    this.connect();
  }

  private connect(): void {
    const { runtime, options } = this;
    const { host, port, serverName } = this.to;
    const timeoutMs = options.connectTimeoutMs;
    this.state = 'connecting';
    this.peer = undefined;
    this.readyByMs = runtime.clock.monotonicMs() + timeoutMs;
    const progress: ConnectProgress = {
      onLookUp: () => {
        this.lookUpSinceMs = runtime.clock.monotonicMs();
      },
      onLookedUp: () => this.lookedUp(),
      onConnected: (address, addresses) => {
        this.reached = [...this.reached, address];
        const hasOthers = sameFamily(address, addresses).some(each => !this.reached.includes(each));
        this.peer = { address, hasOthers };
      },
    };
    const tls = options.tls?.();
    runtime.network.connect({ host, port, timeoutMs, tls, serverName, skipped: this.reached, progress }).then(
      socket => this.connected(socket),
      (error: unknown) => this.failed('cannot be reached', error),
    );
  }

  private lookedUp(): void {
    const tookMs = this.runtime.clock.monotonicMs() - this.lookUpSinceMs!;
    this.lookUpSinceMs = undefined;
    this.readyByMs += tookMs;
    if (!this.options.waitsForLookUps) return;
    this.waiting = this.waiting.map(each => ({ ...each, deadlineMs: each.deadlineMs + tookMs }));
    for (const { deadlineMs } of this.waiting) this.armTimer(deadlineMs);
  }

  private errorOf(failure: ConnectionFailure, reason: string): ConnectionError {
    return ConnectionError.of(failure, `${this.to.host}:${this.to.port}`, reason);
  }

  private closeWith(error: ConnectionError): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.timer?.cancel();
    this.socket?.destroy();
    this.onClosed(this, error);
    const { waiting, head } = this;
    const unanswered = this.inFlight.slice(head).map(({ pending }) => pending);
    this.waiting = [];
    this.inFlight = [];
    this.head = 0;
    for (const { reject } of unanswered) reject(error);
    for (const { reject } of waiting) reject(error);
  }

  private connected(socket: Socket): void {
    if (this.state === 'closed') {
      socket.destroy();
      return;
    }
    this.socket = socket;
    this.state = 'negotiating';
    socket.setHandlers({
      onData: chunk => this.onData(chunk),
      onDrain: () => {},
      onClose: error => {
        if (socket !== this.socket) return;
        if (error === undefined) this.giveUp('closed', 'closed the connection');
        else this.failed('broke off', error);
      },
    });
    this.askVersions();
  }

  private askVersions(): void {
    const version = this.versionsAsked;
    const { clusterId } = this.options;
    const nodeId = this.to.brokerId;
    this.writeRequest(
      {
        ...API_VERSIONS,
        minVersion: version,
        maxVersion: version,
        body: () =>
          clusterId === undefined || nodeId === undefined ? SOFTWARE : { ...SOFTWARE, clusterId, nodeId },
        deadlineMs: this.readyByMs,
        resolve: answer => this.gotVersions(answer as ApiVersionsResponse),
        reject: () => {},
      },
      version,
    );
  }

  private gotVersions({ errorCode, apiKeys, supportedFeatures }: ApiVersionsResponse): void {
    const ranges = new Map<number, VersionRange>();
    for (const { apiKey, minVersion, maxVersion } of apiKeys) ranges.set(apiKey, { minVersion, maxVersion });
    if (errorCode === Errors.UNSUPPORTED_VERSION && this.versionsAsked > 0) {
      const highest = ranges.get(ApiKeys.API_VERSIONS)?.maxVersion ?? 0;
      // Always step down: a peer that names the version it has just refused would cause an endless loop.
      this.versionsAsked = highest < this.versionsAsked ? Math.max(0, highest) : 0;
      this.askVersions();
      return;
    }
    if (errorCode === Errors.REBOOTSTRAP_REQUIRED) {
      const at =
        this.peer === undefined || this.peer.address === this.to.host ? 'there' : `at ${this.peer.address}`;
      this.giveUp('wrong-node', `does not lead to broker ${this.to.brokerId}: another node answers ${at}`);
      return;
    }
    if (errorCode !== Errors.NONE) {
      this.giveUp('other', `does not say which versions it speaks: ${errorName(errorCode)}`);
      return;
    }
    this.versions = ranges;
    this.checksStamps = supportedFeatures.some(
      ({ name, maxVersion }) => name === SOFTWARE_NAME && maxVersion >= STAMPS_LEVEL,
    );
    if (this.checksStamps && isOldController(ranges))
      this.logger.error(OLD_PEER_MESSAGE, { host: this.to.host, port: this.to.port });
    if (this.options.sasl === undefined) this.becomeReady();
    else this.logIn(this.readyByMs);
  }

  /** Logs in, for the first time or again. Other requests wait meanwhile: the peer would refuse them. */
  private logIn(deadlineMs: number): void {
    const { refusalDelayMs = 0 } = this.options;
    const ask: AskOnConnection = ({ request, response }, body) =>
      new Promise((resolve, reject) => {
        this.write({
          request,
          response,
          minVersion: request.apiKey === ApiKeys.SASL_HANDSHAKE ? 1 : 0,
          maxVersion: request.maxVersion,
          body: () => body,
          deadlineMs: deadlineMs + (request.apiKey === ApiKeys.SASL_HANDSHAKE ? 0 : refusalDelayMs),
          resolve: resolve as (answer: unknown) => void,
          reject,
        });
      });
    this.options.sasl!.logIn(this.to, ask).then(
      lifetimeMs => {
        const dueMs = this.runtime.clock.monotonicMs() + lifetimeMs * RENEWAL_SHARE;
        this.renewAtMs = lifetimeMs > 0 ? dueMs : Number.POSITIVE_INFINITY;
        if (!this.isClosed()) this.becomeReady();
      },
      (error: unknown) => {
        const hasNoTicket = error instanceof Error && error.cause instanceof NoTicketError;
        this.close(hasNoTicket ? 'no-ticket' : 'login-refused', `refuses the login: ${messageOf(error)}`);
      },
    );
  }

  private becomeReady(): void {
    this.state = 'ready';
    const { waiting } = this;
    this.waiting = [];
    for (const pending of waiting) this.write(pending);
  }

  /** Writes a request at the highest version that both sides know. */
  private write(pending: PendingRequest): void {
    const { request } = pending;
    const range = this.versions.get(request.apiKey!);
    const version = Math.min(pending.maxVersion, range?.maxVersion ?? -1);
    const lowest = Math.max(pending.minVersion, range?.minVersion ?? 0);
    if (version < lowest) {
      const { host, port } = this.to;
      pending.reject(
        new KafkaError(
          Errors.UNSUPPORTED_VERSION,
          range === undefined
            ? `${host}:${port} does not serve ${request.name}`
            : `${host}:${port} serves ${request.name} in versions ${range.minVersion} to ${range.maxVersion}, ` +
                `this node needs one of ${pending.minVersion} to ${pending.maxVersion}`,
        ),
      );
      return;
    }
    this.writeRequest(pending, version);
  }

  private writeRequest(pending: PendingRequest, version: number): void {
    const { request } = pending;
    const correlationId = this.nextCorrelationId;
    const { writer } = this;
    try {
      const body = pending.body(version);
      writer.int32(0);
      codecOf(StampedRequestHeader, inVersions(request.flexible, version) ? 2 : 1).encode(writer, {
        requestApiKey: request.apiKey!,
        requestApiVersion: version,
        correlationId,
        clientId: this.options.clientId,
        stamp: this.checksStamps ? (pending.stamp ?? null) : null,
      });
      codecOf(request, version).encode(writer, body as never);
    } catch (error) {
      writer.clear();
      pending.reject(error);
      return;
    }
    writer.patchInt32(0, writer.size - 4);
    this.nextCorrelationId = (correlationId + 1) & 0x7fff_ffff;
    this.inFlight.push({ correlationId, version, bytes: writer.size, pending });
    this.armTimer(pending.deadlineMs);
    const { traffic } = this.options;
    if (traffic !== undefined) {
      traffic.requests++;
      traffic.bytesOut += writer.size;
    }
    this.socket!.write(writer.takeChunks());
  }

  private onData(chunk: Buffer): void {
    if (this.state === 'closed') return;
    this.decoder.push(chunk);
    if (this.decoder.missingBytes > 0) this.noteMoved(chunk.length);
    try {
      while (!this.isClosed()) {
        const frame = this.decoder.nextReference();
        if (frame === undefined) return;
        this.onFrame(frame);
      }
    } catch (error) {
      const reason = messageOf(error);
      const { host, port } = this.to;
      this.logger.warn('a peer sent what is no answer; the connection is closed', { host, port, reason });
      this.giveUp('other', `sent what is no answer: ${reason}`);
    }
  }

  private noteMoved(bytes: number): void {
    this.movedBytes += bytes;
    if (this.movedBytes < PROGRESS_BYTES) return;
    this.movedBytes = 0;
    this.progressMs = this.runtime.clock.monotonicMs();
  }

  private isClosed(): boolean {
    return this.state === 'closed';
  }

  private onFrame(memory: MemoryReference): void {
    const frame = memory.bytes;
    const { traffic } = this.options;
    if (traffic !== undefined) {
      traffic.responses++;
      traffic.bytesIn += frame.length + 4;
    }
    const oldest = this.inFlight[this.head];
    if (oldest === undefined) throw new Error('an answer came to no request');
    const reader = new ByteReader(frame);
    const correlationId = reader.int32();
    if (correlationId !== oldest.correlationId) {
      throw new Error(`answer ${correlationId} came where ${oldest.correlationId} was due`);
    }
    const { pending } = oldest;
    const { response } = pending;
    let { version } = oldest;
    if (response.apiKey === ApiKeys.API_VERSIONS) {
      // A peer that does not know the version answers with version 0. The header is the same in all.
      const refused =
        frame.length >= API_VERSIONS_ERROR_AT + 2 &&
        frame.readInt16BE(API_VERSIONS_ERROR_AT) === Errors.UNSUPPORTED_VERSION;
      if (refused) version = 0;
    } else if (inVersions(response.flexible, version)) {
      skipTaggedFields(reader);
    }
    const answer = codecOf(response, version).decode(reader);
    this.noteMoved(oldest.bytes + frame.length);
    this.head++;
    if (this.head === this.inFlight.length) {
      this.inFlight = [];
      this.head = 0;
      this.movedBytes = 0;
    } else if (this.head > 64) {
      this.inFlight.splice(0, this.head);
      this.head = 0;
    }
    pending.onFrame?.(memory);
    pending.resolve(answer);
  }

  // One timer serves all deadlines. A response that arrives in time does not touch it.

  private armTimer(atMs: number): void {
    if (atMs >= this.timerAtMs) return;
    this.timer?.cancel();
    this.timerAtMs = atMs;
    const delayMs = Math.max(0, atMs - this.runtime.clock.monotonicMs());
    this.timer = this.runtime.timers.after(delayMs, () => {
      this.timerAtMs = Number.POSITIVE_INFINITY;
      this.checkDeadlines();
    });
  }

  private checkDeadlines(): void {
    const now = this.runtime.clock.monotonicMs();
    let nextMs = Number.POSITIVE_INFINITY;
    for (let index = this.head; index < this.inFlight.length; index++) {
      const { pending } = this.inFlight[index]!;
      const deadlineMs = Math.max(pending.deadlineMs, this.progressMs + (pending.stallMs ?? 0));
      if (deadlineMs <= now) {
        this.giveUp('silent', `did not answer ${pending.request.name} in time`);
        if (this.isClosed()) return;
        break;
      }
      nextMs = Math.min(nextMs, deadlineMs);
    }
    const isLookingUp = this.lookUpSinceMs !== undefined;
    if (isLookingUp && this.options.waitsForLookUps) return;
    // A queued request that expires fails alone. The connection stays open.
    const late = this.waiting.filter(({ deadlineMs }) => deadlineMs <= now);
    this.waiting = this.waiting.filter(({ deadlineMs }) => deadlineMs > now);
    for (const { deadlineMs } of this.waiting) nextMs = Math.min(nextMs, deadlineMs);
    if (nextMs < Number.POSITIVE_INFINITY) this.armTimer(nextMs);
    for (const { request, reject } of late)
      reject(
        isLookingUp
          ? this.errorOf(
              'unresolved',
              `cannot be reached: the look-up of its name has not ended in time for ${request.name}`,
            )
          : this.errorOf('silent', `was not connected in time for ${request.name}`),
      );
  }
}

/** This client uses no tagged field of a response header. */
function skipTaggedFields(reader: ByteReader): void {
  for (let count = reader.uvarint(); count > NO_TAGGED_FIELDS; count--) {
    reader.uvarint();
    reader.skip(reader.uvarint());
  }
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
