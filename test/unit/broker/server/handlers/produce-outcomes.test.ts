import { afterAll, beforeAll, expect, test } from 'vitest';
import { REFUSED_WRITE, RefusedWrites } from '../../../../../src/broker/server/services/refused-writes.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import { Errors } from '../../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../../src/common/protocol/messages/00-produce.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { until } from '../../../../support/runner/until.ts';
import { ManualRuntime } from '../../../../support/runtime/manual-runtime.ts';
import { CHECKS_IDS } from '../../../../support/schemas/schema-records.ts';
import { batch } from '../../../../support/wire/raw-batch.ts';
import { createServingTopics } from '../../../../support/wire/serving-topics.ts';
import { WireClient } from '../../../../support/wire/wire-client.ts';

const logger = new MemoryLogger();
let broker: TestBroker;

beforeAll(async () => {
  broker = await TestBroker.start({ logger });
  await createServingTopics(broker.port, ['orders'], 1, { 'max.message.bytes': '1000' });
  await createServingTopics(broker.port, ['keyed'], 1, { 'cleanup.policy': 'compact' });
  await createServingTopics(broker.port, ['checked'], 1, CHECKS_IDS);
});

afterAll(() => broker?.close());

const linesOf = (clientId: string) =>
  logger.entries.filter(
    ({ message, fields }) => message === REFUSED_WRITE && fields['clientId'] === clientId,
  );

const requestOf = (name: string, records: Buffer, acks = -1) => ({
  acks,
  timeoutMs: 5_000,
  topicData: [{ name, partitionData: [{ index: 0, records }] }],
});

const TRANSACTIONAL = { attributes: 0x10, producerId: 1, producerEpoch: 0, baseSequence: 0 };

test.each([
  [
    'INVALID_TIMESTAMP',
    'orders',
    batch({ baseTimestamp: Date.now() + 9 * 3_600_000 }),
    -1,
    /timestamp \d+/,
    'warn',
  ],
  [
    'MESSAGE_TOO_LARGE',
    'orders',
    batch({ records: [{ value: 'x'.repeat(2_000) }] }),
    1,
    /max.message/,
    'warn',
  ],
  ['CORRUPT_MESSAGE', 'orders', batch({ crcDelta: 1 }), -1, /./, 'warn'],
  ['INVALID_RECORD', 'keyed', batch(), -1, /without a key/, 'warn'],
  ['INVALID_RECORD', 'checked', batch(), -1, /^a record is invalid, or does not fit/, 'warn'],
  ['INVALID_REQUIRED_ACKS', 'orders', batch(), 2, /acks is 2/, 'warn'],
  ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'orders', batch(TRANSACTIONAL), -1, /transactional id/, 'warn'],
  ['UNKNOWN_TOPIC_OR_PARTITION', 'missing', batch(), -1, /no replica/, 'info'],
])('%s in %s leaves one line for many writes', async (error, topic, records, acks, reason, level) => {
  const clientId = `${error} ${topic}`;
  const client = await WireClient.open(broker.port, { clientId });
  for (let count = 0; count < 5; count++) await client.send(PRODUCE, 9, requestOf(topic, records, acks));
  client.close();
  const fields = { error, topic, principal: 'User:ANONYMOUS', clientAddress: '127.0.0.1' };
  expect(linesOf(clientId)).toMatchObject([
    { level, fields: { ...fields, reason: expect.stringMatching(reason) } },
  ]);
});

test('a write without acknowledgements is logged too, and an accepted one is not', async () => {
  const client = await WireClient.open(broker.port, { clientId: 'silent' });
  await client.send(PRODUCE, 9, requestOf('orders', batch()));
  expect(linesOf('silent')).toEqual([]);
  client.write(PRODUCE, 9, requestOf('keyed', batch({ crcDelta: 1 }), 0));
  await until('the line', () => linesOf('silent').length > 0);
  client.close();
  expect(linesOf('silent')).toMatchObject([{ fields: { error: 'CORRUPT_MESSAGE', partition: 'keyed-0' } }]);
});

function reporter() {
  const [runtime, log] = [new ManualRuntime(), new MemoryLogger()];
  const writes = new RefusedWrites(runtime.clock, log);
  const report = (errorCode: number, topic = 't', isUnderMinIsr = false) =>
    writes.report(
      { principal: 'User:a', clientAddress: '127.0.0.1', clientId: topic },
      { topic, partition: 0, errorCode, reason: 'why', isUnderMinIsr },
    );
  return { runtime, lines: log.entries, report };
}

test('a flood of names has a limit, hides no other error, and is counted in the next line', () => {
  const { runtime, lines, report } = reporter();
  for (let index = 0; index < 5_000; index++)
    report(Errors.TOPIC_AUTHORIZATION_FAILED, `${index}`.padEnd(2_000));
  report(Errors.INVALID_TIMESTAMP);
  expect(lines).toHaveLength(11);
  expect(JSON.stringify(lines[0]).length).toBeLessThan(2_000);
  runtime.advance(60_000);
  report(Errors.TOPIC_AUTHORIZATION_FAILED);
  expect(lines[11]?.fields).toMatchObject({ suppressed: 4_990 });
});

test('a change of a leader or a coordinator is no warning, but a lack of replicas is', () => {
  const { lines, report } = reporter();
  report(Errors.NOT_LEADER_OR_FOLLOWER);
  report(Errors.OUT_OF_ORDER_SEQUENCE_NUMBER);
  report(Errors.NOT_ENOUGH_REPLICAS);
  report(Errors.NOT_ENOUGH_REPLICAS, 'short', true);
  expect(lines.map(({ level }) => level)).toEqual(['info', 'info', 'info', 'warn']);
});
