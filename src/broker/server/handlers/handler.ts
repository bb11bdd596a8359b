import { type Api, apiKeyOf, apiNameOf } from '../../../common/protocol/api.ts';
import {
  type Infer,
  type Input,
  inVersions,
  type Message,
  parseVersions,
} from '../../../common/protocol/schema.ts';
import { KafkaError } from '../../../common/protocol/errors.ts';
import type { Authorizer } from '../../access/authorizer.ts';
import type { BrokerServices } from '../services/broker-services.ts';
import type { ControllerServices } from '../services/controller-services.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { NodeServices } from '../services/node-services.ts';
import { type Rights, rightsOf } from './rights.ts';
import { changesOf, isAdministrative } from '../../access/administrative-changes.ts';
import { isOfChannel } from '../../channels/leader/channel-purposes.ts';
import type { Access } from '../../access/access.ts';
import type { Handler, Overlap } from '../network/served-api.ts';

/** The body of an answer, or `undefined` for a request that wants none (Produce with acks=0). */
export type Answer<Response> = Response | undefined;

export interface HandlerDefinition<
  Request extends Message,
  Response extends Message,
  Services,
  Declared extends Access,
> extends Api<Request, Response> {
  /** The first version served; the first one defined if left out. */
  readonly minVersion?: number;
  /** The last version served; the last stable one defined if left out. */
  readonly maxVersion?: number;
  /** If left out, a request starts when all earlier requests of its connection have their answers. */
  readonly overlap?: Overlap<Infer<Request>>;
  /**
   * Whether a request is internal cluster traffic, which request-time quotas do not count. Default: true if the API
   * needs ClusterAction and no other right, else false. The requests of a broker's channels always are.
   */
  isExempt?(context: RequestContext, request: Infer<Request>): boolean;
  /**
   * Every right that a request of this API may need; empty if it needs none. A single right on the cluster is checked
   * before `handle` is called. In all other cases `handle` must check `rights` before it reads or changes anything.
   */
  readonly authorize: readonly Declared[];
  /**
   * Work off the event loop that has to be done before `handle` is called, or `undefined` if there is none. Meanwhile
   * the connection starts no other request, so that their order holds. Must not reject.
   */
  prepare?(
    request: Infer<Request>,
    services: Services,
    rights: Rights<Declared>,
    context: RequestContext,
  ): Promise<void> | undefined;
  /**
   * Serves one request. The answer may come later, and the connection's next request waits for it, except as
   * {@link overlap} says. A `KafkaError`, thrown or as a rejection, is answered with its code as {@link failure} says.
   *
   * `request` and its fields may be views of the received frame: copy any data that outlives the request.
   */
  handle(
    context: RequestContext,
    request: Infer<Request>,
    services: Services,
    rights: Rights<Declared>,
  ): Answer<Input<Response>> | Promise<Answer<Input<Response>>>;
  /**
   * The answer of a request that failed as a whole. Needed only where the response has no top-level `errorCode`;
   * `undefined` closes the connection.
   */
  failure?(
    request: Infer<Request>,
    errorCode: number,
    message: string | null,
    context: RequestContext,
  ): Answer<Input<Response>>;
}

/** A handler of broker listeners. */
export function defineHandler<Request extends Message, Response extends Message, Declared extends Access>(
  definition: HandlerDefinition<Request, Response, BrokerServices, Declared>,
): Handler<BrokerServices> {
  return makeHandler(definition);
}

/**
 * A handler of controller listeners; {@link forwarded} adds it to broker listeners too. A request with a timeout of 0
 * ms or less gets `request.timeout.ms`: clients that leave the field empty (kafka-go) want an answer.
 */
export function defineControllerHandler<
  Request extends Message,
  Response extends Message,
  Declared extends Access,
>(
  definition: HandlerDefinition<Request, Response, ControllerServices, Declared>,
): Handler<ControllerServices> {
  const handler = makeHandler(definition);
  if (definition.request.fields['timeoutMs'] === undefined) return handler;
  return {
    ...handler,
    handle(context, request, controller) {
      const { timeoutMs } = request as { readonly timeoutMs: number };
      if (timeoutMs > 0) return handler.handle(context, request, controller);
      const patient = { ...(request as object), timeoutMs: controller.config.int('request.timeout.ms') };
      return handler.handle(context, patient, controller);
    },
  };
}

