import type { AvroType } from '../../../common/schemas/avro-schema.ts';
import { JsonDocuments, type Scope } from '../../../common/schemas/json-documents.ts';
import { inputText, isList, isObject, type JsonInput } from '../../../common/schemas/json-input.ts';
import { listed, members } from '../../../common/schemas/json-translation.ts';
import { WorkLimit } from '../../../common/schemas/limits.ts';
import { ifWellFormed } from '../../../common/schemas/malformed.ts';
import type { ProtobufField } from '../../../common/schemas/protobuf-schema.ts';
import { isFields } from '../../../common/schemas/topic/schema-content.ts';
import { bytesJson, integerJson } from '../../decoding/avro-scalars.ts';
import { hasOwnForm, protobufJson } from '../../decoding/protobuf-json.ts';
import { TYPE_MEMBER } from '../../decoding/scalar-json.ts';
import type { LatestSchema } from '../../decoding/schema-reader.ts';

const VALUES_MAX = 1_000;
const CHARACTERS_MAX = 64 * 1024;
const DEPTH_MAX = 16;
const FIXED_BYTES_MAX = 256;

/** Gives the example of a type. It is `undefined` beyond the limits, and where a type contains itself. */
type Inner<Type> = (type: Type) => unknown;

/** A key or value to fill in, as the encoder takes it. It may still break a rule of the schema, such as a pattern. */
export function templateOf({ schema, sources }: LatestSchema): string {
  let value: unknown;
  if (schema.format === 'avro') value = exampleOf(schema.type, avroExample);
  else if (schema.format === 'protobuf')
    value = exampleOf(schema.messages[0]?.message ?? 'string', protobufExample);
  else value = ifWellFormed(() => jsonExample(sources));
  let characters = 0;
  const ifRoom = (name: string, each: unknown): unknown => {
    characters += name.length + (typeof each === 'string' ? each.length : 0);
    return characters > CHARACTERS_MAX ? undefined : each;
  };
  return typeof value === 'string' ? value : JSON.stringify(value ?? {}, ifRoom, 2);
}

function exampleOf<Type>(root: NoInfer<Type>, example: (type: Type, inner: Inner<Type>) => unknown): unknown {
  let values = 0;
  const within =
    (outer: readonly Type[]): Inner<Type> =>
    type =>
      ++values > VALUES_MAX || outer.length > DEPTH_MAX || outer.includes(type)
        ? undefined
        : example(type, within([...outer, type]));
  return within([])(root);
}

const listOf = (item: unknown): unknown[] => (item === undefined ? [] : [item]);

function avroExample(type: AvroType, inner: Inner<AvroType>): unknown {
  switch (type.kind) {
    case 'record':
      return Object.fromEntries(type.fields.map(field => [field.name, inner(field.type)]));
    case 'union': {
      const branch = type.branches.find(({ kind }) => kind !== 'null');
      const value = (branch && inner(branch)) ?? null;
      return type.namesRecords && branch?.kind === 'record' && value
        ? { [TYPE_MEMBER]: branch.name, ...value }
        : value;
    }
    case 'array':
      return listOf(inner(type.items));
    case 'map':
      return {};
    case 'enum':
      return JSON.parse(type.symbols[0] ?? 'null');
    case 'string':
      return type.logicalType === 'uuid' ? '00000000-0000-0000-0000-000000000000' : '';
    case 'bytes':
      return type.logicalType === 'decimal' ? 0 : '';
    case 'fixed':
      return JSON.parse(bytesJson(Buffer.alloc(Math.min(type.size, FIXED_BYTES_MAX)), type));
    case 'boolean':
      return false;
    case 'null':
      return null;
    default:
      return JSON.parse(integerJson(0, type));
  }
}

function protobufExample(type: ProtobufField['type'], inner: Inner<ProtobufField['type']>): unknown {
  if (typeof type === 'string')
    return type === 'bool' ? false : type === 'string' || type === 'bytes' ? '' : 0;
  if (type instanceof Map) return JSON.parse(type.values().next().value ?? '0');
  if (hasOwnForm(type)) return JSON.parse(protobufJson(type, Buffer.alloc(0)));
  const entries = new Map<unknown, [string, unknown]>();
  for (const [number, { name, type: own, message, isRepeated, oneof = number }] of type.fields) {
    const value = inner(own);
    if (!entries.has(oneof) && value !== undefined)
      entries.set(oneof, [name, message?.isMapEntry ? {} : isRepeated ? [value] : value]);
  }
  return Object.fromEntries(entries.values());
}

const JSON_ZEROS = new Map<unknown, unknown>(
  Object.entries({ string: '', integer: 0, number: 0, boolean: false, object: {} }),
);

function jsonExample(sources: LatestSchema['sources']): unknown {
  const documents = new JsonDocuments(WorkLimit.steps('making a template'));
  const top = documents.addAll(sources);
  const scopes = new Map<unknown, Scope>([[top.root, top]]);
  return exampleOf<JsonInput | undefined>(top.root, (schema, example) => {
    if (!isObject(schema)) return undefined;
    const scope = documents.scopeOf(schema, scopes.get(schema)!);
    const inner = (json: JsonInput | undefined, outer = scope): unknown => {
      scopes.set(json, outer);
      return example(json);
    };
    const allIn = (keyword: string): unknown[] => listed(schema.get(keyword)).map(each => inner(each));
    const [listedValue] = listed(schema.get('enum') ?? schema.get('examples'));
    const given = schema.get('const') ?? schema.get('default') ?? listedValue ?? schema.get('minimum');
    if (given != null && !isObject(given) && !isList(given)) return JSON.parse(inputText(given));
    const target = schema.has('$ref') && documents.find(String(schema.get('$ref')), scope);
    if (target) return inner(target.json, target.scope);
    const fields = Array.from(members(schema.get('properties')), ([name, each]) => [name, inner(each)]);
    const parts = [...allIn('allOf'), ...(schema.has('properties') ? [Object.fromEntries(fields)] : [])];
    if (parts.length > 0) return parts.every(isFields) ? Object.assign({}, ...parts) : parts[0];
    const kind = listed(schema.get('type')).find(each => each !== 'null');
    if (kind === 'array') return [...allIn('prefixItems'), ...allIn('items')].flatMap(listOf);
    return [...allIn('anyOf'), ...allIn('oneOf')].find(each => each != null) ?? JSON_ZEROS.get(kind) ?? null;
  });
}
