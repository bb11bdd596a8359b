import { addressBytes } from '../../../common/base/text/ip-address.ts';
import type { ResourceResult } from '../../controller/configs/configuration-control-manager.ts';
import { configResourceKey } from '../../metadata/config-resource.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import { EnvelopeRequest, EnvelopeResponse } from '../../../common/protocol/messages/58-envelope.ts';
import type { BrokerToControllerChannel } from './broker-to-controller-channel.ts';
import type { ControllerServices } from '../controller-services.ts';
import type { Handler } from '../network/served-api.ts';
import type { RequestContext } from '../network/request-context.ts';
import { serializePrincipal } from '../kafka-principal.ts';
import { decodeResponse, encodeRequest } from '../network/request-codec.ts';
import { isForAnotherController } from '../not-controller.ts';

const ENVELOPE = { request: EnvelopeRequest, response: EnvelopeResponse };

/** Checks one resource of a request that changes configurations. Rejects with `KafkaError` to refuse it. */
export type ResourceCheck = (resource: ResourceName) => Promise<void>;

type ResourceName = Pick<ResourceResult, 'resourceType' | 'resourceName'>;

export interface ForwardingOptions {
  /** The timeout for requests that have none of their own, in ms. */
  readonly defaultTimeoutMs: number;
  /** Returns the check that this broker must run before the controller executes a request, if there is one. */
  readonly checkOf?: (apiKey: number, request: unknown) => ResourceCheck | undefined;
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
    const check = this.options.checkOf?.(handler.apiKey, request);
    const answer = await (check === undefined
      ? this.send(context, request, handler, frame)
      : this.sendChecked(context, request as { resources: readonly ResourceName[] }, handler, check));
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

  /** Sends the resources that pass `check`, and adds the refusals of the others to the answer. */
  private async sendChecked(
    context: RequestContext,
    request: { readonly resources: readonly ResourceName[] },
    handler: Handler<ControllerServices>,
    check: ResourceCheck,
  ): Promise<{ responses: ResourceResult[] }> {
    const ask = async (changes: object): Promise<readonly ResourceResult[]> => {
      const part = { ...request, ...changes };
      const answer = await this.send(context, part, handler, () => encodeRequest(handler, context, part));
      return (answer as { readonly responses: readonly ResourceResult[] }).responses;
    };
    const keyOf = (each: ResourceName): string => configResourceKey(each.resourceType, each.resourceName);
    // Let the controller refuse resources first: the check must not tell an unauthorized client about files.
    const refusals = (await ask({ validateOnly: true })).filter(({ errorCode }) => errorCode !== Errors.NONE);
    const refused = new Set(refusals.map(keyOf));
    const resources: ResourceName[] = [];
    for (const resource of request.resources.filter(each => !refused.has(keyOf(each)))) {
      try {
        await check(resource);
        resources.push(resource);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        const { resourceType, resourceName } = resource;
        refusals.push({ resourceType, resourceName, errorCode: error.code, errorMessage: error.message });
      }
    }
    return { responses: [...(resources.length === 0 ? [] : await ask({ resources })), ...refusals] };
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
        requestPrincipal: serializePrincipal(context),
        clientHostAddress: addressBytes(context.clientAddress),
      },
      { timeoutMs: this.timeoutOf(request), isTimedByController: true },
    );
    if (errorCode !== Errors.NONE || responseData === null) {
      throw new KafkaError(
        errorCode === Errors.UNSUPPORTED_VERSION ? errorCode : Errors.UNKNOWN_SERVER_ERROR,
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
