import { expect, test } from 'vitest';
import { csvCell } from '../../../../../src/programs/console/records/export-records.ts';

test.each(['=A1', '+1', '-1+2', '@SUM(A1)', '\r\n-A1', '  =A1', '\0=A1', '\uff1dA1'])(
  'a spreadsheet reads the cell %j as text',
  text => expect(csvCell(text)).toBe(`"'${text}"`),
);

test.each(['a;-5', 'a; @b', 'a\r\n-1\t+2', '\t1', '\nline'])('the value %j is not changed', text => {
  expect(csvCell(text)).toBe(`"${text}"`);
});

test.each([
  ['x;=A1', "x;'=A1"],
  ['\t=A1', "'\t'=A1"],
  ['x\t +SUM(A1)', "x\t '+SUM(A1)"],
  ["x\r\n-2+cmd|' /C calc'!A0;@HYPERLINK(B1)", "x\r\n'-2+cmd|' /C calc'!A0;'@HYPERLINK(B1)"],
  ['x;"=A1', 'x;""\'=A1'],
])('a spreadsheet that splits %j at semicolons, tabs or lines finds no formula', (text, guarded) => {
  expect(csvCell(text)).toBe(`"${guarded}"`);
});

test.each(['9223372036854775807', '007', '12e4', '0.12345678901234567', '-1234567890123456'])(
  'a spreadsheet does not round or shorten the number %s',
  text => expect(csvCell(text)).toBe(`"'${text}"`),
);

test.each(['-5', '0', '0.5', '-123456789012.345'])('the number %s stays a number', text => {
  expect(csvCell(text)).toBe(`"${text}"`);
});

test('other cells are only quoted', () => {
  expect(csvCell('a=1,"b";c-1\nd')).toBe('"a=1,""b"";c-1\nd"');
});
