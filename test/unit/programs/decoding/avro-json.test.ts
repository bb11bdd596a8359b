import avsc from 'avsc';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../../src/common/base/bytes/byte-writer.ts';
import { avroJson } from '../../../../src/programs/decoding/avro-json.ts';
import { parseAvroSchema } from '../../../../src/common/schemas/avro-parser.ts';

const decode = (schema: unknown, bytes: Buffer): string =>
  avroJson(parseAvroSchema(JSON.stringify(schema), new Map()), bytes);

function longs(...values: (number | bigint)[]): Buffer {
  const writer = new ByteWriter();
  for (const value of values) writer.varlong(value);
  return writer.concat();
}

const ORDER = {
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'count', type: { type: 'int' } },
    { name: 'paid', type: 'boolean' },
    { name: 'price', type: 'double' },
    { name: 'note', type: ['null', 'string'] },
    { name: 'state', type: { type: 'enum', name: 'State', symbols: ['NEW', 'SENT'] } },
    { name: 'hash', type: { type: 'fixed', name: 'other.Hash', size: 3 } },
    { name: 'blob', type: 'bytes' },
    { name: 'history', type: { type: 'array', items: 'State' } },
    { name: 'tags', type: { type: 'map', values: { type: 'array', items: 'int' } } },
    { name: 'next', type: ['null', 'shop.Order'] },
  ],
};
const oracle = avsc.Type.forSchema(ORDER as avsc.Schema);

const bytes = (size?: number) =>
  fc.uint8Array({ minLength: size ?? 0, maxLength: size ?? 10 }).map(each => Buffer.from(each));
const { order: orders } = fc.letrec(tie => ({
  order: fc.record({
    id: fc.integer({ min: -(2 ** 51), max: 2 ** 51 }),
    count: fc.integer(),
    paid: fc.boolean(),
    price: fc.double({ noNaN: true, noDefaultInfinity: true }),
    note: fc.option(fc.string({ unit: fc.constantFrom(...'a"\nä😀') })),
    state: fc.constantFrom('NEW', 'SENT'),
    hash: bytes(3),
    blob: bytes(),
    history: fc.array(fc.constantFrom('NEW', 'SENT')),
    tags: fc.dictionary(fc.stringMatching(/^k[a-z"]{0,3}$/), fc.array(fc.integer()), { maxKeys: 3 }),
    next: fc.option(tie('order'), { maxDepth: 2, freq: 2 }),
  }),
}));

test('records are decoded to the values that avsc has encoded', async () => {
  const base64 = (_: string, each: { type?: string; data: number[] } | null) =>
    each?.type === 'Buffer'
      ? Buffer.from(each.data).toString('base64')
      : Object.is(each, -0)
        ? 'minus zero'
        : each;
  await fc.assert(
    fc.property(orders, order => {
      // JSON.stringify drops the sign of a zero.
      const json = JSON.stringify(order, base64).replaceAll('"minus zero"', '-0.0');
      expect(decode(ORDER, oracle.toBuffer(order))).toBe(json);
    }),
    { numRuns: 60 },
  );
});

test('corrupt records give JSON or a MalformedError', async () => {
  const type = parseAvroSchema(JSON.stringify(ORDER), new Map());
  const samples = (await fc.sample(orders, { numRuns: 10 })).map(order => oracle.toBuffer(order));
  await fc.assert(
    fc.property(fc.constantFrom(...samples), fc.nat(), fc.nat(255), (sample, at, byte) => {
      const corrupt = Buffer.from(sample);
      corrupt[at % corrupt.length] = byte;
      try {
        JSON.parse(avroJson(type, corrupt));
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedError);
      }
    }),
    { numRuns: 300 },
  );
});

test('corrupt schemas give a type or a MalformedError', () => {
  const text = JSON.stringify(ORDER);
  const words = [...text.matchAll(/"[\w.]+"(?!:)|3/g)];
  for (const { index, 0: word } of words) {
    for (const other of ['null', '7', '[]', '{}', '"record"', '"__proto__"', '[null]', '-1']) {
      try {
        parseAvroSchema(text.slice(0, index) + other + text.slice(index + word.length), new Map());
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedError);
      }
    }
  }
});

test('a schema may have comments', () => {
  const text = `// A "licence".
    {"type": "enum", /* a\n * b */ "name": "E", "symbols": ["a//b/*c*/\\""]} // The end.`;
  expect(avroJson(parseAvroSchema(text, new Map()), longs(0))).toBe('"a//b/*c*/\\""');
});

test('a record in a union names its type if another branch is an object too', () => {
  const event = (name: string) => ({ type: 'record', name, fields: [{ name: 'id', type: 'int' }] });
  const empty = { type: 'record', name: 'None', fields: [] };
  const union = [event('shop.Paid'), event('shop.Refunded'), empty, 'null'];
  expect([longs(0, 1), longs(1, 1), longs(2), longs(3)].map(each => decode(union, each))).toEqual([
    '{"@type":"shop.Paid","id":1}',
    '{"@type":"shop.Refunded","id":1}',
    '{"@type":"None"}',
    'null',
  ]);
  expect(decode(['null', event('Paid')], longs(1, 1))).toBe('{"id":1}');
});

const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more });

