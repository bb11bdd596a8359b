import type { Requester } from '../../access/requester.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { RefusedBatches } from '../../replication/partition/refused-batches.ts';
import type { ClientRows } from '../quotas/recent-traffic.ts';

/** The kind of an endpoint: `broker` for clients and brokers, `controller` for the metadata quorum. */
export type ListenerKind = 'broker' | 'controller';

/** The client's library, as reported in ApiVersions. */
export interface ClientSoftware {
  readonly name: string;
  readonly version: string;
}

/** The parts of a connection that its requests share. A peer without a connection of its own has none of them. */
export interface SharedConnection {
  /** The batches that were refused on this connection, and that later batches must not overtake. */
  readonly refusedBatches?: RefusedBatches;
  /** The rows in which `RecentTraffic` has counted the last request. */
  trafficRows?: ClientRows | undefined;
  /** Logs a warning, and closes the connection without further answers. */
  drop?(warning: string, fields: Record<string, unknown>): void;
}

/** The properties of a request that a handler gets beside the body. */
export interface RequestContext extends Requester {
  readonly apiVersion: number;
  readonly correlationId: number;
  /** Whether the client has logged in with a delegation token, and not with a secret of its own. */
  readonly isTokenAuthenticated?: boolean | undefined;
  readonly listenerName: string;
  readonly listenerKind: ListenerKind;
  /** Whether the request came from a broker in an Envelope. */
  readonly isEnveloped?: boolean | undefined;
  readonly clientPort?: number | undefined;
  /** Undefined if the client has not reported its software. */
  readonly software?: ClientSoftware | undefined;
  /** The address and port of this node's end of the connection. */
  readonly localAddress: HostAndPort;
  /** A name of the connection that is unique in this process. */
  readonly connectionId: string;
  /** The client's connection, which all its requests share. Undefined if the client has none of its own. */
  readonly connection?: SharedConnection | undefined;
  /** Whether the records of the answer may be ranges of files. */
  readonly sendsFiles?: boolean | undefined;
  /** False if the node lacks the memory to let this request wait for records. */
  readonly mayWait?: boolean;
  /** The time at which the frame was complete, monotonic, ms. */
  readonly receivedMs: number;
  /** The frame had arrived by this time, and may then have waited for earlier requests. Monotonic, ms. */
  readonly arrivedMs?: number | undefined;
  /** Header and body as they were received. The memory is the request's: it lives until the request is answered. */
  readonly frame: Buffer;
  /**
   * Calls `callback` if the connection closes before this request is answered (Fetch ends its wait). At most once a
   * request.
   */
  onClose(callback: () => void): void;
  /** Says that nothing refers to {@link frame} when the request is answered, so that its memory can be used again. */
  releaseFrame?(): void;
  /**
   * Calls `callback` when the system has taken the answer, and the memory that the answer refers to is free. It is never
   * called if the connection closes before.
   */
  onSent?(callback: () => void): void;
  /** Sets {@link software} for all later requests of the connection. */
  identify?(software: ClientSoftware): void;
  /**
   * Marks the end of the request's local work; from then on it only waits. The router calls it after the synchronous
   * half of a handler. A handler that does more local work later calls it again.
   */
  onHandled?(): void;
  /**
   * Calls `callback` when the connection closes, whether the request is answered or not, until the returned function is
   * called: a share session ends with its connection.
   */
  onDisconnect(callback: () => void): () => void;
  /**
   * Mutes the connection for `forMs` from when the request is done: the client has used more than its quota allows. An
   * answer with a throttle time does so by itself.
   */
  throttle(forMs: number): void;
}

/** The longest pause of a client whose fetch could not wait. */
const POLL_PAUSE_MS_MAX = 500;

/**
 * How long a fetch may wait for records, ms. Without the memory for that, it is answered at once, and its connection
 * pauses instead, so that the client does not ask again without a break.
 */
export function allowedWaitMs(context: RequestContext, maxWaitMs: number): number {
  if (context.mayWait !== false) return maxWaitMs;
  context.throttle(Math.min(maxWaitMs, POLL_PAUSE_MS_MAX));
  return 0;
}

/** Whether a request for the controller has passed a broker: the one of this process, or another. */
export function isForwarded({ listenerKind, isEnveloped }: RequestContext): boolean {
  return listenerKind === 'broker' || isEnveloped === true;
}

/**
 * The context of a request that this broker sends on behalf of the client, during or after the request of `context`.
 */
export function ownRequestContext(
  context: RequestContext,
  apiKey: number,
  apiVersion: number,
): RequestContext {
  return {
    apiKey,
    apiVersion,
    correlationId: context.correlationId,
    clientId: context.clientId,
    principal: context.principal,
    groups: context.groups,
    isTokenAuthenticated: context.isTokenAuthenticated,
    listenerName: context.listenerName,
    listenerKind: context.listenerKind,
    clientAddress: context.clientAddress,
    localAddress: context.localAddress,
    connectionId: context.connectionId,
    receivedMs: context.receivedMs,
    frame: Buffer.alloc(0),
    onClose() {},
    onDisconnect: () => () => {},
    throttle() {},
  };
}
