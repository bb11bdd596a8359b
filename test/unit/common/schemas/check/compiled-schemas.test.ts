import { describe, expect, test } from 'vitest';
import { CompiledSchemas, schemaTexts } from '../../../../../src/common/schemas/check/compiled-schemas.ts';
import { JsonSchema } from '../../../../../src/common/schemas/json-schema.ts';
import { checkerOf } from './bytes-checks.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');
const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
});
const avro = (...schemas: unknown[]) => checkerOf('AVRO', ...schemas.map(each => JSON.stringify(each)));

describe('Avro', () => {
  const order = avro(
    record('Line', { sku: 'string' }),
    record('Order', {
      paid: 'boolean',
      state: { type: 'enum', name: 'State', symbols: ['NEW', 'SENT'] },
      note: ['null', 'int'],
      lines: { type: 'array', items: 'Line' },
    }),
  );

  test.each([
    ['01 02 0202 04 0241 0242 00', undefined],
    ['01 02 00 03 08 0241 0242 00', undefined],
    ['02 02 00 00', 'value.paid is not a boolean'],
    ['01 04 00 00', 'value.state has the symbol 2, which its enum lacks'],
    ['01 01 00 00', 'value.state has the symbol -1, which its enum lacks'],
    ['01 02 04 00', 'value.note has the branch 2, which its union lacks'],
    ['01 02 02 ffffffff1f 00', 'value.note has a number of more than 32 bits'],
    ['01 02 00 04 0241 02ff 00', 'value.lines[1].sku is not UTF-8'],
    ['01 02 00 02 01', 'value.lines[0].sku has a negative length'],
    ['01 02 00 02 0441', 'value.lines[0].sku is cut off'],
    ['01 02 00 03 06 0241 0242 00', 'value.lines has a block with a wrong size'],
    ['01 02 00', 'value.lines is cut off'],
    ['01 02 00 00 00', 'value has 1 bytes after its end'],
  ])('%s: %s', (bytes, misfit) => expect(order(hex(bytes))).toBe(misfit));

  test('takes any bytes for the type bytes, which has no length', () => {
    expect(avro('bytes')(hex('ff'))).toBeUndefined();
  });

  test('ends at a limit for values without bytes, and for endless types', () => {
    expect(avro({ type: 'array', items: 'null' })(hex('feffffff0f 00'))).toMatch(/too many values/);
    const misfit = avro(record('Loop', { again: 'Loop' }))(hex(''))!;
    expect(misfit).toMatch(/\.again is nested more than 100 levels deep$/);
    expect(misfit.length).toBeLessThan(300);
  });
});

describe('Protobuf', () => {
  const shop = checkerOf(
    'PROTOBUF',
    `syntax = "proto2";
     message Order {
       required int64 id = 1; repeated Line lines = 2; repeated fixed32 sizes = 3; map<string, int32> tags = 4;
       optional google.api.Unknown other = 5;
       message Line { optional string sku = 1; }
     }
     message Refund { optional double amount = 9; }`,
  );

  test.each([
    ['00 0801 12030a0141 1a0401000000 1d01000000 22050a01411001 2a020801', undefined],
    ['0202 490000000000000000', undefined],
    ['040000 0a0141', undefined],
    // Without indexes, any top-level message may fit.
    ['0801', undefined],
    ['490000000000000000', undefined],
    ['0a0141', 'value.id has the wire type 2, and its type needs 0'],
    ['00 490000000000000000', 'value has a field 9, which its message lacks'],
    ['00', 'value.id is missing'],
    ['00 0801 12030a01ff', 'value.lines.sku is not UTF-8'],
    ['00 0801 12030a0241 41', 'value.lines.sku is cut off'],
    ['00 0801 1a03010000', 'value.sizes is cut off'],
    ['00 0801 22030a01ff', 'value.tags.key is not UTF-8'],
    ['0204 0801', 'value has indexes that name no message of its schema'],
  ])('%s: %s', (bytes, misfit) => expect(shop(hex(bytes))).toBe(misfit));

  test('takes indexes that count the maps of a message, and those that do not', () => {
    const text = `syntax = "proto3"; message A {
      repeated TagsEntry tags = 1;
      message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }
      message B { double size = 7; }
    }`;
    const check = checkerOf('PROTOBUF', text);
    for (const path of ['040000', '040002']) {
      expect(check(hex(`${path} 390000000000000000`))).toBeUndefined();
      expect(check(hex(`${path} 3801`))).toBe('value.size has the wire type 0, and its type needs 1');
    }
  });

  test('takes the indexes from a header', () => {
    expect(shop(hex('0801'), hex(''))).toBeUndefined();
    expect(shop(hex('0801'), hex('0202'))).toBe('value has a field 1, which its message lacks');
  });
});

