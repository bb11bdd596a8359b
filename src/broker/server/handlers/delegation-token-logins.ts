import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { NodeServices } from '../services/node-services.ts';
import type { RequestContext } from '../network/request-context.ts';
import type { Handler } from '../network/served-api.ts';

/**
 * Throws DELEGATION_TOKEN_REQUEST_NOT_ALLOWED if the client has logged in with a token: a token must not be used to
 * obtain tokens.
 */
export function refuseTokenLogin({ isTokenAuthenticated }: RequestContext): void {
  if (isTokenAuthenticated) {
    throw notAllowed('a client that has logged in with a delegation token cannot manage tokens');
  }
}

/**
 * Wraps a delegation token API for direct clients: unauthenticated clients get DELEGATION_TOKEN_REQUEST_NOT_ALLOWED. A
 * forwarded request has already passed this check on the broker.
 */
export function forKnownClients<Services extends NodeServices>(
  handler: Handler<Services>,
): Handler<Services> {
  return {
    ...handler,
    handle(context, request, services) {
      refuseTokenLogin(context);
      const protocol = services.config.protocolOf(context.listenerName);
      const isAnonymous = protocol === 'SSL' && context.principal === 'User:ANONYMOUS';
      if (protocol === 'PLAINTEXT' || isAnonymous) {
        throw notAllowed('delegation tokens are only for clients that have authenticated');
      }
      return handler.handle(context, request, services);
    },
  };
}

function notAllowed(message: string): KafkaError {
  return new KafkaError(Errors.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, message);
}

/** The timestamps of a failure. As in Kafka they are -1 if the request was not allowed, and 0 for other errors. */
export function failureTimestamp(errorCode: number): number {
  return REFUSALS.has(errorCode) ? -1 : 0;
}

const REFUSALS: ReadonlySet<number> = new Set([
  Errors.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
  Errors.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  Errors.INVALID_PRINCIPAL_TYPE,
]);
