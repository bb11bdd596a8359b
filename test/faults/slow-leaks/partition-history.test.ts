import { describe, expect, test } from 'vitest';
import { PartitionHistory, type SoakRecord, type TopicPolicy } from './partition-history.ts';

const REGULAR: TopicPolicy = { isCompacted: false, isDeletedFrom: true };
const COMPACTED: TopicPolicy = { isCompacted: true, isDeletedFrom: false };

/** Records as `key=number`, `key` for a tombstone. */
function records(...texts: string[]): SoakRecord[] {
  return texts.map(text => {
    const [key = '', number] = text.split('=');
    return { key, number: number === undefined ? undefined : Number(number) };
  });
}

function at(entries: Record<number, string>): Map<number, SoakRecord> {
  return new Map(Object.entries(entries).map(([offset, text]) => [Number(offset), records(text)[0]!]));
}

/** Four records, the first of which was deleted since. */
function regular(): PartitionHistory {
  const history = new PartitionHistory('regular-0', REGULAR);
  history.takeAcknowledgement(0, records('a=1', 'b=2', 'a=3', 'c=4'));
  history.takeOffsets(0, 4);
  return history;
}

/** Six records of which three are superseded. */
function compacted(): PartitionHistory {
  const history = new PartitionHistory('compacted-0', COMPACTED);
  history.takeAcknowledgement(0, records('a=1', 'b=2', 'a=3', 'c=4', 'c', 'a=5'));
  return history;
}

describe('the history of a partition', () => {
  test('is content with what was written, read and deleted in order', () => {
    const history = regular();
    for (const [offset, record] of at({ 0: 'a=1', 1: 'b=2', 2: 'a=3' })) history.takeRead(offset, record);
    history.takeDeleted(1);
    expect(history.verdict(1, at({ 1: 'b=2', 2: 'a=3', 3: 'c=4' }))).toEqual([]);
  });

  test('is content with what compaction leaves', () => {
    expect(compacted().verdict(0, at({ 1: 'b=2', 5: 'a=5' }))).toEqual([]);
    expect(compacted().verdict(0, at({ 1: 'b=2', 4: 'c', 5: 'a=5' }))).toEqual([]);
  });

  test('is content with a later record that nobody was told of: a batch that was sent again', () => {
    expect(compacted().verdict(0, at({ 1: 'b=2', 4: 'c', 6: 'a=5' }))).toEqual([]);
  });

  test.each([
    {
      what: 'a lost record',
      end: { 1: 'b=2', 3: 'c=4' },
      start: 1,
      problem: /lost records: 1 \(a=3 at 2\)/,
    },
    {
      what: 'another record',
      end: { 1: 'b=2', 2: 'a=9', 3: 'c=4' },
      start: 1,
      problem: /a=9 at 2 instead of a=3/,
    },
    {
      what: 'a deleted one',
      end: { 0: 'a=1', 1: 'b=2', 2: 'a=3', 3: 'c=4' },
      start: 1,
      problem: /deleted records that are visible: 1 \(a=1 at 0\)/,
    },
    {
      what: 'one kept for ever',
      end: { 0: 'a=1', 1: 'b=2', 2: 'a=3', 3: 'c=4' },
      start: 0,
      problem: /ever deleted/,
    },
  ])('finds $what in a regular topic', ({ end, start, problem }) => {
    expect(regular().verdict(start, at(end)).join()).toMatch(problem);
  });

  test.each([
    { what: 'a lost key', end: { 5: 'a=5' }, problem: /lost records: 1 \(b=2 at 1\)/ },
    { what: 'an older value', end: { 1: 'b=2', 2: 'a=3' }, problem: /lost records: 1 \(a=5 at 5\)/ },
    {
      what: 'a key that a tombstone had deleted',
      end: { 1: 'b=2', 3: 'c=4', 5: 'a=5' },
      problem: /lost records: 1 \(c=null at 4\)/,
    },
    { what: 'a record at another offset', end: { 0: 'b=2', 5: 'a=5' }, problem: /b=2 at 0 instead of a=1/ },
    {
      what: 'what was not compacted',
      end: { 0: 'a=1', 1: 'b=2', 2: 'a=3', 3: 'c=4', 4: 'c', 5: 'a=5' },
      problem: /not compacted/,
    },
  ])('finds $what in a compacted topic', ({ end, problem }) => {
    expect(compacted().verdict(0, at(end)).join()).toMatch(problem);
  });

  test('finds reads that go back, two values at one offset, and ends of the log that go back', () => {
    const history = regular();
    history.takeRead(2, records('a=3')[0]!);
    history.takeRead(1, records('b=2')[0]!);
    history.takeRead(3, records('c=5')[0]!);
    history.takeAcknowledgement(3, records('c=6'));
    history.takeOffsets(2, 4);
    history.takeOffsets(1, 3);
    const problems = history.verdict(2, at({ 2: 'a=3', 3: 'c=4' })).join('\n');
    expect(problems).toMatch(/while it ran, offsets that do not rise: 1 \(b=2 at 1 after a=3 at 2\)/);
    expect(problems).toMatch(
      /while it ran, offsets with two .*c=6 at 3 instead of c=4 at 3; c=5 at 3 instead of c=4 at 3/,
    );
    expect(problems).toContain('regular-0: starts at 1, after 2');
    expect(problems).toContain('regular-0: has the high watermark 3, after 4');
  });

  test('finds a change at an offset that was read and never acknowledged', () => {
    const history = regular();
    history.takeRead(4, records('a=3')[0]!);
    expect(history.verdict(2, at({ 2: 'a=3', 3: 'c=4', 4: 'c=4' }))).toEqual([
      'regular-0: between the two readers, offsets with two different records: 1 (c=4 at 4 instead of a=3 at 4)',
    ]);
  });
});
