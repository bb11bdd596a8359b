import { describe, expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { parseAvro } from '../../../../../src/programs/registry/formats/avro/avro-format.ts';

const textOf = (schema: unknown) => (typeof schema === 'string' ? schema : JSON.stringify(schema));
const parse = (schema: unknown, references: unknown[] = [], isNew = true) =>
  parseAvro(textOf(schema), {
    references: references.map(each => ({ name: 'part', text: textOf(each) })),
    isNew,
  });
const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields });
const holding = (type: unknown, more = {}) => record('R', { name: 'a', type, ...more });
const colours = (symbols: string[], more = {}) => ({ type: 'enum', name: 'Colour', symbols, ...more });
const breaks = (reader: unknown, writer: unknown) => parse(reader).breaksWith(parse(writer));

describe('the text', () => {
  test('has the order, the names and the numbers of Java', () => {
    const given = `{ "z": 1e7, "aliases": ["shop.Old", "a.B"], /* note */ "fields": [
      {"x": -0.0, "order": "IGNORE", "default": 1.50, "type": {"type": "double", "doc": "lost"}, "name": "a"},
      {"name": "b", "type": ["shop.Cart", {"type": "fixed", "name": "Id", "namespace": "", "size": 2}]}
    ], "doc": "\\u00e9\\u001f", "name": "shop.Cart", "type": "record" }`;
    expect(parse(given).text).toBe(
      '{"type":"record","name":"Cart","namespace":"shop","doc":"é\\u001F","fields":[' +
        '{"name":"a","type":"double","default":1.5,"order":"ignore","x":-0.0},' +
        '{"name":"b","type":["Cart",{"type":"fixed","name":"Id","namespace":"","size":2}]}' +
        '],"z":1.0E7,"aliases":["Old","a.B"]}',
    );
  });

  test('is normalized with sorted properties and aliases, and with defaults of their types', () => {
    const more = { default: [1], aliases: ['y', 'x'], q: { b: 1, a: 2 }, p: 1 };
    expect(parse(holding({ type: 'array', items: 'float' }, more)).normalized()).toContain(
      '"default":[1.0],"aliases":["x","y"],"p":1,"q":{"a":2,"b":1}}',
    );
  });

  test('has only the names of references, unless it is resolved', () => {
    const [leaf, middle] = [colours(['RED']), record('Middle', { name: 'c', type: 'Colour' })];
    const schema = parse(['Middle', 'Colour'], [leaf, middle]);
    expect([schema.text, schema.formatted('other')]).toEqual(['["Middle","Colour"]', '["Middle","Colour"]']);
    expect(schema.formatted('resolved')).toBe(
      textOf([record('Middle', { name: 'c', type: leaf }), 'Colour']),
    );
  });
});

describe('a new schema', () => {
  test.each([
    ['{"type":"int"} x', 'more text after its end'],
    ['{"type":', 'it is not JSON'],
    [holding('Gone'), 'R.a has the type Gone, which neither'],
    [holding('int', { default: 2 ** 31 }), 'R.a has a default that is no value of its int type'],
    [holding(record('I', { name: 'x', type: 'int' }), { default: {} }), 'R.a has a default'],
    [holding(['int', { type: 'int', logicalType: 'date' }]), 'R.a has a union with more than one int'],
    [holding({ type: 'map', items: 'int' }), 'R.a needs "values"'],
    [holding(record('R')), 'R has two different definitions'],
    [colours(['A', 'A']), 'Colour has the symbol A twice'],
    [record('9lives'), 'has the name "9lives"'],
  ])('%j is refused: %s', (schema, message) => {
    expect(() => parse(schema)).toThrow(MalformedError);
    expect(() => parse(schema)).toThrow(message);
  });

  test('names the reference that is at fault', () => {
    expect(() => parse('"int"', ['"Gone"'])).toThrow('in the reference part, the schema has the type Gone');
  });

  test('is checked more than a stored one', () => {
    const lax = record('a-b', { name: 'c d', type: 'string', default: null });
    expect(() => parse(lax)).toThrow(MalformedError);
    expect(parse(lax, [], false).text).toBe(textOf(lax));
  });
});

describe('a reader', () => {
  test.each([
    ['a wider number', holding('double'), holding('int')],
    ['a union with the type', holding(['null', 'long']), holding('int')],
    ['a new field with a default', holding('int', { default: 0 }), record('R')],
    [
      "an alias of the writer's field",
      record('R', { name: 'b', type: 'int', aliases: ['a'] }),
      holding('int'),
    ],
    ["an alias of the writer's type", ['null', { ...record('New'), aliases: ['x.Old'] }], record('x.Old')],
    ['fewer symbols and a default', colours(['A'], { default: 'A' }), colours(['A', 'B'])],
  ])('with %s reads the writer', (_, reader, writer) => {
    expect(breaks(reader, writer)).toEqual([]);
  });

  test('is told the field, the problem and the remedy', () => {
    const order = (...fields: object[]) =>
      record('Order', { name: 'lines', type: { type: 'array', items: record('Line', ...fields) } });
    expect(
      breaks(
        order({ name: 'sku', type: 'string' }, { name: 'n', type: 'int' }),
        order({ name: 'n', type: 'long' }),
      ),
    ).toEqual([
      {
        path: 'Order.lines[].sku',
        problem: 'the reader needs this field, and the writer lacks it',
        remedy: expect.stringContaining('give it a default in the reader'),
      },
      {
        path: 'Order.lines[].n',
        problem: "the reader has int, which cannot read the writer's long",
        remedy: 'give the reader long or float or double, alone or in a union',
      },
    ]);
  });

  test('is told of a fault in a recursive type once', () => {
    const list = (type: string) =>
      record('List', { name: 'next', type: ['null', 'List'] }, { name: 'v', type });
    expect(breaks(list('int'), list('string')).map(({ path }) => path)).toEqual(['List.v']);
  });

  test('is refused if the name and an alias of a field match two fields', () => {
    const writer = record('R', { name: 'a', type: 'int' }, { name: 'b', type: 'int' });
    expect(breaks(holding('int', { aliases: ['b'] }), writer)[0]?.remedy).toBe(
      'remove the alias b from the reader',
    );
  });

  test('gets at most 20 reasons', () => {
    const fields = Array.from({ length: 30 }, (_, index) => ({ name: `f${index}`, type: 'int' }));
    expect(breaks(record('R', ...fields), record('R'))).toHaveLength(20);
  });
});