/** A handler for either kind of listener. It needs only the services that every node has. */
export function defineNodeHandler<Request extends Message, Response extends Message, Declared extends Access>(
  definition: HandlerDefinition<Request, Response, NodeServices, Declared>,
): Handler<NodeServices> {
  return makeHandler(definition);
}

/** The broker's handler for a controller API: forwards requests to the active controller and returns its response. */
export function forwarded(handler: Handler<ControllerServices>): Handler<BrokerServices> {
  const { prepare: _ofTheController, ...passedOn } = handler;
  return {
    ...passedOn,
    forwarded: true,
    handle: (context, request, broker) => broker.forwarding.forward(context, request, handler),
  };
}

/**
 * Builds a {@link Handler} from its definition. The request and response types check `handle` against the message
 * definitions; the handler table erases these types.
 */
function makeHandler<
  Request extends Message,
  Response extends Message,
  Services extends Pick<NodeServices, 'authorizer'>,
  Declared extends Access,
>(definition: HandlerDefinition<Request, Response, Services, Declared>): Handler<Services> {
  const { request, response } = definition;
  const apiKey = apiKeyOf(definition);
  const { authorize } = definition;
  const isClusterAction =
    authorize.length > 0 && authorize.every(access => access === 'ClusterAction Cluster');
  const required = authorize.length === 1 && authorize[0]!.endsWith(' Cluster') ? authorize[0] : undefined;
  const isAudited = isAdministrative(apiKey);
  const failure = definition.failure ?? topLevelFailure<Response>(response);
  return {
    apiKey,
    name: apiNameOf(definition),
    minVersion: definition.minVersion ?? request.minVersion,
    maxVersion: definition.maxVersion ?? lastStableVersion(request),
    overlap: definition.overlap,
    isExempt(context, body, { authorizer }) {
      const isClaimed = definition.isExempt?.(context, body as Infer<Request>) ?? isClusterAction;
      return (isClaimed || isOfChannel(context.clientId)) && mayActForCluster(context, authorizer);
    },
    authorize,
    forwarded: false,
    request,
    response,
    ...(definition.prepare === undefined
      ? {}
      : {
          prepare: (body, services, context) =>
            definition.prepare!(
              body as Infer<Request>,
              services,
              rightsOf(context, services.authorizer),
              context,
            ),
        }),
    handle(context, body, services) {
      const rights = rightsOf(context, services.authorizer);
      if (required !== undefined) rights.require(required);
      const answer = definition.handle(context, body as Infer<Request>, services, rights);
      const { authorizer } = services;
      if (!isAudited || authorizer === undefined) return answer;
      const audited = (result: unknown): unknown => {
        for (const change of changesOf(apiKey, body, result)) authorizer.logChange(context, change);
        return result;
      };
      return answer instanceof Promise ? answer.then(audited) : audited(answer);
    },
    failure: (body, errorCode, message, context) =>
      failure(body as Infer<Request>, errorCode, message, context),
  };
}

/** Whether the client has ClusterAction. False also until the ACLs have been read. */
export function mayActForCluster(context: RequestContext, authorizer: Authorizer | undefined): boolean {
  try {
    return rightsOf(context, authorizer).allowsQuietly('ClusterAction Cluster');
  } catch (error) {
    if (error instanceof KafkaError) return false;
    throw error;
  }
}

/** The last version of `request` that will not change any more. */
export function lastStableVersion(request: Message): number {
  return request.latestVersionUnstable ? request.maxVersion - 1 : request.maxVersion;
}

/**
 * Answers a failure with the response's top-level `errorCode` and `errorMessage`, and defaults in all other fields.
 * Versions without such a field get no answer.
 */
function topLevelFailure<Response extends Message>(response: Message) {
  const { errorCode: codeField, errorMessage: messageField } = response.fields;
  const codeVersions = parseVersions(codeField?.versions);
  const messageVersions = parseVersions(messageField?.versions);
  return (
    _request: unknown,
    errorCode: number,
    message: string | null,
    { apiVersion }: RequestContext,
  ): Answer<Input<Response>> => {
    if (!inVersions(codeVersions, apiVersion)) return undefined;
    const body: Record<string, unknown> = { errorCode };
    if (message !== null && inVersions(messageVersions, apiVersion)) body['errorMessage'] = message;
    return body as Input<Response>;
  };
}
