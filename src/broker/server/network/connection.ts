import { SOFTWARE_NAME } from '../../../common/client/connection/client-connection.ts';
import { isOldVersion, OLD_PEER_MESSAGE } from '../../../common/protocol/old-peers.ts';
import type { LimitedLogger } from '../../../common/base/logger.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { FrameError } from '../../../common/protocol/frame-decoder.ts';
import type { Runtime, Socket } from '../../../common/runtime/runtime.ts';
import type { CallShare } from '../../../common/runtime/turn-budget.ts';
import type { Identity } from '../../access/modules/module-types.ts';
import { RefusedBatches } from '../../replication/partition/refused-batches.ts';
import { RequestAccount } from './request-account.ts';
import type { RequestBudget } from './request-budget.ts';
import type { Outcome, Peer, RoutedRequest } from './request-router.ts';
import { UnanswerableRequestError } from './request-codec.ts';
import { AnswerWriter } from './answer-writer.ts';
import { ConnectionDeadlines } from './connection-deadlines.ts';
import { ConnectionMute } from './connection-mute.ts';
import { type Exchange, InFlightRequests } from './in-flight-requests.ts';
import { type Decoded, type ReaderEndpoint, RequestReader } from './request-reader.ts';
import { ResponseSender } from './response-sender.ts';

/** The settings and services that all connections of one endpoint share. */
export interface ConnectionOwner extends ReaderEndpoint {
  readonly logger: LimitedLogger;
  readonly options: ConnectionOptions;
  readonly budget: RequestBudget;
  /** False while the broker starts: connections are accepted and wait until {@link Connection.serve} is called. */
  readonly isServing: boolean;
  onClosed(connection: Connection): void;
  /**
   * Called once, with the first request that shows whether the peer is a cluster node or a client. Returns false if
   * the connection has to close.
   */
  onIdentified?(connection: Connection): boolean;
  /** Called once, with the first large request or response over TLS. Returns false if the connection has to close. */
  onLargeTlsMessage?(connection: Connection): boolean;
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

/** The longest time for which one connection starts requests before other connections get their turn. */
const RUN_MS_MAX = 10;
/** See {@link ConnectionOwner.onLargeTlsMessage}. */
const LARGE_MESSAGE_BYTES = 32 * 1024;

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
 * A request passes the {@link RequestReader}, the {@link InFlightRequests}, the {@link ConnectionMute} and the
 * {@link AnswerWriter}. This class decides when the next request starts, when the socket is read, and when it closes.
 *
 * A connection starts nothing new while it has too many requests or bytes in flight, or while its peer does not read
 * the answers; it then stops reading, so that its memory stays bounded. A `RequestBudget` bounds the requests of all
 * clients together, and the `ResponseBudget` their responses.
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
  trafficRows: Peer['trafficRows'];

  private readonly runtime: Runtime;
  private readonly share: CallShare;
  private readonly socket: Socket;
  private readonly sender: ResponseSender;
  private readonly owner: ConnectionOwner;
  private readonly reader: RequestReader;
  private readonly inFlight: InFlightRequests;
  private readonly mute: ConnectionMute;
  private readonly writer: AnswerWriter;
  private readonly deadlines: ConnectionDeadlines;

  private state: 'open' | 'closing' | 'closed' = 'open';
  private role: PeerRole = 'unknown';
  /** Undefined for nodes: the requests of clients wait for theirs. */
  private account: RequestAccount | undefined;
  /** The next request, if it is being prepared or waits for earlier requests. */
  private parked: Decoded | undefined;
  private isPreparing = false;
  private serving: boolean;
  private reading = true;
  private pumping = false;
  private pumpScheduled = false;
  private flushScheduled = false;
  private endSent = false;
  private hasSmallTlsBuffers: boolean;
  /** Called when the connection closes; `undefined` until the first callback is added. */
  private disconnectCallbacks: Set<() => void> | undefined;
  /** `undefined` until the first Produce request. */
  private refused: RefusedBatches | undefined;