test.each([
  ['long', longs(2n ** 63n - 1n), '9223372036854775807'],
  ['long', longs(-(2n ** 63n)), '-9223372036854775808'],
  ['float', avsc.Type.forSchema('float').toBuffer(0.1), '0.1'],
  ['double', avsc.Type.forSchema('double').toBuffer(Number.NaN), '"NaN"'],
  [logical('int', 'date'), longs(-1), '"1969-12-31"'],
  [logical('int', 'time-millis'), longs(3_600_001), '"01:00:00.001"'],
  [logical('long', 'time-micros'), longs(-1), '-1'],
  [logical('long', 'timestamp-millis'), longs(-1), '"1969-12-31T23:59:59.999Z"'],
  [logical('long', 'timestamp-millis'), longs(2n ** 63n - 1n), '9223372036854775807'],
  [logical('long', 'timestamp-nanos'), longs(1_769_846_400_000_000_001n), '"2026-01-31T08:00:00.000000001Z"'],
  [logical('long', 'local-timestamp-micros'), longs(1), '"1970-01-01T00:00:00.000001"'],
  [logical('long', 'constructor'), longs(1), '1'],
  [logical('bytes', 'decimal', { precision: 4, scale: 3 }), Buffer.from([2, 0xfb]), '-0.005'],
  [
    logical('fixed', 'decimal', { name: 'D', size: 9, scale: 2 }),
    Buffer.from('01'.padEnd(18, '0'), 'hex'),
    '184467440737095516.16',
  ],
  [
    logical('fixed', 'uuid', { name: 'U', size: 16 }),
    Buffer.alloc(16, 0xab),
    '"abababab-abab-abab-abab-abababababab"',
  ],
  [
    logical('fixed', 'duration', { name: 'P', size: 12 }),
    Buffer.from('010000000200000003000000', 'hex'),
    '{"months":1,"days":2,"millis":3}',
  ],
  [{ type: 'array', items: 'int' }, longs(-2, 2, 5, 6, 1, 7, 0), '[5,6,7]'],
  [{ type: 'record', name: 'R', fields: [{ name: '__proto__', type: 'int' }] }, longs(1), '{"__proto__":1}'],
])('%j is decoded', (schema, encoded, json) => {
  expect(decode(schema, encoded)).toBe(json);
});

test.each([
  [{ type: 'array', items: 'null' }, longs(2 ** 30, 0), 'more than 500000 values'],
  [
    {
      type: 'array',
      items: { type: 'record', name: 'R', fields: [{ name: 'n'.repeat(9_000), type: 'null' }] },
    },
    longs(2 ** 30, 0),
    'characters',
  ],
  [{ type: 'record', name: 'R', fields: [{ name: 'r', type: 'R' }] }, longs(), 'more than 100 levels'],
  [['null', ['int']], longs(0), 'a union directly in a union'],
  ['string', longs(2 ** 30), 'bytes wanted'],
  ['int', longs(1, 1), '1 bytes follow'],
])('input beyond the limits is refused (%#)', (schema, encoded, message) => {
  expect(() => decode(schema, encoded)).toThrow(message);
});
