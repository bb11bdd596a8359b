import { expect, test } from 'vitest';
import type { TopicImage } from '../../../../../src/broker/metadata/image/topics-image.ts';
import { takeoverFactorOf } from '../../../../../src/broker/server/wiring/memory-publisher.ts';

const ON_THREE = ['123', '132', '213', '231', '312', '321'].map(ids => [...ids].map(Number));

test.each([
  ['a single broker', [[1], [1]], 0, 1],
  [
    'one of two brokers',
    [
      [1, 2],
      [2, 1],
    ],
    0,
    2,
  ],
  ['one of three brokers', ON_THREE, 0, 1.5],
  ['one of three brokers while another is down', ON_THREE, 3, 1],
])('the factor by which the shards of %s can grow', (_name, assignment, down, factor) => {
  const partitions = assignment.map(replicas => ({ replicas, leader: replicas.find(id => id !== down) }));
  expect(takeoverFactorOf({ partitions } as unknown as TopicImage, 1)).toBe(factor);
});
