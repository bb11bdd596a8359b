import { expect, test } from 'vitest';
import { rangeAssignment } from '../../../../../src/common/client/consumer/group-member.ts';

const partitions = (topic: string, count: number) =>
  Array.from({ length: count }, (_, partition) => ({ topic, partition }));

test('each member gets a range of each topic that it wants, the first ones one more', () => {
  const subscriptions = new Map([
    ['b', ['orders']],
    ['a', ['orders', 'returns']],
    ['c', ['orders']],
  ]);
  const assignment = rangeAssignment(subscriptions, [
    ...partitions('orders', 7),
    ...partitions('returns', 2),
  ]);
  const shown = [...assignment].map(([id, own]) => [id, own.map(each => `${each.topic}-${each.partition}`)]);
  expect(Object.fromEntries(shown)).toEqual({
    a: ['orders-0', 'orders-1', 'orders-2', 'returns-0', 'returns-1'],
    b: ['orders-3', 'orders-4'],
    c: ['orders-5', 'orders-6'],
  });
});

test('members without a partition are assigned nothing', () => {
  const subscriptions = new Map([
    ['a', ['orders']],
    ['b', ['orders']],
  ]);
  expect(rangeAssignment(subscriptions, partitions('orders', 1)).get('b')).toEqual([]);
});
