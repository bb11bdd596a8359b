import { AvroParser, withoutComments } from '../../../../common/schemas/avro-parser.ts';
import { explained } from '../../../../common/schemas/malformed.ts';
import type { Break, ParsedSchema, SchemaParser } from '../schema-format.ts';
import { SchemaJsonReader } from '../schema-json.ts';
import type { AvroType, NamedType } from '../../../../common/schemas/avro-schema.ts';
import { avroBreaks } from './avro-rules.ts';
import { avroText } from './avro-text.ts';
import { clipped } from '../../../../common/schemas/limits.ts';

export const parseAvro: SchemaParser = (text, { references, isNew }) => {
  const reader = new SchemaJsonReader(text, references);
  const named = new Map<string, NamedType>();
  const parse = (source: string, isChecked: boolean): AvroType =>
    new AvroParser(named, isChecked).parse(
      reader.read(withoutComments(source), isChecked ? 'refused' : 'ignored'),
    );
  for (const each of references)
    explained(`in the reference ${clipped(each.name)},`, () => parse(each.text, false));
  const referred = [...named.values()];
  const root = parse(text, isNew);
  const known = referred.filter(each => named.get(each.name) === each).map(each => each.name);
  const schema = new AvroSchema(root, known);
  if (isNew) SchemaJsonReader.checkStorable(schema.text, references);
  return schema;
};

class AvroSchema implements ParsedSchema {
  readonly text: string;
  private readonly root: AvroType;
  /** The full names of the types that the references define. */
  private readonly known: readonly string[];

  constructor(root: AvroType, known: readonly string[]) {
    this.root = root;
    this.known = known;
    this.text = avroText(root, { known });
  }

  normalized(): string {
    const text = avroText(this.root, { known: this.known, normalizes: true });
    SchemaJsonReader.checkStorable(text, []);
    return text;
  }

  comparable(): string {
    return avroText(this.root, { known: this.known, sortsKeys: true });
  }

  /** `resolved` has the definitions of the references in place of their names. */
  formatted(format: string): string {
    return format.toLowerCase() === 'resolved' ? avroText(this.root, {}) : this.text;
  }

  breaksWith(writer: this): Break[] {
    return avroBreaks(this.root, writer.root);
  }
}
