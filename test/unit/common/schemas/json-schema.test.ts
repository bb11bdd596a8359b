import { expect, test } from 'vitest';
import { CompiledSchemas, schemaTexts } from '../../../../src/common/schemas/check/compiled-schemas.ts';
import { Misfit } from '../../../../src/common/schemas/json-input.ts';
import { JsonSchema } from '../../../../src/common/schemas/json-schema.ts';

const compiled = (schema: unknown) =>
  new JsonSchema([{ name: 'schema', text: typeof schema === 'string' ? schema : JSON.stringify(schema) }]);
const numbered = (count: number, rule: (index: number) => unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`p${index}`, rule(index)]));
const TEXT = { type: 'string' };
const CLOSED = { unevaluatedProperties: false };
const CHOICES = Array.from({ length: 2_500 }, (_, index) => ({ const: index }));
const CODE = '"\'`${a}*/\\\u2028';

test.each<[string, unknown, string, string]>([
  ['a look-ahead', { pattern: '^(?!\\s*$).+' }, '"Ann"', '" "'],
  ['a look-ahead with a needless escape', { pattern: '^(?=a)a\\-' }, '"a-"', '"ab"'],
  ['a high count', { pattern: '^.{1,1024}$' }, '"Ann"', '""'],
  ['a back-reference', { pattern: '^(.)\\1$' }, '"aa"', '"ab"'],
  ['a named back-reference', { pattern: '^(?<c>.)\\k<c>$' }, '"aa"', '"ab"'],
  ["Java's flags", { pattern: '(?i)^a$' }, '"A"', '"b"'],
  ['nested repeats', { pattern: '^(a+)+$' }, '"aa"', `"${'a'.repeat(99)}b"`],
  ['an empty name', { required: [''] }, '{"":1}', '{}'],
  ['thousands of choices', { anyOf: CHOICES }, '2499', '2500'],
  ['thousands of exclusive choices', { oneOf: [...CHOICES, { const: 0 }] }, '2499', '0'],
  ['cents', { multipleOf: 0.01 }, '19.99', '19.999'],
  ['long ids', { uniqueItems: true }, '[{"a":9007199254740992},{"a":9007199254740993}]', '[1e30,10e29]'],
  ['a long bound', '{"maximum":9223372036854775807}', '9223372036854775807', '9223372036854775808'],
  ['inherited names', { required: ['toString'], enum: [{ toString: 1 }, {}] }, '{"toString":1}', '{}'],
  ['a prototype', '{"properties":{"__proto__":{"type":"string"}}}', '{}', '{"__proto__":1}'],
  ['code in a name', { properties: { [CODE]: TEXT } }, '{}', JSON.stringify({ [CODE]: 1 })],
  ["ajv's own keywords", { ...TEXT, $async: true, nullable: true, id: 'a', exact: 5 }, '"a"', 'null'],
  ['wrong keywords', { ...TEXT, required: true, minLength: 'a', anyOf: [] }, '"a"', '1'],
  [
    'a closed choice',
    { anyOf: [{ properties: { a: TEXT } }, {}], ...CLOSED },
    '{"a":""}',
    '{"constructor":1}',
  ],
  ['a closed condition', { if: { properties: { a: TEXT } }, ...CLOSED }, '{"a":""}', '{"a":1}'],
  [
    'closed choices in a list',
    {
      items: {
        oneOf: [
          { properties: { a: TEXT }, required: ['a'] },
          { properties: { b: TEXT }, required: ['b'] },
        ],
        ...CLOSED,
      },
    },
    '[{"a":""},{"b":""}]',
    '[{"a":""},{"b":"","a":1}]',
  ],
  [
    'a closed dependency',
    { allOf: [{ properties: { a: TEXT } }], dependentSchemas: { b: { properties: { b: TEXT } } }, ...CLOSED },
    '{"a":""}',
    '{"c":""}',
  ],
  ['closed items', { anyOf: [{ items: TEXT }, true], unevaluatedItems: false }, '["a","b"]', '[1]'],
  ['many properties', { properties: numbered(300, () => TEXT), ...CLOSED }, '{"p299":""}', '{"p0":1}'],
  [
    'a dynamic reference',
    {
      $ref: 'list',
      $defs: {
        own: { $dynamicAnchor: 'item', ...TEXT },
        list: { $id: 'list', items: { $dynamicRef: '#item' }, $defs: { any: { $dynamicAnchor: 'item' } } },
      },
    },
    '["a"]',
    '[1]',
  ],
])('a schema with %s tells valid from invalid values', (_, rules, valid, invalid) => {
  const schema = compiled(rules);
  expect(schema.uncheckable).toBeUndefined();
  schema.check(valid, 'value');
  expect(() => schema.check(invalid, 'value')).toThrow(Misfit);
});

test.each([
  { pattern: 'a++' },
  { pattern: '\\A(?!a)' },
  { pattern: '^a\\Z' },
  { pattern: '^\\h$' },
  { $ref: 'other.json' },
  { contains: TEXT, unevaluatedItems: false },
])('%j is known to be uncheckable, and refuses only the values that reach it', rule => {
  const schema = compiled({ items: { not: rule } });
  expect(schema.uncheckable).toContain('cannot check');
  schema.check('[]', 'value');
  expect(() => schema.check('["a"]', 'value')).toThrow('cannot check');
});

test('hundreds of counted classes are checked', () => {
  const schema = compiled({ properties: numbered(200, at => ({ pattern: `^[\\p{L} ]{1,${at + 200}}$` })) });
  schema.check('{"p199":"Zoë"}', 'value');
  expect(() => schema.check('{"p199":"1"}', 'value')).toThrow(Misfit);
});

test('the memory of patterns is limited in a schema, and in the cache', () => {
  const schemas = new CompiledSchemas();
  const [first, second, large] = [7, 8, 30].map(count => {
    const properties = numbered(count, at => ({ pattern: `(\\p{L}{900})${at}` }));
    return schemaTexts('JSON', [{ name: 'schema', text: JSON.stringify({ properties }) }]);
  });
  for (const each of [first!, second!]) expect(schemas.get(each).uncheckable).toBeUndefined();
  expect(schemas.has(first!)).toBe(false);
  expect(schemas.get(large!).uncheckable).toContain('MiB for its patterns');
});

test('references that multiply the work end at a limit', () => {
  const $defs = numbered(40, at => at === 39 || { allOf: Array(2).fill({ $ref: `#/$defs/p${at + 1}` }) });
  expect(() => compiled({ $ref: '#/$defs/p0', $defs }).check('1', 'value')).toThrow('500000 steps');
});
