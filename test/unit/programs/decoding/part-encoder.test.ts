import { afterAll, beforeAll, expect, test } from 'vitest';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { shownText } from '../../../../src/programs/decoding/decoded.ts';
import { decodersOf } from '../../../../src/programs/decoding/decoder-settings.ts';
import type { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import { encodedRecordOfJson } from '../../../../src/programs/tools/odradek/records/encoded-lines.ts';
import { recordOfJson } from '../../../../src/programs/tools/odradek/records/record-lines.ts';
import {
  framed,
  type RegisteredSchema,
  SchemaRegistryMock,
} from '../../../support/schemas/schema-registry-mock.ts';

/* test/programs/console/serializers.check.ts compares the bytes with those of Confluent's serializers. */

let registry: SchemaRegistryMock;
let decoders: Decoders;

beforeAll(async () => {
  registry = await SchemaRegistryMock.start();
  const properties = new Map([['schema.registry.url', registry.url]]);
  decoders = await decodersOf(new NodeRuntime(), properties, { name: 'test', directory: '/' });
});
afterAll(() => registry.close());

/** The text as a reader sees it, or the error. */
async function written(schema: RegisteredSchema, text: string): Promise<string> {
  const topic = `t${registry.requests.length}`;
  registry.register(`${topic}-value`, schema);
  try {
    const value = (await decoders.encoderFor(topic)).value!.encodeText(text);
    return shownText(await decoders.forTopic(topic).value.decode({ key: null, value }));
  } catch (error) {
    return (error as Error).message.replace(/.*\(id \d+\): /, '');
  }
}

const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more });
const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields });
const DECIMAL = logical('bytes', 'decimal', { precision: 4, scale: 2 });
const ID = { name: 'id', type: 'int' };
const EVENTS = [record('Paid', ID), record('Refunded', ID)];
const DEFAULTS = record(
  'R',
  { name: 'b', type: 'bytes', default: '\u00ff' },
  { name: 'd', type: logical('int', 'date'), default: 1 },
  { name: 'n', type: ['string', 'null'] },
);

test.each<[unknown, string, string?]>([
  ['long', '-9223372036854775808'],
  ['long', '9223372036854775808', 'value must be an integer of 64 bits, not 9223372036854775808'],
  ['int', '1.5', 'value must be an integer of 32 bits, not 1.5'],
  ['float', '1e39', 'value must be a number that fits a float, not 1e39'],
  ['double', 'NaN'],
  ['string', '{"a":1}'],
  ['bytes', 'AP8='],
  ['bytes', 'a b', 'value must be bytes in base64, not "a b"'],
  [DECIMAL, '-1.28'],
  [
    DECIMAL,
    '5.555',
    'value must be a number with at most 2 digits before and 2 digits after the point, not 5.555',
  ],
  [
    DECIMAL,
    '100',
    'value must be a number with at most 2 digits before and 2 digits after the point, not 100',
  ],
  [logical('fixed', 'decimal', { name: 'D', size: 9, scale: 1 }), '-0.5'],
  [logical('fixed', 'duration', { name: 'D', size: 12 }), '{"months":1,"days":2,"millis":3}'],
  [logical('string', 'uuid'), 'x', 'value must be a UUID, not "x"'],
  [logical('int', 'date'), '1969-12-31'],
  [logical('long', 'time-micros'), '01:00:00.000001'],
  [logical('long', 'local-timestamp-nanos'), '1969-12-31T23:59:59.999999999'],
  [logical('long', 'timestamp-millis'), '2026-01-31T09:00+01:00', '2026-01-31T08:00:00.000Z'],
  [
    logical('long', 'timestamp-millis'),
    '2026-01-31T08:00',
    'value must be a timestamp-millis, as "2026-01-31T08:00:00.000Z", not "2026-01-31T08:00"',
  ],
  [{ type: 'map', values: { type: 'array', items: 'boolean' } }, '{"__proto__":[true],"b":[]}'],
  [{ type: 'array', items: ['float', 'bytes', 'string', 'long'] }, '[9007199254740993,0.5,"12","abcd"]'],
  [['null', 'string'], '{"string":"a"}', 'a'],
  [['null', 'string'], '12'],
  [['null', logical('int', 'date'), 'long'], '5'],
  [[logical('long', 'timestamp-millis'), 'double'], '5.0', '5'],
  [[logical('long', 'timestamp-millis'), 'double'], '5e0', '5'],
  [['string', logical('long', 'timestamp-millis')], '2026-01-31T09:00:00+01:00'],
  [['long', 'double'], '2.0'],
  [['string', 'bytes'], '{"bytes":"aGk="}', '{"@type":"bytes","value":"aGk="}'],
  [['long', 'string'], '{"@type":"string","value":"7"}', '7'],
  [
    ['long', 'string'],
    '7',
    'value may be JSON or a string without quotes: name its branch, as {"@type":"string","value":"7"}',
  ],
  ['double', '-0.0'],
  ['float', '-0.0'],
  [
    logical('int', 'time-millis'),
    '86400001',
    'value must be a time of day, from 0 to 86399999, not 86400001',
  ],
  [
    logical('fixed', 'duration', { name: 'D', size: 12 }),
    '{"months":1,"days":2,"millis":3,"years":4}',
    'value.years is no field of a duration',
  ],
  [EVENTS, '{"@type":"Refunded","id":1}'],
  [EVENTS, '{"Refunded":{"id":1}}', '{"@type":"Refunded","id":1}'],
  [EVENTS, '{"id":1}', 'value fits Paid and Refunded: name one of them in "@type"'],
  [['null', EVENTS[0]], '{"id":"1"}', 'value.id must be an integer, not "1"'],
  [EVENTS[0], '{"id":1,"idd":2}', 'value.idd is no field of Paid'],
  [EVENTS[0], '{}', 'value.id is missing'],
  [EVENTS[0], '{"id":', 'it is not JSON'],
  [DEFAULTS, '{}', '{"b":"/w==","d":"1970-01-02","n":null}'],
  [record('R', { name: 'n', type: 'long', default: 2 ** 60 }), '{}', '{"n":1152921504606847000}'],
])('Avro is read as it was written, or refused with the reason (%#)', async (schema, text, result = text) => {
  expect(await written({ schema: JSON.stringify(schema) }, text)).toBe(result);
});

