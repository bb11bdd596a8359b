import { expect, test } from 'vitest';
import { Errors, KafkaError } from '../../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../../src/common/protocol/messages/00-produce.ts';
import { FETCH } from '../../../../../src/common/protocol/messages/01-fetch.ts';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';
import { batchOf } from '../../log/log-fixture.ts';

const { KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER } = Errors;

test('a client that is older than KAFKA_STORAGE_ERROR gets NOT_LEADER_OR_FOLLOWER', async ({
  onTestFinished,
}) => {
  const broker = await TestBroker.start();
  const client = await WireClient.open(broker.port);
  onTestFinished(async () => {
    client.close();
    await broker.close();
  });
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
  await client.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  const partition = () => broker.services.replicaManager.partition('orders', 0);
  await untilPasses(() => expect(partition()?.isLeader).toBe(true));
  partition()!.markOffline(new KafkaError(KAFKA_STORAGE_ERROR, 'the disk has failed'));
  const fetch = async (version: number) => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }];
    const body = { maxWaitMs: 0, minBytes: 1, topics: [{ topic: 'orders', partitions }] };
    return (await client.send(FETCH, version, body)).responses[0]!.partitions[0]!.errorCode;
  };
  const produce = async (version: number) => {
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: batchOf() }] }];
    const body = { acks: 1, timeoutMs: 5_000, topicData };
    const answer = await client.send(PRODUCE, version, body);
    return answer.responses[0]!.partitionResponses[0]!.errorCode;
  };
  expect({
    old: [await fetch(0), await fetch(5), await produce(3)],
    newer: [await fetch(6), await produce(4)],
  }).toEqual({
    old: [NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER],
    newer: [KAFKA_STORAGE_ERROR, KAFKA_STORAGE_ERROR],
  });
});
