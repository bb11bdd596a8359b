import { addressBytes } from '../../../common/base/text/ip-address.ts';
import type { ResourceResult } from '../../controller/configs/configuration-control-manager.ts';
import { ConfigResourceType, configResourceKey } from '../../metadata/config-resource.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { ApiKeys, OWN_APIS_FROM } from '../../../common/protocol/api-keys.ts';
import type {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from '../../../common/protocol/messages/19-create-topics.ts';
import type { AlterConfigsRequest } from '../../../common/protocol/messages/33-alter-configs.ts';
import { ENVELOPE } from '../../../common/protocol/messages/58-envelope.ts';
import type { Authorizer } from '../../access/authorizer.ts';
import type { BrokerToControllerChannel } from '../../channels/controller/broker-to-controller-channel.ts';
import type { ControllerServices } from './controller-services.ts';
import type { Handler } from '../network/served-api.ts';
import type { RequestContext } from '../network/request-context.ts';
import { serializePrincipal } from '../../access/kafka-principal.ts';
import { decodeResponse, encodeRequest } from '../network/request-codec.ts';
import { isForAnotherController } from './not-controller.ts';

/** Checks one resource of a request that changes configurations. Rejects with `KafkaError` to refuse it. */
export type ResourceCheck = (resource: Resource) => Promise<void>;

type ResourceName = Pick<ResourceResult, 'resourceType' | 'resourceName'>;
type SendPart = (part: object) => Promise<unknown>;
type Resource = AlterConfigsRequest['resources'][number];

/** The resources that a request configures. The new topics of CreateTopics count too. */
export function resourcesOf(apiKey: number, request: unknown): readonly Resource[] {
  if (apiKey === ApiKeys.ALTER_CONFIGS || apiKey === ApiKeys.INCREMENTAL_ALTER_CONFIGS)
    return (request as AlterConfigsRequest).resources;
  const topics = apiKey === ApiKeys.CREATE_TOPICS ? (request as CreateTopicsRequest).topics : [];
  return topics.map(({ name, configs }) => ({
    resourceType: ConfigResourceType.TOPIC,
    resourceName: name,
    configs,
  }));
}

export interface ForwardingOptions {
  /** The timeout for requests that have none of their own, in ms. */
  readonly defaultTimeoutMs: number;
  readonly authorizer?: Authorizer | undefined;
  /** Whether a topic is new, and the client has the right to create it. */
  readonly mayCreate?: (context: RequestContext, name: string) => boolean;
  /** Returns the checks that this broker must run before the controller executes a request. */
  readonly checksOf?: (apiKey: number, request: unknown) => (ResourceCheck | undefined)[];
  /** Called with each answer of the controller that is not an error as a whole. */
  readonly onAnswer?: (context: RequestContext, apiName: string, request: unknown, answer: unknown) => void;
}

/**
 * Forwards requests of clients to the active controller (KIP-590). The bytes of the request travel in an Envelope, with
 * the client's principal and address. If the active controller is in this process, its handler is called directly, with
 * the same result.
 */
export class ForwardingManager {
  private readonly channel: BrokerToControllerChannel;
  private readonly localController: ControllerServices | undefined;
  private readonly options: ForwardingOptions;

  /** `localController`: the controller of this process, if there is one. */
  constructor(
    channel: BrokerToControllerChannel,
    localController: ControllerServices | undefined,
    options: ForwardingOptions,
  ) {
    this.channel = channel;
    this.localController = localController;
    this.options = options;
  }

  /**
   * Returns the body of the controller's answer. The request is sent once, unless the controller changes or the
   * connection is lost. Rejects with `KafkaError`: errors of the local controller's handler, or REQUEST_TIMED_OUT if no
   * controller has answered within the request's own timeout.
   */
  async forward(
    context: RequestContext,
    request: unknown,
    handler: Handler<ControllerServices>,
    frame = () => context.frame,
  ): Promise<unknown> {
    const checks = this.options.checksOf?.(handler.apiKey, request).filter(each => each !== undefined) ?? [];
    const sendPart = (part: object) =>
      this.send(context, part, handler, () => encodeRequest(handler, context, part));
    let answer: unknown;
    if (checks.length === 0) answer = await this.send(context, request, handler, frame);
    else if (handler.apiKey === ApiKeys.CREATE_TOPICS)
      answer = await this.createChecked(context, request as CreateTopicsRequest, checks, sendPart);
    else answer = await alterChecked(request as AlterConfigsRequest, checks, sendPart);
    this.options.onAnswer?.(context, handler.name, request, answer);
    return answer;
  }

  /** As {@link forward}, for a `request` that is only a part of the client's request. */
  forwardPart(
    context: RequestContext,
    part: unknown,
    handler: Handler<ControllerServices>,
  ): Promise<unknown> {
    return this.forward(context, part, handler, () => encodeRequest(handler, context, part));
  }

  /**
   * Sends the topics that pass `checks`, and adds the refusals of the others to the answer. A trial would use up the
   * client's quota of mutations, so this broker decides which topics the controller is to refuse unchecked.
   */
  private async createChecked(
    context: RequestContext,
    request: CreateTopicsRequest,
    checks: readonly ResourceCheck[],
    send: SendPart,
  ): Promise<object> {
    const refusals = new Map<string, object>();
    for (const resource of resourcesOf(ApiKeys.CREATE_TOPICS, request)) {
      const name = resource.resourceName;
      // A check must not tell an unauthorized client about schemas.
      if (!this.options.mayCreate?.(context, name)) continue;
      const refusal = await refusalOf(resource, checks);
      if (refusal !== undefined) refusals.set(name, { name, configs: [], ...refusal });
    }
    const topics = request.topics.filter(({ name }) => !refusals.has(name));
    const answer = (await send({ ...request, topics })) as CreateTopicsResponse;
    return { ...answer, topics: [...answer.topics, ...refusals.values()] };
  }

  private async send(
    context: RequestContext,
    request: unknown,
    handler: Handler<ControllerServices>,
    frame: () => Buffer,
  ): Promise<unknown> {
    if (this.localController?.controller.isActive()) {
      try {
        return await handler.handle(context, request, this.localController);
      } catch (error) {
        // The local controller has just lost the leadership. Send the request to the next one.
        if (!isForAnotherController(handler.apiKey, error)) throw error;
      }
    }
    const { responseData, errorCode } = await this.channel.send(
      ENVELOPE,
      {
        requestData: frame(),
        requestPrincipal: serializePrincipal(
          context,
          this.options.authorizer?.keyNeededFor(context.principal),
        ),
        clientHostAddress: addressBytes(context.clientAddress),
      },
      { timeoutMs: this.timeoutOf(request), isTimedByController: true },
    );
    if (errorCode !== Errors.NONE || responseData === null) {
      // Apache Kafka refuses the whole envelope if it does not know the API.
      const isUnknown = errorCode === Errors.INVALID_REQUEST && handler.apiKey >= OWN_APIS_FROM;
      throw new KafkaError(
        errorCode === Errors.UNSUPPORTED_VERSION || isUnknown
          ? Errors.UNSUPPORTED_VERSION
          : Errors.UNKNOWN_SERVER_ERROR,
        `the controller did not take the ${handler.name} request: ${errorName(errorCode)}`,
      );
    }
    return decodeResponse(handler, context.apiVersion, context.correlationId, responseData);
  }

  private timeoutOf(request: unknown): number {
    const { timeoutMs } = request as { readonly timeoutMs?: unknown };
    return typeof timeoutMs === 'number' && timeoutMs > 0 ? timeoutMs : this.options.defaultTimeoutMs;
  }
}

/** Sends the resources that pass `checks`, and adds the refusals of the others to the answer. */
async function alterChecked(
  request: AlterConfigsRequest,
  checks: readonly ResourceCheck[],
  send: SendPart,
): Promise<object> {
  const ask = async (changes: object) =>
    (await send({ ...request, ...changes })) as { responses: ResourceResult[] };
  const keyOf = (each: ResourceName): string => configResourceKey(each.resourceType, each.resourceName);
  // Let the controller refuse resources first: a check must not tell an unauthorized client about files or schemas.
  const trial = await ask({ validateOnly: true });
  const refusals = trial.responses.filter(({ errorCode }) => errorCode !== Errors.NONE);
  const refused = new Set(refusals.map(keyOf));
  const resources: Resource[] = [];
  for (const resource of request.resources.filter(each => !refused.has(keyOf(each)))) {
    const { resourceType, resourceName } = resource;
    const refusal = await refusalOf(resource, checks);
    if (refusal === undefined) resources.push(resource);
    else refusals.push({ resourceType, resourceName, ...refusal });
  }
  const answer = resources.length === 0 ? { ...trial, responses: [] } : await ask({ resources });
  return { ...answer, responses: [...answer.responses, ...refusals] };
}

async function refusalOf(resource: Resource, checks: readonly ResourceCheck[]) {
  try {
    for (const check of checks) await check(resource);
    return undefined;
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    return { errorCode: error.code, errorMessage: error.message };
  }
}