const proto3 = (body: string): string => `syntax = "proto3"; message M { ${body} }`;

test.each<[string, string, string?]>([
  [proto3('sint32 a = 2; fixed64 b = 1; int32 c = 3;'), '{"a":-2147483648,"b":18446744073709551615,"c":-1}'],
  [proto3('int64 user_id = 1; optional bool b = 2;'), '{"userId":"7","b":null}', '{"user_id":7}'],
  [proto3('map<bool, E> m = 1; enum E { Z = 0; A = 1; }'), '{"m":{"true":"A","false":7}}'],
  [
    proto3('google.protobuf.Value v = 1; google.protobuf.Struct s = 2;'),
    '{"v":null,"s":{"a":[0,"",false,{}]}}',
  ],
  [proto3('google.protobuf.Timestamp t = 1;'), '{"t":"1969-12-31T23:59:59.500Z"}'],
  [proto3('confluent.type.Decimal d = 1; google.protobuf.BoolValue b = 2;'), '{"d":-5.50,"b":false}'],
  [proto3('google.protobuf.Any a = 1;'), '{"a":{"@type":"x/google.type.Decimal","value":"1"}}'],
  [proto3('message N { int32 a = 1; }'), '{"@type":"M.N","a":1}', '{"a":1}'],
  [proto3(''), '{"@type":"N"}', 'value.@type must be a message of the schema (M), not "N"'],
  [
    proto3('google.protobuf.Any a = 1;'),
    '{"a":{"@type":"x/google.protobuf.Int64Value","value":5,"junk":1}}',
    'value.a.junk is no field of google.protobuf.Int64Value',
  ],
  [
    proto3('enum E { option allow_alias = true; Z = 0; ONE = 1; UNO = 1; } E e = 1; map<string, E> m = 2;'),
    '{"e":"UNO","m":{"a":"UNO"}}',
    '{"e":"ONE","m":{"a":"ONE"}}',
  ],
  [proto3('string foo_bar = 1 [json_name = "custom"];'), '{"custom":"x"}', '{"foo_bar":"x"}'],
  [proto3('double d = 1; float f = 2;'), '{"d":-0.0,"f":-0.0}'],
  [proto3('uint32 a = 1;'), '{"a":-1}', 'value.a must be an integer of 32 bits without a sign, not -1'],
  [proto3('int32 a = 1;'), '{"b":1}', 'value.b is no field of M'],
  [proto3('oneof o { int32 a = 1; int32 b = 2; }'), '{"a":0}'],
  [
    proto3('oneof o { int32 a = 1; int32 b = 2; }'),
    '{"a":1,"b":2}',
    'value.b and value.a exclude each other',
  ],
  ['message M { repeated group G = 1 { required int32 a = 2; } }', '{"g":[{"a":0}]}'],
  ['message M { required int32 a = 1; }', '{}', 'value.a is missing'],
])(
  'Protobuf is read as it was written, or refused with the reason (%#)',
  async (schema, text, result = text) => {
    expect(await written({ schema, schemaType: 'PROTOBUF' }, text)).toBe(result);
  },
);

