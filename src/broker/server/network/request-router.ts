import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import type { LimitedLogger } from '../../../common/base/logger.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import type { FileRange } from '../../../common/runtime/runtime.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { AuthorizingNode, Handler } from './served-api.ts';
import type { ClientSoftware, ListenerKind, RequestContext, SharedConnection } from './request-context.ts';
import type { HandlerTable } from './handler-table.ts';
import type { RequestRecorder, RequestTimes } from './request-recorder.ts';
import type { RequestTimeQuota } from '../quotas/request-time-quota.ts';
import { shareThrottleMs } from '../quotas/share-fetch-quota.ts';
import {
  apiKeyOf,
  apiVersionOf,
  correlationIdOf,
  decodeRequest,
  encodeRequest,
  encodeResponse,
  encodeResponseWithFiles,
  isServedVersion,
  UnanswerableRequestError,
} from './request-codec.ts';
import { JoinedAnswer, partsOf } from './request-parts.ts';

/** The properties of a connection that handlers and authorization need. */
export interface Peer extends SharedConnection {
  readonly principal: string;
  readonly groups?: readonly string[] | undefined;
  readonly isTokenAuthenticated?: boolean | undefined;
  readonly listenerName: string;
  readonly listenerKind: ListenerKind;
  readonly clientAddress: string;
  readonly localAddress: HostAndPort;
  readonly connectionId: string;
  /** See `RequestContext.onDisconnect`. Left out if the peer has no connection of its own. */
  onDisconnect?(callback: () => void): () => void;
  readonly clientPort?: number | undefined;
  /** See `RequestContext.sendsFiles`. */
  readonly sendsFiles?: boolean | undefined;
  software?: ClientSoftware | undefined;
}

/** A decoded request that has not started. */
export interface RoutedRequest {
  readonly handler: Handler<unknown>;
  readonly context: RoutedContext;
  readonly body: unknown;
  /** The encoded `RequestStamp`, if the request has one. */
  readonly stamp: Buffer | null;
  /** Defined if the request is answered with this error, and its handler is not called. */
  readonly refusal?: KafkaError | undefined;
  /** Defined if the request is answered without its handler. */
  readonly outcome: Outcome | Promise<Outcome> | undefined;
}

/** The result of a request: the chunks of a framed response, no response, or the end of the connection. */
export type Outcome = readonly (Buffer | FileRange)[] | 'none' | 'close';

/**
 * An error code: the request fails with it and has no effect. `lose-answer`: the request is executed, and its connection
 * closes in place of the answer.
 */
export type RequestFault = number | 'lose-answer';

/** Called before each request is handled. `createCluster` injects its faults with it. */
export type RequestInterceptor = (
  context: RequestContext,
  api: string,
  body: unknown,
) => RequestFault | undefined;

/** The decision on a stamped request. `onEnded` is called when the request has its outcome. */
export type Admission =
  | { readonly type: 'admitted'; readonly onEnded: () => void }
  | { readonly type: 'refused'; readonly error: KafkaError }
  | { readonly type: 'dropped' };

/** Decides on the stamped requests of other nodes, just before they start. */
export interface StampCheck {
  admit(context: RequestContext, stamp: Buffer): Admission;
}

export interface RouterOptions {
  /** If left out, stamps are ignored. */
  readonly fence?: StampCheck;
  /** `socket.request.max.entries`; no limit if left out. */
  readonly entriesMax?: number;
  /** The share in which the parts of a long request are served. If left out, every request is served whole. */
  readonly turns?: LoopShare;
  readonly intercept?: RequestInterceptor | undefined;
  /** Undefined if no quota counts the time of requests. */
  readonly requestQuota?: RequestTimeQuota;
  /** Undefined if requests are not measured. */
  readonly metrics?: RequestRecorder | undefined;
}

/**
 * Connects the frames of one kind of listener to its handlers: decodes header and body, calls the handler, and encodes
 * the response.
 */