  constructor(runtime: Runtime, socket: Socket, peer: ConnectionPeer, owner: ConnectionOwner) {
    this.runtime = runtime;
    this.share = runtime.turns.requests[peer.listenerKind];
    this.socket = socket;
    this.hasSmallTlsBuffers = socket.handshake !== undefined;
    this.sender = new ResponseSender(socket, runtime.memory.responses);
    this.principal = peer.principal;
    this.listenerName = peer.listenerName;
    this.listenerKind = peer.listenerKind;
    this.clientAddress = peer.clientAddress;
    this.clientPort = peer.clientPort;
    this.localAddress = peer.localAddress;
    this.connectionId = peer.connectionId;
    this.owner = owner;
    this.openedMs = runtime.clock.monotonicMs();
    this.deadlines = new ConnectionDeadlines(this.openedMs);
    this.reader = new RequestReader(this, owner, this.deadlines, {
      onLoginFailed: () => this.onLoginFailed(),
      onDecided: () => this.pump(),
    });
    this.account = new RequestAccount(owner.budget, this.reader.frames, {
      onAdmitted: () => this.adjustReading(),
      wake: this.schedulePump,
    });
    this.inFlight = new InFlightRequests(this.account, runtime.memory.responses);
    this.mute = new ConnectionMute(runtime, nowMs => {
      this.deadlines.onActive(nowMs);
      this.pump();
    });
    this.writer = new AnswerWriter(runtime.clock, this.sender, this.deadlines);
    socket.setHandlers({
      onData: chunk => this.onData(chunk),
      nextReadBytes: () => this.account?.nextReadBytes ?? Number.POSITIVE_INFINITY,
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
    return this.deadlines.activeMs;
  }

  /** Whether the peer is no node, and has had no request or response under way since `sinceMs`. */
  isIdleSince(sinceMs: number): boolean {
    const isBusy = !this.inFlight.isEmpty || this.hasWaitingRequest || this.sender.unsentBytes > 0;
    return this.role !== 'node' && !isBusy && !this.mute.isMuted && this.activeMs <= sinceMs;
  }

  /** Whether a request has arrived that cannot start yet. */
  get hasWaitingRequest(): boolean {
    return this.parked !== undefined || this.pumpScheduled || this.account?.isWaiting === true;
  }

  /** The answers that are complete and wait for an earlier one. */
  get waitingAnswers(): number {
    return this.inFlight.waitingAnswers;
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
    this.reader.restartLoginClock(this.runtime.clock.monotonicMs());
    this.pump();
  }

  /** Starts no request until the client's certificate is mapped. Closes the connection if `identity` rejects. */
  awaitIdentity(identity: Promise<Required<Identity>>): void {
    this.reader.awaitIdentity(identity);
    this.adjustReading();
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
    const { deadlines } = this;
    deadlines.observeUnsent(unsentBytes, nowMs);
    if (heldBytes > 0 && deadlines.isReadLate(nowMs) && this.runtime.memory.responses.isScarce) {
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
        address: this.clientAddress,
      });
      return;
    }
    if (this.state === 'closing') {
      if (this.inFlight.isEmpty && deadlines.isCloseLate(nowMs)) this.destroy();
      return;
    }
    if (this.serving && this.reader.isLoginLate(nowMs)) {
      this.drop('a connection did not authenticate in time', { address: this.clientAddress });
      return;
    }
    if (this.reader.isLoginRevoked) {
      const { principal, clientAddress: address } = this;
      this.drop('a connection is closed because its user was deleted or its token has ended', {
        principal,
        address,
      });
      return;
    }
    const { hasBegun, bufferedBytes: partialBytes } = this.reader.frames;
    if (this.reading && hasBegun && deadlines.isFrameLate(partialBytes, nowMs)) {
      this.drop('a frame was not completed in time', { receivedBytes: partialBytes });
      return;
    }
    const isHeldBack = this.mute.isMuted || this.account?.isWaiting === true;
    const waiting = isHeldBack || (!this.inFlight.isEmpty && unsentBytes === 0);
    if (!waiting && deadlines.isIdle(this.owner.options.maxIdleMs, nowMs)) this.destroy();
  }

  private onData(chunk: Buffer): void {
    if (this.state !== 'open') return;
    this.reader.push(chunk, this.runtime.clock.monotonicMs());
    this.account?.onReceived(chunk.length);
    if (!this.mayBuffer(this.reader.frames.partialFrameBytes)) {
      this.refuse();
      this.destroy();
    } else if (this.role === 'node' || !this.share.isOver) {
      this.pump();
    } else {
      this.schedulePump();
      this.adjustReading();
    }
  }

  private mayBuffer(messageBytes: number): boolean {
    if (!this.hasSmallTlsBuffers || messageBytes < LARGE_MESSAGE_BYTES) return true;
    // This may be the first request of a follower, which is never refused.
    if (this.role === 'unknown' && this.reader.frames.partialApiKey !== ApiKeys.PRODUCE) return true;
    this.hasSmallTlsBuffers = false;
    return this.owner.onLargeTlsMessage?.(this) !== false;
  }

  private onDrain(): void {
    this.deadlines.onPeerRead(this.runtime.clock.monotonicMs());
    this.sender.onDrain();
    if (this.state === 'closing') this.flush();
    else this.pump();
  }

  private onClose(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    this.parked = undefined;
    this.mute.cancel();
    this.runtime.memory.responses.stopWaiting(this.schedulePump);
    this.sender.close();
    const unanswered = this.inFlight.takeAll();
    this.owner.onClosed(this);
    for (const exchange of unanswered) this.inFlight.abandon(exchange);
    this.account?.close();
    for (const callback of this.disconnectCallbacks ?? []) callback();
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
    return this.parked !== undefined || this.reader.frames.hasNext;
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
    const { sender } = this;
    return (
      this.serving &&
      !this.mute.isMuted &&
      this.inFlight.hasRoom(Math.max(sender.unsentBytes, sender.heldBytes))
    );
  }