const draft = (number: number) => ({ $schema: `http://json-schema.org/draft-0${number}/schema#` });

test.each<[object, string, string, string]>([
  [{ ...draft(4), items: { type: 'integer', const: 2 } }, '[1]', '[1.5]', 'of the type integer'],
  [
    { ...draft(7), prefixItems: [{ type: 'string' }], items: { type: 'integer' } },
    '[1.0]',
    '["a"]',
    'integer',
  ],
  [{ ...draft(7), items: { $id: 'a', contains: true, minContains: 0 } }, '[[1]]', '[[]]', 'at least 1'],
  [{ ...draft(7), dependentRequired: { a: ['b'] }, required: ['a'] }, '{"a":1}', '{}', 'value.a is missing'],
  [{ type: ['integer', 'null'] }, '9223372036854775807', '1.5', 'of the type integer or null'],
  [{ enum: [{ a: 1, b: 2 }] }, '{"b":2.0,"a":1}', '{"a":1}', 'one of'],
  [{ const: null }, 'null', '[]', 'one of null'],
  [{ type: 'number', multipleOf: 0.01 }, '0.07', '0.075', 'a multiple of 0.01'],
  [{ type: 'number', minimum: 1, exclusiveMinimum: true }, '1.1', '1', 'above 1'],
  [{ type: 'string', maxLength: 1 }, '😀', 'ab', 'more than 1 characters'],
  [{ pattern: '^\\u00eb\\d' }, 'ë1x', 'e1', 'a match of'],
  [{ required: ['a'] }, '{"a":null}', '{}', 'value.a is missing'],
  [
    { patternProperties: { '^x': true }, additionalProperties: false },
    '{"x1":1}',
    '{"y":1}',
    'value.y is not allowed',
  ],
  [{ dependencies: { a: ['b'] } }, '{"b":1}', '{"a":1}', 'value.b is missing'],
  [{ items: [{ type: 'string' }], additionalItems: false }, '["a"]', '["a",1]', 'more than 1 items'],
  [{ uniqueItems: true }, '[1,"1"]', '[10,1e1]', 'twice'],
  [{ contains: { const: 1 } }, '[0,1]', '[0]', 'at least 1'],
  [{ oneOf: [{ minItems: 1 }, { maxItems: 1 }] }, '[]', '[1]', 'exactly one'],
  [{ if: { required: ['a'] }, else: { not: { required: ['b'] } } }, '{"a":1,"b":1}', '{"b":1}', '"not"'],
  [{ type: 'array', items: { $ref: '#' } }, '[[]]', '[[1]]', 'value[0][0] must be'],
  [{ items: { $ref: 'id.json#/$defs/a~1b' } }, '[1]', '["a"]', 'of the type integer'],
  [{ items: { $ref: 'http://localhost/other.json' } }, '[]', '[1]', 'cannot check'],
  [{ items: { unevaluatedProperties: false } }, '[{}]', '[{"a":1}]', 'value[0].a is not allowed'],
  [{ items: { $ref: '#/items' } }, '[]', '[1]', 'levels deep'],
])('JSON is checked against %j', async (rules, good, bad, reason) => {
  registry.register('id', { schema: '{"$defs":{"a/b":{"type":"integer"}}}', schemaType: 'JSON' });
  const references = [{ name: 'id.json', subject: 'id', version: 1 }];
  const schema = { schema: JSON.stringify(rules), schemaType: 'JSON', references } as const;
  expect([good, JSON.stringify(good)]).toContain(await written(schema, good));
  expect(await written(schema, bad)).toContain(reason);
});

test('a schema with rules is refused, and so is a missing subject of the values', async () => {
  const ruleSet = { domainRules: [{ type: 'ENCRYPT' }] };
  expect(await written({ schema: '"string"', ruleSet }, 'secret')).toContain('data contract');
  await expect(decoders.encoderFor('none')).rejects.toThrow('no subject none-value');
  await expect(decoders.encoderFor('none', { valueSubject: '', keySubject: 'k' })).rejects.toThrow(
    'no subject k',
  );
  expect(await decoders.encoderFor('none', { valueSubject: '' })).toEqual({});
});

