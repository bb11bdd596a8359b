import { expect, test } from 'vitest';
import { AivenLayout } from '../../../../../src/broker/tiered/layout/aiven-layout.ts';
import { withKeptLists, firstPlaces } from '../../../../../src/programs/restore/topic/topic-history.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';

/** `runs` has a topic id, or none, and the number of backups with it. Resolves with the places and the looks. */
async function search(runs: readonly [string | undefined, number][], isBusy = false) {
  const row = runs.flatMap(([topicId, count], run) => Array(count).fill({ topicId, metadata: `${run}` }));
  let looks = 0;
  const places = await firstPlaces(row.length, async index => {
    looks++;
    return isBusy ? { ...row[index], metadata: `${index}` } : row[index];
  });
  return { places: Object.fromEntries(places), looks };
}

test('a topic that is in a single backup of thousands is found with few looks', async () => {
  const { places, looks } = await search([
    ['a', 4_000],
    [undefined, 1],
    ['b', 1],
    [undefined, 2],
    ['c', 6_000],
    [undefined, 7],
  ]);
  expect(places).toEqual({ a: 0, b: 4_001, c: 4_004 });
  expect(looks).toBeLessThan(60);
});

test('a history of one backup is read once', async () => {
  expect(await search([['a', 1]])).toEqual({ places: { a: 0 }, looks: 1 });
});

test('metadata that changes all the time costs a bounded number of looks', async () => {
  const { places, looks } = await search(
    [
      [undefined, 100],
      ['a', 1],
      [undefined, 50_000],
      ['b', 9_000],
    ],
    true,
  );
  expect(places).toEqual({ a: 100, b: 50_101 });
  expect(looks).toBeLessThan(260);
});

test('the looks of a search list each prefix of the store once', async () => {
  const bucket = new MemoryStore();
  bucket.objects.set('a/1', Buffer.from('one')).set('b/2', Buffer.from('two'));
  const { objects } = withKeptLists({ segments: new AivenLayout(bucket, '', 1024) } as never).segments;
  const keys = async (prefix: string) => (await objects.list(prefix)).map(({ key }) => key);
  expect([await keys('a/'), await keys('b/'), await keys('a/')]).toEqual([['a/1'], ['b/2'], ['a/1']]);
  expect(bucket.requests).toHaveLength(2);
  expect(String(await objects.get('b/2', 10))).toBe('two');
});
