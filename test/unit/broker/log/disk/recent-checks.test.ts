import { expect, test } from 'vitest';
import { CHECK_LIFE_MS, CHECKS_MAX, RecentChecks } from '../../../../../src/broker/log/disk/recent-checks.ts';
import type { BatchSearch, CheckedRun } from '../../../../../src/common/runtime/checked-run.ts';
import { KIB, MIB, read, volume } from './paced-volume.ts';

const SEARCH: BatchSearch = {
  position: MIB,
  length: MIB,
  expected: 100,
  startOffset: 100,
  maxOffset: 1_000,
  maxBytes: MIB,
  minOneBatch: true,
  epochs: [],
};
const RUN = { stop: 'end', from: MIB, to: 2 * MIB - KIB, nextOffset: 200 } as CheckedRun;

/** A cached file, whose range {@link SEARCH} one consumer has fetched. `fetch` returns whether it has needed a check. */
async function fetchedOnce(run = RUN) {
  const stage = volume();
  const file = stage.oldFile('a', 4 * MIB);
  stage.paging.cache(file.path, 0, 4 * MIB);
  let checks = 0;
  const checkBatches = async () => {
    checks++;
    return run;
  };
  Object.defineProperty(file.descriptorNow, 'checkBatches', { value: checkBatches });
  const fetch = async (search: Partial<BatchSearch> = {}, target?: Buffer): Promise<boolean> => {
    const before = checks;
    const checking = file.checkBatches({ ...SEARCH, ...search }, target);
    await stage.drain();
    expect(await checking).toBe(run);
    return checks > before;
  };
  expect(await fetch()).toBe(true);
  return { ...stage, file, fetch };
}

test('consumers of the same cached range share one check', async () => {
  const { fetch } = await fetchedOnce();
  expect([await fetch(), await fetch({ minOneBatch: false, maxOffset: 200 })]).toEqual([false, false]);
});

test.for([
  { position: MIB + 1 },
  { length: 2 * MIB },
  { expected: 101 },
  { startOffset: 101 },
  { maxOffset: 199 },
  { maxBytes: KIB },
  { epochs: [{ startOffset: 0, epoch: 1 }] },
])('a fetch with %j has its own check', async search => {
  expect(await (await fetchedOnce()).fetch(search)).toBe(true);
});

test('bytes that go into memory are always checked', async () => {
  expect(await (await fetchedOnce()).fetch({}, Buffer.alloc(MIB))).toBe(true);
});

test.for(['checksum', 'short', 'hidden'] as const)('a run that ends with "%s" is not kept', async stop => {
  expect(await (await fetchedOnce({ ...RUN, stop })).fetch()).toBe(true);
});

type Stage = Awaited<ReturnType<typeof fetchedOnce>>;

test.for<[string, (stage: Stage) => unknown]>([
  ['a page has left the cache', ({ paging, file }) => paging.drop(file.path, 2 * MIB - 4 * KIB)],
  [
    'the read-ahead for the range in front has loaded a page again',
    async ({ paging, file, drain }) => {
      paging.drop(file.path, MIB + 64 * KIB);
      void read(file, 512 * KIB, 512 * KIB);
      expect(await drain()).toHaveLength(1);
    },
  ],
  ['any program has changed the file', ({ paging }) => Object.assign(paging, { changedMs: () => 1 })],
  ['the file was cut', ({ file }) => file.truncateSync(MIB + KIB)],
  ['the check is old', ({ runtime }) => runtime.pass(CHECK_LIFE_MS + 1)],
])('a range is checked again if %s', async ([, change]) => {
  const stage = await fetchedOnce();
  await change(stage);
  expect(await stage.fetch()).toBe(true);
});

test('only the latest checks are kept', () => {
  const checks = new RecentChecks(volume().runtime.clock);
  const files = Array.from({ length: CHECKS_MAX + 1 }, () => ({}));
  for (const file of files) checks.add(file, 0, SEARCH, RUN);
  expect(files.slice(0, 2).map(file => checks.find(file, 0, SEARCH))).toEqual([undefined, RUN]);
});
