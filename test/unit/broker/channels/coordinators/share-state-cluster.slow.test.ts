import { expect, test } from 'vitest';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import { TestCluster, type TestNode } from '../../../../support/in-process/test-cluster.ts';
import { until } from '../../../../support/runner/until.ts';
import { sendOnce } from '../../../../support/wire/wire-client.ts';

const PARTITIONS = [0, 1, 2, 3, 4, 5, 6, 7, 8];
const ROLES = ['broker,controller', 'broker,controller', 'broker,controller'] as const;

test('a broker finds the state of share groups wherever it is, also after a coordinator has stopped', async () => {
  const properties = { 'share.coordinator.state.topic.num.partitions': '6' };
  const cluster = await TestCluster.start({ roles: ROLES, properties });
  try {
    const [first, second, third] = cluster.nodes as [TestNode, TestNode, TestNode];
    const topic = { name: 't', numPartitions: PARTITIONS.length, replicationFactor: 1 };
    const { topics } = await sendOnce(first.port, CREATE_TOPICS, 7, { topics: [topic], timeoutMs: 10_000 });
    const topicId = topics[0]!.topicId!;
    const knowsTopic = (node: TestNode) => node.server.metadata()?.topics.topicById(topicId) !== undefined;
    await until('every broker knows the topic', () => cluster.nodes.every(knowsTopic));
    const persisterOf = (node: TestNode) => node.server.services!.shareStatePersister;
    const request = <T extends object>(data: T) => ({
      groupId: 'g',
      topics: [{ topicId, partitions: PARTITIONS.map(partition => ({ partition, ...data })) }],
    });
    const done = PARTITIONS.map(partition => ({ partition, errorCode: 0, errorMessage: null }));
    for (const partition of PARTITIONS) {
      const leader = cluster.node(first.server.metadata()!.topics.partition('t', partition)!.leader);
      const partitions = [{ partition, stateEpoch: 1, startOffset: 5 }];
      const begun = await persisterOf(leader).initialize({ groupId: 'g', topics: [{ topicId, partitions }] });
      expect(begun.results).toEqual([{ topicId, partitions: [done[partition]] }]);
    }
    await persisterOf(second).read(request({ leaderEpoch: 0 }));
    const leadersOf = (node: TestNode) =>
      new Set(
        node.server
          .metadata()!
          .topics.topic('__share_group_state')!
          .partitions.map(each => each.leader),
      );
    await until('every broker is a coordinator', () => leadersOf(first).size === 3);
    const batch = { firstOffset: 7, lastOffset: 9, deliveryState: 2, deliveryCount: 1 };
    const write = {
      stateEpoch: 1,
      leaderEpoch: 0,
      startOffset: 6,
      deliveryCompleteCount: 3,
      stateBatches: [batch],
    };
    expect((await persisterOf(second).write(request(write))).results).toEqual([
      { topicId, partitions: done },
    ]);
    await third.close();
    const state = { stateEpoch: 1, startOffset: 6, stateBatches: [batch] };
    expect((await persisterOf(first).read(request({ leaderEpoch: 1 }))).results).toEqual([
      { topicId, partitions: done.map(each => ({ ...each, ...state })) },
    ]);
  } finally {
    await cluster.close();
  }
});
