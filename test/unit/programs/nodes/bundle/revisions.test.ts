import { expect, test } from 'vitest';
import type { Bundle } from '../../../../../src/programs/nodes/bundle/bundle.ts';
import { relationOf, withRevision } from '../../../../../src/programs/nodes/bundle/revisions.ts';

/** The bundle of a folder that has had one content for each letter. */
function after(letters: string, clusterId = 'one'): Bundle {
  const contents = [...letters].map(
    letter =>
      new Map([
        ['server.properties', Buffer.from(letter)],
        ['format.args', Buffer.from(`--cluster-id\n${clusterId}`)],
      ]),
  );
  return { createdMs: 0, host: 'a', files: contents.at(-1)!, revisions: contents.reduce(withRevision, []) };
}

test.each([
  ['abc', 'a', 'newer'],
  ['aba', 'ab', 'newer'],
  ['abc', 'aabb', 'newer'],
  ['aba', 'a', 'newer'],
  ['ab', 'ab', 'same'],
  ['a', 'ab', 'older'],
  ['ab', 'aba', 'older'],
  ['acde', 'ab', 'diverged'],
  ['acb', 'ab', 'same'],
])(
  'the history %s beside the installed %s is %s, whatever the clocks say',
  (offered, installed, relation) => {
    for (const createdMs of [-1, 1])
      expect(relationOf({ ...after(offered), createdMs }, after(installed))).toBe(relation);
  },
);

test('a bundle without revisions is compared by its time, and one of another cluster not at all', () => {
  const released = (createdMs: number) => ({ ...after('a'), revisions: [], createdMs });
  expect([-1, 1].map(ms => relationOf(released(ms), after('b')))).toEqual(['older', 'newer']);
  expect([-1, 1].map(ms => relationOf(after('b'), released(ms)))).toEqual(['newer', 'older']);
  expect(relationOf(after('a', 'two'), after('ab'))).toBe('newer');
});

test('the history has an end', () => {
  const long = 'ab'.repeat(300);
  expect(after(long).revisions).toHaveLength(500);
  expect(relationOf(after(`${long}c`), after(long))).toBe('newer');
});
