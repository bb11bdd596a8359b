import { ApiKeys } from '../../../common/protocol/api-keys.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import { MESSAGES } from '../../../common/protocol/messages/index.ts';
import { defineNodeHandler } from './handler.ts';
import type { Handler, Refusal } from '../network/served-api.ts';
import type { ListenerKind } from '../network/request-context.ts';
import type { NodeServices } from '../node-services.ts';

/** The error of one item, for responses that have an error per request item. */
interface ItemError {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

const NOT_IMPLEMENTED: Refusal = {
  errorCode: Errors.UNSUPPORTED_VERSION,
  message: 'this broker does not support the API',
  isAdvertised: false,
};

const ofGroups = ({ groupIds }: { readonly groupIds: readonly string[] }, error: ItemError) => ({
  groups: groupIds.map(groupId => ({ groupId, ...error })),
});

/** The answers of APIs whose response has no error code of its own, by API key. */
const ITEM_ERRORS: ReadonlyMap<number, (request: never, error: ItemError) => object> = new Map<
  number,
  (request: never, error: ItemError) => object
>([[ApiKeys.STREAMS_GROUP_DESCRIBE, ofGroups]]);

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
  return MESSAGES.filter(
    ({ apiKey, request }) => request.listeners.includes(kind) && !servedKeys.has(apiKey),
  ).map(({ apiKey, request, response }) => {
    const refusal = NOT_IMPLEMENTED;
    const itemErrors = ITEM_ERRORS.get(apiKey);
    const handler = defineNodeHandler({
      request,
      response,
      authorize: [],
      handle() {
        throw new KafkaError(refusal.errorCode, refusal.message);
      },
      ...(itemErrors === undefined
        ? {}
        : {
            failure: (body, errorCode, errorMessage) =>
              itemErrors(body as never, { errorCode, errorMessage }),
          }),
    });
    return { ...handler, refusal };
  });
}
