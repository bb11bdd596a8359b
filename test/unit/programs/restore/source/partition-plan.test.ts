import { beforeEach, expect, test } from 'vitest';
import { failedEntry, type PartitionEntry } from '../../../../../src/broker/backup/format/backup-format.ts';
import type { EpochEntry } from '../../../../../src/broker/log/state/leader-epoch-file-cache.ts';
import { ProducerStateEntry } from '../../../../../src/broker/log/producers/producer-state-entry.ts';
import type { RemoteSegment } from '../../../../../src/broker/tiered/remote-segment.ts';
import { entry, NOW_MS, piece } from '../../../broker/backup/backup-samples.ts';
import { FIRST_EPOCH, PARTITION, SampleTier } from '../tiered-samples.ts';

let sample: SampleTier;

beforeEach(() => {
  sample = new SampleTier();
});

function tier(
  from: number,
  to: number,
  epochs: EpochEntry[] = FIRST_EPOCH,
  producers: ProducerStateEntry[] = [],
) {
  return sample.add(from, to, { epochs, producers });
}

async function plan(backedUp: PartitionEntry | undefined, isEarlier = false) {
  const { plan: result, range } = await sample.plan(backedUp, { isEarlier });
  const { requests } = sample.store;
  expect(requests.filter(({ operation, key }) => operation !== 'put' && key.endsWith('.log'))).toEqual([]);
  const startsOf = (segments: readonly RemoteSegment[]) => segments.map(({ startOffset }) => startOffset);
  return { ...result, range, segments: startsOf(result.segments), obsolete: startsOf(result.obsolete) };
}

const TAIL = entry([piece(20, 35)]);

test('segments below the pieces stay remote, and one that the pieces repeat is obsolete', async () => {
  const segmentIds = [];
  for (const start of [0, 10, 20]) segmentIds.push((await tier(start, start + 10)).id);
  expect(await plan({ ...TAIL, segmentIds })).toMatchObject({
    range: [0, 20, 35],
    segments: [0, 10],
    obsolete: [20],
    gaps: [],
    missingFrom: undefined,
    leaderEpoch: 1_003,
  });
});

test('the log starts after segments that have expired, and a hole in the middle is a gap', async () => {
  await tier(5, 10);
  await tier(15, 20);
  expect(await plan(TAIL)).toMatchObject({
    range: [5, 20, 35],
    gaps: [{ from: 10, to: 15 }],
    missingFrom: 0,
  });
});

test('a segment of a leader whose records were truncated is neither used nor deleted', async () => {
  const epochs = [...FIRST_EPOCH, { epoch: 2, startOffset: 10 }];
  await tier(0, 10);
  await tier(10, 20, epochs);
  await tier(10, 50, [...FIRST_EPOCH, { epoch: 1, startOffset: 10 }]);
  const result = await plan({ ...TAIL, epochs, leaderEpoch: 2 });
  expect(result).toMatchObject({ range: [0, 20, 35], segments: [0, 10], obsolete: [], unusedSegments: 1 });
});

test('segments from after the backup extend the log, but not with transactions or for an earlier time', async () => {
  await tier(0, 20);
  await tier(20, 40);
  expect(await plan(TAIL)).toMatchObject({ range: [0, 40, 40], pieces: [], segments: [0, 20] });
  expect(await plan(TAIL, true)).toMatchObject({ range: [0, 20, 35], unusedSegments: 1, obsolete: [] });
  expect((await plan({ ...TAIL, isTransactional: true })).range).toEqual([0, 20, 35]);
  await tier(40, 50, FIRST_EPOCH, [new ProducerStateEntry(7, 0, 0, NOW_MS, undefined)]);
  expect((await plan(TAIL)).range).toEqual([0, 20, 35]);
});

test('a partition that no broker has backed up is not covered, and has its remote segments', async () => {
  await tier(0, 20);
  await tier(20, 40, [...FIRST_EPOCH, { epoch: 9, startOffset: 20 }]);
  expect(await plan(undefined)).toMatchObject({
    coverage: 'not-covered',
    range: [0, 40, 40],
    segments: [0, 20],
    leaderEpoch: 1_009,
  });
  expect(await plan(failedEntry(PARTITION), true)).toMatchObject({
    coverage: 'not-covered',
    range: [0, 40, 40],
  });
});

test.each([
  [
    'was empty',
    entry([], { logStartOffset: 5, baseOffset: 5, endOffset: 5, epochs: [{ epoch: 0, startOffset: 5 }] }),
  ],
  ['never had records', entry([], { epochs: [] })],
])('later segments give a log that %s the epochs of all their records', async (_, backedUp) => {
  const third = { epoch: 2, startOffset: 10 };
  const epochs = [...FIRST_EPOCH, { epoch: 1, startOffset: 7 }, third];
  await tier(0, 20, epochs);
  await tier(20, 30, [{ ...third, startOffset: 15 }]);
  expect(await plan(backedUp)).toMatchObject({
    range: [backedUp.logStartOffset, 30, 30],
    segments: [0, 20],
    epochs,
  });
});