export class RequestRouter<Services extends AuthorizingNode = AuthorizingNode> {
  private readonly handlers: HandlerTable<Services>;
  private readonly services: Services;
  private readonly logger: LimitedLogger;
  private readonly fence: StampCheck | undefined;
  private readonly entriesMax: number | undefined;
  private readonly turns: LoopShare | undefined;
  private readonly intercept: RequestInterceptor | undefined;
  private readonly requestQuota: RequestTimeQuota | undefined;
  /** Undefined if requests are not measured. */
  readonly metrics: RequestRecorder | undefined;

  constructor(
    handlers: HandlerTable<Services>,
    services: Services,
    logger: LimitedLogger,
    { fence, entriesMax, turns, intercept, requestQuota, metrics }: RouterOptions = {},
  ) {
    this.handlers = handlers;
    this.services = services;
    this.logger = logger;
    this.fence = fence;
    this.entriesMax = entriesMax;
    this.turns = turns;
    this.intercept = intercept;
    this.requestQuota = requestQuota;
    this.metrics = metrics;
  }

  /**
   * Decodes the request in `frame`. Throws {@link UnanswerableRequestError} for an API or version that the listener
   * does not serve and for bytes that do not match their definition.
   */
  decode(frame: Buffer, peer: Peer, receivedMs: number): RoutedRequest {
    // The clock is read only if a quota needs the time.
    const quota = this.requestQuota?.isEnabled ? this.requestQuota : undefined;
    const begunMs = quota?.nowMs() ?? 0;
    const apiKey = apiKeyOf(frame);
    const handler = this.handlers.find(apiKey);
    if (handler === undefined) throw new UnanswerableRequestError(`API key ${apiKey} is not served`);
    const version = apiVersionOf(frame);
    if (!isServedVersion(handler, version)) {
      if (apiKey === ApiKeys.API_VERSIONS) return this.refuseApiVersions(handler, frame, peer, receivedMs);
      throw new UnanswerableRequestError(`version ${version} of ${handler.name} is not served`);
    }
    const decoded = decodeRequest(handler, frame, this.entriesMax);
    const { apiVersion, correlationId, clientId, stamp } = decoded;
    const context = new RoutedContext(apiKey, apiVersion, correlationId, clientId, peer, receivedMs, frame);
    context.metrics = this.metrics;
    context.entries = decoded.entries;
    // The requests of nodes grow with the cluster, which would stop working if they were refused.
    const isRefused = decoded.isCut && !handler.isExempt(context, decoded.body, this.services);
    const { body } = decoded.isCut && !isRefused ? decodeRequest(handler, frame) : decoded;
    const refusal = isRefused ? this.tooManyEntries(handler, context) : undefined;
    if (quota !== undefined && !handler.isExempt(context, body, this.services)) {
      context.isMeasured = true;
      context.busyMs = quota.nowMs() - begunMs;
    }
    return { handler, context, body, stamp, refusal, outcome: undefined };
  }

  private tooManyEntries({ name: api }: Handler<unknown>, context: RequestContext): KafkaError {
    const reason =
      `the lists of the request have more than ${this.entriesMax} entries (socket.request.max.entries). ` +
      'Nothing was done: send it in smaller requests';
    const { principal, clientAddress, clientId } = context;
    const fields = { api, principal, clientAddress, clientId, reason };
    this.logger.warn(`too many entries ${api}`, 'a request with too many entries is refused', fields);
    return invalidRequest(reason);
  }

  /** Starts the work that must end before the request is dispatched, if any: see `HandlerDefinition.prepare`. */
  prepare(request: RoutedRequest): Promise<void> | undefined {
    const { handler, context, body, refusal, outcome } = request;
    if (outcome !== undefined || refusal !== undefined) return undefined;
    try {
      return handler.prepare?.(body, this.services, context);
    } catch (error) {
      // `handle` throws the same error, which is then answered.
      if (error instanceof KafkaError) return undefined;
      throw error;
    }
  }

  /** Whether the request shows that the peer is a node of the cluster. */
  isOfNode({ handler, context, body }: RoutedRequest): boolean {
    return handler.isExempt(context, body, this.services);
  }