  /** Starts the next request. Returns false if there is none, or if it must wait. */
  private startNext(nowMs: number): boolean {
    if (this.isPreparing || this.reader.isDeciding) return false;
    const next = this.parked ?? this.decodeNext(nowMs);
    if (next === undefined) return false;
    const { request, frameBytes } = next;
    if (!this.inFlight.mayStart(request) || this.waitsForMemory(request)) {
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
    const exchange = this.inFlight.add(request, frameBytes);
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

  /**
   * Whether the budget has no room for a response that may be large, or for one more to a client that does not read.
   * The request then waits for room.
   */
  private waitsForMemory({ context }: RoutedRequest): boolean {
    const { responses } = this.runtime.memory;
    const mayHoldMuch = this.sender.heldBytes > 0 || responses.largeApis.has(context.apiKey);
    if (!mayHoldMuch || this.role === 'node' || !responses.isFull) return false;
    responses.wait(this.schedulePump);
    return true;
  }

  private decodeNext(nowMs: number): Decoded | undefined {
    if (this.account?.mayDecode() === false) return undefined;
    try {
      const next = this.reader.next(nowMs);
      if (next !== undefined)
        this.account?.onDecoded(next.request.context.apiKey, next.request.context.entries);
      if (next !== undefined && this.role === 'unknown' && !this.identify(next.request)) return undefined;
      return next;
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

  private onLoginFailed(): void {
    if (this.state !== 'open') return;
    this.owner.onAuthenticated?.(false);
    this.refuse();
  }

  /** Determines from a request whether the peer is a node. Returns false if the connection is closed for it. */
  private identify(request: RoutedRequest): boolean {
    if (request.outcome !== undefined || COMMON_APIS.has(request.handler.apiKey)) return true;
    this.role = this.owner.router.isOfNode(request) ? 'node' : 'client';
    if (this.role === 'node') this.leaveBudget();
    if (this.role === 'node') this.reportOldVersion(request);
    if (this.owner.onIdentified?.(this) !== false) return true;
    this.refuse();
    return false;
  }

  private reportOldVersion({ context: { clientId } }: RoutedRequest): void {
    const { software, clientAddress: address } = this;
    if (software?.name !== SOFTWARE_NAME || !isOldVersion(software.version)) return;
    this.owner.logger.error(`old ${address}`, OLD_PEER_MESSAGE, {
      address,
      clientId,
      version: software.version,
    });
  }

  private leaveBudget(): void {
    const { account } = this;
    this.inFlight.leaveBudget();
    this.account = undefined;
    account?.close();
  }

  private complete(exchange: Exchange, outcome: Outcome): void {
    this.inFlight.uncount(exchange);
    if (this.state === 'closed') return;
    this.inFlight.complete(exchange, outcome);
    const { throttleMs } = exchange.context;
    if (throttleMs > 0) this.mute.extend(throttleMs);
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
    const { inFlight } = this;
    const done = inFlight.takeAnswered();
    if (done !== undefined) {
      if (done[done.length - 1]!.outcome === 'close') {
        for (const exchange of inFlight.takeAll()) inFlight.abandon(exchange);
        this.refuse();
      }
      this.writer.write(done, this.role === 'node', this.owner.router.metrics);
      if (!this.mayBuffer(this.sender.lastBytes)) this.refuse();
    }
    if (this.state === 'closing' && inFlight.isEmpty && this.sender.isFlushed && !this.endSent) {
      this.endSent = true;
      this.socket.end();
    }
    return done?.length ?? 0;
  }

  private adjustReading(): void {
    if (this.state !== 'open') return;
    const wantsTo =
      this.parked === undefined &&
      !this.isPreparing &&
      !this.reader.isDeciding &&
      !this.pumpScheduled &&
      this.account?.waitsToDecode !== true &&
      this.hasRoom();
    const read = this.account?.mayRead(wantsTo, this.inFlight.isEmpty && !this.hasRequest) ?? wantsTo;
    if (read === this.reading) return;
    this.reading = read;
    if (read) {
      // The time in which nothing was read does not count against the peer.
      this.deadlines.onFrameBegun(this.runtime.clock.monotonicMs());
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
    this.reader.frames.discard();
    this.account?.close();
    // Bytes that still arrive are read and dropped. Unread bytes would turn the close into a reset, and the peer could
    // lose the last answer.
    if (!this.reading) this.socket.resume();
    this.reading = true;
    this.deadlines.onActive(this.runtime.clock.monotonicMs());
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
