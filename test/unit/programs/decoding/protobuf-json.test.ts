import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { expect, test, vi } from 'vitest';
import { MalformedError } from '../../../../src/common/base/bytes/byte-reader.ts';
import { protobufJson } from '../../../../src/programs/decoding/protobuf-json.ts';
import { parseProtobufSchemas } from '../../../../src/common/schemas/protobuf-schema.ts';

const messageOf = (text: string) => parseProtobufSchemas([{ name: 'test.proto', text }])[0]![0]!.message;
const decode = (text: string, hex: string): string =>
  protobufJson(messageOf(text), Buffer.from(hex.replaceAll(' ', ''), 'hex'));
const proto3 = (body: string): string => `syntax = "proto3"; message M { ${body} }`;

const INTEGERS = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  sint32: [-(2n ** 31n), 2n ** 31n - 1n],
  sfixed32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  fixed32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  sint64: [-(2n ** 63n), 2n ** 63n - 1n],
  sfixed64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
  fixed64: [0n, 2n ** 64n - 1n],
} as const;

test.each(Object.entries(INTEGERS))(
  '%s is decoded exactly as protobufjs has encoded it',
  async (type, [min, max]) => {
    const text = proto3(
      `${type} one = 1; repeated ${type} packed = 2; repeated ${type} loose = 3 [packed = false];`,
    );
    const oracle = protobuf.parse(text).root.lookupType('M');
    const message = messageOf(text);
    await fc.assert(
      fc.property(fc.array(fc.bigInt({ min, max }), { minLength: 1 }), integers => {
        const values = [...integers, min, max].map(String);
        const bytes = oracle
          .encode(oracle.fromObject({ one: values[0], packed: values, loose: values }))
          .finish();
        expect(protobufJson(message, Buffer.from(bytes))).toBe(
          `{"one":${values[0]},"packed":[${values}],"loose":[${values}]}`,
        );
      }),
      { numRuns: 20 },
    );
  },
);

const ORDER = proto3(`
  enum State { NEW = 0; SENT = 1; }
  string customer_name = 1; bytes blob = 2; bool paid = 3; double price = 4; float weight = 5; State state = 6;
  optional int32 rank = 7; map<int32, M> parts = 8; oneof pay { string card = 9; int32 cash = 10; } repeated M more = 11;
`);
const EMPTY = {
  customer_name: '',
  blob: '',
  paid: false,
  price: 0,
  weight: 0,
  state: 'NEW',
  parts: {},
  more: [],
};
const FULL = {
  ...{ customer_name: 'Zoë "Z"', blob: 'AP8=', paid: true, price: 1.25, weight: 0.1, state: 'SENT', rank: 0 },
  ...{ parts: { '-1': EMPTY }, cash: 0, more: [EMPTY] },
};
const orderType = protobuf.parse(ORDER, { keepCase: true }).root.lookupType('M');
const fullBytes = Buffer.from(orderType.encode(orderType.fromObject(FULL)).finish());

test('a message has the names of its schema, and the zeros that proto3 does not write', () => {
  expect(JSON.parse(protobufJson(messageOf(ORDER), fullBytes))).toEqual(FULL);
  expect(JSON.parse(decode(ORDER, ''))).toEqual(EMPTY);
});

test('no code is generated from a schema', () => {
  const codegen = vi.spyOn(protobuf.util as unknown as { codegen: () => unknown }, 'codegen');
  protobufJson(messageOf(ORDER), fullBytes);
  expect(codegen).not.toHaveBeenCalled();
  protobuf.parse(ORDER).root.lookupType('M').decode(fullBytes);
  expect(codegen).toHaveBeenCalled();
  codegen.mockRestore();
});