  /**
   * Starts a request; its synchronous half has run when this returns. Neither throws nor rejects: whatever goes wrong
   * becomes an error response, or the end of the connection where the API has none.
   */
  dispatch(request: RoutedRequest): Outcome | Promise<Outcome> {
    if (request.outcome !== undefined) return request.outcome;
    if (request.refusal !== undefined) return this.failed(request, request.refusal);
    if (request.stamp === null || this.fence === undefined) return this.serve(request);
    const admission = this.fence.admit(request.context, request.stamp);
    if (admission.type === 'dropped') return 'close';
    if (admission.type === 'refused') return this.failed(request, admission.error);
    const outcome = this.serve(request);
    if (outcome instanceof Promise) void outcome.then(admission.onEnded);
    else admission.onEnded();
    return outcome;
  }

  private serve(request: RoutedRequest): Outcome | Promise<Outcome> {
    const { handler, context, body } = request;
    const fault = this.intercept?.(context, handler.name, body);
    if (fault === undefined) return this.execute(request);
    if (fault !== 'lose-answer') return this.failed(request, new KafkaError(fault));
    return Promise.resolve(this.execute(request)).then(outcome => (outcome === 'none' ? 'none' : 'close'));
  }

  private execute(request: RoutedRequest): Outcome | Promise<Outcome> {
    const { handler, context, body } = request;
    const quota = context.isMeasured ? this.requestQuota : undefined;
    const begunMs = quota?.nowMs() ?? 0;
    const { metrics } = this;
    if (metrics !== undefined) context.startedMs = metrics.nowMs();
    const parts = this.turns && partsOf(handler.apiKey, body);
    let answer: unknown;
    try {
      answer = parts ? this.handleInParts(request, parts) : handler.handle(context, body, this.services);
    } catch (error) {
      if (quota !== undefined) context.busyMs += quota.nowMs() - begunMs;
      context.onHandled();
      return this.failed(request, error);
    }
    if (quota !== undefined) context.busyMs += quota.nowMs() - begunMs;
    context.onHandled();
    if (answer instanceof Promise) {
      return answer.then(
        value => {
          if (metrics !== undefined) context.answeredMs = metrics.nowMs();
          return this.encoded(request, value);
        },
        error => {
          if (metrics !== undefined) context.answeredMs = metrics.nowMs();
          return this.failed(request, error);
        },
      );
    }
    return this.encoded(request, answer);
  }

  /**
   * Serves the parts of a request one after the other, until its connection closes. If the handler throws for one part,
   * all later parts get that error too.
   */
  private async handleInParts(request: RoutedRequest, parts: readonly unknown[]): Promise<unknown> {
    const { handler, context } = request;
    const quota = context.isMeasured ? this.requestQuota : undefined;
    const measured = <T>(work: () => T): T => {
      const begunMs = quota?.nowMs() ?? 0;
      const result = work();
      if (quota !== undefined) context.busyMs += quota.nowMs() - begunMs;
      return result;
    };
    const joined = new JoinedAnswer(handler.response, context.apiVersion);
    let failure: KafkaError | undefined;
    let isClosed = false;
    // The handlers of these APIs do not use `onClose` themselves.
    context.onClose(() => {
      isClosed = true;
    });
    for (const part of parts) {
      await this.turns!.next();
      if (isClosed) return undefined;
      let answer: unknown;
      try {
        if (failure !== undefined) throw failure;
        if (handler.forwarded) context.frame = encodeRequest(handler, context, part);
        answer = await measured(() => handler.handle(context, part, this.services));
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        failure = error;
        answer = handler.failure(part, error.code, error.message, context);
        if (answer === undefined) throw error;
      }
      measured(() => joined.add(answer));
    }
    return joined.answer;
  }

