import { describe, expect, test } from 'vitest';
import {
  parseProtobufSchemas,
  type ProtobufMessage,
} from '../../../../../../src/common/schemas/protobuf-schema.ts';
import { NESTING_MAX } from '../../../../../../src/common/schemas/protobuf-syntax.ts';
import { WireType } from '../../../../../../src/common/schemas/protobuf-wire.ts';
import {
  BREAKS_MAX,
  type ParsedSchema,
} from '../../../../../../src/programs/registry/formats/schema-format.ts';
import { parseProtobuf } from '../../../../../../src/programs/registry/formats/protobuf/protobuf-format.ts';
import { decodeWith } from '../../../../../../src/programs/decoding/schema.ts';
import { checkerOf } from '../../../../common/schemas/check/bytes-checks.ts';
import { PROTOBUF_SAMPLES } from '../../../../../support/schemas/protobuf-samples.ts';

const PROTO3 = 'syntax = "proto3";';

function parse(text: string, ...references: string[]): ParsedSchema {
  const sources = references.map((text, index) => ({ name: `${index}.proto`, text }));
  return parseProtobuf(text, { references: sources, isNew: true });
}

function descriptor(...parts: (string | number[])[]): string {
  return Buffer.concat(parts.map(part => Buffer.from(part))).toString('base64');
}

describe('the printed forms', () => {
  const schema =
    parse(`syntax='proto2'; package p; import "google/protobuf/empty.proto"; import "confluent/meta.proto";
    enum E { B = 1; A = 0; } // A comment.
    message M { message N { optional E e = 1; reserved 9, 0x3 to 4; } /* More. */
      optional N b = 2 [json_name = "c", (confluent.field_meta) = { tags: ["x"] }]; oneof o { bool a = 1; } }`);

  test('the stored text has one layout and no comments', () => {
    expect(schema.text.split('\n')).toEqual([
      ...['syntax = "proto2";', 'package p;', ''],
      ...['import "google/protobuf/empty.proto";', 'import "confluent/meta.proto";', '', 'message M {'],
      ...[
        '  optional N b = 2 [',
        '    (confluent.field_meta) = {',
        '      tags: [',
        '        "x"',
        '      ]',
      ],
      ...['    },', '    json_name = "c"', '  ];', '', '  oneof o {', '    bool a = 1;', '  }', ''],
      ...['  message N {', '    reserved 9, 3 to 4;', '  ', '    optional E e = 1;', '  }', '}'],
      ...['enum E {', '  B = 1;', '  A = 0;', '}', ''],
    ]);
    expect(schema.formatted('resolved')).toBe(schema.text);
  });

  test('the normalised text is sorted and has full names', () => {
    expect(schema.normalized().replace(/\s+/g, ' ')).toBe(
      'package p; import "confluent/meta.proto"; import "google/protobuf/empty.proto"; message M { ' +
        'optional .p.M.N b = 2 [ (confluent.field_meta) = { tags: "x" }, json_name = "c" ]; oneof o { bool a = 1; } ' +
        'message N { reserved 3 to 4; reserved 9; optional .p.E e = 1; } } enum E { A = 0; B = 1; } ',
    );
  });

  test('the serialized form is a descriptor with the name "default"', () => {
    expect(parse(`${PROTO3} message M { M m = 1; }`).formatted('serialized')).toBe(
      descriptor(
        [10, 7],
        'default',
        [34, 15, 10, 1],
        'M',
        [18, 10, 10, 1],
        'm',
        [24, 1, 40, 11, 50, 1],
        'M',
        [98, 6],
        'proto3',
      ),
    );
  });

  test.each(PROTOBUF_SAMPLES.map((sample, index) => ({ ...sample, index })))(
    '$name comes back from its descriptor, and the decoders read it',
    ({ text, index }) => {
      const references = PROTOBUF_SAMPLES.slice(0, index);
      const original = parseProtobuf(text, { references, isNew: true });
      const back = parseProtobuf(original.formatted('serialized'), { references, isNew: true });
      expect([...back.breaksWith(original), ...original.breaksWith(back)]).toEqual([]);
      for (const { text } of [original, back]) {
        expect(parseProtobufSchemas([...references, { name: 'stored', text }]).at(-1)).not.toEqual([]);
      }
    },
  );

  test('normalising makes a map of an entry message, unless that moves another message', () => {
    const entry = 'repeated E m = 1; message E { option map_entry = true; string key = 1; bool value = 2; }';
    expect(parse(`${PROTO3} message M { ${entry} }`).normalized()).toContain('map<string, bool> m = 1;\n}');
    expect(parse(`${PROTO3} message M { ${entry} message N {} }`).normalized()).toContain('repeated .M.E m');
  });
});

