import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors } from '../../../common/protocol/errors.ts';
import type { SaslHandshakeRequest } from '../../../common/protocol/messages/17-sasl-handshake.ts';
import type { SaslAuthenticateRequest } from '../../../common/protocol/messages/36-sasl-authenticate.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { TICKET_TAG } from '../../../common/security/kerberos/gssapi.ts';
import { SaslError, type SaslServer, toldSaslError } from '../../../common/security/sasl/sasl-mechanism.ts';
import type { Identity } from '../../access/modules/module-types.ts';
import { apiKeyOf, encodeResponse, UnanswerableRequestError } from './request-codec.ts';
import { type Outcome, type Peer, RoutedContext, type RoutedRequest } from './request-router.ts';
import type { SaslListener } from './sasl-listener.ts';

/** The time within which a connection must authenticate. */
const AUTHENTICATION_MS = 30_000;
/** The shortest time between two logins of one connection. */
const REAUTHENTICATION_INTERVAL_MS = 1_000;

/** SaslHandshake 0 for GSSAPI: key, version, correlation id, no client id, and the mechanism. */
const GSSAPI_HANDSHAKE = Buffer.from('\0\x11\0\0\0\0\0\0\xff\xff\0\x06GSSAPI', 'latin1');

/** A login that has begun and is not complete. */
interface Exchange {
  readonly mechanism: string;
  readonly server: SaslServer;
  /** True after SaslHandshake version 0: the messages of the mechanism are frames without a header. */
  readonly isRaw: boolean;
  readonly handshake: RoutedRequest;
}

/** A client's principal, and its groups if a module has given it any. */
type Client = Identity & { readonly principal: string };

/** The result of a message for the mechanism. */
type Evaluation = { readonly authBytes: Buffer; readonly sessionLifetimeMs: number } | SaslError;

/** Decodes a frame as the request that it is. Default: the frame that is being taken. */
type Decode = (frame?: Buffer) => RoutedRequest;

/**
 * The authentication of one connection by SASL.
 *
 * ```text
 *  state          frame                                  answer                              next state
 *  ─────────────  ─────────────────────────────────────  ──────────────────────────────────  ─────────────
 *  handshake      ApiVersions                            as always                           handshake
 *                 SaslHandshake, mechanism enabled       the enabled mechanisms              exchange
 *                 SaslHandshake, any other mechanism     UNSUPPORTED_SASL_MECHANISM          failed
 *                 a Kerberos ticket, GSSAPI enabled      as after SaslHandshake 0            exchange
 *  exchange       SaslAuthenticate, not the last one     the mechanism's answer              exchange
 *                 SaslAuthenticate, the last one         the same, lifetime of the session   authenticated
 *                 SaslAuthenticate, refused              SASL_AUTHENTICATION_FAILED          failed
 *                 SaslAuthenticate, during an outage     none                                failed
 *                 ApiVersions, SaslHandshake             ILLEGAL_SASL_STATE                  failed
 *  authenticated  SaslHandshake, if sessions end         the enabled mechanisms              exchange
 *                 any other after the session's end      none                                connection closes
 *                 any other                              as always                           authenticated
 *  failed         any                                    none                                failed
 *  any but the    any other                              none                                connection closes
 *  last two
 * ```
 *
 * An exchange that began with SaslHandshake 0 has raw frames in the place of SaslAuthenticate, and no answer to a
 * refused one. A session is renewed with the same mechanism and principal. The answer to a failure
 * leaves after `connection.failed.authentication.delay.ms` or more (see `FailedLogins`), and the connection closes
 * with it.
 */
export class SaslAuthenticator {
  private readonly listener: SaslListener;
  private readonly peer: Peer;
  private state: 'handshake' | 'exchange' | 'authenticated' | 'failed' = 'handshake';
  private exchange: Exchange | undefined;
  /** The current session; `undefined` before the first login. */
  private session: (Client & { readonly mechanism: string; readonly isOfToken: boolean }) | undefined;
  private revocation: (() => boolean) | undefined;
  /** When the session ends, monotonic, ms. */
  private expiresAtMs = Number.POSITIVE_INFINITY;
  /** When the present login began, monotonic, ms. */
  private begunMs: number;
  private renewedMs = Number.NEGATIVE_INFINITY;
  /** While a login is being decided: settles when it is. No frame may be taken until then. */
  deciding: Promise<void> | undefined;

  constructor(listener: SaslListener, peer: Peer, nowMs: number) {
    this.listener = listener;
    this.peer = peer;
    this.begunMs = nowMs;
  }

  /** `User:name`; `undefined` before the first login. */
  get principal(): string | undefined {
    return this.session?.principal;
  }

  get groups(): readonly string[] | undefined {
    return this.session?.groups;
  }

  /** Whether the last login was one with a delegation token. */
  get isTokenAuthenticated(): boolean {
    return this.session?.isOfToken === true;
  }

  get hasFailed(): boolean {
    return this.state === 'failed';
  }

  /** Whether the user or the delegation token of the session has been removed. */
  get isRevoked(): boolean {
    return this.revocation?.() === true;
  }

