import { expect, test } from 'vitest';
import type { TopicImage } from '../../../../../src/broker/metadata/image/topics-image.ts';
import { fixedPartitionCount } from '../../../../../src/broker/coordinator/runtime/fixed-partition-count.ts';

test('the number of partitions that maps groups stays as long as the topic', () => {
  let topic: TopicImage | undefined;
  const become = (id: string, partitions: number) => {
    topic = { name: '__consumer_offsets', id, partitions: Array(partitions) } as unknown as TopicImage;
  };
  const count = fixedPartitionCount(() => topic);
  expect(count()).toBeUndefined();
  become('a', 50);
  expect(count()).toBe(50);
  become('a', 60);
  expect(count()).toBe(50);
  become('b', 60);
  expect(count()).toBe(60);
});