  private encoded(request: RoutedRequest, answer: unknown): Outcome {
    if (answer === undefined) return 'none';
    const { context } = request;
    const quota = context.isMeasured ? this.requestQuota : undefined;
    const told = quota === undefined ? answer : charged(context, answer, quota);
    const { throttleTimeMs, errorCode } = told as {
      readonly throttleTimeMs?: number;
      readonly errorCode?: number;
    };
    if (errorCode !== undefined) this.metrics?.countError(context.apiKey, errorCode);
    if (this.metrics?.spans !== undefined) context.errorCode = firstError(told);
    if (throttleTimeMs !== undefined && throttleTimeMs > 0) context.throttle(throttleTimeMs);
    const begunMs = quota?.nowMs() ?? 0;
    const outcome = this.encode(request, told);
    quota?.record(context, quota.nowMs() - begunMs);
    return outcome;
  }

  private encode({ handler, context }: RoutedRequest, answer: unknown): Outcome {
    try {
      return encodeResponseWithFiles(handler, context.apiVersion, context.correlationId, answer);
    } catch (error) {
      this.logUnexpected('a response could not be encoded', handler, context, error);
      return 'close';
    }
  }

  private failed(request: RoutedRequest, error: unknown): Outcome {
    const { handler, context, body } = request;
    const known = error instanceof KafkaError;
    if (!known) this.logUnexpected('a request failed unexpectedly', handler, context, error);
    const code = known ? error.code : Errors.UNKNOWN_SERVER_ERROR;
    // The text of an unexpected error may contain internal details.
    const message = known ? error.message : null;
    let answer: unknown;
    try {
      answer = handler.failure(body, code, message, context);
    } catch (secondError) {
      this.logUnexpected('an error response could not be made', handler, context, secondError);
    }
    return answer === undefined ? 'close' : this.encoded(request, answer);
  }

  private logUnexpected(
    message: string,
    handler: Handler<unknown>,
    context: RequestContext,
    error: unknown,
  ): void {
    const { apiVersion, connectionId } = context;
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.logger.error(`${message} ${handler.name}`, message, {
      api: handler.name,
      apiVersion,
      connectionId,
      error: detail,
    });
  }

  /**
   * A client that asks for a version of ApiVersions newer than ours gets version 0 with UNSUPPORTED_VERSION and the
   * versions of ApiVersions that it may ask for (KIP-511).
   */
  private refuseApiVersions(
    handler: Handler<unknown>,
    frame: Buffer,
    peer: Peer,
    receivedMs: number,
  ): RoutedRequest {
    const correlationId = correlationIdOf(frame);
    const { apiKey, minVersion, maxVersion } = handler;
    const answer = {
      errorCode: Errors.UNSUPPORTED_VERSION,
      apiKeys: [{ apiKey, minVersion, maxVersion }],
    };
    const context = new RoutedContext(apiKey, 0, correlationId, null, peer, receivedMs, frame);
    return {
      handler,
      context,
      body: undefined,
      stamp: null,
      outcome: encodeResponse(handler, 0, correlationId, answer),
    };
  }
}

/** Returns the answer with the longer of two throttle times: its own, and that of the request-time quota. */
function charged(context: RoutedContext, answer: unknown, quota: RequestTimeQuota): unknown {
  const dueMs = quota.recordAndGetThrottleMs(context, context.busyMs);
  // Only ShareFetch and ShareAcknowledge tell a lock duration.
  const { throttleTimeMs = 0, acquisitionLockTimeoutMs: lockMs = 0 } = answer as {
    readonly throttleTimeMs?: number;
    readonly acquisitionLockTimeoutMs?: number;
  };
  const throttleMs = lockMs > 0 ? shareThrottleMs(dueMs, lockMs) : dueMs;
  return throttleMs > throttleTimeMs ? { ...(answer as object), throttleTimeMs: throttleMs } : answer;
}

/** How many topics, and partitions of each, are searched for an error. */
const SEARCHED_MAX = 100;

