import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import {
  isList,
  isObject,
  isWhole,
  type JsonInput,
  JsonNumber,
  parseSchemaJson,
} from '../../../common/schemas/json-input.ts';
import { checkDepth, SCHEMA_BYTES_MAX, WorkLimit } from '../../../common/schemas/limits.ts';
import { charactersOf, type SchemaSource } from '../../../common/schemas/schema-source.ts';

/** The most characters, and the most JSON values, of a schema together with all that it refers to. */
const SCHEMA_SET_CHARACTERS_MAX = 2 * 1024 * 1024;
const SCHEMA_SET_VALUES_MAX = 50_000;
const TOO_LARGE = 'the schema and its references have more than';
/** Parsing one more text costs about as much as this many values. */
const VALUES_PER_TEXT = 10;

/** Parses the JSON of a schema and of its references, within limits for all of them together. */
export class SchemaJsonReader {
  private readonly values = new WorkLimit(SCHEMA_SET_VALUES_MAX, 'JSON values', TOO_LARGE);

  constructor(text: string, references: readonly SchemaSource[]) {
    const characters = new WorkLimit(SCHEMA_SET_CHARACTERS_MAX, 'characters', TOO_LARGE);
    characters.spend(text.length + charactersOf(references));
  }

  /** Checks that a text can be read again. The printed form of a schema can be larger than the form that was given. */
  static checkStorable(text: string, references: readonly SchemaSource[]): void {
    if (Buffer.byteLength(text) > SCHEMA_BYTES_MAX) {
      throw new MalformedError(`its stored text would have more than ${SCHEMA_BYTES_MAX} bytes`);
    }
    const reader = new SchemaJsonReader(text, references);
    for (const each of [...references, { text }]) reader.endOfValue(each.text);
  }

  /** `rest` says what happens to text after the first object or list. */
  read(text: string, rest: 'ignored' | 'refused'): JsonInput {
    const json = text.slice(0, this.endOfValue(text));
    if (rest === 'refused' && text.slice(json.length).trim() !== '') {
      throw new MalformedError(`it has more text after its end, at position ${json.length}`);
    }
    return parseSchemaJson(json);
  }

  /** Counts the values and levels before anything is built. */
  private endOfValue(text: string): number {
    this.values.spend(VALUES_PER_TEXT);
    let depth = 0;
    for (let at = 0; at < text.length; at++) {
      const character = text[at];
      if (character === '"') {
        for (at++; at < text.length && text[at] !== '"'; at++) if (text[at] === '\\') at++;
      } else if (character === ',') this.values.spend();
      else if (character === '{' || character === '[') {
        this.values.spend();
        checkDepth(++depth);
      } else if ((character === '}' || character === ']') && --depth === 0) return at + 1;
    }
    return text.length;
  }
}

export interface JsonStyle {
  /** Prints a number that has a point or an exponent. */
  readonly fraction: (number: JsonNumber) => string;
  readonly sortsKeys: boolean;
}

/** JSON without spaces, as Java's Jackson prints it. */
export function javaJson(value: JsonInput, style: JsonStyle): string {
  if (typeof value === 'string') return javaString(value);
  if (value instanceof JsonNumber) {
    return value.text === '-0' ? '0' : isWhole(value) ? value.text : style.fraction(value);
  }
  if (isList(value)) return `[${joined(value, each => javaJson(each, style))}]`;
  if (!isObject(value)) return String(value);
  const keys = style.sortsKeys ? [...value.keys()].sort() : [...value.keys()];
  return `{${joined(keys, key => `${javaString(key)}:${javaJson(value.get(key)!, style)}`)}}`;
}

/** Unlike `join`, it does not copy the inner texts once for each level. */
export function joined<T>(items: Iterable<T>, print: (item: T) => string): string {
  let text = '';
  for (const item of items) text += (text && ',') + print(item);
  return text;
}

/** Jackson writes the digits of an escape in upper case. */
function javaString(text: string): string {
  if (/^[ !#-[\]-~]*$/.test(text)) return `"${text}"`;
  const json = JSON.stringify(text);
  if (!json.includes('\\u')) return json;
  return json.replace(/\\\\|\\u(?=\d{0,3}[a-f])..../g, all =>
    all[1] === 'u' ? `\\u${all.slice(2).toUpperCase()}` : all,
  );
}
