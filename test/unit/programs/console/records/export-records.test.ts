import { expect, test } from 'vitest';
import { csvCell } from '../../../../../src/programs/console/records/export-records.ts';

test.each(['=A1', '+1', '-1+2', '@SUM(A1)', '\t1', '\r1', '  =A1', '\0=A1', '\uff1dA1'])(
  'a spreadsheet reads the cell %j as text',
  text => expect(csvCell(text)).toBe(`"'${text}"`),
);

test.each([
  ['a;=A1', `"a;'=A1"`],
  ['a; "@A1', `"a; ""'@A1"`],
  ['a\r\n-1\t+2', `"a\r\n'-1\t'+2"`],
  ['\n=A1', `"'\n'=A1"`],
])('a spreadsheet with another separator reads %j as text', (text, cell) => {
  expect(csvCell(text)).toBe(cell);
});

test('other cells are only quoted', () => {
  expect(csvCell('a=1,"b";c-1\nd')).toBe('"a=1,""b"";c-1\nd"');
});
