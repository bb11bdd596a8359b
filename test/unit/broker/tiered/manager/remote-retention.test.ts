import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Lineage } from '../../../../../src/broker/tiered/lineage.ts';
import {
  type DeletionFacts,
  deletableSegments,
  expiredUpTo,
  type RetainedPartition,
} from '../../../../../src/broker/tiered/manager/remote-retention.ts';
import { type RemoteSegment, SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';

const NOW_MS = 1_000;
const END = 60;
const HISTORY = { epochs: [{ epoch: 0, startOffset: 0 }], logEndOffset: END };

function segment(from: number, to: number, fields: Partial<RemoteSegment> = {}): RemoteSegment {
  return {
    partition: { topicId: 'id', topic: 't', partition: 0 },
    id: `${from}-${to}-${fields.state}-${fields.epochs?.[0]?.epoch}`,
    startOffset: from,
    endOffset: to - 1,
    maxTimestamp: NOW_MS,
    sizeInBytes: to - from,
    epochs: [{ epoch: 0, startOffset: from }],
    isTxnIndexEmpty: true,
    customMetadata: null,
    brokerId: 1,
    changedMs: 0,
    state: SegmentState.COPY_FINISHED,
    ...fields,
  };
}

const byStart = (a: RemoteSegment, b: RemoteSegment): number => Number(a.startOffset) - Number(b.startOffset);
const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** The ranges into which one replica has cut the log. */
const cuts = fc.uniqueArray(fc.integer({ min: 1, max: END - 1 }), { maxLength: 10 }).map(offsets => {
  const bounds = [0, ...offsets.sort((a, b) => a - b), END];
  return bounds.slice(1).map((to, slot) => [bounds[slot]!, to] as const);
});

/** A log of records with any sizes and times, which up to three leaders have copied with their own boundaries. */
const logs = fc
  .record({
    sizes: fc.array(fc.integer({ min: 1, max: 50 }), { minLength: END, maxLength: END }),
    times: fc.array(fc.integer({ min: 0, max: 300 }), { minLength: END, maxLength: END }),
    leaders: fc.array(fc.tuple(cuts, fc.integer({ min: 0, max: END - 1 })), { minLength: 1, maxLength: 3 }),
    local: cuts,
    localFrom: fc.nat(END),
    start: fc.nat(20),
    highWatermark: fc.integer({ min: 20, max: END }),
    retentionMs: fc.oneof(fc.constant(-1), fc.nat(NOW_MS)),
    retentionBytes: fc.oneof(fc.constant(-1), fc.nat(1_500)),
  })
  .map(({ sizes, times: jitter, leaders, local, localFrom, start, ...limits }) => {
    const times = jitter.map((ms, offset) => ms + offset * 10);
    const remote: RemoteSegment[] = [];
    let copied = 0;
    for (const [ranges, upTo] of leaders) {
      for (const [from, to] of ranges.filter(([, to]) => to > copied && to <= upTo)) {
        const maxTimestamp = Math.max(...times.slice(from, to));
        remote.push(segment(from, to, { sizeInBytes: sum(sizes.slice(from, to)), maxTimestamp }));
        copied = to;
      }
    }
    const kept = local.filter(([, to]) => to > Math.min(localFrom, copied));
    const partition: RetainedPartition = {
      ...limits,
      isRetentionSet: true,
      logStartOffset: start,
      localLogStartOffset: Math.max(start, kept[0]![0]),
      chain: new Lineage(remote.sort(byStart), HISTORY).chain,
      localSegments: () =>
        kept.map(([from, to]) => ({
          baseOffset: from,
          nextOffset: to,
          sizeInBytes: sum(sizes.slice(from, to)),
        })),
    };
    return { partition, sizes, times, copied, start };
  });

describe('the new log start', () => {
  test('passes only records that are copied, committed, and beyond a limit by their true sizes and times', async () => {
    let moves = 0;
    await fc.assert(
      fc.property(logs, ({ partition, sizes, times, copied, start }) => {
        const { retentionMs, retentionBytes, highWatermark } = partition;
        const to = Number(expiredUpTo(partition, NOW_MS)?.offset ?? start);
        if (to === start) return;
        moves++;
        expect(to).toBeGreaterThan(start);
        expect(to).toBeLessThanOrEqual(Math.min(copied, Number(highWatermark)));
        for (let offset = start; offset < to; offset++) {
          const isOld = retentionMs >= 0 && NOW_MS - times[offset]! > retentionMs;
          expect(isOld || (retentionBytes >= 0 && sum(sizes.slice(offset + 1)) >= retentionBytes)).toBe(true);
        }
      }),
      { numRuns: 300 },
    );
    expect(moves).toBeGreaterThan(15);
  });

  test('waits for the retention time after the upload too, unless that time is set', () => {
    const chain = [segment(0, 10, { maxTimestamp: 1 }), segment(10, 20, { maxTimestamp: 1, changedMs: 900 })];
    const offsets = { logStartOffset: 0, localLogStartOffset: 20, highWatermark: END };
    const partition = { ...offsets, retentionMs: 500, retentionBytes: -1, chain, localSegments: () => [] };
    const starts = [false, true].map(isRetentionSet => expiredUpTo({ ...partition, isRetentionSet }, NOW_MS));
    expect(starts.map(each => each?.offset)).toEqual([10, 20]);
  });

  test('goes as far as the limits allow in one step', async () => {
    await fc.assert(
      fc.property(logs, ({ partition }) => {
        const offset = expiredUpTo(partition, NOW_MS)?.offset ?? partition.logStartOffset;
        expect(expiredUpTo({ ...partition, logStartOffset: offset }, NOW_MS)).toBeUndefined();
      }),
    );
  });

  test('keeps less than one more segment than retention.bytes if all leaders have rolled alike', async () => {
    await fc.assert(
      fc.property(cuts, fc.nat(END), (ranges, retentionBytes) => {
        const [from, to] = ranges.at(-1)!;
        const partition: RetainedPartition = {
          ...{
            retentionMs: -1,
            isRetentionSet: true,
            retentionBytes,
            logStartOffset: 0,
            localLogStartOffset: from,
            highWatermark: END,
          },
          chain: ranges.slice(0, -1).map(range => segment(...range)),
          localSegments: () => [{ baseOffset: from, nextOffset: to, sizeInBytes: to - from }],
        };
        const expected = ranges.findLast(([start]) => END - start >= retentionBytes)![0];
        expect(expiredUpTo(partition, NOW_MS)?.offset ?? 0).toBe(expected);
      }),
    );
  });

  test('stops before local records that the tier lacks', () => {
    const partition: RetainedPartition = {
      ...{
        retentionMs: 0,
        isRetentionSet: true,
        retentionBytes: -1,
        logStartOffset: 0,
        localLogStartOffset: 10,
        highWatermark: END,
      },
      chain: [segment(0, 10, { maxTimestamp: 1 }), segment(20, 30, { maxTimestamp: 1 })],
      localSegments: () => [],
    };
    expect(expiredUpTo(partition, NOW_MS)).toEqual({ offset: 10, limit: 'retention.ms' });
  });
});

describe('the segments that are deleted', () => {
  const factsOf = (all: RemoteSegment[], fields: Partial<DeletionFacts> = {}): DeletionFacts => {
    const segments = all.toSorted(byStart);
    const lineage = new Lineage(segments, HISTORY);
    const own = { leaderEpoch: 2, logStartOffset: 0 };
    return {
      segments,
      lineage,
      ...own,
      agreedStart: 0,
      isGivenUp: false,
      retentionMs: -1,
      isRetentionSet: true,
      uploadOf: () => 'over',
      ...fields,
    };
  };
  const anySegment = fc
    .tuple(fc.nat(END - 11), fc.integer({ min: 1, max: 10 }), fc.nat(2), fc.nat(1), fc.nat(NOW_MS))
    .map(([from, length, state, epoch, maxTimestamp]) =>
      segment(from, from + length, {
        state: state as SegmentState,
        maxTimestamp,
        epochs: [{ epoch, startOffset: from }],
      }),
    );

  test('leave every offset from the start on that a replica may count as copied, also if unfinished copies finish', async () => {
    const segments = fc.uniqueArray(anySegment, { selector: ({ id }) => id, maxLength: 30, size: 'max' });
    await fc.assert(
      fc.property(
        segments,
        fc.nat(30),
        fc.integer({ min: -1, max: NOW_MS }),
        (all, agreedStart, retentionMs) => {
          const facts = factsOf(all, { agreedStart, retentionMs });
          const deleted = new Set(deletableSegments(facts, NOW_MS));
          const finish = (each: RemoteSegment): RemoteSegment =>
            each.state === SegmentState.COPY_STARTED ? { ...each, state: SegmentState.COPY_FINISHED } : each;
          const before = new Lineage(facts.segments.map(finish), HISTORY);
          const after = new Lineage(facts.segments.filter(each => !deleted.has(each)).map(finish), HISTORY);
          for (let offset = agreedStart; offset < END; offset++) {
            expect(after.firstMissingFrom(offset)).toBe(before.firstMissingFrom(offset));
          }
          const unneeded = all.filter(
            each => each.endOffset < agreedStart || each.state === SegmentState.DELETE_STARTED,
          );
          expect(unneeded.filter(each => !deleted.has(each))).toEqual([]);
        },
      ),
    );
  });

  test('include a segment of a lost lineage only when it is older than retention.ms', () => {
    const stranger = segment(10, 20, { epochs: [{ epoch: 1, startOffset: 10 }], maxTimestamp: 500 });
    expect(deletableSegments(factsOf([stranger]), NOW_MS)).toEqual([]);
    expect(deletableSegments(factsOf([stranger], { retentionMs: 500 }), NOW_MS)).toEqual([]);
    expect(deletableSegments(factsOf([stranger], { retentionMs: 499 }), NOW_MS)).toEqual([stranger]);
    expect(deletableSegments(factsOf([stranger], { retentionMs: 499, leaderEpoch: 0 }), NOW_MS)).toEqual([]);
    expect(deletableSegments(factsOf([stranger], { retentionMs: 499, logStartOffset: 20 }), NOW_MS)).toEqual(
      [],
    );
  });

  test('include a failed upload at once, and never a running one', () => {
    const attempt = segment(0, 10, { state: SegmentState.COPY_STARTED });
    expect(deletableSegments(factsOf([attempt], { uploadOf: () => 'failed' }), NOW_MS)).toEqual([attempt]);
    const running = factsOf([attempt], { uploadOf: () => 'running', isGivenUp: true, agreedStart: 20 });
    expect(deletableSegments(running, NOW_MS)).toEqual([]);
  });
});
