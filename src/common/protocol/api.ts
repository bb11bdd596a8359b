import type { Message } from './schema.ts';

/**
 * The request and the response of one API. Each file of `messages/` exports one such value under the API's name, such as
 * `FETCH`. Handlers, clients and tests import that value, so that no caller can pair a request with the wrong response.
 */
export interface Api<Req extends Message = Message, Res extends Message = Message> {
  readonly request: Req;
  readonly response: Res;
}

export function apiKeyOf({ request }: Api): number {
  if (request.apiKey === undefined) throw new Error(`${request.name} has no API key`);
  return request.apiKey;
}

/** The name of the API in the protocol guide, such as `ListOffsets`. */
export function apiNameOf({ request }: Api): string {
  return request.name.replace(/Request$/, '');
}
