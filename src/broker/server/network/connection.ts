import type { LimitedLogger } from '../../../common/base/logger.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { FrameDecoder, FrameError } from '../../../common/protocol/frame-decoder.ts';
import type { FileRange, Runtime, Socket, Timer } from '../../../common/runtime/runtime.ts';
import type { CallShare } from '../../../common/runtime/turn-budget.ts';
import type { Identity } from '../../access/modules/module-types.ts';
import { RefusedBatches } from '../../replication/partition/refused-batches.ts';
import type { RequestAccount, RequestBudget } from './request-budget.ts';
import type { Outcome, Peer, RequestRouter, RoutedContext, RoutedRequest } from './request-router.ts';
import { UnanswerableRequestError } from './request-codec.ts';
import { SaslAuthenticator } from './sasl-authenticator.ts';
import type { SaslListener } from './sasl-listener.ts';
import { ResponseSender } from './response-sender.ts';

/** The settings and services that all connections of one endpoint share. */
export interface ConnectionOwner {
  readonly router: RequestRouter;
  readonly logger: LimitedLogger;
  readonly options: ConnectionOptions;
  /** Defined if clients must log in by SASL. */
  readonly sasl?: SaslListener | undefined;
  /** Defined if `queued.max.request.bytes` is set. */
  readonly budget?: RequestBudget | undefined;
  /** False while the broker starts: connections are accepted and wait until {@link Connection.serve} is called. */
  readonly isServing: boolean;
  onClosed(connection: Connection): void;
  /** Called when a login by SASL, or a certificate that a module maps, has succeeded or failed. */
  onAuthenticated?(isSuccessful: boolean): void;
  /**
   * Called once, with the first request that shows whether the peer is a cluster node or a client. Returns why the
   * connection has to close, or `undefined`.
   */
  onIdentified?(connection: Connection): string | undefined;
}

/** Whether the peer is a client or a node; `unknown` until it sends a request that only one of them sends. */
export type PeerRole = 'unknown' | 'client' | 'node';

/** The APIs that both clients and nodes of the cluster call first. */
const COMMON_APIS: ReadonlySet<number> = new Set([
  ApiKeys.API_VERSIONS,
  ApiKeys.SASL_HANDSHAKE,
  ApiKeys.SASL_AUTHENTICATE,
  ApiKeys.OFFSET_FOR_LEADER_EPOCH,
]);

export interface ConnectionOptions {
  /** `socket.request.max.bytes`, or less before authentication. */
  readonly maxFrameBytes: number;
  /** `connections.max.idle.ms`; negative for no limit. */
  readonly maxIdleMs: number;
}

/** The properties of a peer that are known when it connects. */
export type ConnectionPeer = Pick<
  Peer,
  | 'principal'
  | 'listenerName'
  | 'listenerKind'
  | 'clientAddress'
  | 'clientPort'
  | 'localAddress'
  | 'connectionId'
>;

/** The most unanswered requests of one connection. Most clients send up to 5 at a time, librdkafka more. */
const IN_FLIGHT_MAX = 128;
/** The most bytes of frames that unanswered requests refer to. One request may always start. */
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024;
/** The most bytes of answers that the peer has not read. Above it no request starts and nothing is read. */
const UNSENT_BYTES_MAX = 1024 * 1024;
/** The longest time for which one connection starts requests before other connections get their turn. */
const RUN_MS_MAX = 10;
/** The time within which a frame must be complete, plus 1 ms for each received byte of it (1 kB/s). */
const PARTIAL_FRAME_MS = 30_000;
/** The time that a peer has to read the last answer before the connection is closed. */
const CLOSING_MS = 5_000;
/** The time for which a client may read nothing of its response while the memory of responses is scarce. */
const STALL_MS = 5_000;
/** The APIs whose handlers fit their responses into the budget. */
const FETCH_APIS: ReadonlySet<number> = new Set([ApiKeys.FETCH, ApiKeys.SHARE_FETCH]);

