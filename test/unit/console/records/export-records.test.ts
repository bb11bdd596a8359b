import { expect, test } from 'vitest';
import { csvCell } from '../../../../src/console/records/export-records.ts';

test.each(['=A1', '+1', '-1+2', '@SUM(A1)', '\t1', '\r1', '\n=A1', '  =A1', '\0=A1', '\uff1dA1'])(
  'a spreadsheet reads the cell %j as text',
  text => expect(csvCell(text)).toBe(`"'${text}"`),
);

test('other cells are only quoted', () => {
  expect(csvCell('a=1,"b"')).toBe('"a=1,""b"""');
});
