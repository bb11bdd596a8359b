import { setTimeout as sleep } from 'node:timers/promises';
import { errorName, isRetriable } from '../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CONSUMER_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { STREAMS_GROUP_HEARTBEAT } from '../../../src/common/protocol/messages/88-streams-group-heartbeat.ts';
import type { WireClient } from '../wire/wire-client.ts';

/** Heartbeats that a coordinator refuses, and the keys of the broker that they need. */
export const heartbeatRefusals = {
  properties: {
    'offsets.topic.num.partitions': '1',
    'group.consumer.max.size': '1',
    'group.share.max.size': '1',
    'group.streams.max.size': '1',
  },

  /** The error of each heartbeat, by its case. */
  async run(client: WireClient) {
    const consumer = (memberId: string, more: object = {}) =>
      client.send(CONSUMER_GROUP_HEARTBEAT, 1, {
        ...{ groupId: 'consumer', memberId, memberEpoch: 0, rebalanceTimeoutMs: 60_000 },
        ...{ subscribedTopicNames: ['t'], topicPartitions: [], ...more },
      });
    const share = (memberId: string, groupId = 'share') =>
      client.send(SHARE_GROUP_HEARTBEAT, 1, {
        ...{ groupId, memberId, memberEpoch: 0, subscribedTopicNames: ['t'] },
      });
    const streams = (memberId: string, topic = 't') => {
      const subtopology = {
        ...{ subtopologyId: '0', sourceTopics: [topic], sourceTopicRegex: [], stateChangelogTopics: [] },
        ...{ repartitionSinkTopics: [], repartitionSourceTopics: [], copartitionGroups: [] },
      };
      return client.send(STREAMS_GROUP_HEARTBEAT, 0, {
        ...{ groupId: 'streams', memberId, memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: 'p' },
        ...{ activeTasks: [], standbyTasks: [], warmupTasks: [], clientTags: [] },
        topology: { epoch: 0, subtopologies: [subtopology] },
      });
    };
    await client.send(FIND_COORDINATOR, 4, { coordinatorKeys: ['consumer'] });
    while (isRetriable((await consumer('a')).errorCode)) await sleep(20);
    await share('a');
    await streams('a');
    const answers = {
      'a bad pattern': await consumer('a', { subscribedTopicRegex: '(unclosed' }),
      'a very long bad pattern': await consumer('a', { subscribedTopicRegex: `(${'a'.repeat(10_000)}` }),
      'a full consumer group': await consumer('b'),
      'a wrong epoch': await consumer('a', { memberEpoch: 99 }),
      'an unknown member': await consumer('nobody', { memberEpoch: -1 }),
      'a group of another type': await share('a', 'consumer'),
      'a full share group': await share('b'),
      'a changed topology': await streams('a', 'other'),
      'a full streams group': await streams('b'),
    };
    return Object.fromEntries(
      Object.entries(answers).map(([name, { errorCode, errorMessage }]) => [
        name,
        { code: errorName(errorCode), message: errorMessage },
      ]),
    );
  },
};