/** A request that has started and is not answered yet. */
interface Exchange {
  outcome: Outcome | undefined;
  readonly context: RoutedContext;
  readonly frameBytes: number;
  /** The bytes that the request holds of the `RequestBudget`. */
  countedBytes: number;
}

/** A request that is decoded and has not started. */
interface Decoded {
  readonly request: RoutedRequest;
  readonly frameBytes: number;
  /** Whether the router has been asked to prepare the request. */
  isPrepared: boolean;
}

/**
 * The life of one connection.
 *
 * ```text
 *  open ──frame──► request started ──► answered ──► written ──► open
 *   │ bad frame, API, version, body        │ no answer possible
 *   └──────────────► closing ◄─────────────┘        (earlier requests are still answered)
 *                       │ answers written, peer gone, or too late
 *                       ▼
 *                     closed
 * ```
 *
 * Requests take effect in the order of their frames: each starts when all earlier ones have their answers, unless its
 * handler declares an `Overlap`. Answers leave in the same order, and all that are ready at one moment leave in one
 * write. A connection starts nothing new while it has too many requests or bytes in flight, or while its peer does not
 * read what was answered; it then stops reading, so that what it holds stays bounded. A `RequestBudget`
 * bounds the requests of all clients together, and the `ResponseBudget` their responses.
 *
 * A client that has used more than its quota allows is answered at once, and told for how long it is throttled. The
 * connection is then muted for that time: it reads nothing and starts nothing, which costs other connections nothing.
 */
export class Connection implements Peer {
  principal: string;
  groups: readonly string[] | undefined;
  isTokenAuthenticated = false;
  readonly listenerName: string;
  readonly listenerKind: Peer['listenerKind'];
  readonly clientAddress: string;
  readonly clientPort: number | undefined;
  readonly localAddress: Peer['localAddress'];
  readonly connectionId: string;
  /** Monotonic clock, ms. */
  readonly openedMs: number;
  software: Peer['software'];

  private readonly runtime: Runtime;
  private readonly share: CallShare;
  private readonly socket: Socket;
  private readonly sender: ResponseSender;
  private readonly owner: ConnectionOwner;
  private readonly decoder: FrameDecoder;
  private readonly authenticator: SaslAuthenticator | undefined;

  private state: 'open' | 'closing' | 'closed' = 'open';
  private role: PeerRole = 'unknown';
  /** Undefined without a budget, and for nodes: the requests of clients wait for theirs. */
  private account: RequestAccount | undefined;
  private hasLoggedIn = false;
  private readonly exchanges: Exchange[] = [];
  private inFlightBytes = 0;
  /** The number of exchanges without an outcome. */
  private running = 0;
  /** The request that started last, while any request is running. */
  private lastStarted: RoutedRequest | undefined;
  /** The lane of {@link lastStarted}, whose frame may have been released. */
  private lastLane: number | bigint | undefined;
  /** Whether a request has ended with the close of the connection. No later request may take effect. */
  private isEnding = false;
  /** The size of the answers that are complete but wait for an earlier answer. */
  private readyBytes = 0;
  /** The next request, if it is being prepared or waits for earlier requests. */
  private parked: Decoded | undefined;
  private isPreparing = false;
  private serving: boolean;
  private reading = true;
  private pumping = false;
  private pumpScheduled = false;
  private flushScheduled = false;
  private endSent = false;
  /** The end of the time in which no request starts, monotonic, ms; {@link muteTimer} ends it. */
  private mutedUntilMs = 0;
  private muteTimer: Timer | undefined;

  /** Monotonic, ms. */
  private lastActiveMs: number;
  /** The time of the last received bytes. All complete frames were complete then. */
  private arrivedMs: number;
  private frameBegunMs: number;
  private lastUnsentBytes = 0;
  /** The last time at which the peer read something or had nothing to read. */
  private lastReadMs = 0;
  /** Called when the connection closes; `undefined` until the first callback is added. */
  private disconnectCallbacks: Set<() => void> | undefined;
  /** `undefined` until the first Produce request. */
  private refused: RefusedBatches | undefined;

