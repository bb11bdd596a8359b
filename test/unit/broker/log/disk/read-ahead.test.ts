import { expect, test } from 'vitest';
import { BACKLOG_BYTES_BESIDE_SYNCS, KIB, MIB, read, volume } from './paced-volume.ts';

/** Reads a cold file at `positions`, one read after the other. Returns the work of the volume. */
async function costOf(positions: readonly number[], readBytes: number, hasSyncs = false) {
  const { paging, lane, oldFile, drain } = volume();
  lane.bulk.hasSyncs = () => hasSyncs;
  const file = oldFile('a', 16 * MIB);
  let directReads = 0;
  const reading = (async () => {
    for (const position of positions) {
      const count = await read(file, position, readBytes);
      if (paging.cache(file.path, position, count)) directReads++;
    }
  })();
  const loads = await drain(hasSyncs ? BACKLOG_BYTES_BESIDE_SYNCS : undefined);
  await reading;
  return { reads: directReads + loads.length, loads, looks: paging.looks };
}

const every = (step: number, bytes = 16 * MIB): number[] =>
  Array.from({ length: Math.floor(bytes / step) }, (_, index) => index * step);

// A fetch returns whole batches, so the next read begins before the end of the last one.
test.for([
  [4 * KIB, 4 * KIB],
  [8 * KIB, 4_100],
  [16 * KIB, 12_300],
  [64 * KIB, 61_500],
] as const)('16 MiB in reads of %i bytes cost the volume at most 40 reads', async ([bytes, step]) => {
  expect((await costOf(every(step), bytes)).reads).toBeLessThanOrEqual(24);
  expect((await costOf(every(step), bytes, true)).reads).toBeLessThanOrEqual(40);
});

test('a recovery, which reads 256 KiB at a time, costs the volume one read for each MiB', async () => {
  expect((await costOf(every(256 * KIB), 256 * KIB)).reads).toBeLessThanOrEqual(18);
});

test('each of many readers in one file gets read-ahead', async () => {
  const positions = every(8 * KIB, MIB).flatMap(position => every(MIB).map(start => start + position));
  expect((await costOf(positions, 8 * KIB)).reads).toBeLessThanOrEqual(16 * 6);
});

test('small reads at scattered places load nothing else', async () => {
  const { reads, loads } = await costOf(every(100_000).reverse(), 16 * KIB);
  expect(loads).toEqual([]);
  expect(reads).toBe(every(100_000).length);
});

test('a large read at a new place loads one piece', async () => {
  const { loads } = await costOf([5 * MIB + 100 * KIB], 64 * KIB);
  expect(loads).toMatchObject([{ position: 5 * MIB, length: 512 * KIB }]);
});

test('beside syncs, a reader with large reads has two loads in flight', async () => {
  const { loads } = await costOf(every(MIB), MIB, true);
  expect(new Set(loads.map(({ length }) => 2 * length))).toEqual(new Set([BACKLOG_BYTES_BESIDE_SYNCS]));
});

test('small reads of cached records seldom look at the page cache', async () => {
  const { paging, oldFile } = volume();
  const file = oldFile('a', 2 * MIB);
  paging.cache(file.path, 0, 2 * MIB);
  for (const position of every(KIB, MIB)) await read(file, position, KIB);
  expect(paging.looks).toBe(32);
});

test('one round of small reads in many files waits for a bounded read-ahead', async () => {
  const { paging, oldFile, drain } = volume();
  const files = Array.from({ length: 100 }, (_, index) => oldFile(`${index}`, 64 * KIB));
  for (const { path } of files) paging.cache(path, 0, 28 * KIB);
  const reads = Promise.all(files.map(file => read(file, 28 * KIB, 8 * KIB)));
  // Two start at once.
  expect(await drain()).toHaveLength(2 + 32);
  expect(await reads).toEqual(files.map(() => 8 * KIB));
});
