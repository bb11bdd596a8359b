import { expect, test } from 'vitest';
import { parseExactJson } from '../../../../src/common/schemas/exact-json.ts';
import { Expression } from '../../../../src/programs/search/expression.ts';

const ORDER = `{"id":9007199254740993,"low":-9223372036854775808,"n":7,"price":2.5,"name":"Ada","none":null,
  "at":"2026-01-31T08:00:00.000Z","lines":[{"sku":"a"},{"sku":"b"}],"__proto__":1,"constructor":2}`;

async function run(source: string, json = ORDER) {
  const headers = new Map([['trace', 'x']]);
  const variables = {
    key: 'k-1',
    value: parseExactJson(json),
    headers,
    partition: 1n,
    offset: 2n,
    timestamp: 3n,
  };
  return (await Expression.compile(source)).test(variables);
}

test.each([
  'value.id == 9007199254740993 && value.id != 9007199254740992 && value.id - 1 == 9007199254740992',
  'value.low == -9223372036854775808',
  'value.n == 7 && value.n > 6 && value.n < 7.5 && value.n in [1, 7]',
  'value.n % 2 == 1 && value.n + 1 == 8 && value.price * 2 == 5 && value.n / 2 == 3.5 && 10 - value.n == 3',
  'value.name.startsWith("A") && value.name.regex("(?i)^a.a$") && !value.name.regex("x")',
  'value.none == null && value.name != null && has(value.n) && !has(value.missing)',
  'value.lines.exists(line, line.sku == "b") && value.lines[0].sku == "a" && size(value.lines) == 2',
  'value.lines.map(line, line.sku).filter(sku, sku != "a") == ["b"]',
  'timestamp(value.at) > timestamp("2026-01-01T00:00:00Z") - duration("1h")',
  'value["__proto__"] == 1 && value.constructor == 2',
  'key == "k-1" && headers["trace"] == "x" && "trace" in headers && partition == 1 && offset == 2 && timestamp == 3',
  'value.missing == 1 || value.n == 7',
])('%s is true', async source => {
  expect(await run(source)).toBe(true);
  expect(await run(`!(${source})`)).toBe(false);
});

test.each([
  'value.missing == 1',
  'value.toString == 1',
  'value.constructor.name == "Object"',
  'value.name > 1',
  'value.n',
])('%s does not apply', async source => {
  expect(await run(source, '{"n":1,"name":"x"}')).toMatchObject({ isTooCostly: false });
});

test.each([
  ['value.name.matches("(a+)+$")', 'Write text.regex'],
  ['value.name.regex(value.name)', 'needs text in quotes'],
  ['value.name.regex("(")', 'missing closing'],
  ['value.name.regex("a{1000}b{1000}")', 'too large'],
  ['cel.bind(a, key, a == a)', 'no function bind'],
  ['amount > 1', 'The variables are key, value'],
  ['value.n ==', 'cannot be used'],
  ['offset + 1', 'true or false'],
  [`${'('.repeat(1_000)}true${')'.repeat(1_000)}`, 'cannot be used'],
  [`key == "${'x'.repeat(4_000)}"`, 'more than 4000 characters'],
])('a wrong expression is refused (%#)', async (source, message) => {
  await expect(Expression.compile(source)).rejects.toThrow(message);
});

test.each([
  ['nested comprehensions', 'value.all(a, value.all(b, value.all(c, value.all(d, a + b + c + d >= 0))))'],
  ['a string that doubles', `[key]${'.map(a, a + a)'.repeat(40)}[0] == ""`],
  ['a list that doubles', `[value]${'.map(a, [a, a])'.repeat(40)} == []`],
  ['errors that a quantifier swallows', 'value.exists(a, value.exists(b, value.exists(c, c.x == 1)))'],
])('the work of %s is limited', async (_, source) => {
  const numbers = JSON.stringify(Array.from({ length: 300 }, (_, at) => at));
  expect(await run(source, numbers)).toMatchObject({ isTooCostly: true });
});

test('each record has the whole limit, and one field of a large record is cheap', async () => {
  const expression = await Expression.compile('value.n == 1 && value.small.all(a, a == 0)');
  const value = { n: 1, small: Array(20_000).fill(0), large: Array(500_000).fill(0) };
  const variables = { key: null, value, headers: null, partition: null, offset: null, timestamp: null };
  expect(Array.from({ length: 8 }, () => expression.test(variables))).toEqual(Array(8).fill(true));
});

test.each([
  ['value.a.b == 1 && value["c"].d == 1 && value.e[0].f.size() > value.g[key].h', 'a.b c.d e g'],
  ['value.a.exists(x, x.b == value.c)', 'a c'],
  ['value.a == 1 && size(value) == 2', undefined],
  ['value[key] == 1', undefined],
])('%s reads the fields %s', async (source, fields) => {
  expect(
    (await Expression.compile(source))
      .pathsIn('value')
      ?.map(path => path.join('.'))
      .join(' '),
  ).toBe(fields);
});
