import { expect, test } from 'vitest';
import { capacity, figuresOfSearch, trialsIn } from './capacity-case.ts';
import { P99_MS_MAX, searchCapacity } from './capacity-search.ts';
import { latencyChart } from './chart.ts';
import { missesTarget, rowsOf, summaryOf } from './results.ts';

const RANGE = { lowest: 1_250, first: 10_000, highest: 320_000, precision: 1.05 };

const search = (p99At: (rate: number) => number) =>
  searchCapacity(RANGE, async rate => ({ rate, p99Ms: p99At(rate), cpu: 100, clientCpu: rate / 1000 }));
const upTo =
  (limit: number, beyondMs = 5_000) =>
  (rate: number) =>
    rate <= limit ? 30 : beyondMs;

test.each([1_250, 3_000, 9_999, 10_000, 47_000, 319_999])(
  'a capacity of %i is found within the precision, and no rate is tried twice',
  async limit => {
    const { held, failed, trials } = await search(upTo(limit));
    expect(held!.rate).toBeLessThanOrEqual(limit);
    expect(failed!.rate).toBeGreaterThan(limit);
    expect(failed!.rate / held!.rate).toBeLessThan(1.05);
    expect(new Set(trials.map(({ rate }) => rate)).size).toBe(trials.length);
    expect(trials.length).toBeLessThanOrEqual(10);
  },
);

test('single failures at lower rates do not end the search', async () => {
  const { held } = await search(rate => ([10_000, 40_000].includes(rate) ? 150 : upTo(80_000)(rate)));
  expect(held!.rate).toBe(80_000);
});

test('the rate stops rising at an overload, or at two failures in a row', async () => {
  expect((await search(upTo(15_000))).trials.at(-1)!.rate).toBe(20_000);
  expect((await search(upTo(15_000, 150))).trials.at(-1)!.rate).toBe(40_000);
});

test.each([P99_MS_MAX, Number.NaN])('a p99 of %d at every rate is no capacity', async p99Ms => {
  expect(figuresOfSearch(await search(() => p99Ms))).toMatchObject({
    capacity: 0,
    'next rate, which failed': RANGE.lowest,
  });
});

test('a capacity beyond the range has no rate that failed', async () => {
  expect(await search(() => 30)).toMatchObject({ held: { rate: RANGE.highest }, failed: undefined });
});

test('a trial that throws fails the search', async () => {
  await expect(searchCapacity(RANGE, () => Promise.reject(new Error('lost')))).rejects.toThrow('lost');
});

async function resultOf(kafka: number, release: number, ours: number) {
  const rounds = async (limit: number) => [figuresOfSearch(await search(upTo(limit)))];
  const sides = {
    'apache-kafka-4.4.0': await rounds(kafka),
    'odradek-1234567': await rounds(release),
    odradek: await rounds(ours),
  };
  return { figures: summaryOf(capacity, sides) };
}

test("the capacity must be twice Apache Kafka's", async () => {
  const misses = async (kafka: number) =>
    rowsOf(capacity, await resultOf(kafka, 20_000, 40_000)).some(missesTarget);
  expect(await misses(20_000)).toBe(false);
  expect(await misses(30_000)).toBe(true);
});

test('the chart has every trial of a side from left to right, and those that held lie below the limit', async () => {
  const chart = latencyChart(trialsIn(await resultOf(12_000, 30_000, 47_000)), P99_MS_MAX);
  const lines = [...chart.matchAll(/points="(.*?)"/g)].map(([, points]) =>
    points!.split(' ').map(point => point.split(',').map(Number)),
  );
  const limitY = Number(/ (\d+)H.*dasharray/.exec(chart)![1]);
  const { trials } = await search(upTo(47_000));
  expect(lines).toHaveLength(3);
  expect(lines[2]!.map(([, y]) => y! > limitY)).toEqual(trials.map(({ rate }) => rate <= 47_000));
  expect(lines[2]!.every(([x], at, all) => at === 0 || x! > all[at - 1]![0]!)).toBe(true);
});