  constructor(runtime: Runtime, socket: Socket, peer: ConnectionPeer, owner: ConnectionOwner) {
    this.runtime = runtime;
    this.share = runtime.turns.requests[peer.listenerKind];
    this.socket = socket;
    this.sender = new ResponseSender(socket, runtime.memory.responses);
    this.principal = peer.principal;
    this.listenerName = peer.listenerName;
    this.listenerKind = peer.listenerKind;
    this.clientAddress = peer.clientAddress;
    this.clientPort = peer.clientPort;
    this.localAddress = peer.localAddress;
    this.connectionId = peer.connectionId;
    this.owner = owner;
    const { sasl, options } = owner;
    const now = runtime.clock.monotonicMs();
    this.decoder = new FrameDecoder(sasl?.config.maxReceiveBytes ?? options.maxFrameBytes);
    this.account = owner.budget?.open(this.decoder, () => this.adjustReading());
    this.authenticator = sasl && new SaslAuthenticator(sasl, this, now);
    this.openedMs = now;
    this.lastActiveMs = now;
    this.arrivedMs = now;
    this.frameBegunMs = now;
    socket.setHandlers({
      onData: chunk => this.onData(chunk),
      onDrain: () => this.onDrain(),
      onClose: () => this.onClose(),
    });
    this.serving = owner.isServing;
    this.adjustReading();
  }

  get peerRole(): PeerRole {
    return this.role;
  }

  get refusedBatches(): RefusedBatches {
    return (this.refused ??= new RefusedBatches());
  }

  get sendsFiles(): boolean {
    return this.socket.writeWithFiles !== undefined;
  }

  /** The last time at which the peer sent or read something, monotonic, ms. */
  get activeMs(): number {
    return this.lastActiveMs;
  }

  /** Whether a request has arrived that cannot start yet. */
  get hasWaitingRequest(): boolean {
    return this.parked !== undefined || this.pumpScheduled || this.account?.isWaiting === true;
  }

  /** The answers that are complete and wait for an earlier one. */
  get waitingAnswers(): number {
    return this.exchanges.filter(({ outcome }) => outcome !== undefined).length;
  }

  /** See `RequestContext.onDisconnect`. */
  onDisconnect(callback: () => void): () => void {
    const callbacks = (this.disconnectCallbacks ??= new Set());
    callbacks.add(callback);
    return () => callbacks.delete(callback);
  }

  /** Starts to serve requests. Does nothing if it has been called before. */
  serve(): void {
    this.serving = true;
    this.authenticator?.restartClock(this.runtime.clock.monotonicMs());
    this.pump();
  }

  /** Starts no request until the client's certificate is mapped. Closes the connection if `identity` rejects. */
  awaitIdentity(identity: Promise<Required<Identity>>): void {
    this.isPreparing = true;
    this.adjustReading();
    identity.then(
      ({ principal, groups }) => {
        this.principal = principal;
        this.groups = groups;
        this.isPreparing = false;
        this.owner.onAuthenticated?.(true);
        this.pump();
      },
      (error: Error) => {
        this.owner.onAuthenticated?.(false);
        this.drop('a client certificate is refused', { address: this.clientAddress, reason: error.message });
      },
    );
  }

  /** Reads no more requests, answers those in flight, then closes the connection. */
  shutdown(): void {
    this.refuse();
    this.flush();
  }

  /** Closes the connection at once. Requests in flight continue, and their answers are dropped. */
  destroy(): void {
    this.sender.close();
    this.socket.destroy();
  }

