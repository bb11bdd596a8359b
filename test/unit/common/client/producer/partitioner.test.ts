import { expect, test } from 'vitest';
import { murmur2, partitionForKey } from '../../../../../src/common/client/producer/partitioner.ts';

test.each([
  ['21', -973932308],
  ['foobar', -790332482],
  ['a-little-bit-long-string', -985981536],
  ['a-little-bit-longer-string', -1486304829],
  ['lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8', -58897971],
  ['abc', 479470107],
])("murmur2 is that of Kafka's clients: %s", (text, hash) => {
  expect(murmur2(Buffer.from(text))).toBe(hash);
});

test('a key always has the same partition, one that there is', () => {
  expect(partitionForKey(Buffer.from('21'), 7)).toBe((-973932308 & 0x7fffffff) % 7);
  expect(partitionForKey(Buffer.alloc(0), 1)).toBe(0);
});
