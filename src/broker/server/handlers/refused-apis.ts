import { apiKeyOf } from '../../../common/protocol/api.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { KAFKA_APIS } from '../../../common/protocol/kafka-apis.ts';
import { defineNodeHandler } from './handler.ts';
import type { Handler, Refusal } from '../network/served-api.ts';
import type { ListenerKind } from '../network/request-context.ts';
import type { NodeServices } from '../services/node-services.ts';

const NOT_IMPLEMENTED: Refusal = {
  errorCode: Errors.UNSUPPORTED_VERSION,
  message: 'this broker does not support the API',
};

/**
 * Handlers for each API that a listener of `kind` may serve and that has no handler in `served`. They answer every
 * request with one error, in the form that its client reads: Apache Kafka would answer too, and a closed connection
 * tells a client nothing. An API leaves this list as soon as it gets a handler.
 */
export function refusedApis(
  kind: ListenerKind,
  served: readonly { readonly apiKey: number }[],
): Handler<NodeServices>[] {
  const servedKeys = new Set(served.map(({ apiKey }) => apiKey));
  const unserved = KAFKA_APIS.filter(
    api => api.request.listeners.includes(kind) && !servedKeys.has(apiKeyOf(api)),
  );
  return unserved.map(api => {
    const handler = defineNodeHandler({
      ...api,
      authorize: [],
      handle() {
        throw new KafkaError(NOT_IMPLEMENTED.errorCode, NOT_IMPLEMENTED.message);
      },
    });
    return { ...handler, refusal: NOT_IMPLEMENTED };
  });
}
