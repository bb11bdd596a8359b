import { describe, expect, test } from 'vitest';
import { type Piece, SEALED } from '../../../../../src/broker/backup/format/backup-format.ts';
import {
  type UploadRequest,
  levelOfRound,
  type PlannedLog,
  planUpload,
  RECENT_MS,
  TOP_LEVEL,
} from '../../../../../src/broker/backup/upload/upload-plan.ts';
import { Lineage } from '../../../../../src/broker/tiered/lineage.ts';
import { type RemoteSegment, SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { entry, NOW_MS, piece } from '../backup-samples.ts';

const UNCLEANED = { cleanOffset: 0, removedOffset: 0 };
const EPOCHS = [{ epoch: 0, startOffset: 0 }];
const DAY_MS = 86_400_000;
const PIECES = [piece(0, 10), piece(10, 20), piece(20, 30)];
const COMPACTED = { cleanupPolicy: new Set(['compact']) } as PlannedLog['config'];

/** The plan for a log of 40 records, of which 30 are backed up: base offset, ends of the kept pieces, start of the copy. */
function plan(log: Partial<PlannedLog> = {}, more: Partial<UploadRequest> = {}) {
  const { baseOffset, kept, ...rest } = planUpload({
    log: {
      logStartOffset: 0,
      localLogStartOffset: log.logStartOffset ?? 0,
      logEndOffset: 40,
      epochEntries: EPOCHS,
      sizeInBytes: 400,
      config: { ...COMPACTED, cleanupPolicy: new Set(['delete']) },
      ...log,
    },
    compaction: { ...UNCLEANED, knownTo: 0, isSettled: true },
    lineage: undefined,
    highWatermark: 40,
    isTransactional: false,
    previous: entry(PIECES),
    missing: new Set(),
    level: 0,
    nowMs: NOW_MS,
    ...more,
  });
  return { baseOffset, kept: kept.map(({ endOffset }) => endOffset), ...rest };
}

/** Remote segments between the given offsets. */
function tier(...bounds: number[]): Lineage {
  const segments = bounds.slice(1).map((next, slot) => {
    const startOffset = bounds[slot]!;
    const state = SegmentState.COPY_FINISHED;
    return {
      startOffset,
      endOffset: next - 1,
      epochs: [{ epoch: 0, startOffset }],
      state,
      // The log gets a record a second, and reaches offset 40 at `NOW_MS`.
      maxTimestamp: NOW_MS - 1000 * (40 - next),
      changedMs: NOW_MS - 1000 * (40 - next),
    } as unknown as RemoteSegment;
  });
  return new Lineage(segments, { epochs: EPOCHS, logEndOffset: 40 });
}

test('a round copies only the new committed records', () => {
  expect(plan({}, { highWatermark: 35 })).toEqual({
    baseOffset: 0,
    kept: [10, 20, 30],
    from: 30,
    endOffset: 35,
  });
  expect(plan({}, { previous: undefined })).toMatchObject({ kept: [], from: 0, endOffset: 40 });
});

test('expired pieces go, and one that is partly expired stays', () => {
  expect(plan({ logStartOffset: 15 })).toMatchObject({ baseOffset: 15, kept: [20, 30], from: 30 });
  expect(plan({ logStartOffset: 35 })).toMatchObject({
    baseOffset: 35,
    kept: [],
    from: 35,
  });
});

test('the records of a lost object are copied again', () => {
  expect(plan({}, { missing: new Set([PIECES[1]!.object]) })).toMatchObject({
    kept: [10],
    from: 10,
  });
});

describe('a new leader', () => {
  test('keeps pieces above its high watermark that its log has', () => {
    expect(plan({}, { highWatermark: 12 })).toMatchObject({
      kept: [10, 20, 30],
      endOffset: 30,
    });
  });

  test('drops the pieces that an unclean election has truncated', () => {
    const epochEntries = [...EPOCHS, { epoch: 1, startOffset: 15 }];
    expect(plan({ epochEntries })).toMatchObject({ kept: [10], from: 10 });
    expect(plan({ logEndOffset: 25 }, { highWatermark: 25 })).toMatchObject({
      kept: [10, 20],
      endOffset: 25,
    });
  });
});

describe('a tiered partition', () => {
  test('needs only the records after its last remote segment', () => {
    expect(plan({}, { lineage: tier(0, 8, 25) })).toMatchObject({ baseOffset: 25, kept: [30], from: 30 });
    expect(plan({ localLogStartOffset: 8 }, { lineage: tier(0, 8, 35) })).toMatchObject({
      baseOffset: 35,
      kept: [],
      from: 35,
    });
  });

  test('does not trust segments after a hole in the tier', () => {
    expect(plan({}, { lineage: tier(12, 25) })).toMatchObject({ baseOffset: 0, kept: [10, 20, 30] });
  });

  test('goes on from its last entry while the remote segments are not known, unless that has diverged', () => {
    const request = { previous: entry([piece(25, 30)]), lineage: 'not-loaded' } as const;
    const log = { localLogStartOffset: 8 };
    expect(plan(log, request)).toMatchObject({ baseOffset: 25, kept: [30], from: 30 });
    const epochEntries = [...EPOCHS, { epoch: 1, startOffset: 15 }];
    expect(plan({ ...log, epochEntries }, request)).toMatchObject({ baseOffset: 8, kept: [], from: 8 });
  });

  test('holds all local records again when tiering is switched off', () => {
    const previous = entry([piece(25, 30)]);
    expect(plan({ logStartOffset: 8 }, { previous })).toMatchObject({ baseOffset: 8, kept: [], from: 8 });
  });

  test('with transactions keeps its recent records, even if they have left the disk', () => {
    const pieces = [piece(0, 10, { capturedMs: NOW_MS - RECENT_MS }), piece(10, 20)];
    const request = { lineage: tier(0, 8, 25, 35), isTransactional: true, previous: entry(pieces) };
    expect(plan({ localLogStartOffset: 25 }, request)).toMatchObject({
      baseOffset: 8,
      kept: [10, 20],
      from: 20,
    });
    const late = { ...request, nowMs: NOW_MS + RECENT_MS };
    expect(plan({ localLogStartOffset: 25 }, late)).toMatchObject({ baseOffset: 35, kept: [] });
  });

  test.each([
    { laterMs: 0, baseOffset: 0 },
    { laterMs: RECENT_MS - 20_000, baseOffset: 8 },
    { laterMs: RECENT_MS - 10_000, baseOffset: 25 },
    { laterMs: RECENT_MS, baseOffset: 35 },
  ])('with transactions takes the recent remote segments into its first backup: from $baseOffset', each => {
    const { laterMs, baseOffset } = each;
    const request = { lineage: tier(0, 8, 25, 35), previous: undefined, nowMs: NOW_MS + laterMs };
    const log = { localLogStartOffset: 35 };
    expect(plan(log, { ...request, isTransactional: true })).toMatchObject({ baseOffset, from: baseOffset });
    expect(plan(log, request).baseOffset).toBe(35);
  });
});

describe('merging', () => {
  test('takes the small pieces of lower levels, and never a sealed one', () => {
    const previous = entry([piece(0, 10, { level: SEALED }), piece(10, 20, { level: 1 }), piece(20, 30)]);
    expect([0, 1, 2, TOP_LEVEL].map(level => plan({}, { previous, level }).from)).toEqual([30, 20, 10, 10]);
  });

  test('keeps the number of pieces and of copies small over days of rounds', () => {
    let pieces: Piece[] = [];
    let [most, copied] = [0, 0];
    const rounds = 4_200;
    for (let round = 1; round <= rounds; round++) {
      const level = levelOfRound(round);
      const { kept, from } = plan(
        { logEndOffset: round },
        { previous: entry(pieces), highWatermark: round, level },
      );
      pieces = [...pieces.slice(0, kept.length), piece(Number(from), round, { level })];
      copied += round - Number(from);
      most = Math.max(most, pieces.length);
    }
    expect(most).toBeLessThanOrEqual(29);
    expect(copied).toBeLessThan(5 * rounds);
  });
});

describe('a compacted partition', () => {
  test('is copied anew when its backup is twice its size', () => {
    expect(plan({ config: COMPACTED, sizeInBytes: 150 }).from).toBe(30);
    expect(plan({ config: COMPACTED, sizeInBytes: 149 }).from).toBe(0);
  });

  test('merges its cleaned records only together with all before them', () => {
    const previous = entry([piece(0, 10, { level: 1 }), piece(10, 20), piece(20, 30)]);
    const request = { previous, compaction: { ...UNCLEANED, knownTo: 15, isSettled: true } };
    expect([1, 2].map(level => plan({ config: COMPACTED }, { ...request, level }).from)).toEqual([20, 0]);
  });

  test('is copied anew when the pieces that cannot be merged are many, or old', () => {
    const compaction = { ...UNCLEANED, knownTo: 100, isSettled: true };
    const log = { config: COMPACTED, logEndOffset: 100, sizeInBytes: 10_000 };
    const many = entry(Array.from({ length: 65 }, (_, offset) => piece(offset, offset + 1)));
    expect(plan(log, { compaction }).from).toBe(30);
    expect(plan(log, { compaction, previous: many }).from).toBe(0);
    expect(plan(log, { compaction, nowMs: NOW_MS + 2 * DAY_MS }).from).toBe(0);
  });

  test('keeps all its pieces while a restore could go back behind its compaction', () => {
    const request = { compaction: { ...UNCLEANED, knownTo: 0, isSettled: false }, level: TOP_LEVEL };
    expect(plan({ config: COMPACTED, sizeInBytes: 1 }, request).from).toBe(30);
  });
});
