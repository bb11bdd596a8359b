import { FrameDecoder } from '../../../common/protocol/frame-decoder.ts';
import type { Identity } from '../../access/modules/module-types.ts';
import type { ConnectionDeadlines } from './connection-deadlines.ts';
import type { Peer, RequestRouter, RoutedRequest } from './request-router.ts';
import { SaslAuthenticator } from './sasl-authenticator.ts';
import type { SaslListener } from './sasl-listener.ts';

/** The settings and services of an endpoint that its readers use. */
export interface ReaderEndpoint {
  readonly router: RequestRouter;
  readonly options: { readonly maxFrameBytes: number };
  /** Defined if clients must log in by SASL. */
  readonly sasl?: SaslListener | undefined;
  /** Called when a login by SASL, or a certificate that a module maps, has succeeded or failed. */
  onAuthenticated?(isSuccessful: boolean): void;
}

/** A connection, with the identity that its login sets. */
interface LoginPeer extends Peer {
  principal: string;
  groups: readonly string[] | undefined;
  isTokenAuthenticated: boolean;
  /** Monotonic clock, ms. */
  readonly openedMs: number;
  drop(warning: string, fields: Record<string, unknown>): void;
}

interface LoginEvents {
  onLoginFailed(): void;
  /** Called when {@link RequestReader.isDeciding} has become false. */
  onDecided(): void;
}

/** A request that is decoded and has not started. */
export interface Decoded {
  readonly request: RoutedRequest;
  readonly frameBytes: number;
  /** Whether the router has been asked to prepare the request. */
  isPrepared: boolean;
}

/** Turns the bytes of one connection into decoded requests, each with the identity of the peer's login. */
export class RequestReader {
  readonly frames: FrameDecoder;
  /** Whether a login or a certificate is being checked. No request may be read or started meanwhile. */
  isDeciding = false;
  private readonly peer: LoginPeer;
  private readonly endpoint: ReaderEndpoint;
  private readonly deadlines: ConnectionDeadlines;
  private readonly events: LoginEvents;
  private readonly authenticator: SaslAuthenticator | undefined;
  private hasLoggedIn = false;
  /** The time of the last received bytes. All complete frames were complete then. */
  private arrivedMs: number;

  constructor(
    peer: LoginPeer,
    endpoint: ReaderEndpoint,
    deadlines: ConnectionDeadlines,
    events: LoginEvents,
  ) {
    const { sasl, options } = endpoint;
    this.peer = peer;
    this.endpoint = endpoint;
    this.deadlines = deadlines;
    this.events = events;
    this.frames = new FrameDecoder(sasl?.config.maxReceiveBytes ?? options.maxFrameBytes);
    this.authenticator = sasl && new SaslAuthenticator(sasl, peer, peer.openedMs);
    this.arrivedMs = peer.openedMs;
  }

  push(chunk: Buffer, nowMs: number): void {
    this.deadlines.onActive(nowMs);
    this.arrivedMs = nowMs;
    if (!this.frames.hasBegun) this.deadlines.onFrameBegun(nowMs);
    this.frames.push(chunk);
  }

  /** Decodes the next complete frame, if there is one. Throws `FrameError` and `UnanswerableRequestError`. */
  next(nowMs: number): Decoded | undefined {
    const memory = this.frames.nextReference();
    if (memory === undefined) return undefined;
    const frame = memory.bytes;
    this.deadlines.onFrameBegun(nowMs);
    const { authenticator } = this;
    const request =
      authenticator === undefined
        ? this.endpoint.router.decode(frame, this.peer, nowMs)
        : this.authenticate(authenticator, frame, nowMs);
    request.context.arrivedMs = this.arrivedMs;
    request.context.frameMemory = memory;
    return { request, frameBytes: frame.length, isPrepared: false };
  }

  restartLoginClock(nowMs: number): void {
    this.authenticator?.restartClock(nowMs);
  }

  get isLoginRevoked(): boolean {
    return this.authenticator?.isRevoked === true;
  }

  isLoginLate(nowMs: number): boolean {
    return this.authenticator?.isLate(nowMs) === true;
  }

  /** Gives the peer the identity of its certificate. Closes the connection if `identity` rejects. */
  awaitIdentity(identity: Promise<Required<Identity>>): void {
    const { peer } = this;
    this.isDeciding = true;
    identity.then(
      ({ principal, groups }) => {
        peer.principal = principal;
        peer.groups = groups;
        this.isDeciding = false;
        this.endpoint.onAuthenticated?.(true);
        this.events.onDecided();
      },
      (error: Error) => {
        this.endpoint.onAuthenticated?.(false);
        peer.drop('a client certificate is refused', { address: peer.clientAddress, reason: error.message });
      },
    );
  }

  private authenticate(authenticator: SaslAuthenticator, frame: Buffer, nowMs: number): RoutedRequest {
    const request = authenticator.take(frame, nowMs, (bytes = frame) =>
      this.endpoint.router.decode(bytes, this.peer, nowMs),
    );
    const { deciding } = authenticator;
    if (deciding === undefined) {
      this.followLogin(authenticator);
      return request;
    }
    // Requests behind the login wait until it is decided.
    this.isDeciding = true;
    deciding.then(() => {
      this.isDeciding = false;
      this.followLogin(authenticator);
      this.events.onDecided();
    });
    return request;
  }

  private followLogin({ hasFailed, principal, groups, isTokenAuthenticated }: SaslAuthenticator): void {
    if (hasFailed) this.events.onLoginFailed();
    this.peer.isTokenAuthenticated = isTokenAuthenticated;
    this.peer.groups = groups;
    if (principal !== undefined && !this.hasLoggedIn) {
      this.hasLoggedIn = true;
      this.peer.principal = principal;
      this.endpoint.onAuthenticated?.(true);
      this.frames.setLimit(this.endpoint.options.maxFrameBytes);
    }
  }
}
