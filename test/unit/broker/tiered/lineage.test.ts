import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isInLineage, Lineage } from '../../../../src/broker/tiered/lineage.ts';
import { type RemoteSegment, SegmentState } from '../../../../src/broker/tiered/remote-segment.ts';
import { ORDERS, segmentOf } from '../../../support/tier/catalog-fixture.ts';

/** The entries for a log that has `epochs[offset]` at each offset, from `start` on. */
function entriesOf(epochs: readonly number[], start = 0) {
  return epochs.flatMap((epoch, startOffset) =>
    startOffset === start || (startOffset > start && epoch !== epochs[startOffset - 1])
      ? [{ epoch, startOffset }]
      : [],
  );
}

function segment(log: readonly number[], startOffset: number, endOffset: number, more = {}): RemoteSegment {
  const epochs = entriesOf(log.slice(0, endOffset + 1), startOffset);
  return segmentOf(ORDERS, startOffset, {
    startOffset,
    endOffset,
    epochs,
    state: SegmentState.COPY_FINISHED,
    ...more,
  });
}

const rising = fc
  .array(fc.integer({ min: 0, max: 4 }), { minLength: 1, maxLength: 12 })
  .map(each => each.sort());

describe('a segment belongs to a replica', () => {
  test('if both have the same epoch at every offset of it that the replica still has', async () => {
    await fc.assert(
      fc.property(
        rising,
        rising,
        fc.nat(11),
        fc.nat(11),
        fc.nat(11),
        (ours, theirs, logStart, one, other) => {
          const [from, to] = [one % theirs.length, other % theirs.length].sort((a, b) => a - b) as [
            number,
            number,
          ];
          const start = logStart % ours.length;
          const agrees = theirs.every(
            (epoch, at) => at < Math.max(from, start) || at > to || ours[at] === epoch,
          );
          const history = { epochs: entriesOf(ours, start), logEndOffset: ours.length };
          expect(isInLineage(segment(theirs, from, to), history)).toBe(agrees && to >= start);
        },
      ),
      { numRuns: 2_000 },
    );
  });

  test('whatever epochs without records it lists', () => {
    const epochs = [0, 1, 2, 3].map((epoch, slot) => ({ epoch, startOffset: [0, 2, 2, 4][slot]! }));
    const history = { epochs: entriesOf([0, 0, 2, 2, 4]), logEndOffset: 5 };
    expect(isInLineage(segment([], 0, 3, { epochs }), history)).toBe(true);
  });
});

describe('the lineage', () => {
  const log = Array(40).fill(0);
  const history = { epochs: entriesOf(log), logEndOffset: 35 };
  const all = [
    segment(log, 0, 4),
    segment(log, 0, 9),
    segment(log, 3, 7),
    segment(log, 8, 14),
    segment(log, 15, 19, { state: SegmentState.COPY_STARTED }),
    segment(log, 20, 29),
    segment(log, 30, 39),
  ];
  const lineage = new Lineage(all, history);

  test('chains the finished segments that no other contains', () => {
    expect(lineage.chain.map(each => [each.startOffset, each.endOffset]).join(' ')).toBe('0,9 8,14 20,29');
    expect(lineage.lastCopied).toEqual({ offset: 29, leaderEpoch: 0 });
  });

  test('knows where the first gap is', () => {
    expect([0, 14, 15, 20, 31].map(from => lineage.firstMissingFrom(from))).toEqual([15, 15, 15, 30, 31]);
  });

  test('holds until the log end passes the end of a segment, in either direction', () => {
    expect([29, 30, 39, 40].map(end => lineage.holdsFor(end))).toEqual([false, true, true, false]);
  });
});