  /** Whether the peer has taken too long to authenticate. */
  isLate(nowMs: number): boolean {
    return this.state !== 'authenticated' && nowMs - this.begunMs > AUTHENTICATION_MS;
  }

  /** Restarts the authentication deadline, because nothing was read from the connection before. */
  restartClock(nowMs: number): void {
    this.begunMs = nowMs;
  }

  /**
   * Takes the next frame of the connection. Returns a request that is answered already, or one for its handler. Throws
   * {@link UnanswerableRequestError} if the connection has to close.
   */
  take(frame: Buffer, nowMs: number, decode: Decode): RoutedRequest {
    if (this.state === 'authenticated') {
      if (this.expiresAtMs === Number.POSITIVE_INFINITY) return decode();
      return this.takeInSession(frame, nowMs, decode);
    }
    if (frame.length > this.listener.config.maxReceiveBytes) {
      throw new UnanswerableRequestError(`a request of ${frame.length} bytes is too large for a login`);
    }
    if (this.state === 'exchange') return this.takeMessage(frame, nowMs, decode);
    // Java 0.9, and older releases of sarama and franz-go, send their ticket without a handshake.
    if (
      frame[0] === TICKET_TAG &&
      this.state === 'handshake' &&
      this.listener.config.kerberos !== undefined
    ) {
      this.shakeHands(decode(GSSAPI_HANDSHAKE));
      return this.takeMessage(frame, nowMs, decode);
    }
    const apiKey = apiKeyOf(frame);
    if (apiKey === ApiKeys.SASL_HANDSHAKE) return this.shakeHands(decode());
    if (apiKey === ApiKeys.API_VERSIONS && this.state === 'handshake') {
      const request = decode();
      // The client is not known yet, so no quota can count the time.
      request.context.isMeasured = false;
      return request;
    }
    throw new UnanswerableRequestError(
      `API key ${apiKey} came where a login by SASL was due: is security.protocol of the client right?`,
    );
  }

  private takeInSession(frame: Buffer, nowMs: number, decode: Decode): RoutedRequest {
    const isHandshake = apiKeyOf(frame) === ApiKeys.SASL_HANDSHAKE;
    if (isHandshake && nowMs - this.renewedMs >= REAUTHENTICATION_INTERVAL_MS) {
      this.begunMs = nowMs;
      this.renewedMs = nowMs;
      return this.shakeHands(decode());
    }
    if (nowMs > this.expiresAtMs) {
      throw new UnanswerableRequestError('the session has ended, and the client did not log in again');
    }
    return decode();
  }

  private shakeHands(request: RoutedRequest): RoutedRequest {
    const { mechanism } = request.body as SaslHandshakeRequest;
    const { mechanisms } = this.listener.config;
    if (!mechanisms.includes(mechanism)) {
      const answer = { errorCode: Errors.UNSUPPORTED_SASL_MECHANISM, mechanisms };
      // The client chooses the mechanism name, so it may be any text.
      this.record('unknown', 'the client asks for a mechanism that is not enabled');
      return this.fail(request, answer);
    }
    const isRaw = request.context.apiVersion === 0;
    this.exchange = { mechanism, server: this.listener.createServer(mechanism), isRaw, handshake: request };
    this.state = 'exchange';
    return answered(request, { errorCode: Errors.NONE, mechanisms });
  }

  private takeMessage(frame: Buffer, nowMs: number, decode: Decode): RoutedRequest {
    const exchange = this.exchange!;
    let request: RoutedRequest;
    let message = frame;
    if (exchange.isRaw) {
      const context = new RoutedContext(ApiKeys.SASL_AUTHENTICATE, 0, 0, null, this.peer, nowMs, frame);
      request = { ...exchange.handshake, context };
    } else {
      const apiKey = apiKeyOf(frame);
      if (apiKey === ApiKeys.API_VERSIONS || apiKey === ApiKeys.SASL_HANDSHAKE) {
        const misplaced = decode();
        this.record(exchange.mechanism, `${misplaced.handler.name} came in the middle of the login`);
        return this.fail(misplaced, { errorCode: Errors.ILLEGAL_SASL_STATE });
      }
      if (apiKey !== ApiKeys.SASL_AUTHENTICATE) {
        const reason = exchange.server.refusal === undefined ? '' : ', which has been refused';
        throw new UnanswerableRequestError(
          `API key ${apiKey} came in the middle of a login by SASL${reason}`,
        );
      }
      request = decode();
      message = (request.body as SaslAuthenticateRequest).authBytes;
    }
    const result = this.evaluate(exchange, message);
    if (!(result instanceof Promise)) return this.answer(exchange, request, result);
    const answer = result.then(each => this.answer(exchange, request, each));
    this.deciding = answer.then(() => {
      this.deciding = undefined;
    });
    return { ...request, outcome: answer.then(({ outcome }) => outcome!) };
  }

