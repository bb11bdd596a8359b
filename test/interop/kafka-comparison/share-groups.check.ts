import { expect, test } from 'vitest';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { ShareGroup, TOPICS } from '../../support/groups/share-group-requests.ts';

const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.assignment.interval.ms': '0',
};

async function createTopics(client: WireClient): Promise<void> {
  const topics = Object.entries(TOPICS).map(([name, numPartitions]) => ({
    name,
    numPartitions,
    replicationFactor: 1,
  }));
  const answer = await client.send(CREATE_TOPICS, 7, {
    topics,
    timeoutMs: 20_000,
  });
  expect(answer.topics.map(({ errorCode }) => errorCode)).toEqual(topics.map(() => Errors.NONE));
}

test('share groups live as with Apache Kafka, and go on when the broker is changed for it and back', async () => {
  const folder = temporaryFolder('share-groups');
  const options = { workDirectory: folder.path, properties: PROPERTIES };
  const broker = await ClusterProcess.createSingle(await launchOf('apache-kafka-4.4.0'), options);
  const turn = async <T>(name: TargetName, label: string, use: (client: WireClient) => Promise<T>) => {
    broker.switchTo(await launchOf(name));
    try {
      await broker.start();
      const client = await WireClient.open(broker.port, { patienceMs: 20_000 });
      if (label === 'first') await createTopics(client);
      await client.send(FIND_COORDINATOR, 4, { coordinatorKeys: ['probe'] });
      const probe = new ShareGroup(client, 'probe');
      while ((await probe.beat('p', 0))[2] !== 'NONE') await new Promise(resolve => setTimeout(resolve, 100));
      await probe.settle(TOPICS.t);
      const result = await use(client);
      client.close();
      return result;
    } finally {
      await broker.dispose();
    }
  };
  try {
    const kafka = await turn('apache-kafka-4.4.0', 'first', async client => {
      const left = new ShareGroup(client, 'left-by-kafka');
      await left.beat('m', 0);
      const described = await left.settle(TOPICS.t);
      return { described, said: await new ShareGroup(client, 'g').life() };
    });
    const ours = await turn(targetName(), 'second', async client => {
      const taken = new ShareGroup(client, 'left-by-kafka');
      expect(await taken.describe()).toEqual(kafka.described);
      expect(await new ShareGroup(client, 'g').delete()).toEqual(['NONE']);
      const said = await new ShareGroup(client, 'g').life();
      await taken.beat('n', 0);
      return { said, described: await taken.settle(TOPICS.t) };
    });
    expect(ours.said).toEqual(kafka.said);
    await turn('apache-kafka-4.4.0', 'third', async client => {
      expect(await new ShareGroup(client, 'left-by-kafka').describe()).toEqual(ours.described);
    });
  } finally {
    folder.remove();
  }
});
