import { expect, test } from 'vitest';
import {
  parsePropertiesFile,
  readableEntries,
  propertyLine,
} from '../../../../../src/common/config/properties/properties-file.ts';

function parse(text: string): unknown[] {
  return parsePropertiesFile('f', Buffer.from(text, 'latin1')).entries.map(({ key, value, line }) => [
    line,
    key,
    value,
  ]);
}

test('a properties file has comments, three separators, continued lines and escapes, and its lines are counted', () => {
  const text = [
    '# comment',
    '! comment too = 1',
    '',
    'a=b',
    'c : d',
    'e f',
    'g=1,\\',
    '   2,\\',
    '   3',
    '  h\\:i\\=\\ j = \\u0041\\t\\n\\\\ ',
    'k',
    'l=',
    'm=a=b:c # no comment',
  ].join('\n');
  expect(parse(text)).toEqual([
    [4, 'a', 'b'],
    [5, 'c', 'd'],
    [6, 'e', 'f'],
    [7, 'g', '1,2,3'],
    [10, 'h:i= j', 'A\t\n\\ '],
    [11, 'k', ''],
    [12, 'l', ''],
    [13, 'm', 'a=b:c # no comment'],
  ]);
});

test('lines of a properties file may end as on Windows', () => {
  expect(parse('a=1\r\n\r\nb=2\rc=3\n')).toEqual([
    [1, 'a', '1'],
    [3, 'b', '2'],
    [4, 'c', '3'],
  ]);
});

test('a byte of Latin-1 is harmless in a comment, also beside a value in UTF-8', () => {
  const bytes = Buffer.concat([Buffer.from('# Zürich\n', 'latin1'), Buffer.from('name=Müller\n')]);
  expect(parsePropertiesFile('f', bytes)).toMatchObject({
    entries: [{ key: 'name', value: 'Müller', line: 2 }],
    problems: [],
    warnings: [],
  });
});

test.each([
  ['a value in Latin-1', Buffer.from('a=1\r\nname=Müller\n', 'latin1'), 2],
  ['a continued value in Latin-1', Buffer.from('a=1\nb=x \\\n  Müller\n', 'latin1'), 3],
  ['UTF-16 without a byte-order mark', Buffer.from('a=1\nb=2\n', 'utf16le'), 1],
  ['big-endian UTF-16 without a byte-order mark', Buffer.from('a=1\nb=2\n', 'utf16le').swap16(), 1],
])('%s is a problem with its line and the remedy', (_, bytes, line) => {
  const file = parsePropertiesFile('f', bytes);
  expect(file.problems).toEqual([{ line, message: expect.stringContaining('save the file as UTF-8') }]);
  expect(() => readableEntries(file)).toThrow(`f:${line}: this line is not in UTF-8`);
});

test('a properties file is read right in UTF-8, and in UTF-16 with a byte-order mark', () => {
  const text = '# a comment\nname=M\u00fcller\n';
  const marked = Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const bytes of [
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    marked,
    Buffer.from(marked).swap16(),
  ]) {
    const { entries, problems, warnings } = parsePropertiesFile('f', bytes);
    expect(entries).toEqual([{ key: 'name', value: 'M\u00fcller', line: 2 }]);
    expect([...problems, ...warnings]).toEqual([]);
  }
});

test('keys like __proto__ are keys like others', () => {
  expect(parse('__proto__=1\nconstructor=2\n')).toEqual([
    [1, '__proto__', '1'],
    [2, 'constructor', '2'],
  ]);
});

test.each(['C:\\users\\Jörg\\new\\', 'password="a\\"b"', 'two\nlines', '#=: 😀'])(
  '%j is written so that it is read back',
  text => {
    const { entries } = parsePropertiesFile('f', Buffer.from(`${propertyLine(text, text)}\n`));
    expect(entries).toMatchObject([{ key: text, value: text }]);
  },
);