/** The error code of an answer as a whole, or else the first one of its topics and partitions; 0 without any. */
function firstError(answer: unknown, depth = 0): number {
  const { errorCode = Errors.NONE } = answer as { readonly errorCode?: number };
  if (errorCode !== Errors.NONE || depth > 2) return errorCode;
  for (const parts of Object.values(answer as object)) {
    if (!Array.isArray(parts)) continue;
    for (const part of parts.slice(0, SEARCHED_MAX)) {
      if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) break;
      const code = firstError(part, depth + 1);
      if (code !== Errors.NONE) return code;
    }
  }
  return Errors.NONE;
}

/** The context of a request; the connection reports its end to it. */
export class RoutedContext implements RequestContext, RequestTimes {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  readonly principal: string;
  readonly groups: readonly string[] | undefined;
  readonly isTokenAuthenticated: boolean | undefined;
  readonly listenerName: string;
  readonly listenerKind: ListenerKind;
  readonly clientAddress: string;
  readonly localAddress: HostAndPort;
  readonly connectionId: string;
  readonly receivedMs: number;
  frame: Buffer;
  /** See `DecodedRequest.entries`. */
  entries = 0;
  mayWait = true;
  /** Whether the time that the request takes counts against a quota. */
  isMeasured = false;
  /** The measured time so far, in ms. */
  busyMs = 0;
  /** Undefined if the request is not measured. */
  metrics: RequestRecorder | undefined;
  arrivedMs: number;
  startedMs = 0;
  handledMs = 0;
  answeredMs = 0;
  errorCode = 0;
  private readonly peer: Peer;
  private closeCallback: (() => void) | undefined;
  /** See `RequestContext.onSent`. */
  sentCallback: (() => void) | undefined;
  /** The connection's reference to the memory of {@link frame}. */
  frameMemory: MemoryReference | undefined;
  private isFrameFree = false;
  private throttledForMs = 0;

  constructor(
    apiKey: number,
    apiVersion: number,
    correlationId: number,
    clientId: string | null,
    peer: Peer,
    receivedMs: number,
    frame: Buffer,
  ) {
    this.peer = peer;
    this.apiKey = apiKey;
    this.apiVersion = apiVersion;
    this.correlationId = correlationId;
    this.clientId = clientId;
    this.peer = peer;
    this.principal = peer.principal;
    this.groups = peer.groups;
    this.isTokenAuthenticated = peer.isTokenAuthenticated;
    this.listenerName = peer.listenerName;
    this.listenerKind = peer.listenerKind;
    this.clientAddress = peer.clientAddress;
    this.localAddress = peer.localAddress;
    this.connectionId = peer.connectionId;
    this.receivedMs = receivedMs;
    this.arrivedMs = receivedMs;
    this.frame = frame;
  }

  get clientPort(): number | undefined {
    return this.peer.clientPort;
  }

  get connection(): Peer {
    return this.peer;
  }

  get sendsFiles(): boolean | undefined {
    return this.peer.sendsFiles;
  }

  get software(): ClientSoftware | undefined {
    return this.peer.software;
  }

  identify(software: ClientSoftware): void {
    this.peer.software = software;
  }

  onClose(callback: () => void): void {
    this.closeCallback = callback;
  }

  onSent(callback: () => void): void {
    this.sentCallback = callback;
  }

  releaseFrame(): void {
    this.isFrameFree = true;
  }

  /** Called when the request is answered. */
  answered(): void {
    if (this.isFrameFree) this.frameMemory?.release();
  }

  onDisconnect(callback: () => void): () => void {
    return this.peer.onDisconnect?.(callback) ?? (() => {});
  }

  onHandled(): void {
    if (this.metrics === undefined) return;
    this.handledMs = this.metrics.nowMs();
    this.answeredMs = this.handledMs;
  }

  /** The time for which the connection is muted after the answer, ms. */
  get throttleMs(): number {
    return this.throttledForMs;
  }

  throttle(forMs: number): void {
    this.throttledForMs = Math.max(this.throttledForMs, forMs);
  }

  /** Called if the connection closes before the request is answered. */
  closed(): void {
    const callback = this.closeCallback;
    this.closeCallback = undefined;
    callback?.();
  }
}
