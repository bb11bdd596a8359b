import { expect, test } from 'vitest';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import {
  CONSUMER_GROUP_HEARTBEAT,
  type ConsumerGroupHeartbeatRequest,
} from '../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { CONSUMER_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/69-consumer-group-describe.ts';
import type { Input } from '../../../src/common/protocol/schema.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';

const PROPERTIES = { 'offsets.topic.num.partitions': '1', 'group.consumer.assignment.interval.ms': '0' };

/** Heartbeats of one group over one connection. */
class Beats {
  private readonly client: WireClient;
  private readonly groupId: string;

  constructor(client: WireClient, groupId: string) {
    this.client = client;
    this.groupId = groupId;
  }

  /** Error, epoch and the numbers of the assigned partitions. Epoch 0 joins with the topic `t`. */
  async beat(
    memberId: string,
    memberEpoch: number,
    more: Partial<Input<typeof ConsumerGroupHeartbeatRequest>> = {},
  ): Promise<readonly unknown[]> {
    const join = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: ['t'], topicPartitions: [] };
    const body = {
      groupId: this.groupId,
      memberId,
      memberEpoch,
      ...(memberEpoch === 0 ? join : {}),
      ...more,
    };
    const answer = await this.client.send(CONSUMER_GROUP_HEARTBEAT, 1, body);
    const partitions = answer.assignment?.topicPartitions.flatMap(each => [...each.partitions].sort());
    return [memberId, memberEpoch, answer.errorCode, answer.memberEpoch, partitions];
  }

  /** The next heartbeat of a static member, with the epoch that it has. */
  async goOn(memberId: string, instanceId: string): Promise<readonly unknown[]> {
    const { members } = await this.describe();
    const { memberEpoch } = members.find(each => each.memberId === memberId)!;
    return this.beat(memberId, memberEpoch, { instanceId });
  }

  async describe() {
    const { groups } = await this.client.send(CONSUMER_GROUP_DESCRIBE, 1, { groupIds: [this.groupId] });
    const [group] = groups;
    return { ...group!, members: group!.members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)) };
  }

  /** Members that join, leave, restart and do what they may not. */
  async life(topicId: string): Promise<unknown[]> {
    const owned = (...partitions: number[]) => ({ topicPartitions: [{ topicId, partitions }] });
    const said: unknown[] = [];
    const beat = async (...args: Parameters<Beats['beat']>) => void said.push(await this.beat(...args));
    await beat('a', 1);
    await beat('a', 0, { topicPartitions: null });
    await beat('a', 0, { serverAssignor: 'none-such' });
    await beat('a', 0, { subscribedTopicRegex: '(' });
    await beat('a', 0);
    await beat('b', 0, { instanceId: 'i' });
    await beat('b2', 0, { instanceId: 'i' });
    await beat('a', 3, owned(0, 1, 2, 3));
    await beat('a', 3, owned(0, 1));
    await beat('b', 4, { instanceId: 'i' });
    await beat('a', 1, owned());
    await beat('a', 9);
    await beat('b', -2, { instanceId: 'i' });
    await beat('b2', 0, { instanceId: 'i' });
    await beat('b', 4, { instanceId: 'i' });
    await beat('c', 0);
    await beat('c', -1);
    await beat('c', 5);
    await beat('x', -1);
    await beat('a', -3);
    return said;
  }
}

test('members live in a group as with Apache Kafka, and go on when the broker is changed for it and back', async () => {
  const folder = temporaryFolder('consumer-groups');
  const options = { workDirectory: folder.path, properties: PROPERTIES };
  const broker = await ClusterProcess.createSingle(await launchOf('apache-kafka-4.4.0'), options);
  const turn = async <T>(name: TargetName, label: string, use: (client: WireClient) => Promise<T>) => {
    broker.switchTo(await launchOf(name));
    try {
      await broker.start();
      if (label === 'first') await createTopic(broker.bootstrap, 't', 4);
      const client = await WireClient.open(broker.port, { patienceMs: 20_000 });
      const result = await use(client);
      client.close();
      return result;
    } finally {
      await broker.dispose();
    }
  };
  /** Waits for the coordinator of all groups. Returns the id of the topic. */
  const topicOf = async (client: WireClient): Promise<string> => {
    await client.send(FIND_COORDINATOR, 4, { coordinatorKeys: ['probe'] });
    const beats = new Beats(client, 'probe');
    while ((await beats.beat('p', 0))[2] !== 0) await new Promise(resolve => setTimeout(resolve, 100));
    const { members } = await beats.describe();
    return members[0]!.targetAssignment.topicPartitions[0]!.topicId;
  };
  try {
    const kafka = await turn('apache-kafka-4.4.0', 'first', async client => {
      const topicId = await topicOf(client);
      const group = new Beats(client, 'by-kafka');
      return { topicId, said: await group.life(topicId), described: await group.describe() };
    });
    const ours = await turn(targetName(), 'second', async client => {
      await topicOf(client);
      const taken = new Beats(client, 'by-kafka');
      expect(await taken.describe()).toEqual(kafka.described);
      const group = new Beats(client, 'by-us');
      const said = await group.life(kafka.topicId);
      return {
        said,
        described: await group.describe(),
        goesOn: await taken.goOn('b2', 'i'),
      };
    });
    expect(ours.said).toEqual(kafka.said);
    expect(ours.goesOn[2]).toBe(0);
    await turn('apache-kafka-4.4.0', 'third', async client => {
      await topicOf(client);
      const taken = new Beats(client, 'by-us');
      expect(await taken.describe()).toEqual(ours.described);
      expect(await taken.goOn('b2', 'i')).toEqual(ours.goesOn);
    });
  } finally {
    folder.remove();
  }
});