  /** Closes the connection if one of its deadlines has passed. Called every second or so. */
  checkDeadlines(nowMs: number): void {
    const { unsentBytes, heldBytes } = this.sender;
    if (unsentBytes < this.lastUnsentBytes) this.lastActiveMs = this.lastReadMs = nowMs;
    this.lastUnsentBytes = unsentBytes;
    const isStalled = heldBytes > 0 && nowMs - this.lastReadMs > STALL_MS;
    if (isStalled && this.runtime.memory.responses.isScarce) {
      this.drop(
        'a connection is closed because its client does not read, and other responses need the memory',
        {
          address: this.clientAddress,
          heldBytes,
        },
      );
      return;
    }
    if (this.account?.isStalling(this.reading)) {
      this.drop('a connection is closed because its request does not start, and others wait for its bytes', {
        key: 'queued.max.request.bytes',
        address: this.clientAddress,
      });
      return;
    }
    if (this.state === 'closing') {
      if (this.exchanges.length === 0 && nowMs - this.lastActiveMs > CLOSING_MS) this.destroy();
      return;
    }
    if (this.serving && this.authenticator?.isLate(nowMs)) {
      this.drop('a connection did not authenticate in time', { address: this.clientAddress });
      return;
    }
    const partialBytes = this.decoder.bufferedBytes;
    const isLate = nowMs - this.frameBegunMs > PARTIAL_FRAME_MS + partialBytes;
    if (this.reading && this.decoder.hasBegun && isLate) {
      this.drop('a frame was not completed in time', { receivedBytes: partialBytes });
      return;
    }
    const isHeldBack = this.muteTimer !== undefined || this.account?.isWaiting === true;
    const waiting = isHeldBack || (this.exchanges.length > 0 && unsentBytes === 0);
    const { maxIdleMs } = this.owner.options;
    if (!waiting && maxIdleMs >= 0 && nowMs - this.lastActiveMs > maxIdleMs) this.destroy();
  }

  private onData(chunk: Buffer): void {
    if (this.state !== 'open') return;
    const now = this.runtime.clock.monotonicMs();
    this.lastActiveMs = now;
    this.arrivedMs = now;
    if (!this.decoder.hasBegun) this.frameBegunMs = now;
    this.decoder.push(chunk);
    this.account?.onReceived(chunk.length);
    if (this.role === 'node' || !this.share.isOver) {
      this.pump();
    } else {
      this.schedulePump();
      this.adjustReading();
    }
  }

  private onDrain(): void {
    this.lastActiveMs = this.lastReadMs = this.runtime.clock.monotonicMs();
    this.sender.onDrain();
    if (this.state === 'closing') this.flush();
    else this.pump();
  }

  private onClose(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.parked = undefined;
    this.muteTimer?.cancel();
    this.runtime.memory.responses.stopWaiting(this.schedulePump);
    this.sender.close();
    const unanswered = this.exchanges.splice(0);
    this.owner.onClosed(this);
    for (const exchange of unanswered) this.abandon(exchange);
    this.account?.close();
    for (const callback of this.disconnectCallbacks ?? []) callback();
  }

  /** Tells a running request that its answer will not be sent. */
  private abandon(exchange: Exchange): void {
    if (exchange.outcome !== undefined) return;
    // A Produce holds its records to its end. Other requests may never end now.
    if (exchange.context.apiKey !== ApiKeys.PRODUCE) this.uncount(exchange);
    exchange.context.closed();
  }

  private uncount(exchange: Exchange): void {
    if (exchange.countedBytes === 0) return;
    this.account?.onEnded(exchange.countedBytes);
    exchange.countedBytes = 0;
  }

  /** Starts requests while there are complete frames and the limits allow it, and writes complete answers. */
  private pump(): void {
    if (this.pumping || this.state !== 'open') return;
    if (!this.hasRequest) {
      this.adjustReading();
      return;
    }
    this.pumping = true;
    const begunMs = this.runtime.clock.monotonicMs();
    try {
      // Written answers make room for more requests.
      while (this.startRequests(begunMs) && this.flush() > 0 && this.hasRequest);
    } catch (error) {
      this.drop('a connection failed unexpectedly', {
        error: error instanceof Error ? (error.stack ?? error.message) : String(error),
      });
    } finally {
      this.pumping = false;
    }
    this.flush();
    this.adjustReading();
    this.share.spend(this.runtime.clock.monotonicMs() - begunMs);
  }

