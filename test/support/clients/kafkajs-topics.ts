import type { Admin, ITopicConfig } from 'kafkajs';
import { expect } from 'vitest';
import { untilPasses } from '../runner/until.ts';

/**
 * Creates topics in a cluster and waits until their partitions have leaders. kafkajs can wait too (`waitForLeaders`), but
 * it gives up when the broker that it asks has not heard of the topic yet, and a broker hears of it a moment after the
 * controller.
 */
export async function createTopicsWithLeaders(admin: Admin, topics: ITopicConfig[]): Promise<void> {
  await admin.createTopics({ topics, waitForLeaders: false });
  const names = topics.map(({ topic }) => topic);
  const expectLeaders = async (): Promise<void> => {
    const { topics: found } = await admin.fetchTopicMetadata({ topics: names });
    const leaderless = found.flatMap(({ partitions }) => partitions).filter(({ leader }) => leader < 0);
    expect(leaderless, `partitions of ${names.join(', ')} without a leader`).toEqual([]);
  };
  // `expect.poll` is not allowed in hooks.
  await untilPasses(expectLeaders, { timeout: 20_000 });
}
