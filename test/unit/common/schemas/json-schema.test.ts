import { expect, test } from 'vitest';
import { Misfit } from '../../../../src/common/schemas/json-input.ts';
import { JsonSchema } from '../../../../src/common/schemas/json-schema.ts';

const compiled = (schema: unknown) =>
  new JsonSchema([{ name: 'schema', text: typeof schema === 'string' ? schema : JSON.stringify(schema) }]);
const numbered = (count: number, rule: (index: number) => unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`p${index}`, rule(index)]));
const TEXT = { type: 'string' };
const CLOSED = { unevaluatedProperties: false };
const CODE = '"\'`${a}*/\\\u2028';

test.each<[string, unknown, string, string]>([
  ['a look-ahead', { pattern: '^(?!\\s*$).+' }, '"Ann"', '" "'],
  ['a look-ahead with a needless escape', { pattern: '^(?=a)a\\-' }, '"a-"', '"ab"'],
  ['a high count', { pattern: '^.{1,1024}$' }, '"Ann"', '""'],
  ['a back-reference', { pattern: '^(.)\\1$' }, '"aa"', '"ab"'],
  ['a named back-reference', { pattern: '^(?<c>.)\\k<c>$' }, '"aa"', '"ab"'],
  ["Java's flags", { pattern: '(?i)^a$' }, '"A"', '"b"'],
  ['nested repeats', { pattern: '^(a+)+$' }, '"aa"', `"${'a'.repeat(99)}b"`],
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
  { $ref: 'other.json' },
  { contains: TEXT, unevaluatedItems: false },
])('%j is known to be uncheckable, and refuses only the values that reach it', rule => {
  const schema = compiled({ items: { not: rule } });
  expect(schema.uncheckable).toContain('cannot check');
  schema.check('[]', 'value');
  expect(() => schema.check('["a"]', 'value')).toThrow('cannot check');
});

test('references that multiply the work end at a limit', () => {
  const $defs = numbered(40, at => at === 39 || { allOf: Array(2).fill({ $ref: `#/$defs/p${at + 1}` }) });
  expect(() => compiled({ $ref: '#/$defs/p0', $defs }).check('1', 'value')).toThrow('500000 steps');
});
