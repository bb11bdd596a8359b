import { Kafka, logLevel, type Producer } from 'kafkajs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { RecordBatchBuilder } from '../../../../src/common/record/record-batch-builder.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';

/** What a client can have written to an internal topic while brokers took it. */
const GARBAGE: readonly (readonly [key: Buffer, value: Buffer | null])[] = [
  [Buffer.from('user-1'), Buffer.from('{"name":"a record of another topic"}')],
  [Buffer.from('x'), Buffer.from('a key of one byte')],
  [Buffer.from('0001ffff', 'hex'), Buffer.from('an offset without a group')],
  [Buffer.from('0002000167', 'hex'), Buffer.from('not the members of group "g"')],
  [Buffer.from('0000000178', 'hex'), Buffer.from('not the state of transactional id "x"')],
  [Buffer.alloc(0), null],
];

let broker: TestBroker;
let logger: MemoryLogger;

beforeEach(async () => {
  logger = new MemoryLogger();
  const properties = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' };
  broker = await TestBroker.start({ logger, properties });
  const admin = client().admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic: 't', numPartitions: 1 }], waitForLeaders: true });
  await admin.disconnect();
});

afterEach(async () => {
  await broker.close();
});

function client(): Kafka {
  return new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 20 } });
}

async function commitAndTransact(kafka: Kafka, offset: string): Promise<void> {
  const admin = kafka.admin();
  await admin.connect();
  await admin.setOffsets({ groupId: 'g', topic: 't', partitions: [{ partition: 0, offset }] });
  await admin.disconnect();
  const producer: Producer = kafka.producer({
    transactionalId: 'x',
    idempotent: true,
    maxInFlightRequests: 1,
  });
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: 't', messages: [{ value: 'v' }] });
  await transaction.commit();
  await producer.disconnect();
}

async function committedOffset(kafka: Kafka): Promise<string> {
  const admin = kafka.admin();
  await admin.connect();
  const [topic] = await admin.fetchOffsets({ groupId: 'g', topics: ['t'] });
  await admin.disconnect();
  return topic!.partitions[0]!.offset;
}

test('groups and transactions go on where a client has written to their partitions, also after a restart', async () => {
  await commitAndTransact(client(), '4');
  for (const topic of ['__consumer_offsets', '__transaction_state']) {
    const builder = new RecordBatchBuilder();
    for (const [key, value] of GARBAGE) builder.append({ key, value, timestamp: Date.now() });
    const partition = broker.services.replicaManager.partitionOrThrow({ topic, partition: 0 });
    partition.appendAsLeader(builder.build(), -1, { origin: 'coordinator' });
  }
  await commitAndTransact(client(), '5');
  await broker.restart();
  expect(await committedOffset(client())).toBe('5');
  await commitAndTransact(client(), '6');
  await broker.restart();
  expect(await committedOffset(client())).toBe('6');
  await commitAndTransact(client(), '7');

  const lines = logger.entries.filter(
    ({ message }) => message === 'skipped a record that a coordinator cannot read',
  );
  for (const topic of ['__consumer_offsets', '__transaction_state']) {
    const { fields } = lines.find(line => line.fields['topic'] === topic)!;
    expect(fields).toMatchObject({ topic, partition: 0, offset: expect.any(Number) });
  }
}, 60_000);
