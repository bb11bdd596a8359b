import { expect, test } from 'vitest';
import { topicsToRaise } from '../../../../../../src/programs/tools/odradek/node/grow-cluster.ts';

const brokers = (count: number) => Array.from({ length: count }, (_, id) => id);

/** Each partition is given by the numbers of its replicas and of those in sync. */
const topic = (name: string, ...partitions: [replicas: number, inSync: number][]) =>
  ({
    name,
    partitions: partitions.map(([replicas, inSync]) => ({
      replicas: brokers(replicas),
      isr: brokers(inSync),
    })),
  }) as never;

test('a topic is raised if it lacks replicas or still copies them, and none is lowered', () => {
  const topics = [
    topic('single', [1, 1]),
    topic('interrupted', [3, 3], [1, 1]),
    topic('copying', [3, 1]),
    topic('done', [3, 3]),
    topic('wide', [4, 2], [3, 3]),
  ];
  expect(topicsToRaise(topics, 3)).toEqual(['single', 'interrupted', 'copying']);
});

test('a topic with partitions above and below the factor is not passed over', () => {
  expect(() => topicsToRaise([topic('uneven', [4, 4], [1, 1])], 3)).toThrow(
    "'odradek topic alter uneven -r N'",
  );
});
