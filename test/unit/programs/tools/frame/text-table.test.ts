import { expect, test } from 'vitest';
import { textTable } from '../../../../../src/programs/tools/frame/text-table.ts';

test('columns line up behind wide characters and combining accents', () => {
  const rows = [
    ['注文', 1],
    ['cafe\u0301', 20],
    ['orders', 300],
  ];
  expect(textTable(['group', 'lag'], rows)).toEqual([
    'group   lag',
    '注文      1',
    'cafe\u0301     20',
    'orders  300',
  ]);
});
