import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { API_VERSIONS } from '../../../../src/common/protocol/messages/18-api-versions.ts';
import {
  CONSUMER_GROUP_HEARTBEAT,
  type ConsumerGroupHeartbeatRequest,
} from '../../../../src/common/protocol/messages/68-consumer-group-heartbeat.ts';
import { SHARE_GROUP_HEARTBEAT } from '../../../../src/common/protocol/messages/76-share-group-heartbeat.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 1,
    controllers: 1,
    topics: { plain: 1, idempotent: 1, orders: 2 },
    properties: { 'group.consumer.assignment.interval.ms': 0 },
  });
  // The first search for a coordinator creates the topic of the groups.
  const admin = kafka('admin').admin();
  await admin.describeGroups(['any']);
  await admin.disconnect();
});

afterAll(() => cluster.close());

function kafka(clientId: string): Kafka {
  const retry = { initialRetryTime: 10, maxRetryTime: 200, retries: 300 };
  return new Kafka({ brokers: [cluster.bootstrapServers], clientId, logLevel: logLevel.NOTHING, retry });
}

async function connect(): Promise<WireClient> {
  const client = await WireClient.open(cluster.brokers[0]!.port);
  onTestFinished(() => client.close());
  return client;
}

describe('a lost answer', () => {
  test.each([
    ['makes a plain producer write its record again', 'plain', '2'],
    ['does no harm to an idempotent producer', 'idempotent', '0'],
  ])('%s', async (_what, topic, offset) => {
    const producer = kafka('shop').producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      idempotent: topic === 'idempotent',
    });
    onTestFinished(() => producer.disconnect());
    await producer.connect();
    cluster.loseNextAnswer('Produce', { times: 2, broker: 1 });
    expect(await producer.send({ topic, messages: [{ value: 'tea' }] })).toMatchObject([
      { baseOffset: offset },
    ]);
  });

  test('is refused for an API, a broker or an option that does not exist', () => {
    expect(() => cluster.loseNextAnswer('Prodduce')).toThrow("no API 'Prodduce'");
    expect(() => cluster.loseNextAnswer('Produce', { broker: 101 })).toThrow('no broker 101');
    expect(() => cluster.loseNextAnswer('Produce', { time: 2 } as never)).toThrow("no option 'time'");
  });
});

describe('a classic group', () => {
  /** Returns the member id of each join so far. */
  async function join(groupId: string, clientId: string): Promise<string[]> {
    const consumer = kafka(clientId).consumer({ groupId, heartbeatInterval: 20, maxWaitTimeInMs: 20 });
    onTestFinished(() => consumer.disconnect());
    const joins: string[] = [];
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => joins.push(payload.memberId));
    await consumer.subscribe({ topic: 'orders' });
    await consumer.run({ eachMessage: async () => {} });
    return joins;
  }

  test('rebalances as soon as it has a member, which keeps its id', async () => {
    const rebalanced = cluster.rebalance('billing');
    const joins = await join('billing', 'alice');
    await rebalanced;
    await expect.poll(() => joins.length).toBe(2);
    expect(joins[1]).toBe(joins[0]);
  });

  test('loses the member whose session expires, which joins with a new id', async () => {
    const [alice, bob] = [await join('shipping', 'alice'), await join('shipping', 'bob')];
    expect(await cluster.expireSession('shipping', 'bob')).toEqual([bob[0]]);
    await expect.poll(() => new Set(bob).size).toBe(2);
    expect(new Set(alice).size).toBe(1);
  });
});

describe('a consumer group', () => {
  /** Joins, and returns the member's heartbeat. Each heartbeat acknowledges the assignment of the one before. */
  async function join(groupId: string, memberId: string) {
    const client = await connect();
    let memberEpoch = 0;
    let owned: ConsumerGroupHeartbeatRequest['topicPartitions'] = [];
    const heartbeat = async () => {
      const answer = await client.send(CONSUMER_GROUP_HEARTBEAT, 1, {
        ...{ groupId, memberId, memberEpoch, rebalanceTimeoutMs: 100_000 },
        ...{ subscribedTopicNames: ['orders'], topicPartitions: owned },
      });
      if (answer.errorCode !== Errors.NONE) return { errorCode: answer.errorCode };
      memberEpoch = answer.memberEpoch;
      owned = answer.assignment!.topicPartitions;
      return { partitions: owned.flatMap(({ partitions }) => partitions).length };
    };
    return heartbeat;
  }

  test('has its members revoke all partitions once in a rebalance', async () => {
    const heartbeat = await join('audit', 'alice');
    await expect.poll(heartbeat).toEqual({ partitions: 2 });
    for (let round = 0; round < 2; round++) {
      await cluster.rebalance('audit');
      const answers = [await heartbeat(), await heartbeat(), await heartbeat()];
      expect(answers).toEqual([{ partitions: 0 }, { partitions: 2 }, { partitions: 2 }]);
    }
  });

  test('gives the partitions of an expired member to the others', async () => {
    const [alice, bob] = [await join('search', 'alice'), await join('search', 'bob')];
    await expect
      .poll(async () => [await alice(), await bob()])
      .toEqual([{ partitions: 1 }, { partitions: 1 }]);
    expect(await cluster.expireSession('search', 'bob')).toEqual(['bob']);
    expect(await bob()).toEqual({ errorCode: Errors.UNKNOWN_MEMBER_ID });
    await expect.poll(alice).toEqual({ partitions: 2 });
    expect(await cluster.expireSession('search')).toEqual(['alice']);
  });
});

test('a share group is refused', async () => {
  const client = await connect();
  const request = { groupId: 'jobs', memberId: 'alice', memberEpoch: 0, subscribedTopicNames: ['absent'] };
  await expect
    .poll(() => client.send(SHARE_GROUP_HEARTBEAT, 1, request))
    .toMatchObject({ errorCode: Errors.NONE });
  await expect(cluster.rebalance('jobs')).rejects.toThrow('neither a classic group nor a consumer group');
});

test('a slow broker answers its clients late, until that is ended', async () => {
  const [broker] = cluster.brokers;
  const ask = async () => (await connect()).send(API_VERSIONS, 0, {});
  broker!.slowDown(300);
  const startMs = performance.now();
  await ask();
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(300);
  // The test would run into its time limit if this delay stayed.
  broker!.slowDown(1_000_000);
  broker!.slowDown(0);
  await ask();
  expect(() => broker!.slowDown(-1)).toThrow(RangeError);
  expect(() => cluster.controllers[0]!.slowDown(1)).toThrow('no broker');
});
