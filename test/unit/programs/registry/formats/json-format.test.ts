import { describe, expect, test } from 'vitest';
import { MalformedError } from '../../../../../src/common/base/bytes/byte-reader.ts';
import { parseJsonSchema } from '../../../../../src/programs/registry/formats/json/json-format.ts';

const textOf = (schema: unknown) => (typeof schema === 'string' ? schema : JSON.stringify(schema));
const parse = (schema: unknown, named: Record<string, unknown> = {}, isNew = true) =>
  parseJsonSchema(textOf(schema), {
    references: Object.entries(named).map(([name, each]) => ({ name, text: textOf(each) })),
    isNew,
  });
const breaks = (reader: unknown, writer: unknown) => parse(reader).breaksWith(parse(writer));

const [STRING, INTEGER, NUMBER, NULL] = ['string', 'integer', 'number', 'null'].map(type => ({ type }));
const DRAFT_4 = { $schema: 'http://json-schema.org/draft-04/schema#' };
const DRAFT_2020 = { $schema: 'https://json-schema.org/draft/2020-12/schema' };
const open = (properties: object, more = {}) => ({ type: 'object', properties, ...more });
const closed = (properties: object, more = {}) => open(properties, { additionalProperties: false, ...more });
const array = (more: object) => ({ type: 'array', ...more });

describe('the text', () => {
  test('keeps the order, and has the numbers of Java', () => {
    const schema = parse(
      '{ "b": [0.50, 12e2, 1e-7, 15e-7, -0, -0.0, 12345678901234567890], "2": "\\u00e9", "1": {} }',
    );
    expect(schema.text).toBe('{"b":[0.50,1.2E+3,1E-7,0.0000015,0,0.0,12345678901234567890],"2":"é","1":{}}');
  });

  test('is normalized with sorted keys, and lists as they are', () => {
    expect(parse({ required: ['b', 'a'], default: { z: 1, Z: 2 } }).normalized()).toBe(
      '{"default":{"Z":2,"z":1},"required":["b","a"]}',
    );
  });
});

describe('a new schema', () => {
  test.each([
    [open({ a: { type: 'text' } }), '#/properties/a/type must be one of'],
    [open({ a: 5 }), '#/properties/a must be a schema'],
    [{ maxItems: 1.5 }, '#/maxItems must be an integer'],
    [{ oneOf: {} }, '#/oneOf must be a list'],
    [{ patternProperties: { '[': {} } }, 'must be a regular expression'],
    [{ ...DRAFT_4, exclusiveMinimum: 1 }, '#/exclusiveMinimum must be true or false'],
    [{ $ref: 'https://schemas.invalid/a.json' }, 'the registry fetches nothing'],
  ])('%j is refused, and is taken as a stored one: %s', (schema, message) => {
    expect(() => parse(schema)).toThrow(MalformedError);
    expect(() => parse(schema)).toThrow(message);
    expect(parse(schema, {}, false).breaksWith(parse(schema, {}, false))).toEqual([]);
  });

  test.each(['^(?!x)a++$', '(?i)abc', '(?>a|b)\\++', '^[\\w-.]+$'])(
    'may have the pattern %s of Java',
    pattern => {
      expect(parse({ pattern }).text).toBe(textOf({ pattern }));
    },
  );
});

test.each([
  ['a name', { $ref: 'a.json' }, (leaf: object) => ({ 'a.json': leaf })],
  ['a pointer', { $ref: './a.json#/x/a~1b%20c' }, (leaf: object) => ({ 'a.json': { x: { 'a/b c': leaf } } })],
  ['an anchor', { $ref: 'a#it' }, (leaf: object) => ({ a: { $defs: { x: { $anchor: 'it', ...leaf } } } })],
  [
    'an id',
    { $id: 'https://schemas.invalid/v1/top', items: { $ref: '../leaf' } },
    (leaf: object) => ({ other: { $id: 'https://schemas.invalid/leaf', ...leaf } }),
  ],
])('a $ref finds a reference by %s', (_, schema, references) => {
  const [wide, narrow] = [parse(schema, references(NUMBER!)), parse(schema, references(INTEGER!))];
  expect([wide.breaksWith(narrow).length, narrow.breaksWith(wide).length]).toEqual([0, 1]);
});