test('a decoded line is encoded again without its old schema id, unless a part was not decoded', async () => {
  registry.register('lines-value', { schema: '"long"' });
  const encoder = await decoders.encoderFor('lines');
  const recordOf = (line: string) => encodedRecordOfJson(encoder, Buffer.from(line), 3, 0);
  expect(
    recordOf('{"key":"k","value":9007199254740993,"headers":[{"key":"__value_schema_id"}]}'),
  ).toMatchObject({
    key: Buffer.from('k'),
    value: encoder.value!.encodeText('9007199254740993'),
    headers: [],
  });
  expect(recordOf('{"value":null}').value).toBeNull();
  expect(() => recordOf('{"key":"00","keyFormat":"hex","value":1}')).toThrow(
    /line 3 .* key cannot be made again/,
  );
  expect(() => recordOf('{"value":true}')).toThrow(/line 3 .* must be an integer/);
  expect(() => recordOf('{"value":')).toThrow(/line 3 .* no JSON/);
});

/** Encodes a decoded line with `schema`, and decodes the result. */
async function copied(schema: RegisteredSchema, line: object) {
  const topic = `c${registry.requests.length}`;
  registry.register(`${topic}-value`, schema);
  const copy = encodedRecordOfJson(await decoders.encoderFor(topic), Buffer.from(JSON.stringify(line)), 1, 0);
  return decoders.forTopic(topic).value.decode(copy);
}

test('a decoded line keeps its Protobuf message', async () => {
  const schema = {
    schema: `${proto3('int32 id = 1;')} message N { int32 id = 1; }`,
    schemaType: 'PROTOBUF',
  } as const;
  const line = { value: { id: 1 }, valueFormat: 'protobuf' };
  expect((await copied(schema, { ...line, valueSchema: 'N (id 69)' })).schema).toMatch(/^N /);
  await expect(copied(schema, { ...line, valueSchema: 'O (id 69)' })).rejects.toThrow('has no type O');
});

test('a record that can be two nested messages is shown as both, and is not copied as one of them', async () => {
  const schema = {
    schema: proto3(
      'map<bool, bool> m = 1; message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; }',
    ),
    schemaType: 'PROTOBUF',
  } as const;
  const { id } = registry.register('nested-value', schema);
  const atIndex = (index: number) =>
    decoders
      .forTopic('nested')
      .value.decode({ key: null, value: framed(id, Buffer.of(4, 0, 2 * index, 8, 5)) });
  expect((await atIndex(0)).json).toBe('{"cents":5}');
  expect((await atIndex(2)).json).toBe('{"refund":5}');
  // This index is Paid for a serializer that counts the map, and Refunded for one that does not.
  const { json, schema: valueSchema } = await atIndex(1);
  expect(json).toBe('{"@type":"M.Paid","cents":5,"@or":[{"@type":"M.Refunded","refund":5}]}');
  const value = JSON.parse(json);
  await expect(copied(schema, { value, valueSchema })).rejects.toThrow('keep the right one');
  expect((await copied(schema, { value: value['@or'][0], valueSchema })).json).toBe('{"refund":5}');
});

test('a decoded line keeps its Avro record', async () => {
  const line = { value: { id: 1 }, valueFormat: 'avro', valueSchema: 'Refunded (id 69)' };
  const copy = (type: unknown) => copied({ schema: JSON.stringify(type) }, line);
  expect((await copy(EVENTS[1])).json).toBe('{"id":1}');
  expect((await copy(EVENTS)).json).toBe('{"@type":"Refunded","id":1}');
  await expect(copy(EVENTS[0])).rejects.toThrow('has no type Refunded');
  await expect(copy(['null', EVENTS[0]])).rejects.toThrow('has no type Refunded');
});

test('the null of a union does not become a tombstone', async () => {
  const line = { value: null, valueFormat: 'avro', valueSchema: 'union (id 69)' };
  expect((await copied({ schema: '["null","long"]' }, line)).format).toBe('avro');
});

test.each(['{"value":"00ff","valueFormat":"hex"}', '{"value":null,"valueFormat":"avro"}'])(
  'without a schema, the decoded line %s is refused',
  line => expect(() => recordOfJson(line, 1, 0)).toThrow('cannot be made again'),
);