  private answer(exchange: Exchange, request: RoutedRequest, result: Evaluation): RoutedRequest {
    const { isRaw, mechanism } = exchange;
    if (!(result instanceof SaslError)) {
      if (!isRaw) return answered(request, { errorCode: Errors.NONE, ...result });
      // The last raw message of GSSAPI has no answer, not even an empty one.
      if (mechanism === 'GSSAPI' && this.state === 'authenticated') return { ...request, outcome: 'none' };
      const length = Buffer.alloc(4);
      length.writeInt32BE(result.authBytes.length);
      return { ...request, outcome: [length, result.authBytes] };
    }
    const what = this.session === undefined ? 'authentication' : 're-authentication';
    const answer = {
      errorCode: Errors.SASL_AUTHENTICATION_FAILED,
      errorMessage:
        result.clientMessage ??
        `Authentication failed during ${what} due to invalid credentials with SASL mechanism ${mechanism}`,
    };
    // A refusal was recorded when the client was told of it.
    if (result !== exchange.server.refusal) this.record(mechanism, result.message);
    return this.fail(request, isRaw || result.closesSilently ? undefined : answer);
  }

  /** Gives the mechanism its next message; the session begins with the last one. */
  private evaluate(exchange: Exchange, message: Buffer): Evaluation | Promise<Evaluation> {
    try {
      const { session } = this;
      if (session !== undefined && session.mechanism !== exchange.mechanism) {
        throw toldSaslError(
          `SASL mechanism '${exchange.mechanism}' requested by client is not supported for re-authentication of mechanism '${session.mechanism}'`,
        );
      }
      const authBytes = exchange.server.evaluateResponse(message);
      if (!(authBytes instanceof Promise)) return this.conclude(exchange, authBytes);
      return authBytes.then(bytes => this.conclude(exchange, bytes)).catch(saslErrorOf);
    } catch (error) {
      if (error instanceof SaslError) return error;
      throw error;
    }
  }

  private conclude(exchange: Exchange, authBytes: Buffer): Evaluation | Promise<Evaluation> {
    const { mechanism, server } = exchange;
    const { userName, refusal } = server;
    if (refusal !== undefined) this.record(mechanism, refusal.message);
    if (userName === undefined) return { authBytes, sessionLifetimeMs: 0 };
    const identity = this.listener.identify(userName, mechanism, server);
    if (identity === undefined) return this.begin(exchange, { principal: `User:${userName}` }, authBytes);
    return identity.then(client => this.begin(exchange, client, authBytes)).catch(saslErrorOf);
  }

  /** Begins or renews the session. */
  private begin({ mechanism, server }: Exchange, client: Client, authBytes: Buffer): Evaluation {
    if (this.session !== undefined && this.session.principal !== client.principal) {
      throw toldSaslError('Cannot change principals during re-authentication');
    }
    const sessionLifetimeMs = this.sessionLifetimeMs(mechanism, server);
    const nowMs = this.listener.runtime.clock.monotonicMs();
    this.expiresAtMs = sessionLifetimeMs > 0 ? nowMs + sessionLifetimeMs : Number.POSITIVE_INFINITY;
    this.session = { ...client, mechanism, isOfToken: server.isTokenAuthenticated === true };
    this.revocation = this.listener.revocationOf(mechanism, server);
    this.exchange = undefined;
    this.state = 'authenticated';
    this.listener.recordSuccess(this.peer.clientAddress);
    return { authBytes, sessionLifetimeMs };
  }

  /** Until the client must have logged in again, ms; 0 for never. */
  private sessionLifetimeMs(mechanism: string, { credentialExpiresAtMs }: SaslServer): number {
    const maxReauthMs = this.listener.config.maxReauthMs.get(mechanism) ?? 0;
    if (credentialExpiresAtMs === undefined) return maxReauthMs;
    // At least 1 ms, because 0 would mean that the session does not end.
    const leftMs = Math.max(1, credentialExpiresAtMs - this.listener.runtime.clock.wallMs());
    return maxReauthMs > 0 ? Math.min(maxReauthMs, leftMs) : leftMs;
  }

  private record(mechanism: string, reason: string): void {
    const server = this.exchange?.server;
    const user = server?.userName ?? server?.claimedUser;
    this.listener.recordFailure(this.peer.clientAddress, mechanism, reason, user);
  }

  private fail(request: RoutedRequest, answer: object | undefined): RoutedRequest {
    this.state = 'failed';
    const outcome: Outcome = answer === undefined ? 'close' : answered(request, answer).outcome;
    const { timers } = this.listener.runtime;
    const delayMs = this.listener.failureDelayMs(this.peer.clientAddress);
    return { ...request, outcome: sleep(timers, delayMs).then(() => outcome) };
  }
}

function saslErrorOf(error: unknown): SaslError {
  if (error instanceof SaslError) return error;
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new SaslError(`the login failed unexpectedly: ${detail}`);
}

function answered(request: RoutedRequest, answer: object): RoutedRequest & { readonly outcome: Outcome } {
  const { handler, context } = request;
  return {
    ...request,
    outcome: encodeResponse(handler, context.apiVersion, context.correlationId, answer),
  };
}
