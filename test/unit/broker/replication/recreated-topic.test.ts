import { describe, expect, it } from 'vitest';
import { PersistentMap } from '../../../../src/common/base/collections/persistent-map.ts';
import { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import { type TopicImage, TopicsImage } from '../../../../src/broker/metadata/image/topics-image.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { batch, registration, type TestBroker, TestCluster, TOPIC, TOPIC_ID } from './replication-fixture.ts';

const NEW_ID = 'AAAAAAAAAAAAAAAAAAAAIA';
const LIMITS = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000_000 };
const FETCHERS = {
  consumer: {},
  follower: { replicaState: { replicaId: 2, replicaEpoch: 102 } },
} as const;

/** Broker 1 leads a partition with one record. Broker 2 is its other replica, and the test fetches in its name. */
async function leaderOfOneRecord(): Promise<{ cluster: TestCluster; broker: TestBroker }> {
  const cluster = new TestCluster([1]);
  await cluster.start({ replicas: [1, 2], isr: [1] });
  const broker = cluster.broker(1);
  broker.append(batch(), 1);
  await cluster.clock.settle();
  return { cluster, broker };
}

/** Deletes the topic and, if `id` is given, creates one of that id with three records, in one change of the metadata. */
function replaceTopic(broker: TestBroker, id: string | undefined): void {
  const partitions = [registration({ replicas: [1, 2], isr: [1] })];
  const created: TopicImage[] = id === undefined ? [] : [{ name: TOPIC, id, partitions }];
  const topics = new TopicsImage(
    PersistentMap.from(created.map(topic => [topic.id, topic])),
    PersistentMap.from(created.map(topic => [topic.name, topic])),
    PersistentMap.empty(),
    created.length,
  );
  broker.image = Object.assign(Object.create(MetadataImage.prototype), broker.image, { topics });
  broker.replicaManager.applyTopics(created, [{ id: TOPIC_ID, name: TOPIC }]);
  if (id !== undefined) for (let count = 0; count < 3; count++) broker.append(batch(), 1);
}

function from(fetchOffset: number, topicId = TOPIC_ID) {
  return [{ topic: TOPIC, topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }] }];
}

/** The error code of each partition of the answer, and whether it has records. */
async function outcomes(answer: ReturnType<TestBroker['fetch']>) {
  return (await answer)!.responses.flatMap(({ partitions }) =>
    partitions.map(({ errorCode, records }) => [errorCode, (records?.length ?? 0) > 0]),
  );
}

describe.each(['consumer', 'follower'] as const)('a %s that fetches by topic id', kind => {
  const fetcher = { ...LIMITS, ...FETCHERS[kind] };

  it.each([
    ['does not name the partition', []],
    ['names the partition', from(1)],
  ])(
    'gets INCONSISTENT_TOPIC_ID in a session after the topic was created again, if it %s',
    async (_, topics) => {
      const { cluster, broker } = await leaderOfOneRecord();
      const { sessionId } = (await broker.fetch({ ...fetcher, sessionEpoch: 0, topics: from(1) }))!;
      replaceTopic(broker, NEW_ID);
      await cluster.clock.settle();
      expect(await outcomes(broker.fetch({ ...fetcher, sessionId, sessionEpoch: 1, topics }))).toEqual([
        [Errors.INCONSISTENT_TOPIC_ID, false],
      ]);

      const forgottenTopicsData = [{ topicId: TOPIC_ID, partitions: [0] }];
      const moved = { ...fetcher, sessionId, sessionEpoch: 2, topics: from(0, NEW_ID), forgottenTopicsData };
      expect(await outcomes(broker.fetch(moved))).toEqual([[Errors.NONE, true]]);
    },
  );

  it('gets INCONSISTENT_TOPIC_ID if the topic is created again while its fetch waits', async () => {
    const { cluster, broker } = await leaderOfOneRecord();
    const waiting = broker.fetch({ ...fetcher, maxWaitMs: 500, sessionEpoch: -1, topics: from(1) });
    await cluster.clock.settle();
    replaceTopic(broker, NEW_ID);
    await cluster.clock.pass(500);
    expect(await outcomes(waiting)).toEqual([[Errors.INCONSISTENT_TOPIC_ID, false]]);
  });

  it('gets UNKNOWN_TOPIC_OR_PARTITION in a session after the topic was deleted', async () => {
    const { broker } = await leaderOfOneRecord();
    const { sessionId } = (await broker.fetch({ ...fetcher, sessionEpoch: 0, topics: from(1) }))!;
    replaceTopic(broker, undefined);
    expect(await outcomes(broker.fetch({ ...fetcher, sessionId, sessionEpoch: 1, topics: from(1) }))).toEqual(
      [[Errors.UNKNOWN_TOPIC_OR_PARTITION, false]],
    );
  });

  it('gets the records of a topic that the broker learns of after the session began', async () => {
    const { cluster, broker } = await leaderOfOneRecord();
    const first = broker.fetch({ ...fetcher, sessionEpoch: 0, topics: from(0, NEW_ID) });
    expect(await outcomes(first)).toEqual([[Errors.UNKNOWN_TOPIC_ID, false]]);
    replaceTopic(broker, NEW_ID);
    await cluster.clock.settle();
    const { sessionId } = (await first)!;
    expect(await outcomes(broker.fetch({ ...fetcher, sessionId, sessionEpoch: 1 }))).toEqual([
      [Errors.NONE, true],
    ]);
  });
});

it('a session that fetches by name reads the new topic of that name, as in Apache Kafka', async () => {
  const { cluster, broker } = await leaderOfOneRecord();
  const { sessionId } = (await broker.fetch({ ...LIMITS, sessionEpoch: 0, topics: from(1) }, 12))!;
  replaceTopic(broker, NEW_ID);
  await cluster.clock.settle();
  expect(await outcomes(broker.fetch({ ...LIMITS, sessionId, sessionEpoch: 1 }, 12))).toEqual([
    [Errors.NONE, true],
  ]);
});
