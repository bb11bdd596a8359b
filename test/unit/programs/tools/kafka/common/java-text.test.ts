import { expect, test } from 'vitest';
import { tabbedTable } from '../../../../../../src/programs/tools/kafka/common/java-text.ts';

test('a table has columns as wide as their cells, each with a tab behind it', () => {
  expect(tabbedTable(['A', 'Long'], [['abc', 1]])).toEqual(['A  \tLong\t', 'abc\t1   \t']);
});
