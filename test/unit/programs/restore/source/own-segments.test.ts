import { beforeEach, describe, expect, test } from 'vitest';
import { entryKey, type PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import { namedSegments } from '../../../../../src/broker/backup/format/named-segments.ts';
import type { RemoteSegment } from '../../../../../src/broker/tiered/remote-segment.ts';
import { entry, NOW_MS, piece } from '../../../broker/backup/backup-samples.ts';
import { FIRST_EPOCH, SampleTier } from '../tiered-samples.ts';

/** The epochs of each cluster that was restored from the original's backup up to offset 10. */
const RESTORED = [...FIRST_EPOCH, { epoch: 1_000, startOffset: 10 }];
const FOREIGN = { epochs: RESTORED, value: 'foreign' };
const TAIL = entry([piece(20, 35)]);
const RESTORED_TAIL = { ...TAIL, epochs: RESTORED, leaderEpoch: 1_000 };
let tier: SampleTier;

beforeEach(() => {
  tier = new SampleTier();
});

function naming(backedUp: PartitionEntry, segments: RemoteSegment[]): PartitionEntry {
  return { ...backedUp, ...namedSegments({ segments, firstMissingFrom: from => from }, backedUp) };
}

async function planOf(backedUp: PartitionEntry | undefined) {
  const { plan, range, source } = await tier.plan(backedUp);
  const idsOf = (segments: readonly RemoteSegment[]) => segments.map(({ id }) => id);
  return {
    ...plan,
    range,
    ids: idsOf(plan.segments),
    obsolete: idsOf(plan.obsolete),
    corrupt: [...source.corrupt],
  };
}

describe.each([
  ['names its segments', naming],
  ['does not name its segments', (backedUp: PartitionEntry) => backedUp],
])('an entry that %s', (_, entryOf) => {
  test("is not extended or replaced by a descendant's longer log", async () => {
    const own = [await tier.add(0, 10), await tier.add(10, 20)];
    await tier.add(10, 20, FOREIGN);
    await tier.add(20, 60, FOREIGN);
    expect(await planOf(entryOf(TAIL, own))).toMatchObject({
      range: [0, 20, 35],
      ids: own.map(({ id }) => id),
      obsolete: [],
      corrupt: [],
    });
  });

  test('takes no segment in which a later restore has changed records of the same epoch', async () => {
    await tier.add(0, 20, { value: 'aborted', changedMs: NOW_MS + 1 });
    const own = await tier.add(0, 20);
    await tier.add(0, 20, { value: 'aborted', changedMs: NOW_MS + 1 });
    expect((await planOf(entryOf(TAIL, [own]))).ids).toEqual([own.id]);
  });

  test('takes nothing from a sibling with the same epochs, or from the original that has returned', async () => {
    const own = [await tier.add(0, 10), await tier.add(10, 20, { epochs: RESTORED })];
    for (const [from, to] of [
      [10, 17],
      [17, 24],
      [24, 60],
    ])
      await tier.add(from!, to!, FOREIGN);
    await tier.add(10, 70, { value: 'foreign' });
    expect(await planOf(entryOf(RESTORED_TAIL, own))).toMatchObject({
      range: [0, 20, 35],
      ids: own.map(({ id }) => id),
      obsolete: [],
    });
  });

  test('brings back no segment below its log start, and deletes none of a descendant there', async () => {
    const expired = await tier.add(0, 15);
    await tier.add(10, 14, FOREIGN);
    const own = await tier.add(15, 20);
    expect(await planOf(entryOf({ ...TAIL, logStartOffset: 15 }, [own]))).toMatchObject({
      range: [15, 20, 35],
      ids: [own.id],
      obsolete: [expired.id],
    });
  });

  test('joins the overlapping segments of two leaders', async () => {
    const own = [await tier.add(0, 12), await tier.add(0, 13), await tier.add(10, 20)];
    expect(await planOf(entryOf(TAIL, own))).toMatchObject({ range: [0, 20, 35], gaps: [], corrupt: [] });
  });

  test('has the remote segments of a topic that is left out', async () => {
    const own = [await tier.add(0, 20)];
    await tier.add(10, 60, FOREIGN);
    const leftOut = entry([], { isLeftOut: true, baseOffset: 35, endOffset: 35 });
    expect(await planOf(entryOf(leftOut, own))).toMatchObject({ range: [0, 20, 20], ids: [own[0]!.id] });
  });
});

test("a sibling's segment with the same offsets is a gap, unless the entry names its own", async () => {
  const own = [await tier.add(0, 10), await tier.add(10, 20, { epochs: RESTORED })];
  await tier.add(10, 20, FOREIGN);
  expect((await planOf(naming(RESTORED_TAIL, own))).ids).toEqual(own.map(({ id }) => id));
  expect(await planOf(RESTORED_TAIL)).toMatchObject({
    ids: [own[0]!.id],
    gaps: [{ from: 10, to: 20 }],
    corrupt: [expect.stringContaining('have different records at the offsets 10 to 19')],
  });
});

test("a sibling's segment does not stand in for a lost one, and its corruption is no loss", async () => {
  const own = [await tier.add(0, 10), await tier.add(10, 20, { epochs: RESTORED })];
  await tier.add(10, 20, FOREIGN);
  await tier.change(await tier.add(20, 30, FOREIGN), '.log', bytes => bytes.subarray(1));
  await tier.layout.remove(own[1]!);
  expect(await planOf(naming(RESTORED_TAIL, own))).toMatchObject({
    gaps: [{ from: 10, to: 20 }],
    corrupt: [],
  });
});

describe('an entry without names, beside the backup of a relative,', () => {
  async function beside(backedUp: PartitionEntry, relative: PartitionEntry) {
    const { plan, source } = await tier.plan(backedUp, {
      relatives: [new Map([[entryKey(relative), relative]])],
    });
    return { gaps: plan.gaps, missingFrom: plan.missingFrom, corrupt: [...source.corrupt] };
  }
  const REFUSED = {
    gaps: [{ from: 10, to: 20 }],
    corrupt: [expect.stringContaining('another restored cluster')],
  };

  test("takes no segment that may be a sibling's", async () => {
    await tier.add(0, 10);
    const foreign = await tier.add(10, 20, FOREIGN);
    expect(await beside(RESTORED_TAIL, RESTORED_TAIL)).toMatchObject(REFUSED);
    expect(await beside(RESTORED_TAIL, naming(RESTORED_TAIL, [foreign]))).toMatchObject(REFUSED);
  });

  test("takes no later copy in which a descendant's restore may have changed markers", async () => {
    await tier.add(0, 10);
    await tier.add(10, 20, { value: 'aborted', changedMs: NOW_MS + 1 });
    expect(await beside({ ...TAIL, isTransactional: true }, { ...TAIL, leaderEpoch: 1_000 })).toMatchObject(
      REFUSED,
    );
  });

  test.each([
    ['its ancestor', TAIL],
    ['its descendant', { ...RESTORED_TAIL, leaderEpoch: 2_000 }],
    ['an idle sibling', { ...RESTORED_TAIL, endOffset: 10 }],
    ['a sibling that names other segments', { ...RESTORED_TAIL, segmentIds: [] }],
  ])('takes its segments if that is %s', async (_, relative) => {
    await tier.add(0, 10);
    await tier.add(10, 20, { epochs: RESTORED });
    expect(await beside(RESTORED_TAIL, relative)).toEqual({ gaps: [], missingFrom: undefined, corrupt: [] });
  });
});

test('an earlier state takes the new copy of a lost segment after retention has deleted it', async () => {
  const [first, lost, again] = [await tier.add(0, 10), await tier.add(10, 20), await tier.add(10, 20)];
  const more = { isEarlier: true, deletedLater: new Set([again.id]) };
  const idsOf = async () =>
    (await tier.plan(naming(TAIL, [first, lost]), more)).plan.segments.map(({ id }) => id);
  expect(await idsOf()).toEqual([first.id, lost.id]);
  await tier.layout.remove(lost);
  expect(await idsOf()).toEqual([first.id, again.id]);
});

test('the lost last segment of a topic that is left out is a gap', async () => {
  const own = [await tier.add(0, 10), await tier.add(10, 20)];
  await tier.layout.remove(own[1]!);
  const leftOut = entry([], { isLeftOut: true, baseOffset: 35, endOffset: 35 });
  expect((await planOf(naming(leftOut, own))).gaps).toEqual([{ from: 10, to: 20 }]);
});

test("a partition that is not covered gets none of a descendant's segments", async () => {
  const own = await tier.add(0, 20);
  await tier.add(10, 60, FOREIGN);
  expect(await planOf(undefined)).toMatchObject({ range: [0, 20, 20], ids: [own.id] });
});

test('later segments replace no pieces if one of them is missing, or if their leader has lost records', async () => {
  await tier.add(0, 20);
  await tier.add(30, 40);
  expect((await planOf(TAIL)).range).toEqual([0, 20, 35]);
  await tier.add(20, 50, { epochs: [...FIRST_EPOCH, { epoch: 1, startOffset: 25 }] });
  expect((await planOf(TAIL)).range).toEqual([0, 20, 35]);
});

test('no segment is obsolete for an earlier time, or beside another backup', async () => {
  const own = [await tier.add(0, 20), await tier.add(20, 30)];
  expect((await planOf(naming(TAIL, own))).obsolete).toEqual([own[1]!.id]);
  for (const more of [{ isEarlier: true }, { backups: ['a', 'b'] }])
    expect((await tier.plan(naming(TAIL, own), more)).plan.obsolete).toEqual([]);
});