  /** Whether a request has arrived completely and has not started. */
  private get hasRequest(): boolean {
    return this.parked !== undefined || this.decoder.hasNext;
  }

  /** Starts all requests that may start now. Returns false if other connections must have their turn first. */
  private startRequests(begunMs: number): boolean {
    const { clock } = this.runtime;
    while (this.state === 'open' && this.hasRequest && this.hasRoom() && this.startNext(begunMs)) {
      if (clock.monotonicMs() - begunMs > RUN_MS_MAX) {
        this.schedulePump();
        return false;
      }
    }
    return true;
  }

  private hasRoom(): boolean {
    return (
      this.serving &&
      !this.isEnding &&
      this.muteTimer === undefined &&
      this.exchanges.length < IN_FLIGHT_MAX &&
      this.inFlightBytes < IN_FLIGHT_BYTES_MAX &&
      this.readyBytes + Math.max(this.sender.unsentBytes, this.sender.heldBytes) <= UNSENT_BYTES_MAX
    );
  }

  /** Starts the next request. Returns false if there is none, or if it must wait. */
  private startNext(nowMs: number): boolean {
    if (this.isPreparing) return false;
    const next = this.parked ?? this.decodeNext(nowMs);
    if (next === undefined) return false;
    const { request, frameBytes } = next;
    if ((this.running > 0 && !this.mayOverlap(request)) || this.waitsForMemory(request)) {
      this.parked = next;
      return false;
    }
    const preparing = next.isPrepared ? undefined : this.owner.router.prepare(request);
    next.isPrepared = true;
    if (preparing !== undefined) {
      this.parked = next;
      this.isPreparing = true;
      preparing.then(() => {
        this.isPreparing = false;
        this.pump();
      });
      return false;
    }
    this.parked = undefined;
    const countedBytes = this.account?.onStarted(request.context.apiKey, frameBytes) ?? 0;
    const exchange: Exchange = { outcome: undefined, context: request.context, frameBytes, countedBytes };
    this.exchanges.push(exchange);
    this.inFlightBytes += frameBytes;
    this.running++;
    if (request.outcome === undefined) {
      this.lastStarted = request;
      this.lastLane = request.handler?.overlap?.laneOf?.(request.body);
    }
    const outcome = this.owner.router.dispatch(request);
    if (outcome instanceof Promise) {
      outcome.then(value => {
        this.complete(exchange, value);
        this.scheduleFlush();
      });
    } else {
      this.complete(exchange, outcome);
    }
    return true;
  }

  /** Whether the budget has no room for a response that may be large. The request then waits for room. */
  private waitsForMemory({ context }: RoutedRequest): boolean {
    const { responses } = this.runtime.memory;
    if (!responses.isFull || this.role === 'node' || !responses.largeApis.has(context.apiKey)) return false;
    responses.wait(this.schedulePump);
    return true;
  }

  /** Whether `request` may start while earlier requests are running. */
  private mayOverlap({ handler, body, outcome }: RoutedRequest): boolean {
    // The answer of a login is decided when it is decoded, and a failed login must be answered before the close.
    if (outcome !== undefined) return true;
    const { overlap } = handler;
    const earlier = this.lastStarted;
    if (overlap === undefined || earlier?.handler !== handler) return false;
    if (overlap.allows?.(earlier.body) === false) return false;
    return (
      overlap.laneOf === undefined || (this.lastLane !== undefined && overlap.laneOf(body) === this.lastLane)
    );
  }

  private decodeNext(nowMs: number): Decoded | undefined {
    try {
      const memory = this.decoder.nextReference();
      if (memory === undefined) return undefined;
      const frame = memory.bytes;
      this.frameBegunMs = nowMs;
      const { authenticator } = this;
      const request =
        authenticator === undefined
          ? this.owner.router.decode(frame, this, nowMs)
          : this.authenticate(authenticator, frame, nowMs);
      request.context.arrivedMs = this.arrivedMs;
      request.context.frameMemory = memory;
      if (this.role === 'unknown' && !this.identify(request)) return undefined;
      return { request, frameBytes: frame.length, isPrepared: false };
    } catch (error) {
      if (!(error instanceof FrameError || error instanceof UnanswerableRequestError)) throw error;
      this.owner.logger.warn('bad request', 'a connection is closed for a bad request', {
        connectionId: this.connectionId,
        listener: this.listenerName,
        reason: error.message,
      });
      this.refuse();
      return undefined;
    }
  }

