import { expect, test } from 'vitest';
import { PathIndex } from '../../../../../src/broker/log/disk/path-index.ts';

test('an index of paths finds the values at or below a path, and not those of a longer name', () => {
  const index = new PathIndex<{ path: string }>();
  const values = ['/a/x', '/a/x', '/a/b/y', '/ab/x'].map(path => ({ path }));
  for (const value of values) index.add(value.path, value);
  const found = (path: string) => index.atOrBelow(path).map(value => values.indexOf(value));
  expect(['/a', '/a/x', '/a/b', '/ab', '/c'].map(found)).toEqual([[0, 1, 2], [0, 1], [2], [3], []]);
  expect([0, 0, 2].map(i => index.delete(values[i]!.path, values[i]!))).toEqual([true, false, true]);
  expect(['/a', '/a/b'].map(found)).toEqual([[1], []]);
});
