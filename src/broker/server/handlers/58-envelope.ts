import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { addressText } from '../../../common/base/text/ip-address.ts';
import { notController } from '../../controller/writer/controller-log-writer.ts';
import { Errors, KafkaError, invalidRequest } from '../../../common/protocol/errors.ts';
import { ENVELOPE } from '../../../common/protocol/messages/58-envelope.ts';
import type { ControllerServices } from '../services/controller-services.ts';
import { defineControllerHandler } from './handler.ts';
import type { Handler } from '../network/served-api.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { HandlerTable } from '../network/handler-table.ts';
import { deserializePrincipal, type ForwardedPrincipal } from '../../access/kafka-principal.ts';
import { isForAnotherController } from '../services/not-controller.ts';
import {
  apiKeyOf,
  apiVersionOf,
  decodeRequest,
  encodeResponse,
  isServedVersion,
  UnanswerableRequestError,
} from '../network/request-codec.ts';

/**
 * Envelope, 0 (KIP-590): a request that a broker passes on for a client, with the client's principal and address. It is
 * served as if the client had sent it here, and its answer goes back in the envelope; a failure of the envelope itself,
 * and NOT_CONTROLLER, are the envelope's own error codes, after which the broker may ask another controller.
 *
 * `forwardable` are the APIs that brokers pass on. Any other API in an envelope would run with a client's rights on a
 * listener that clients cannot reach.
 */
export function envelopeHandler(forwardable: HandlerTable<ControllerServices>): Handler<ControllerServices> {
  return defineControllerHandler({
    ...ENVELOPE,
    authorize: ['ClusterAction Cluster'],
    overlap: {
      reason: 'a broker passes on one request of a client at a time, so these are of different clients',
    },
    async handle(context, { requestData, requestPrincipal, clientHostAddress }, controller) {
      const { neededKey, ...principal } = principalOf(requestPrincipal);
      const clientAddress = clientAddressOf(clientHostAddress);
      const handler = embeddedHandler(requestData, forwardable);
      const { body, ...header } = readEmbedded(() => decodeRequest(handler, requestData));
      const embedded: RequestContext = {
        ...header,
        apiKey: handler.apiKey,
        ...principal,
        clientAddress,
        localAddress: context.localAddress,
        listenerName: context.listenerName,
        listenerKind: context.listenerKind,
        isEnveloped: true,
        connectionId: context.connectionId,
        receivedMs: context.receivedMs,
        frame: requestData,
        onClose: callback => context.onClose(callback),
        onDisconnect: callback => context.onDisconnect(callback),
        // The broker mutes its client by the throttle time of the answer. This connection serves other clients too.
        throttle() {},
      };
      const answer = await answerOf(handler, embedded, body, controller, neededKey);
      const framed = encodeResponse(handler, header.apiVersion, header.correlationId, answer);
      // The length field belongs to the frame and is not part of the enveloped response.
      return { responseData: Buffer.concat(framed).subarray(4), errorCode: Errors.NONE };
    },
  });
}

function embeddedHandler(
  requestData: Buffer,
  forwardable: HandlerTable<ControllerServices>,
): Handler<ControllerServices> {
  const apiKey = readEmbedded(() => apiKeyOf(requestData));
  const handler = forwardable.find(apiKey);
  if (handler === undefined) {
    throw invalidRequest(`API key ${apiKey} is not one that brokers pass on`);
  }
  const apiVersion = apiVersionOf(requestData);
  if (!isServedVersion(handler, apiVersion)) {
    throw new KafkaError(
      Errors.UNSUPPORTED_VERSION,
      `version ${apiVersion} of ${handler.name} is not served by this controller`,
    );
  }
  return handler;
}

/** Throws UNSUPPORTED_VERSION, as in Apache Kafka: INVALID_REQUEST is for faults of the envelope itself. */
function readEmbedded<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof UnanswerableRequestError)) throw error;
    throw new KafkaError(Errors.UNSUPPORTED_VERSION, `the request in the envelope: ${error.message}`);
  }
}

function principalOf(bytes: Buffer | null): ForwardedPrincipal {
  try {
    if (bytes !== null) return deserializePrincipal(bytes);
  } catch (error) {
    if (!(error instanceof MalformedError) && !(error instanceof RangeError)) throw error;
  }
  throw new KafkaError(
    Errors.PRINCIPAL_DESERIALIZATION_FAILURE,
    'the principal in the envelope cannot be read',
  );
}

function clientAddressOf(bytes: Buffer): string {
  const address = addressText(bytes);
  if (address === undefined) {
    throw invalidRequest(`an address of ${bytes.length} bytes is none`);
  }
  return address;
}

/** A controller without the broker's authorizer would allow requests that the broker denies. */
function requireKey(
  { config, nodeId, logger }: ControllerServices,
  key: string,
  { principal }: RequestContext,
): void {
  if (config.unchecked.text(key)) return;
  const reason = `the broker has ${key} and controller ${nodeId} does not, so only super users are served. Set the key on every node`;
  logger.child('authorizer').warn('a forwarded request was denied', { principal, reason });
  throw new KafkaError(Errors.CLUSTER_AUTHORIZATION_FAILED, reason);
}

/** Returns the answer of the handler, or its answer for a failure. */
async function answerOf(
  handler: Handler<ControllerServices>,
  context: RequestContext,
  body: unknown,
  controller: ControllerServices,
  neededKey: string | undefined,
): Promise<unknown> {
  let answer: unknown;
  try {
    if (neededKey !== undefined) requireKey(controller, neededKey, context);
    answer = await handler.handle(context, body, controller);
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error;
    if (isForAnotherController(handler.apiKey, error)) throw notController();
    answer = handler.failure(body, error.code, error.message, context);
  }
  if (answer === undefined) {
    throw new KafkaError(Errors.UNKNOWN_SERVER_ERROR, `${handler.name} has no answer`);
  }
  if (isForAnotherController(handler.apiKey, answer)) throw notController();
  return answer;
}