describe('the checks', () => {
  test.each([
    ['', 'it is empty'],
    ['message M {\n int32 a = 1; }', 'line 2: a field of proto2 must be optional, required or repeated'],
    [`${PROTO3} message M { required int32 a = 1; }`, 'a field of proto3 cannot be required'],
    ['edition = "2023"; message M { optional int32 a = 1; }', 'a field of an edition cannot be optional'],
    ['syntax = "proto4";', 'must be one of proto2, proto3'],
    ['message M { map<bytes, M> a = 1; }', 'as the key of a map'],
    ['message M { optional int32 a = 4294967296; }', 'an integer of 32 bits'],
    ['message M {} enum M {}', 'M is declared twice'],
    ['message M { optional N n = 1; }', 'M.n: the type N is unknown'],
    ['enum E {} service S { rpc R (E) returns (E); }', 'S.R: the type E must be a message'],
    ['option a = "\\q";', 'escape sequence'],
    ['message M {} /*', 'never closed'],
    ['message M {'.repeat(NESTING_MAX + 1), `more than ${NESTING_MAX} levels`],
    [`option a = ${'{ a '.repeat(NESTING_MAX + 1)}`, `more than ${NESTING_MAX} levels`],
    [`message ${'M'.repeat(1001)} {}`, 'a name has more than 1000 characters'],
    [`package ${'p'.repeat(999)}; message M {}`, 'has more than 1000 characters'],
    ['AAAA', 'cannot be read as a FileDescriptorProto'],
    [descriptor([34, 16, 10, 14], 'A {} message B'), 'is not a valid name'],
  ])('refuse %j', (text, problem) => {
    expect(() => parse(text)).toThrow(problem);
  });

  test('accept a built-in type without its import, and add the import to the descriptor', () => {
    const schema = parse(`${PROTO3} message M { google.protobuf.Timestamp at = 1; }`);
    expect(schema.text).not.toContain('import');
    expect(parse(schema.formatted('serialized')).text).toContain('import "google/protobuf/timestamp.proto";');
  });

  test.each(['\r', '\r\n', '\n'])('take %j as the end of a line', end => {
    const text = ['message A {} // One.', 'message B {}', ''].join(end);
    expect(parse(text).text).toContain('message B');
    expect(parseProtobufSchemas([{ name: 'file', text }])[0]).toHaveLength(2);
    expect(() => parse(`${text}?`)).toThrow('line 3');
  });

  test('refuse a descriptor with too many parts while it is read', () => {
    expect(() => parse(Buffer.alloc(400_000, '3200', 'hex').toString('base64'))).toThrow('tokens');
  });

  test('name the reference that is wrong', () => {
    expect(() => parse('message M {}', 'message {')).toThrow('the reference 0.proto: line 1');
  });

  test('accept a number that is used twice, and an unused import without a reference', () => {
    expect(parse(`${PROTO3} import "x.proto"; message M { bool a = 1; bool b = 1; }`).text).toContain(
      'b = 1',
    );
  });

  test('pass over an unknown type in a stored schema', () => {
    const stored = parseProtobuf('message M { optional N n = 1; }', { references: [], isNew: false });
    expect(stored.normalized()).toContain('optional N n');
    expect(stored.breaksWith(stored)).toEqual([]);
  });
});

