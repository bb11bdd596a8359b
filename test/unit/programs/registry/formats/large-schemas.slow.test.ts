import { expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { parseAvro } from '../../../../../src/programs/registry/formats/avro/avro-format.ts';
import { parseJsonSchema } from '../../../../../src/programs/registry/formats/json/json-format.ts';
import type {
  ParsedSchema,
  SchemaParser,
} from '../../../../../src/programs/registry/formats/schema-format.ts';

const times = <T>(length: number, make: (index: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
const keyed = (length: number, make: (index: number) => unknown, start = 'p') =>
  Object.fromEntries(times(length, at => [start + at, make(at)]));
const parsing =
  (parser: SchemaParser) =>
  (schema: unknown, parts: unknown[] = []): ParsedSchema =>
    parser(JSON.stringify(schema), {
      references: parts.map((each, at) => ({ name: `p${at}`, text: JSON.stringify(each) })),
      isNew: true,
    });
const [avro, json] = [parsing(parseAvro), parsing(parseJsonSchema)];
const record = (name: string, ...types: unknown[]) => ({
  type: 'record',
  name,
  fields: types.map((type, at) => ({ name: `f${at}`, type })),
});
const to = (at: number) => ({ $ref: `#/definitions/p${at}` });
/** The last of the definitions is the leaf. */
const nest = (length: number, make: (next: object) => object) => (type: string) =>
  json({ ...to(0), definitions: keyed(length + 1, at => (at === length ? { type } : make(to(at + 1)))) });
const avroChain = (type: string) =>
  avro(
    'R1999',
    times(2000, at => (at === 0 ? record('R0', type) : record(`R${at}`, `R${at - 1}`, `R${at - 1}`))),
  );

test.each<[string, (leaf: string) => ParsedSchema]>([
  ['2,000 Avro references that each use the one before twice', avroChain],
  ['8,000 optional Avro fields', leaf => avro(record('R', ...times(8000, () => ['null', 'int']), leaf))],
  ['a union of 3,000 records', leaf => avro(times(3000, at => record(`R${at}`, at === 5 ? leaf : 'int')))],
  ['a chain of 3,000 $refs', nest(3000, next => next)],
  ['1,000 objects that each use the next twice', nest(1000, next => ({ properties: { a: next, b: next } }))],
  [
    '500 oneOfs that each use the next twice',
    nest(500, next => ({ oneOf: [{ items: next }, { items: next, minItems: 1 }] })),
  ],
  [
    '1,000 JSON references',
    type =>
      json(
        { $ref: 'p999' },
        times(1000, at => (at === 0 ? { type } : { items: { $ref: `p${at - 1}` } })),
      ),
  ],
  [
    '8,000 properties',
    type => json({ properties: keyed(8000, at => ({ type: at ? ['null', 'number'] : type })) }),
  ],
  [
    'a oneOf of 1,000 objects',
    type =>
      json({
        oneOf: times(1000, at => ({
          properties: { kind: { const: at }, a: { type: at === 5 ? type : 'null' } },
        })),
      }),
  ],
])('a change is found in %s', (_, make) => {
  const [reader, same, other] = [make('string'), make('string'), make('boolean')];
  expect(reader.breaksWith(same)).toEqual([]);
  const breaks = reader.breaksWith(other);
  expect(breaks).toHaveLength(1);
  expect(JSON.stringify(breaks).length).toBeLessThan(1000);
});

const choices = (start: number) => json({ oneOf: times(3000, at => ({ const: start + at })) });
const deep = (depth: number, leaf: unknown, wrap: (inner: unknown) => unknown) =>
  times(depth, () => 0).reduce<unknown>(wrap, leaf);

test.each<[string, () => unknown, string]>([
  ['deep nesting', () => json(deep(101, true, not => ({ not }))), 'more than 100 levels'],
  ['many values', () => json({ enum: times(200_000, () => 1) }), 'more than 50000 JSON values'],
  [
    'large references',
    () =>
      avro(
        'int',
        times(3, () => ({ type: 'int', doc: 'x'.repeat(1e6) })),
      ),
    'characters',
  ],
  ['a long name', () => avro(record('x'.repeat(1001))), 'a name of more than 1000 characters'],
  [
    'a text that grows too large to be stored',
    () =>
      parseAvro(`{"type":"int","doc":"","p":["${'x'.repeat(1e6)}"${',1e6'.repeat(9000)}]}`, {
        references: [],
        isNew: true,
      }),
    'its stored text',
  ],
  ['a long $ref', () => json({ $ref: 'x'.repeat(1001) }), 'a $ref of more than 1000 characters'],
  ['resolving a long chain', () => avroChain('int').formatted('resolved'), 'more than 100 levels'],
  [
    'many choices that all differ',
    () => choices(0).breaksWith(choices(5000)),
    'comparing the schemas takes more',
  ],
  [
    'a default that fits many branches until its end',
    () => {
      const value = deep(40, 1, f0 => ({ f0 }));
      const both = [record('A', ['A', 'B']), record('B', ['A', 'B'])];
      return avro({ ...record('R'), fields: [{ name: 'a', type: both, default: value }] });
    },
    'checking the defaults takes more',
  ],
  [
    'a pattern that compiles to a large program',
    () =>
      json({ properties: { a: {} } }).breaksWith(
        json({ patternProperties: { [`(${'ab'.repeat(400)}){1000}`]: {} } }),
      ),
    'comparing the schemas takes more',
  ],
])('a limit refuses %s', (_, act, message) => {
  expect(act).toThrow(MalformedError);
  expect(act).toThrow(message);
});

test('a pattern that would backtrack for ages is matched with a name', () => {
  const writer = json({ patternProperties: { '^(a+)+$': { type: 'null' } }, additionalProperties: false });
  expect(json({ properties: { [`${'a'.repeat(200)}b`]: { type: 'string' } } }).breaksWith(writer)).toEqual(
    [],
  );
});
