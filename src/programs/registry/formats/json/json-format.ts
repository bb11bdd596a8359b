import { isObject, type JsonInput, JsonNumber } from '../../../../common/schemas/json-input.ts';
import { explained } from '../../../../common/schemas/malformed.ts';
import type { Break, ParsedSchema, SchemaParser } from '../schema-format.ts';
import { javaJson, SchemaJsonReader } from '../schema-json.ts';
import { clipped, WorkLimit } from '../../../../common/schemas/limits.ts';
import { JsonDocuments } from '../../../../common/schemas/json-documents.ts';
import { JsonParser } from './json-parser.ts';
import { jsonBreaks } from './json-rules.ts';
import type { JsonShape } from './json-shape.ts';

export const parseJsonSchema: SchemaParser = (text, { references, isNew, knowsAllDrafts = false }) => {
  const reader = new SchemaJsonReader(text, references);
  const work = WorkLimit.steps('checking the schema');
  const documents = new JsonDocuments(work);
  for (const each of references) {
    explained(`in the reference ${clipped(each.name)},`, () =>
      documents.add(each.name, reader.read(each.text, 'ignored'), false),
    );
  }
  const json = reader.read(text, 'ignored');
  const schema = new RegisteredJsonSchema(
    json,
    new JsonParser(documents, work, knowsAllDrafts).parse(documents.add('', json, isNew)),
  );
  if (isNew) SchemaJsonReader.checkStorable(schema.text, references);
  return schema;
};

class RegisteredJsonSchema implements ParsedSchema {
  readonly text: string;
  private readonly json: JsonInput;
  private readonly shape: JsonShape;

  constructor(json: JsonInput, shape: JsonShape) {
    this.json = json;
    this.shape = shape;
    this.text = javaJson(json, { fraction: decimalJson, sortsKeys: false });
  }

  normalized(): string {
    return javaJson(this.json, { fraction: decimalJson, sortsKeys: true });
  }

  formatted(): string {
    return this.text;
  }

  breaksWith(writer: this): Break[] {
    const title = isObject(this.json) ? this.json.get('title') : undefined;
    const name = typeof title === 'string' && /^[\p{L}\d_.-]+$/u.test(title) ? clipped(title) : 'value';
    return jsonBreaks(this.shape, writer.shape, name);
  }
}

/** A number as Java's `BigDecimal` prints it: `0.50` stays, and `100E2` becomes `1.00E+4`. */
function decimalJson(number: JsonNumber): string {
  if (/^-?(?:[1-9]\d*\.|0\.0{0,5}[1-9])\d*$/.test(number.text)) return number.text;
  const { unscaled, scale } = number;
  const [sign, digits] = unscaled < 0n ? ['-', String(-unscaled)] : ['', String(unscaled)];
  const exponent = digits.length - 1 - scale;
  const pointed = (all: string, at: number) =>
    at < all.length ? `${all.slice(0, at)}.${all.slice(at)}` : all;
  const padded = scale >= 0 && exponent >= -6 ? digits.padStart(scale + 1, '0') : undefined;
  const text = padded
    ? sign + pointed(padded, padded.length - scale)
    : `${sign}${pointed(digits, 1)}E${exponent < 0 ? '' : '+'}${exponent}`;
  // The constructor refuses a number that could not be read again.
  return text === number.text ? text : new JsonNumber(text).text;
}
