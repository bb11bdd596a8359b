import { isUtf8 } from 'node:buffer';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import type { IncomingRequest, Runtime } from '../../../common/runtime/runtime.ts';
import { parseJson } from '../../../common/schemas/exact-json.ts';
import { orMalformed } from '../../../common/schemas/malformed.ts';
import { isFields, type JsonFields } from '../../../common/schemas/topic/schema-content.ts';
import { Codes, RegistryError } from '../registry-error.ts';

export const BODY_BYTES_MAX = 2 * 1024 * 1024;
export const OWN_TYPE = 'application/vnd.schemaregistry.v1+json';
/** In the order of preference. A form of another site cannot send any of them. */
const JSON_TYPES = [OWN_TYPE, 'application/vnd.schemaregistry+json', 'application/json'];
const BODY_TYPES = [...JSON_TYPES, 'application/octet-stream', ''];
/** A longer list is sent in parts. */
const ITEMS_AT_ONCE = 100;

function typeOf(text: string): string {
  return text.split(';')[0]!.trim().toLowerCase();
}

/** The type of the answer; `undefined` if the client accepts no JSON. */
export function answerType(accept: string | undefined): string | undefined {
  if (accept === undefined || accept === '') return OWN_TYPE;
  const accepted = accept.split(',').map(typeOf);
  const takesAny = accepted.includes('*/*') || accepted.includes('application/*');
  return JSON_TYPES.find(type => accepted.includes(type)) ?? (takesAny ? OWN_TYPE : undefined);
}

/** The fields of a POST or PUT. */
export async function bodyOf(request: IncomingRequest): Promise<JsonFields> {
  if (request.method !== 'POST' && request.method !== 'PUT') return {};
  if (!BODY_TYPES.includes(typeOf(request.header('content-type') ?? '')))
    throw new RegistryError(
      Codes.WRONG_CONTENT_TYPE,
      `The Content-Type must be ${OWN_TYPE} or application/json.`,
    );
  const bytes = await request.body(BODY_BYTES_MAX);
  if (bytes === undefined)
    throw new RegistryError(Codes.TOO_LARGE, `The body has more than ${BODY_BYTES_MAX} bytes.`);
  if (bytes.length === 0) throw new RegistryError(Codes.NO_BODY, 'The request needs a body in JSON.');
  const refusal = (why: string) => new RegistryError(Codes.BAD_REQUEST, `The body cannot be read: ${why}.`);
  if (!isUtf8(bytes)) throw refusal('it is not UTF-8');
  const body = orMalformed(() => parseJson(bytes.toString()));
  if (body instanceof MalformedError) throw refusal(body.message);
  if (!isFields(body)) throw refusal('it is no JSON object');
  return body;
}

export function jsonBody(runtime: Runtime, answer: unknown): string | AsyncIterable<string> {
  return Array.isArray(answer) && answer.length > ITEMS_AT_ONCE
    ? listInParts(runtime, answer)
    : JSON.stringify(answer);
}

async function* listInParts({ turns }: Runtime, items: readonly unknown[]): AsyncGenerator<string> {
  for (let start = 0; start < items.length; start += ITEMS_AT_ONCE) {
    yield `${start === 0 ? '[' : ','}${JSON.stringify(items.slice(start, start + ITEMS_AT_ONCE)).slice(1, -1)}`;
    await turns.answers.pause();
  }
  yield ']';
}