describe('a comparison', () => {
  const withFields = (fields: string): ParsedSchema =>
    parse(`package p; message M { ${fields} } message N {} enum E { A = 0; }`);
  const paths = (reader: ParsedSchema, writer: ParsedSchema): string =>
    reader
      .breaksWith(writer)
      .map(({ path }) => path)
      .join();
  const entry = 'repeated X a = 1; message X { optional string key = 1; optional int64 value = 2;';

  test.each([
    ['optional int32 a = 1;', 'optional E b = 1; optional N c = 2;', '', ''],
    ['optional string a = 1;', 'repeated bytes a = 1;', '', ''],
    ['optional int32 a = 1;', 'optional sint32 a = 1;', 'M.a', 'M.a'],
    ['optional int32 a = 1;', 'repeated int32 a = 1;', 'M.a', 'M.a'],
    ['optional M a = 1;', 'optional N a = 1;', 'M.a', 'M.a'],
    ['', 'required bool a = 1;', 'M.a', 'M.a'],
    ['', 'message __proto__ {}', '', 'M.__proto__'],
    ['optional group A = 1 {}', 'optional A a = 1; message A {}', 'M.a', 'M.a'],
    [
      'optional group A = 1 { optional bool b = 1; }',
      'optional group A = 1 { optional float b = 1; }',
      'M.A.b',
      'M.A.b',
    ],
    ['map<int32, bool> a = 1;', 'map<string, bool> a = 1;', 'M.a', 'M.a'],
    ['map<string, int32> a = 1;', `${entry} option map_entry = true; }`, '', ''],
    ['map<string, int32> a = 1;', `${entry} }`, 'M.a', 'M.X,M.a'],
    ['optional bool a = 1;', 'oneof o { bool a = 1; bool b = 2; }', '', ''],
    ['required bool a = 1;', 'oneof o { bool a = 1; }', 'M.a', 'M.a'],
    ['optional bool a = 1; optional bool b = 2;', 'oneof o { bool a = 1; bool b = 2; }', 'M.b', ''],
    ['oneof o { bool a = 1; } oneof q { bool b = 2; }', 'oneof r { bool a = 1; bool b = 2; }', 'M.b', ''],
    ['oneof o { bool a = 1; bool b = 2; }', 'oneof q { bool a = 1; bool b = 2; }', '', ''],
    ['oneof o { bool a = 1; bool b = 2; }', 'oneof o { bool a = 1; }', 'M.b', ''],
  ])('of %j with %j', (before, after, backward, forward) => {
    const [old, next] = [withFields(before), withFields(after)];
    expect([paths(next, old), paths(old, next)]).toEqual([backward, forward]);
  });

  test('follows fields into references, also round a cycle, and explains the break', () => {
    const order = (type: string): ParsedSchema =>
      parse(
        `${PROTO3} message Order { repeated Line lines = 1; }`,
        `${PROTO3} message Line { Line next = 1; ${type} sku = 2; }`,
      );
    expect(order('int64').breaksWith(order('string'))).toEqual([
      {
        path: 'Order.lines[].sku',
        problem: 'the reader has int64 as field 2, and the writer has string',
        remedy: 'use one of string, bytes in the reader, or give the changed field a new number',
      },
    ]);
  });

  test('knows the features of editions', () => {
    const edition = (options: string): ParsedSchema =>
      parse(`edition = "2023"; message M { M a = 1 ${options}; }`);
    expect(paths(edition('[features.message_encoding = DELIMITED]'), edition(''))).toBe('M.a');
    expect(paths(edition('[features.field_presence = LEGACY_REQUIRED]'), parse('message M {}'))).toBe('M.a');
  });

  test('names another package once, and gives only the first reasons', () => {
    expect(paths(parse('message M {}'), withFields(''))).toBe('package');
    const many = Array.from({ length: 30 }, (_, index) => `required bool f${index} = ${index + 1};`);
    expect(withFields(many.join('')).breaksWith(withFields(''))).toHaveLength(BREAKS_MAX);
  });
});

describe('the decoders', () => {
  const typeOf = (message: unknown, number: number) => (message as ProtobufMessage).fields.get(number)!.type;
  const [, legacy, shop] = parseProtobufSchemas(PROTOBUF_SAMPLES);

  test.each([
    [`${PROTO3} message M { optional bool a = 1; optional bool _a = 2; }`, ['a', '_a']],
    [`${PROTO3} package google.x; import "google/type/money.proto"; message M { type.Money a = 1; }`, ['a']],
    ['message M { optional group g = 1 {} reserved 1; }', ['g']],
  ])('read the stored text of %j', (text, names) => {
    const [declared] = parseProtobufSchemas([{ name: 'stored', text: parse(text).text }])[0]!;
    expect([...declared!.message.fields.values()].map(field => field.name)).toEqual(names);
  });

  test.each([
    ['040002 0805', 'Order.Paid (id 1, also fits Order.Refunded)'],
    ['040004 0805', 'Order.Refunded (id 1)'],
    ['040006 0a00', 'Order.Note (id 1)'],
    ['040000 0805', 'Order.Paid (id 1)'],
    ['040004 0a00', 'Order.Note (id 1)'],
  ])('count a map in the indexes of %s, unless only another count fits', (hex, label) => {
    const { text } = parse(`${PROTO3} message Order { map<string, string> labels = 1;
      message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; } message Note { string text = 1; } }`);
    const messages = parseProtobufSchemas([{ name: 'stored', text }])[0]!;
    const bytes = Buffer.from(hex.replace(' ', ''), 'hex');
    expect(decodeWith({ format: 'protobuf', subject: '', messages }, 'id 1', bytes, undefined).schema).toBe(
      label,
    );
    expect(checkerOf('PROTOBUF', text)(bytes)).toBeUndefined();
  });

  test('read a oneof and a group inside a group', () => {
    const result = legacy![0]!.message.fields.get(7)!;
    expect(result).toMatchObject({ name: 'result', wireType: WireType.GROUP, isRepeated: true });
    expect((result.type as ProtobufMessage).fields.get(2)).toMatchObject({
      wireType: WireType.GROUP,
      oneof: 'link',
    });
  });

  test('find a type in the scopes around a field, and among all well-known types', () => {
    const order = shop![0]!.message;
    expect(typeOf(order, 3)).toEqual(
      new Map([
        [0, '"NEW"'],
        [1, '"PAID"'],
      ]),
    );
    expect(typeOf(order, 8)).toBeInstanceOf(Map);
    expect(typeOf(order, 12)).toMatchObject({ name: 'shop.v1.service' });
    expect(order.fields.get(1)!.name).toBe('__proto__');
  });
});
