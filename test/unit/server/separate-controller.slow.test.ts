import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { InternalTopic } from '../../../src/metadata/topic-name.ts';
import { Errors } from '../../../src/protocol/errors.ts';
import { MetadataRequest, MetadataResponse } from '../../../src/protocol/messages/03-metadata.ts';
import {
  CreateTopicsRequest,
  CreateTopicsResponse,
} from '../../../src/protocol/messages/19-create-topics.ts';
import {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
} from '../../../src/protocol/messages/37-create-partitions.ts';
import { TestCluster, until } from '../../support/test-cluster.ts';
import { askOnce } from './raw-client.ts';

/** Node 1 is only a controller, and its file lacks the keys of the brokers 2, 3 and 4. */
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    roles: ['controller', 'broker', 'broker', 'broker'],
    brokerProperties: {
      'num.partitions': '4',
      'default.replication.factor': '3',
      'offsets.topic.replication.factor': '3',
      'transaction.state.log.num.partitions': '5',
    },
  });
});

afterAll(() => cluster?.close());

/** Waits for the topic, and returns the number of replicas of each partition. */
async function replicaCounts(name: string, of = cluster): Promise<number[]> {
  const topic = () => of.node(2).server.services!.metadata().topics.topic(name);
  await until(`topic ${name} exists`, () => topic() !== undefined);
  return topic()!.partitions.map(({ replicas }) => replicas.length);
}

function askFor(name: string, of = cluster) {
  const request = { topics: [{ name }], allowAutoTopicCreation: true };
  return askOnce(of.node(2).port, [MetadataRequest, MetadataResponse], 9, request);
}

async function create(name: string, numPartitions: number, replicationFactor: number): Promise<number> {
  const answer = await askOnce(cluster.node(2).port, [CreateTopicsRequest, CreateTopicsResponse], 5, {
    topics: [{ name, numPartitions, replicationFactor }],
    timeoutMs: 10_000,
  });
  return answer!.topics[0]!.errorCode;
}

describe('the counts of a new topic', () => {
  test("are the broker's for a topic that is created on demand", async () => {
    await askFor('on-demand');
    expect(await replicaCounts('on-demand')).toEqual([3, 3, 3, 3]);
  });

  test("are the broker's for an internal topic", async () => {
    await askFor(InternalTopic.TRANSACTION_STATE);
    expect(await replicaCounts(InternalTopic.TRANSACTION_STATE)).toEqual([3, 3, 3, 3, 3]);
  });

  test("are the controller's for CreateTopics without counts, as in Apache Kafka", async () => {
    expect(await create('asked', -1, -1)).toBe(Errors.NONE);
    expect(await replicaCounts('asked')).toEqual([1]);
  });

  test("are the controller's on demand if the broker's file has none", async () => {
    const other = await TestCluster.start({
      roles: ['controller', 'broker'],
      controllerProperties: { 'num.partitions': '2' },
    });
    try {
      await askFor('on-demand', other);
      expect(await replicaCounts('on-demand', other)).toEqual([1, 1]);
    } finally {
      await other.close();
    }
  });
});

test('topics and partitions get three replicas while one of three brokers is stopped, which catches up later', async () => {
  const image = () => cluster.node(2).server.services!.metadata();
  expect(await create('before', 3, 3)).toBe(Errors.NONE);
  await cluster.node(4).server.stop();
  await until('broker 4 is fenced', () => image().cluster.broker(4)!.fenced);

  expect(await create('meanwhile', 3, 3)).toBe(Errors.NONE);
  const grown = await askOnce(cluster.node(2).port, [CreatePartitionsRequest, CreatePartitionsResponse], 2, {
    topics: [{ name: 'meanwhile', count: 4, assignments: null }],
    timeoutMs: 10_000,
  });
  expect(grown!.results[0]!.errorCode).toBe(Errors.NONE);
  await askFor(InternalTopic.CONSUMER_OFFSETS);
  expect(await replicaCounts(InternalTopic.CONSUMER_OFFSETS)).toEqual([3, 3, 3, 3, 3, 3]);
  expect(await replicaCounts('meanwhile')).toEqual([3, 3, 3, 3]);
  const inSync = () =>
    image()
      .topics.topic('meanwhile')!
      .partitions.map(({ isr }) => isr.toSorted().join());
  expect(new Set(inSync())).toEqual(new Set(['2,3']));

  await cluster.node(4).restart();
  await until('broker 4 is in sync', () => inSync().every(isr => isr === '2,3,4'));
});