test.each([
  [
    'a field named __proto__',
    proto3('int32 __proto__ = 1; int32 constructor = 2;'),
    '0805',
    '{"__proto__":5,"constructor":0}',
  ],
  ['the last field of a oneof', proto3('oneof o { int32 a = 1; int32 b = 2; }'), '0801 1002', '{"b":2}'],
  [
    'a message in two parts',
    proto3('message N { int32 a = 1; int32 b = 2; } N n = 1;'),
    '0a020801 0a021002',
    '{"n":{"a":1,"b":2}}',
  ],
  [
    'an unknown field and enum value',
    proto3('enum E { Z = 0; } E e = 1;'),
    '0807 1203616263',
    '{"e":7,"2":"abc"}',
  ],
  ['a field of another wire type', proto3('optional string a = 1;'), '0807', '{"1":7}'],
  [
    'a group of proto2',
    'message M { optional group G = 1 { optional int32 a = 2; } optional int32 b = 3; }',
    '0b 1005 0c',
    '{"g":{"a":5}}',
  ],
  [
    'a timestamp',
    proto3('google.protobuf.Timestamp t = 1;'),
    '0a06 0801 10c0843d',
    '{"t":"1970-01-01T00:00:01.001Z"}',
  ],
  ['a wrapper', proto3('google.protobuf.Int64Value v = 1;'), '0a00', '{"v":0}'],
  [
    'a type that registries have built in',
    proto3('.google.type.Date d = 1; google.type.DayOfWeek w = 2;'),
    '0a020805 1001',
    '{"d":{"year":5,"month":0,"day":0},"w":"MONDAY"}',
  ],
  ["another of Google's types", proto3('google.rpc.Status s = 1;'), '0a020805', '{"s":{"1":5}}'],
  [
    "a file's own version of a built-in type",
    'syntax = "proto3"; package google.type; message Date { int32 own = 1; }',
    '0805',
    '{"own":5}',
  ],
  [
    "Confluent's decimal",
    proto3('repeated confluent.type.Decimal d = 1;'),
    '0a06 0a02022b 1802 0a0e 0a01ff 18feffffffffffffffff01 0a00',
    '{"d":[5.55,-100,0]}',
  ],
  [
    'a Struct',
    proto3('google.protobuf.Struct s = 1;'),
    '0a1a 0a18 0a0161 1213 3211 0a020800 0a031a0178 0a022001 0a022a00',
    '{"s":{"a":[null,"x",true,{}]}}',
  ],
  [
    'an Any with a type of the schema',
    proto3('google.protobuf.Any a = 1; message N { string s = 1; }'),
    '0a0d 0a05782f4d2e4e 1204 0a026869',
    '{"a":{"@type":"x/M.N","s":"hi"}}',
  ],
  [
    'an Any with another type',
    proto3('google.protobuf.Any a = 1;'),
    '0a0b 0a03782f4f 1204 0a026869',
    '{"a":{"@type":"x/O","1":"hi"}}',
  ],
  [
    'an Any with a wrapper',
    proto3('google.protobuf.Any a = 1;'),
    `0a20 0a1a${Buffer.from('/google.protobuf.BoolValue').toString('hex')} 12020801`,
    '{"a":{"@type":"/google.protobuf.BoolValue","value":true}}',
  ],
  [
    'a map as a registry prints it',
    proto3('repeated E m = 1; message E { option map_entry = true; string key = 1; int32 value = 2; }'),
    '0a05 0a0161 1001',
    '{"m":{"a":1}}',
  ],
  [
    'a schema with its own options',
    `${proto3('int32 a = 1 [(x) = 1];')} extend google.protobuf.FieldOptions { int32 x = 50000; }`,
    '0801',
    '{"a":1}',
  ],
])('%s is decoded', (_, schema, hex, json) => {
  expect(decode(schema, hex)).toBe(json);
});

test('without a schema, fields have numbers, and bytes are text, a message or base64', () => {
  const bytes = Buffer.from(
    '08ffffffffffffffffff01 12026869 1a020801 1a020802 2202ff00'.replaceAll(' ', ''),
    'hex',
  );
  expect(protobufJson(undefined, bytes)).toBe('{"1":-1,"2":"hi","3":[{"1":1},{"1":2}],"4":"/wA="}');
});

test('deep nesting is refused', () => {
  let nested = Buffer.alloc(0);
  for (let depth = 0; depth < 200; depth++)
    nested = Buffer.from(protobuf.Writer.create().uint32(10).bytes(nested).finish());
  expect(() => protobufJson(messageOf(proto3('M m = 1;')), nested)).toThrow('more than 100 levels');
  expect(protobufJson(undefined, nested)).toMatch(/^(\{"1":){101}"/);
  expect(() => protobufJson(undefined, Buffer.alloc(100_000, 0x0b))).toThrow('more than 100 levels');
});

test('corrupt messages and schemas give JSON or a MalformedError', async () => {
  const message = messageOf(ORDER);
  const survives = (run: () => string): void => {
    try {
      JSON.parse(run());
    } catch (error) {
      expect(error).toBeInstanceOf(MalformedError);
    }
  };
  await fc.assert(
    fc.property(fc.nat(fullBytes.length - 1), fc.nat(255), (at, byte) => {
      const corrupt = Buffer.from(fullBytes);
      corrupt[at] = byte;
      survives(() => protobufJson(message, corrupt));
      survives(() => protobufJson(undefined, corrupt));
    }),
    { numRuns: 300 },
  );
  const words = fc.constantFrom(
    '',
    '{',
    '}',
    'repeated',
    '__proto__',
    'constructor',
    'toString',
    '-1',
    'group',
  );
  await fc.assert(
    fc.property(fc.constantFrom(...ORDER.matchAll(/\w+/g)), words, ({ index, 0: word }, other) => {
      const text = ORDER.slice(0, index) + other + ORDER.slice(index + word.length);
      survives(() => protobufJson(parseProtobufSchemas([{ name: 'x', text }])[0]![0]?.message, fullBytes));
    }),
    { numRuns: 80 },
  );
});

test('a message that comes in two parts at each level is merged without copying its bytes', () => {
  const message = messageOf(proto3('M inner = 1; string text = 2;'));
  let bytes = protobuf.Writer.create().uint32(0x12).string('x'.repeat(1_000)).finish();
  for (let level = 0; level < 50; level++) {
    bytes = protobuf.Writer.create().uint32(0x0a).bytes(bytes).uint32(0x0a).uint32(0).finish();
  }
  const concat = vi.spyOn(Buffer, 'concat');
  const json = protobufJson(message, Buffer.from(bytes));
  const copies = concat.mock.calls.length;
  concat.mockRestore();
  expect(json).toBe(`${'{"inner":'.repeat(50)}{"text":"${'x'.repeat(1_000)}"}${',"text":""}'.repeat(50)}`);
  expect(copies).toBe(0);
});
