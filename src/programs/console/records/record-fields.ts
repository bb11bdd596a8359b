import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { inputText, isObject, type JsonInput, parseJsonInput } from '../../../common/schemas/json-input.ts';
import type { SearchHit } from '../../search/search-events.ts';
import type { ShownRecord } from '../api.ts';
import { cutTo, shownHeader } from './shown-record.ts';

/** The limits for each of the key, the value and the headers. */
const FIELDS_MAX = 200;
const JSON_CHARACTERS_MAX = 128 * 1024;
/** The limits of one field. */
const PATH_CHARACTERS_MAX = 200;
const TEXT_CHARACTERS_MAX = 200;

/** The fields that a list can show as columns. Their paths are written as in an expression. */
export function fieldsOf(hit: SearchHit): NonNullable<ShownRecord['fields']> {
  const texts: Record<string, string> = {};
  let isWhole = true;
  let room = 0;
  const add = (path: string, value: JsonInput): void => {
    if (room === 0 || path.length > PATH_CHARACTERS_MAX) {
      isWhole = false;
    } else if (isObject(value) && value.size > 0) {
      for (const [name, each] of value) add(pathTo(path, name), each);
    } else {
      const { text, cut } = cutTo(typeof value === 'string' ? value : inputText(value), TEXT_CHARACTERS_MAX);
      texts[path] = cut ? `${text}…` : text;
      room--;
    }
  };
  for (const part of ['value', 'key'] as const) {
    const { json } = hit[part];
    if (!json.startsWith('{') || json === '{}') continue;
    room = FIELDS_MAX;
    const parsed = parsedIfSmall(json);
    if (parsed === undefined) isWhole = false;
    else add(part, parsed);
  }
  room = FIELDS_MAX;
  for (const header of hit.record.headers.slice(0, FIELDS_MAX + 1))
    add(pathTo('headers', header.key), shownHeader(header, TEXT_CHARACTERS_MAX + 2)?.text ?? null);
  return { texts, isWhole };
}

function pathTo(parent: string, name: string): string {
  return /^[A-Za-z_]\w*$/.test(name) ? `${parent}.${name}` : `${parent}[${JSON.stringify(name)}]`;
}

function parsedIfSmall(json: string): JsonInput | undefined {
  try {
    return json.length > JSON_CHARACTERS_MAX ? undefined : parseJsonInput(json);
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}
