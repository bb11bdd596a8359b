import { expect, test } from 'vitest';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { createTopic } from '../../support/clients/client-records.ts';
import {
  launchOf,
  type TargetName,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { WireClient } from '../../support/wire/wire-client.ts';
import { StreamsBeats } from '../../support/groups/streams-beats.ts';

/*
 * The same heartbeats, good and bad, sent to Apache Kafka 4.4 and to ours: equal codes, epochs, statuses and tasks. The
 * broker then changes on the same data, so that each goes on with a group of the other.
 */

const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'group.streams.assignment.interval.ms': '0',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.num.standby.replicas': '1',
};

function withoutCounts(described: unknown): unknown {
  const isCount = (key: string, value: unknown) => key === 'partitions' && typeof value === 'number';
  return JSON.parse(JSON.stringify(described, (key, value) => (isCount(key, value) ? undefined : value)));
}

test('threads of an application live in a group as with Apache Kafka, and go on when the broker is changed', async () => {
  const folder = temporaryFolder('streams-groups');
  const options = { workDirectory: folder.path, properties: PROPERTIES };
  const broker = await ClusterProcess.createSingle(await launchOf('apache-kafka-4.4.0'), options);
  const turn = async <T>(name: TargetName, label: string, use: (client: WireClient) => Promise<T>) => {
    broker.switchTo(await launchOf(name));
    try {
      await broker.start();
      if (label === 'first') await createTopic(broker.bootstrap, 't', 4);
      const client = await WireClient.open(broker.port, { patienceMs: 20_000 });
      await client.send(FIND_COORDINATOR, 4, { coordinatorKeys: ['probe'] });
      await new StreamsBeats(client, 'probe').ready();
      const result = await use(client);
      client.close();
      return result;
    } finally {
      await broker.dispose();
    }
  };
  try {
    const kafka = await turn('apache-kafka-4.4.0', 'first', async client => {
      const group = new StreamsBeats(client, 'by-kafka');
      return { said: await group.life(), described: await group.describe() };
    });
    const ours = await turn(targetName(), 'second', async client => {
      expect(await new StreamsBeats(client, 'by-kafka').describe()).toEqual(kafka.described);
      const group = new StreamsBeats(client, 'by-us');
      return { said: await group.life(), described: await group.describe() };
    });
    const messageless = (said: readonly unknown[]) =>
      said.map(each => ({ ...(each as object), errorMessage: undefined }));
    expect(messageless(ours.said)).toEqual(messageless(kafka.said));
    await turn('apache-kafka-4.4.0', 'third', async client => {
      // Apache Kafka counts the partitions of internal topics when it hears of the group again.
      const described = await new StreamsBeats(client, 'by-us').describe();
      expect(withoutCounts(described)).toEqual(withoutCounts(ours.described));
    });
  } finally {
    folder.remove();
  }
});
