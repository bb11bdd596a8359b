import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CompressionType } from '../../../../../src/common/compression/compression-type.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import {
  PRODUCE,
  ProduceRequest,
  ProduceResponse,
} from '../../../../../src/common/protocol/messages/00-produce.ts';
import { CREATE_TOPICS } from '../../../../../src/common/protocol/messages/19-create-topics.ts';
import { RecordBatchBuilder } from '../../../../../src/common/record/record-batch-builder.ts';
import { produceHandler } from '../../../../../src/broker/server/handlers/00-produce.ts';
import { batchOf } from '../../log/log-fixture.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { framed, requestFrame, responseBody } from '../../../../support/wire/frames.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';

const INTERNAL_TOPICS = ['__consumer_offsets', '__transaction_state', '__share_group_state'];
const FIRST_VERSION_BY_ID = 13;

describe('Produce of a batch that compresses well', () => {
  test('is accepted, and answered before the requests behind it on the connection', async () => {
    const broker = await TestBroker.start();
    const client = await WireClient.open(broker.port);
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
    await client.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
    await untilPasses(() =>
      expect(broker.services.replicaManager.partition('orders', 0)?.isLeader).toBe(true),
    );
    const builder = new RecordBatchBuilder({ compression: CompressionType.ZSTD });
    const value = Buffer.alloc(1024 * 1024);
    for (let i = 0; i < 18; i++) builder.append({ timestamp: Date.now(), key: null, value });
    const large = builder.build();
    expect(large.length).toBeLessThan(76_000);
    const frameOf = (records: Buffer, correlationId: number) => {
      const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }];
      return requestFrame(ProduceRequest, 9, { acks: -1, timeoutMs: 5_000, topicData }, correlationId);
    };
    client.writeBytes(frameOf(batchOf({}), 1), frameOf(large, 2), frameOf(batchOf({}), 3));
    const offsets: unknown[] = [];
    for (let i = 0; i < 3; i++) {
      const answer = responseBody(ProduceResponse, 9, framed((await client.receive())!));
      const { errorCode, baseOffset } = answer.responses[0]!.partitionResponses[0]!;
      offsets.push([errorCode, baseOffset]);
    }
    expect(offsets).toEqual([
      [0, 0],
      [0, 1],
      [0, 19],
    ]);
    client.close();
    await broker.close();
  });
});

test.each([
  ['came before its partition was ready', undefined],
  ['was refused with its whole request', Errors.NOT_ENOUGH_REPLICAS],
])("no batch overtakes a producer's first one that %s", async (_name, fault) => {
  const faults = [fault];
  const broker = await TestBroker.start({
    interceptRequest: (_, api) => (api === 'Produce' ? faults.pop() : undefined),
  });
  const send = async (client: WireClient, baseSequence: number) => {
    const records = batchOf({ producerId: 1, producerEpoch: 0, baseSequence });
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }];
    client.writeBytes(requestFrame(ProduceRequest, 9, { acks: -1, timeoutMs: 5_000, topicData }, 1));
    const answer = await client.receive();
    return answer
      ? responseBody(ProduceResponse, 9, framed(answer)).responses[0]!.partitionResponses[0]
      : 'closed';
  };
  const [first, second] = [await WireClient.open(broker.port), await WireClient.open(broker.port)];
  expect(await send(first, 0)).toMatchObject({ errorCode: fault ?? Errors.UNKNOWN_TOPIC_OR_PARTITION });
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
  await second.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  await untilPasses(() => expect(broker.services.replicaManager.partition('orders', 0)?.isLeader).toBe(true));
  expect(await send(first, 1)).toBe('closed');
  expect([await send(second, 0), await send(second, 1)]).toMatchObject([
    { baseOffset: 0 },
    { baseOffset: 1 },
  ]);
  second.close();
  await broker.close();
});

describe('Produce to an internal topic', () => {
  let broker: TestBroker;
  let client: WireClient;

  beforeAll(async () => {
    broker = await TestBroker.start();
    client = await WireClient.open(broker.port);
  });

  afterAll(async () => {
    client?.close();
    await broker?.close();
  });

  async function produce(topic: string, version: number, clientId: string, transactionalId?: string) {
    const records = batchOf(
      transactionalId === undefined
        ? {}
        : { producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional: true },
    );
    const topicId = broker.services.metadata().topics.topic(topic)?.id;
    const named = version >= FIRST_VERSION_BY_ID ? { topicId: topicId! } : { name: topic };
    const body = {
      transactionalId: transactionalId ?? null,
      acks: -1,
      timeoutMs: 5_000,
      topicData: [{ ...named, partitionData: [{ index: 0, records }] }],
    };
    const answer = await client.send(PRODUCE, version, body, clientId);
    return answer.responses[0]!.partitionResponses[0]!;
  }

  test('is UNKNOWN_TOPIC_OR_PARTITION while the topic does not exist', async () => {
    for (const topic of INTERNAL_TOPICS) {
      expect((await produce(topic, 9, 'app')).errorCode).toBe(Errors.UNKNOWN_TOPIC_OR_PARTITION);
    }
  });

  test('is INVALID_TOPIC_EXCEPTION for clients and writes nothing, but allowed to the client __admin_client', async () => {
    const topics = [...INTERNAL_TOPICS, '__consumer_offsets_copy'].map(name => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
    }));
    await client.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
    const { replicaManager } = broker.services;
    for (const { name } of topics) {
      await untilPasses(() => expect(replicaManager.partition(name, 0)?.isLeader).toBe(true));
    }
    for (const topic of INTERNAL_TOPICS) {
      for (let version = 3; version <= produceHandler.maxVersion; version++) {
        const refused = await produce(topic, version, 'app');
        expect(refused.errorCode, `${topic}, version ${version}`).toBe(Errors.INVALID_TOPIC_EXCEPTION);
      }
      expect((await produce(topic, 11, 'app', 'pay')).errorCode).toBe(Errors.INVALID_TOPIC_EXCEPTION);
      expect(replicaManager.partition(topic, 0)!.log!.stagedEndOffset).toBe(0);
    }
    expect((await produce('__share_group_state', 13, '__admin_client')).errorCode).toBe(Errors.NONE);
    expect((await produce('__consumer_offsets_copy', 13, 'app')).errorCode).toBe(Errors.NONE);
  });
});
