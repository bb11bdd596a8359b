import { expect, test } from 'vitest';
import { IndexMemory } from '../../../../../src/broker/log/segment/index-memory.ts';

function setUp(maxBytes: number) {
  const unloaded: string[] = [];
  const indexes = (name: string, memoryBytes = 10) => ({
    memoryBytes,
    unload: () => void unloaded.push(name),
  });
  return { memory: new IndexMemory(maxBytes), unloaded, indexes };
}

test('above the limit the least recently used indexes are unloaded first', () => {
  const { memory, unloaded, indexes } = setUp(30);
  const [a, b, c] = [indexes('a'), indexes('b'), indexes('c')];
  for (const each of [a, b, c, b, a, indexes('d', 20)]) memory.touch(each);
  expect(unloaded).toEqual(['c', 'b']);
  expect(memory.bytes).toBe(30);
});

test('indexes that are larger than the limit stay loaded until others are used', () => {
  const { memory, unloaded, indexes } = setUp(30);
  for (const each of [indexes('a'), indexes('large', 50)]) memory.touch(each);
  expect(unloaded).toEqual(['a']);
  memory.touch(indexes('b'));
  expect(unloaded).toEqual(['a', 'large']);
});

test('a touch counts the present size, and forgotten indexes are not unloaded', () => {
  const { memory, unloaded, indexes } = setUp(30);
  const [a, b] = [indexes('a'), indexes('b')];
  for (const each of [a, b]) memory.touch(each);
  a.memoryBytes = 15;
  memory.touch(a);
  expect(memory.bytes).toBe(25);
  memory.forget(b);
  memory.touch(indexes('c', 30));
  expect(unloaded).toEqual(['a']);
});