test.each([
  ['no rule', {}, STRING],
  ['a list of types', { type: ['null', 'string'] }, STRING],
  ['a lower bound', { minimum: 1 }, { minimum: 1.5 }],
  [
    'a bound that only exact numbers tell apart',
    '{"maximum":9007199254740993}',
    '{"maximum":9007199254740992}',
  ],
  ['an inclusive bound', { ...DRAFT_4, minimum: 1 }, { ...DRAFT_4, minimum: 1, exclusiveMinimum: true }],
  ['a divisor', { multipleOf: 0.1 }, { multipleOf: 0.3 }],
  ['no pattern', STRING, { ...STRING, pattern: 'a' }],
  ['no enum', STRING, { ...STRING, enum: ['a'] }],
  ['a larger enum', '{"enum":[1.0,{"a":1,"b":2}]}', { const: { b: 2, a: 1 } }],
  ['a smaller "not"', { not: { enum: [1] } }, { not: { enum: [1, 2] } }],
  ['one more property of a closed object', closed({ a: STRING }), closed({})],
  ['one property less of an open object', open({}), open({ a: STRING })],
  ['a pattern for a property', closed({}, { patternProperties: { '^a': NUMBER } }), closed({ ab: INTEGER })],
  ['an optional property', open({ a: STRING }), open({ a: STRING }, { required: ['a'] })],
  ['fewer dependencies', { dependencies: { a: ['b'] } }, { dependencies: { a: ['b', 'c'] } }],
  ['any names', open({}), open({}, { propertyNames: { maxLength: 3 } })],
  [
    'a longer closed tuple',
    array({ ...DRAFT_2020, prefixItems: [STRING, NULL], items: false }),
    array({ items: [STRING], additionalItems: false }),
  ],
  ['a shorter open tuple', array({ items: [STRING] }), array({ items: [STRING, NULL] })],
  ['one more choice', { oneOf: [NULL, STRING, INTEGER] }, { oneOf: [STRING, NULL] }],
  [
    'choices that must give way to each other',
    { anyOf: [NUMBER, INTEGER] },
    { anyOf: [INTEGER, { ...NUMBER, minimum: 0 }] },
  ],
  ['anyOf for oneOf', { anyOf: [NULL, STRING] }, { oneOf: [NULL, STRING] }],
  ['one part less', { allOf: [open({ a: NULL })] }, { allOf: [open({ b: NULL }), open({ a: NULL })] }],
  [
    'no rule beside a $ref',
    { $ref: '#/x', x: STRING, maxLength: 1 },
    { ...DRAFT_2020, $ref: '#/x', x: STRING, maxLength: 1 },
  ],
])('a reader with %s reads the writer, and not the reverse', (_, wide, narrow) => {
  expect(breaks(wide, narrow)).toEqual([]);
  expect(breaks(narrow, wide)).not.toEqual([]);
});

test('a reader is told the property, the problem and the remedy', () => {
  const order = (line: object) =>
    open(
      { lines: array({ items: { oneOf: [NULL, { $ref: '#/definitions/line' }] } }) },
      { title: 'Order', definitions: { line } },
    );
  const reader = order(closed({ sku: { ...STRING, maxLength: 5 }, count: INTEGER }, { required: ['count'] }));
  expect(breaks(reader, order(closed({ sku: { ...STRING, maxLength: 9 } })))).toEqual([
    {
      path: 'Order.lines[].count',
      problem: 'the reader requires this property, and the writer does not',
      remedy: 'make it optional in the reader, or give it a default there',
    },
    {
      path: 'Order.lines[].sku',
      problem: 'the reader has maxLength 5, and the writer has 9',
      remedy: "set the reader's maxLength to 9 or more",
    },
  ]);
});

test('a reader that wraps an enum to allow null is told the form that is compatible', () => {
  const writer = { ...STRING, enum: ['a'] };
  expect(breaks({ oneOf: [NULL, writer] }, writer)[0]?.remedy).toContain('add new values to its enum');
  expect(breaks({ type: ['string', 'null'], enum: ['a', null] }, writer)).toEqual([]);
});

test('a branch does not fit because its cycle was taken to fit for a while', () => {
  const cycle = (leaf: unknown, first: object) => ({
    ...open({ first, second: { $ref: '#/b' } }),
    a: open({ b: { $ref: '#/b' }, leaf }),
    b: open({ a: { $ref: '#/a' } }),
  });
  const reader = cycle(STRING, { anyOf: [{ $ref: '#/a' }, {}] });
  expect(breaks(reader, cycle(NULL, { $ref: '#/a' })).map(({ path }) => path)).toEqual([
    'value.second.a.leaf',
  ]);
});

test('a pattern that RE2 cannot run is taken to match a new property, and also to miss it', () => {
  const writer = (more: object) => closed({}, { patternProperties: { '^(?!x)': STRING }, ...more });
  expect(breaks(closed({ a: STRING }), writer({}))).toEqual([]);
  expect(breaks(closed({ a: NULL }), writer({}))).toHaveLength(1);
  expect(breaks(open({ a: STRING }), writer({ additionalProperties: true }))).toHaveLength(1);
});
