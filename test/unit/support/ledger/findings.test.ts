import { describe, expect, test } from 'vitest';
import type { Outcome, Policy, Write } from '../../../support/ledger/entries.ts';
import { findingsOf, KINDS, type Kind } from '../../../support/ledger/findings.ts';
import { SEED } from '../../../support/runner/seed.ts';
import { SimRandom } from '../../../support/runtime/sim-random.ts';

const OUTCOMES: Record<string, Outcome> = {
  '': 'acknowledged',
  '!': 'aborted',
  '#': 'refused',
  '?': 'unknown',
};

/**
 * Parses entries such as `1/k=a@5?t`: partition 1, key `k`, value `a`, offset 5, an unknown outcome, and transaction `t`.
 * Only the value is required, and `-` is a tombstone. `!` means aborted, and `#` refused.
 */
function entries(text: string): Write[] {
  return (text.match(/\S+/g) ?? []).map(word => {
    const [, partition, key, value, offset, mark = '', transaction] =
      /^(?:(\d)\/)?(?:(\w)=)?([\w-])(?:@(\d))?(?:([!#?])(\w)?)?$/.exec(word)!;
    return {
      partition,
      key,
      value: value === '-' ? null : value!,
      offset: offset === undefined ? undefined : Number(offset),
      outcome: OUTCOMES[mark]!,
      ...(transaction && { transaction }),
    };
  });
}

/** Each finding as `kind value`. */
function found(written: string, read: string, policy?: Policy): string[] {
  const findings = findingsOf(entries(written), entries(read), policy);
  return findings.map(each => `${each.kind} ${(each.read ?? each.write)!.value ?? '-'}`);
}

describe('without a policy', () => {
  test.each([
    ['nothing', '', ''],
    ['records without offsets', 'a b c', 'a b c'],
    ['records at their offsets, with gaps for markers', 'a@0 b@2', 'a@0 b@2'],
    ['offsets that only the reader knows', 'a b@1 c', 'a@0 b@1 c@2'],
    ['offsets that only the writer knows', 'a@0 b@1', 'a b'],
    ['equal records that were written twice', 'a b a', 'a b a'],
    ['equal records in two partitions', '0/a@0 1/a@0', '1/a@0 0/a@0'],
    ['partitions that are read in another order', '0/a 1/b 0/c', '1/b 0/a 0/c'],
    ['partitions that only the reader knows', 'a b c', '1/b@0 0/a@0 0/c@1'],
    ['hidden records that were aborted or refused', 'a! b# c', 'c'],
    ['an unknown outcome with or without its record', 'a? b? c', 'b c'],
    ['transactions with unknown outcomes that are whole or absent', 'a?s b?s c?t d?t', 'c d'],
  ])('accepts %s', (_, written, read) => {
    expect(found(written, read)).toEqual([]);
  });

  test.each([
    ['a record in another partition, beside a write without one', '0/a b?', '1/a', ['moved a']],
    ['a lost record at the end', 'a b c', 'a b', ['lost c']],
    ['a lost record in the middle', 'a@0 b@1 c@2', 'a@0 c@2', ['lost b']],
    ['the loss of one of two equal records', 'a a', 'a', ['lost a']],
    ['a repeated record in the middle', 'a b c', 'a b b c', ['repeated b']],
    ['a repeated record at the end', 'a b c', 'a b c c', ['repeated c']],
    ['a copy in front of the acknowledged offset', 'a@1', 'a@0 a@1', ['repeated a']],
    ['a repeated record with an unknown outcome', 'a?', 'a a', ['repeated a']],
    ['reordered records', 'a b c', 'a c b', ['reordered b']],
    ['records that the broker has stored in another order', 'a@1 b@0', 'b@0 a@1', ['reordered a']],
    ['disorder in a partition that only the reader knows', 'a b c', '0/c 1/b 0/a', ['reordered a']],
    ['an aborted record', 'a b!', 'a b', ['aborted b']],
    ['a refused record', 'a b#', 'a b', ['refused b']],
    ['a record that was never written', 'a b c', 'a b c d', ['unwritten d']],
    ['a moved record', 'a@0', 'a@1', ['moved a']],
    ['a moved record that is also repeated', 'a@0', 'a@1 a@2', ['moved a', 'repeated a']],
    ['a record in another partition', '0/a', '1/a', ['unwritten a', 'lost a']],
    ['a record with another key', 'k=a', 'l=a', ['unwritten a', 'lost a']],
    ['a tombstone in place of a value', 'k=a@0', 'k=-@0', ['replaced -', 'unwritten -', 'lost a']],
    ['an offset that was acknowledged twice', 'a@0 b@0', 'a@0', ['replaced b', 'lost b']],
    ['an offset that is read twice', 'a@0', 'a@0 a@0', ['rewound a', 'repeated a']],
    ['a part of a transaction', '0/a?t 1/a?t', '0/a', ['torn a']],
  ])('finds %s', (_, written, read, expected) => {
    expect(found(written, read)).toEqual(expected);
  });

  test('accepts a list exactly if it equals the written one', () => {
    const random = new SimRandom(SEED);
    for (let round = 0; round < 2_000; round++) {
      const hasOffsets = random.chance(0.5);
      const draw = (): string => {
        const values = Array.from({ length: random.below(4) }, () => random.pick(['a', 'b']));
        return values.map((value, offset) => (hasOffsets ? `${value}@${offset}` : value)).join(' ');
      };
      const [written, read] = [draw(), draw()];
      expect(found(written, read).length === 0, `${written} | ${read}`).toBe(written === read);
    }
  });

  test('judges many equal records in linear time', () => {
    const written = Array.from({ length: 100_000 }, () => ({ value: 'a' }));
    expect(findingsOf(written, written.slice(1))).toEqual([{ kind: 'lost', write: { value: 'a' } }]);
  });
});

describe('a policy', () => {
  /** The writes and the reads of one fault of each kind. */
  const FAULTS: Record<Kind, [string, string]> = {
    lost: ['k=a@3 l=b@4', 'l=b@4'],
    moved: ['k=a@4', 'k=a@3'],
    replaced: ['k=a@3 k=b@4', 'k=b@3 k=b@4'],
    repeated: ['k=a@3', 'k=a@3 k=a@4'],
    reordered: ['k=a l=b', 'l=b@3 k=a@4'],
    rewound: ['k=a@3', 'k=a@3 k=a@3'],
    aborted: ['k=a@3!', 'k=a@3'],
    refused: ['k=a#', 'k=a@3'],
    deleted: ['k=a@0', 'k=a@0'],
    torn: ['k=a?t l=b?t', 'k=a@3'],
    unwritten: ['k=a@3', 'k=a@3 l=b@4'],
  };

  test.each<[Policy, Kind[]]>([
    [{}, []],
    [{ mayRepeat: true }, ['repeated']],
    [{ mayReorder: true }, ['reordered']],
    [{ mayMiss: true }, ['lost', 'torn']],
    [{ mayHaveOthers: true }, ['unwritten']],
    [{ isUncommitted: true }, ['aborted', 'torn']],
    [{ isCompacted: true }, []],
  ])('%j lets only these faults pass: %j', (policy, passing) => {
    const isFound = (kind: Kind): boolean =>
      found(...FAULTS[kind], { startOffset: 1, ...policy }).some(each => each.startsWith(`${kind} `));
    expect((Object.keys(KINDS) as Kind[]).filter(kind => !isFound(kind))).toEqual(passing);
  });

  test.each<[string, Policy, string, string, string[]]>([
    ['accepts a batch that was sent again', { mayRepeat: true }, 'a@2 b@3', 'a@0 b@1 a@2 b@3', []],
    ['finds a copy of an aborted record', { mayRepeat: true }, 'a@0!', 'a@1', ['aborted a']],
    ['finds a repetition among other records', { mayHaveOthers: true }, 'a', 'x a y a', ['repeated a']],
    ['accepts the loss of deleted records only', { startOffset: 1 }, 'a@0 b@1 c@2', 'c@2', ['lost b']],
    ['does not require aborted records', { isUncommitted: true }, 'a! b!', 'b', []],
    ['finds a repeated aborted record', { isUncommitted: true }, 'a!', 'a a', ['repeated a']],
  ])('%s with %j', (_, policy, written, read, expected) => {
    expect(found(written, read, policy)).toEqual(expected);
  });
});

describe('in a compacted topic', () => {
  test.each([
    ['an overwritten record may stay', 'k=a k=b', 'k=a k=b', []],
    ['an overwritten record may go', 'k=a l=b k=c', 'l=b k=c', []],
    ['a tombstone may go with its key', 'k=a k=-', '', []],
    ['the first of two tombstones may go', 'k=- l=a k=b k=-', 'l=a k=-', []],
    ['a write with an unknown outcome may overwrite a record', 'k=a k=b?', 'k=b', []],
    ['the last value of a key must stay', 'k=a k=b', 'k=a', ['lost b']],
    ['the last value must stay at its offset', 'k=a@0 k=a@1', 'k=a@0', ['lost a']],
    ['a tombstone must stay while its key has a value', 'k=a k=-', 'k=a', ['lost -']],
    ['an aborted write overwrites nothing', 'k=a k=b!', '', ['lost a']],
    ['an absent write with an unknown outcome overwrites nothing', 'k=a k=b?', '', ['lost a']],
    ['a write to another partition overwrites nothing', '0/k=a 1/k=b', '1/k=b', ['lost a']],
  ])('%s', (_, written, read, expected) => {
    expect(found(written, read, { isCompacted: true })).toEqual(expected);
  });

  test('a copy may overwrite its original only if the producer may repeat records', () => {
    expect(found('k=a@0', 'k=a@1', { isCompacted: true, mayRepeat: true })).toEqual([]);
    expect(found('k=a@0', 'k=a@1', { isCompacted: true })).toEqual(['moved a']);
  });

  test('a late copy must not bring back an old value', () => {
    const policy = { isCompacted: true, mayRepeat: true };
    expect(found('k=a k=b', 'k=a k=b k=a', policy)).toEqual(['lost b']);
    expect(found('k=a k=-', 'k=a k=- k=a', policy)).toEqual(['lost -']);
  });
});

test('compaction does not excuse the loss of records without a key', () => {
  expect(found('a@0 b@1', 'b@1', { isCompacted: true })).toEqual(['lost a']);
});