  private authenticate(authenticator: SaslAuthenticator, frame: Buffer, nowMs: number): RoutedRequest {
    const request = authenticator.take(frame, nowMs, (bytes = frame) =>
      this.owner.router.decode(bytes, this, nowMs),
    );
    const { deciding } = authenticator;
    if (deciding === undefined) {
      this.followLogin(authenticator);
      return request;
    }
    // Requests behind the login wait until it is decided.
    this.isPreparing = true;
    deciding.then(() => {
      this.isPreparing = false;
      this.followLogin(authenticator);
      this.pump();
    });
    return request;
  }

  private followLogin({ hasFailed, principal, groups, isTokenAuthenticated }: SaslAuthenticator): void {
    if (hasFailed && this.state === 'open') {
      this.owner.onAuthenticated?.(false);
      this.refuse();
    }
    this.isTokenAuthenticated = isTokenAuthenticated;
    this.groups = groups;
    if (principal !== undefined && !this.hasLoggedIn) {
      this.hasLoggedIn = true;
      this.principal = principal;
      this.owner.onAuthenticated?.(true);
      this.decoder.setLimit(this.owner.options.maxFrameBytes);
    }
  }

  /** Determines from a request whether the peer is a node. Returns false if the connection is closed for it. */
  private identify(request: RoutedRequest): boolean {
    if (request.outcome !== undefined || COMMON_APIS.has(request.handler.apiKey)) return true;
    this.role = this.owner.router.isOfNode(request) ? 'node' : 'client';
    if (this.role === 'node') this.leaveBudget();
    const reason = this.owner.onIdentified?.(this);
    if (reason === undefined) return true;
    this.owner.logger.warn(`refused ${reason}`, 'a connection is refused', {
      reason,
      address: this.clientAddress,
    });
    this.refuse();
    return false;
  }

  private leaveBudget(): void {
    const { account } = this;
    for (const exchange of this.exchanges) this.uncount(exchange);
    this.account = undefined;
    account?.close();
  }

  private complete(exchange: Exchange, outcome: Outcome): void {
    this.uncount(exchange);
    if (this.state === 'closed') return;
    exchange.outcome = outcome;
    if (--this.running === 0) this.lastStarted = undefined;
    if (outcome === 'close') this.isEnding = true;
    const { throttleMs, apiKey } = exchange.context;
    if (throttleMs > 0) this.mute(throttleMs);
    if (typeof outcome === 'string') return;
    let bytes = 0;
    for (const chunk of outcome) bytes += chunk.length;
    this.readyBytes += bytes;
    if (bytes > UNSENT_BYTES_MAX && !FETCH_APIS.has(apiKey))
      this.runtime.memory.responses.largeApis.add(apiKey);
  }

  private mute(forMs: number): void {
    this.mutedUntilMs = Math.max(this.mutedUntilMs, this.runtime.clock.monotonicMs() + forMs);
    if (this.muteTimer === undefined) this.unmuteLater(forMs);
  }

  private unmuteLater(delayMs: number): void {
    this.muteTimer = this.runtime.timers.after(delayMs, () => {
      const nowMs = this.runtime.clock.monotonicMs();
      if (nowMs < this.mutedUntilMs) {
        this.unmuteLater(this.mutedUntilMs - nowMs);
        return;
      }
      this.muteTimer = undefined;
      this.lastActiveMs = nowMs;
      this.pump();
    });
  }

  /** Writes all answers together that complete in one run of the microtask queue. */
  private scheduleFlush(): void {
    if (this.flushScheduled) return;
    this.flushScheduled = true;
    Promise.resolve().then(() => {
      this.flushScheduled = false;
      this.flush();
      this.pump();
    });
  }

