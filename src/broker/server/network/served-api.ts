import type { Api } from '../../../common/protocol/api.ts';
import type { Authorizer } from '../../access/authorizer.ts';
import type { RequestContext } from './request-context.ts';
import type { Access } from '../../access/access.ts';

/** The error that every request of an API is answered with. */
export interface Refusal {
  readonly errorCode: number;
  readonly message: string;
}

/** A served API, as ApiVersions and `docs/reference/PROTOCOL.md` describe it. */
export interface ServedApi {
  readonly apiKey: number;
  readonly name: string;
  readonly minVersion: number;
  readonly maxVersion: number;
  readonly authorize: readonly Access[];
  /** The active controller serves it; this node passes it on. */
  readonly forwarded: boolean;
  /** Defined if the API is not implemented here and only returns an explanatory error. */
  readonly refusal?: Refusal;
}

/**
 * An exception to the order of a connection: a request may start while the request before it, of the same API, still
 * waits for its answer. The synchronous half of the handler must fix the order of the effects.
 */
export interface Overlap<Request> {
  /** Why a client cannot tell the overlap from one request after the other. */
  readonly reason: string;
  /** Whether another request may start while `earlier` runs. Default: always. */
  allows?(earlier: Request): boolean;
  /** Only requests of one lane overlap, and a request without a lane overlaps with none. Default: all have one lane. */
  laneOf?(request: Request): number | bigint | undefined;
}

/** The services of the node that every handler needs. */
export interface AuthorizingNode {
  /** Undefined if no authorizer is configured. */
  readonly authorizer: Authorizer | undefined;
}

/**
 * A registered API. ApiVersions lists it, unless it has a {@link Refusal}. `Services` are the services of the
 * broker, of the controller, or the services that every node has.
 */
export interface Handler<Services> extends ServedApi, Api {
  /** Undefined if a request waits until all earlier requests of its connection have ended. */
  readonly overlap: Overlap<unknown> | undefined;
  /**
   * Whether a request is the cluster's own work, from a client that may do it. No quota and no limit of connections
   * counts it.
   */
  isExempt(context: RequestContext, request: unknown, node: AuthorizingNode): boolean;
  prepare?(request: unknown, services: Services, context: RequestContext): Promise<void> | undefined;
  handle(context: RequestContext, request: unknown, services: Services): unknown;
  failure(request: unknown, errorCode: number, message: string | null, context: RequestContext): unknown;
}
