import { expect, test } from 'vitest';
import { IndexMemory } from '../../../../../src/broker/log/segment/index-memory.ts';

test('above the limit the oldest pages go, unless they were used lately', () => {
  const memory = new IndexMemory(35_000);
  const evicted: string[] = [];
  const page = (name: string) => ({
    bytes: Buffer.alloc(10_000),
    usedLately: name === 'a',
    evict: () => evicted.push(name),
  });
  const pages = [...'abcde'].map(page);
  for (const each of pages) memory.add(each);
  expect(evicted).toEqual(['b', 'c']);
  for (const each of pages) memory.remove(each);
  expect([evicted.length, memory.bytes]).toEqual([5, 0]);
});