describe('JSON Schema', () => {
  const properties = { id: { type: 'integer' }, code: { pattern: '^(?!x)' } };
  const order = checkerOf('JSON', JSON.stringify({ properties, required: ['id'] }));

  test.each([
    ['{"id":1}', undefined],
    ['{"id":"a"}', 'value.id must be of the type integer, not "a"'],
    ['{}', 'value.id is missing'],
    ['{', 'value does not fit: it is not JSON'],
    ['{"id":1,"code":"x"}', 'value.code must be a match of ^(?!x), not "x"'],
  ])('%s: %s', (text, misfit) => expect(order(Buffer.from(text))).toBe(misfit));

  test.each([
    '^\\s$',
    '^\\S$',
    '^.$',
    '^[\\s]$',
    '^[^\\s]$',
    '^[\\s\\S]$',
    '^[^\\S]$',
    '^[\\w\\s-_.]$',
    '^\\.$',
  ])('the pattern %s matches as in ECMAScript', pattern => {
    const check = checkerOf('JSON', JSON.stringify({ pattern }));
    for (const text of 'a.-/ \t\n\v\r\u0085\u00a0\u1680\u2000\u200b\u2028\u202f\u3000\ufeff\uff00')
      expect(check(Buffer.from(JSON.stringify(text))) === undefined, text).toBe(
        new RegExp(pattern).test(text),
      );
  });

  test.each([
    [{ $ref: './count.json' }],
    [{ $id: 'https://shop.example/all.json', allOf: [{ $ref: 'count.json' }] }],
    [{ allOf: [{ $ref: 'urn:inner' }], $defs: { inner: { $id: 'urn:inner', type: 'integer' } } }],
    [{ allOf: [{ $ref: '#inner' }], $defs: { inner: { $anchor: 'inner', type: 'integer' } } }],
  ])('finds the target of each $ref that the registry finds: %j', schema => {
    const check = new JsonSchema([
      { name: 'count.json', text: '{"type":"integer"}' },
      { name: 'schema', text: JSON.stringify(schema) },
    ]);
    check.check('1', 'value');
    expect(() => check.check('"a"', 'value')).toThrow('must be of the type integer');
  });
});

test('no bytes fit a schema that cannot be read', () => {
  expect(checkerOf('AVRO', '"Missing"')(hex(''))).toMatch(
    /brokers cannot read: the schema has the type Missing/,
  );
  expect(checkerOf('XML', '<a/>')(hex(''))).toMatch(/its format is XML/);
});

test.each([
  ['AVRO', JSON.stringify(['null', record('shop.Order', {})]), ['shop.Order']],
  ['AVRO', '"string"', []],
  ['PROTOBUF', 'syntax = "proto3"; package shop; message A { message B {} }', ['shop.A', 'shop.A.B']],
  ['JSON', '{"title":"Order"}', ['Order']],
])('the record names of %s %s', (type, text, names) => {
  expect(new CompiledSchemas().namesOf(schemaTexts(type, [{ name: 'schema', text }])).names).toEqual(names);
});

test('the shortest JSON Schema weighs as much as the 32 KB of its validator, at 16 bytes a character', () => {
  const { weight } = new CompiledSchemas().get(schemaTexts('JSON', [{ name: 'schema', text: '{}' }]));
  expect(weight).toBeGreaterThanOrEqual(2_000);
});
