import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { MetadataRequest, MetadataResponse } from '../../../../src/common/protocol/messages/03-metadata.ts';
import { CREATE_TOPICS } from '../../../../src/common/protocol/messages/19-create-topics.ts';
import type { Input, Message } from '../../../../src/common/protocol/schema.ts';
import { metadata } from '../../../../src/broker/server/handlers/03-metadata.ts';
import { brokerHandlers, ownHandlers } from '../../../../src/broker/server/handlers/index.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { framed, requestFrame, responseBody } from '../../../support/wire/frames.ts';
import { WireClient } from '../../../support/wire/wire-client.ts';
import { sampleRecords, sampleRequest } from '../../../support/wire/sample-request.ts';

let broker: TestBroker;
let topicId: string;
const logger = new MemoryLogger();

beforeAll(async () => {
  broker = await TestBroker.start({ logger, properties: { 'group.initial.rebalance.delay.ms': '0' } });
  const client = await WireClient.open(broker.port);
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }];
  await client.send(CREATE_TOPICS, 7, { topics, timeoutMs: 5000 });
  topicId = broker.services.metadata().topics.topic('orders')!.id;
  const topicData = [{ topicId, partitionData: [{ index: 0, records: sampleRecords() }] }];
  await client.send(PRODUCE, 13, { acks: -1, timeoutMs: 5000, topicData });
  client.close();
});

afterAll(async () => {
  await broker?.close();
});

describe('every API that is served', () => {
  // What is destructive comes last.
  const handlers = [...brokerHandlers, ...ownHandlers].sort(
    (a, b) => Number(a.name.startsWith('Delete')) - Number(b.name.startsWith('Delete')),
  );
  test.each(handlers.map(handler => [handler.name, handler] as const))(
    '%s answers at each of its versions, and its answer is of that version',
    async (_name, handler) => {
      for (let version = handler.minVersion; version <= handler.maxVersion; version++) {
        const client = await WireClient.open(broker.port);
        const body = sampleRequest(handler.request, version, topicId) as Input<Message>;
        const answer = await client.send(handler, version, body);
        expect(logger.entries.filter(entry => entry.level !== 'info' && entry.level !== 'debug')).toEqual([]);
        expect(answer, `version ${version}`).toBeDefined();
        client.close();
      }
    },
  );

  test("all topics are listed by librdkafka's Metadata requests, which end with surplus bytes", async () => {
    const client = await WireClient.open(broker.port);
    for (let version = 1; version <= metadata.maxVersion; version++) {
      const frame = requestFrame(MetadataRequest, version, { topics: null }, version);
      client.writeBytes(framed(Buffer.concat([frame.subarray(4), Buffer.alloc(3)])));
      const answer = responseBody(MetadataResponse, version, framed((await client.receive())!));
      expect(answer.topics.map(({ name }) => name)).toContain('orders');
    }
    client.close();
  });
});