  private readonly schedulePump = (): void => {
    if (this.pumpScheduled) return;
    this.pumpScheduled = true;
    // Nodes never wait for clients: a late heartbeat fences a broker.
    if (this.role === 'node') this.runtime.timers.soon(() => this.resumePump());
    else this.share.wait(() => this.resumePump());
  };

  private resumePump(): void {
    this.pumpScheduled = false;
    this.pump();
  }

  /** Writes the complete answers up to the first incomplete one. Returns the number of requests that ended. */
  private flush(): number {
    if (this.state === 'closed') return 0;
    const { exchanges } = this;
    let chunks: (Buffer | FileRange)[] | undefined;
    let sent: (() => void)[] | undefined;
    let ended = false;
    let count = 0;
    for (; count < exchanges.length && !ended; count++) {
      const exchange = exchanges[count]!;
      const { outcome, context } = exchange;
      if (outcome === undefined) break;
      context.answered();
      this.inFlightBytes -= exchange.frameBytes;
      if (outcome === 'close') ended = true;
      else if (outcome !== 'none') {
        chunks ??= [];
        for (const chunk of outcome) {
          chunks.push(chunk);
          this.readyBytes -= chunk.length;
        }
        if (context.sentCallback !== undefined) (sent ??= []).push(context.sentCallback);
      }
    }
    const done = count > 0 ? exchanges.splice(0, count) : undefined;
    if (ended) {
      for (const exchange of exchanges.splice(0)) this.abandon(exchange);
      this.refuse();
    }
    if (chunks !== undefined) this.write(chunks, sent);
    if (done !== undefined) this.measure(done, chunks !== undefined);
    if (this.state === 'closing' && exchanges.length === 0 && this.sender.isFlushed && !this.endSent) {
      this.endSent = true;
      this.socket.end();
    }
    return count;
  }

  private write(answers: (Buffer | FileRange)[], callbacks: readonly (() => void)[] | undefined): void {
    this.lastActiveMs = this.runtime.clock.monotonicMs();
    if (this.sender.heldBytes === 0) this.lastReadMs = this.lastActiveMs;
    const onWritten =
      callbacks &&
      ((): void => {
        for (const callback of callbacks) callback();
      });
    this.sender.send(answers, onWritten, this.role === 'node');
  }

  private measure(done: readonly Exchange[], isWritten: boolean): void {
    const { metrics } = this.owner.router;
    if (metrics === undefined) return;
    const sentMs = metrics.nowMs();
    for (const { context } of done) {
      metrics.record(context, this.role === 'node', isWritten ? this.lastActiveMs : sentMs, sentMs);
    }
  }

  private adjustReading(): void {
    if (this.state !== 'open') return;
    const wantsTo = this.parked === undefined && !this.isPreparing && !this.pumpScheduled && this.hasRoom();
    const read = this.account?.mayRead(wantsTo, this.role !== 'unknown') ?? wantsTo;
    if (read === this.reading) return;
    this.reading = read;
    if (read) {
      // The time in which nothing was read does not count against the peer.
      this.frameBegunMs = this.runtime.clock.monotonicMs();
      this.socket.resume();
    } else {
      this.socket.pause();
    }
  }

  /** Starts no more requests; {@link flush} closes the connection when those in flight are answered. */
  private refuse(): void {
    if (this.state !== 'open') return;
    this.state = 'closing';
    this.parked = undefined;
    this.decoder.discard();
    this.account?.close();
    // Bytes that still arrive are read and dropped. Unread bytes would turn the close into a reset, and the peer could
    // lose the last answer.
    if (!this.reading) this.socket.resume();
    this.reading = true;
    this.lastActiveMs = this.runtime.clock.monotonicMs();
  }

  drop(message: string, fields: Record<string, unknown>): void {
    this.owner.logger.warn(message, message, {
      connectionId: this.connectionId,
      listener: this.listenerName,
      ...fields,
    });
    this.destroy();
  }
}
