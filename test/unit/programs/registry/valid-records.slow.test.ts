import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { inspect } from '../../../../src/broker/record-checks/worker-inspection.ts';
import { MemoryLogger } from '../../../../src/common/base/logger.ts';
import { ConfigType, describeConfigs } from '../../../../src/common/client/admin/configs.ts';
import { deleteTopics } from '../../../../src/common/client/admin/topics.ts';
import { NetworkClient } from '../../../../src/common/client/connection/network-client.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { SCHEMA_CONTEXT_KEY, SUBJECT_STRATEGIES } from '../../../../src/common/config/keys/topic-keys.ts';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../../src/common/protocol/messages/00-produce.ts';
import { schemaTexts } from '../../../../src/common/schemas/check/compiled-schemas.ts';
import { guidOf } from '../../../../src/common/schemas/topic/schema-content.ts';
import {
  SCHEMAS_TOPIC,
  schemaKey,
  subjectRecord,
} from '../../../../src/common/schemas/topic/topic-records.ts';
import { whyTopic } from '../../../../src/programs/diagnosis/why/why-topic.ts';
import { oldMessage } from '../../../support/wire/raw-batch.ts';
import {
  BAD_ORDER,
  batchOf,
  CHECKS_BYTES,
  CHECKS_IDS,
  framed,
  ORDER,
  SchemaClient,
  versionOf,
} from '../../../support/schemas/schema-records.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';

/* One broker with topics that demand valid records. */

const logger = new MemoryLogger();
/** The APIs that the broker's copy of the schemas has called. */
const asked: string[] = [];
let broker: TestBroker;
let admin: SchemaClient;

beforeAll(async () => {
  broker = await TestBroker.start({
    logger,
    properties: { 'metrics.listener': '127.0.0.1:0' },
    interceptRequest: ({ clientId }, api) => void (clientId === 'broker-1-schemas' && asked.push(api)),
  });
  admin = new SchemaClient([broker]);
});

afterAll(async () => {
  admin?.close();
  await broker?.close();
});

type Records = Parameters<typeof batchOf>[0];

const send = (topic: string, records: Records, options?: Parameters<typeof batchOf>[1]) =>
  admin.produce(broker, topic, batchOf(records, options));

/** `index: message` for each bad record. */
async function faults(
  topic: string,
  records: Records,
  options?: Parameters<typeof batchOf>[1],
): Promise<string[]> {
  const { errorCode, errorMessage, recordErrors } = await send(topic, records, options);
  expect(errorCode, errorMessage ?? '').toBe(recordErrors.length > 0 ? Errors.INVALID_RECORD : Errors.NONE);
  return recordErrors.map(each => `${each.batchIndex}: ${each.batchIndexErrorMessage}`);
}

test('without the keys, a broker takes any bytes, asks for no schemas, and describes none of the keys', async () => {
  await admin.createTopic('plain', {});
  expect(await faults('plain', [ORDER])).toEqual([]);
  const entries = (await describeConfigs(admin.client, ConfigType.topic, ['plain'])).get('plain')!;
  expect(entries.filter(({ name }) => /schema|subject/.test(name))).toEqual([]);
  expect(asked).toEqual([]);
});

test('without the topic _schemas, an id gets a retriable error', async () => {
  await admin.createTopic('early', CHECKS_IDS);
  expect(await send('early', [framed(1)])).toMatchObject({
    errorCode: Errors.NOT_ENOUGH_REPLICAS,
    errorMessage: expect.stringContaining('there is no topic _schemas'),
  });
  expect(await faults('early', [null, ORDER])).toEqual([expect.stringMatching(/^1: value names no schema/)]);
});

describe('with schemas', () => {
  beforeAll(async () => {
    await admin.createSchemasTopic();
    await admin.createTopic('orders', CHECKS_BYTES);
    await admin.register(versionOf('orders-value', 1), versionOf('other-value', 2, { schema: '"int"' }));
    while ((await send('orders', [framed(2)])).errorCode === Errors.NOT_ENOUGH_REPLICAS)
      await admin.client.pause(100);
  });

  test('a batch with bad records is refused whole, and its producer is named', async () => {
    const before = await send('orders', [framed(1), null]);
    expect(await faults('orders', [framed(1), framed(1, BAD_ORDER), framed(2), framed(77)])).toEqual([
      '1: with schema 1, value.sku is cut off',
      '2: value names schema 2, which is not registered under the subject orders-value',
      '3: value names schema 77, which the registry does not have',
    ]);
    expect((await send('orders', [framed(1)])).baseOffset).toBe(Number(before.baseOffset) + 2);
    const { answers } = await whyTopic(admin.client, 'orders');
    expect(answers.at(-1)).toMatch(
      /refused .*subject orders-value\. The client was User:ANONYMOUS at .*odradek-admin/,
    );
    const page = await (await fetch(`http://127.0.0.1:${broker.metricsPort}/metrics`)).text();
    expect(page).toContain('odradek_schema_refused_batches_total{topic="orders"} 2\n');
    expect(page).toContain('odradek_schema_unchecked_batches_total{topic="early"} 1\n');
  });

  test('keys and values have their own demands, which can change', async () => {
    await admin.createTopic('keyed', { 'confluent.key.schema.validation': 'true' });
    await admin.register(versionOf('keyed-key', 1));
    const record = { key: framed(1, BAD_ORDER), value: ORDER };
    expect(await faults('keyed', [record, { value: ORDER }])).toEqual([]);
    await admin.configure('keyed', { 'key.schema.bytes.validation': 'true' });
    await expect.poll(() => faults('keyed', [record])).toEqual(['0: with schema 1, key.sku is cut off']);
    await admin.configure('keyed', {
      'key.schema.bytes.validation': null,
      'confluent.key.schema.validation': null,
    });
    await expect.poll(() => faults('keyed', [{ key: ORDER }])).toEqual([]);
  });

  test('a GUID in the header names a schema', async () => {
    const named = (schema: string, value: Buffer) => {
      const guid = guidOf({ ...versionOf('', 0), ...(schema && { schema }) }).replaceAll('-', '');
      return { value, headers: [{ key: '__value_schema_id', value: Buffer.from(`01${guid}`, 'hex') }] };
    };
    expect(await faults('orders', [named('', ORDER), named('', BAD_ORDER), named('"int"', ORDER)])).toEqual([
      expect.stringMatching(/^1: with schema [\da-f-]{36}, value.sku is cut off/),
      expect.stringMatching(/^2: .* not registered under the subject orders-value/),
    ]);
  });

  test.each([
    ['record', 'shop.Order'],
    ['topicRecord', 'by-topicRecord-shop.Order'],
  ] as const)('the strategy %s needs the subject %s', async (strategy, subject) => {
    const topic = `by-${strategy}`;
    await admin.createTopic(topic, {
      ...CHECKS_IDS,
      'confluent.value.subject.name.strategy': SUBJECT_STRATEGIES[strategy],
    });
    await admin.register(versionOf(`${topic}-value`, 1));
    expect(await faults(topic, [framed(1), framed(2)])).toEqual([
      `0: value names schema 1, which is not registered under the subject ${subject}`,
      '1: value names schema 2, which has no record name for a subject',
    ]);
    await admin.register(versionOf(subject, 1));
    expect(await faults(topic, [framed(1)])).toEqual([]);
  });

  test('a topic takes the schemas of one context, with its references and aliases', async () => {
    await admin.createTopic('wide', CHECKS_BYTES);
    const references = [{ name: 'shop.Order', subject: 'base', version: 1 }];
    await admin.register(
      versionOf(':.prod:base', 1),
      versionOf(':.prod:wide-value', 2, { schema: '["null","shop.Order"]', references }),
    );
    const records = [framed(2, Buffer.concat([Buffer.of(2), ORDER])), framed(10), framed(11)];
    const taken = async () => {
      const found = await faults('wide', records);
      return [2, 10, 11].filter((_, index) => !found.some(each => each.startsWith(`${index}:`)));
    };
    expect(await taken()).toEqual([2]);
    await admin.register(
      versionOf(':.dev:wide-value', 2, { schema: '"boolean"' }),
      versionOf(':.dev:wide-value', 10, { version: 2 }),
      versionOf(':.shared:target', 11),
    );
    expect(await taken()).toEqual([2]);
    expect((await faults('wide', records))[0]).toContain(
      "of the context '.dev', but the topic uses the context '.prod'",
    );
    await admin.write(subjectRecord('CONFIG', 'wide-value', { alias: ':.shared:target' }));
    expect(await taken()).toEqual([11]);
    await admin.configure('wide', { [SCHEMA_CONTEXT_KEY]: '.dev' });
    await expect.poll(taken).toEqual([10]);
    await expect(admin.configure('wide', { [SCHEMA_CONTEXT_KEY]: 'dev' })).rejects.toThrow('such as .prod');
  });

  test('a soft-deleted version is taken and a hard-deleted one is not, but a stored batch stays a success', async () => {
    await admin.createTopic('gone', CHECKS_IDS);
    await admin.register(versionOf('gone-value', 20, { deleted: true }));
    const producer = { producerId: 900, producerEpoch: 0, baseSequence: 0 };
    expect(await send('gone', [framed(20)], producer)).toMatchObject({
      errorCode: Errors.NONE,
      baseOffset: 0,
    });
    await admin.write({ key: schemaKey('gone-value', 1), value: null });
    await expect.poll(() => faults('gone', [framed(20)])).toEqual([expect.stringContaining('does not have')]);
    expect(await send('gone', [framed(20)], producer)).toMatchObject({
      errorCode: Errors.NONE,
      baseOffset: 0,
    });
  });

  test('Protobuf and JSON Schema are checked, also with a long schema, and no value is logged', async () => {
    await admin.createTopic('mixed', CHECKS_BYTES);
    const proto = 'syntax = "proto3"; message Order { string sku = 1; }';
    await admin.register(
      versionOf('mixed-value', 30, {
        schemaType: 'JSON',
        schema: '{"properties":{"id":{"type":"integer"}}}',
      }),
      versionOf('mixed-value', 31, { version: 2, schemaType: 'PROTOBUF', schema: proto }),
      versionOf('mixed-value', 32, {
        version: 3,
        schemaType: 'PROTOBUF',
        schema: proto + ' '.repeat(40_000),
      }),
    );
    const good = [framed(30, '{"id":1}'), framed(31, '\0\n\x01a'), framed(32, '\n\x01a')];
    expect(await faults('mixed', good)).toEqual([]);
    expect(await faults('mixed', [framed(30, '{"id":"secret"}'), ...good, framed(32, '\0\n\x02a')])).toEqual([
      '0: with schema 30, value.id must be of the type integer, not "secret"',
      '4: with schema 32, value.sku is cut off',
    ]);
    expect(JSON.stringify(logger.entries)).toContain('value.id must be of the type integer');
    expect(JSON.stringify(logger.entries)).not.toContain('secret"');
  });

  test.each(Object.entries(CompressionType))(
    'batches with the codec %s are checked, also large ones',
    async (_, compression) => {
      const long = framed(1, Buffer.concat([Buffer.from('0280808001', 'hex'), Buffer.alloc(2 ** 20, 'a')]));
      for (const filler of compression === CompressionType.NONE ? [[]] : [[], Array(5).fill(long)]) {
        expect(await faults('orders', [...filler, framed(1)], { compression })).toEqual([]);
        expect(await faults('orders', [...filler, framed(1, BAD_ORDER)], { compression })).toEqual([
          `${filler.length}: with schema 1, value.sku is cut off`,
        ]);
      }
    },
  );

  test('a batch with more values than the event loop checks gets the same verdicts', async () => {
    await admin.createTopic('nulls', CHECKS_BYTES);
    await admin.register(versionOf('nulls-value', 40, { schema: '{"type":"array","items":"null"}' }));
    const many = Array(60).fill(framed(40, Buffer.from('80f10400', 'hex')));
    expect(await faults('nulls', many)).toEqual([]);
    expect(await faults('nulls', [...many, framed(40, Buffer.from('feffffff0f00', 'hex'))])).toEqual([
      expect.stringMatching(/^60: .* has too many values for its size/),
    ]);
  });

  test('messages of the old formats are checked', async () => {
    const old = (value: string) =>
      admin.produce(broker, 'orders', oldMessage(1, 0, null, value), { maxVersion: 2 });
    expect((await old('\0\0\0\0\x01\x02\x02a')).errorCode).toBe(Errors.NONE);
    expect((await old('\0\0\0\0\x01\x02\x04a')).errorCode).toBe(Errors.INVALID_RECORD);
  });

  test('a corrupt batch keeps the error of the validator', async () => {
    const corrupt = batchOf([framed(1)]);
    corrupt[corrupt.length - 2]! ^= 1;
    expect((await admin.produce(broker, 'orders', corrupt)).errorCode).toBe(Errors.CORRUPT_MESSAGE);
  });

  test('the dead letters of another broker are not checked', async () => {
    const options = { clientId: 'broker-2-dead-letters', connectTimeoutMs: 60_000, maxFrameBytes: 1e6 };
    const peer = new NetworkClient(admin.client.runtime, logger, options);
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: [batchOf([ORDER])] }] }];
    const { responses } = await peer.send(
      broker,
      PRODUCE,
      { acks: -1, timeoutMs: 60_000, topicData },
      { timeoutMs: 60_000, maxVersion: 11 },
    );
    peer.close();
    expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(Errors.NONE);
  });

  test('unknown ids from many connections cost the leader of _schemas at most 20 requests a second', async () => {
    const clients = Array.from({ length: 20 }, () => new SchemaClient([broker]));
    asked.length = 0;
    const startMs = performance.now();
    await Promise.all(
      clients.map(async (client, index) => {
        for (let turn = 0; turn < 10; turn++) {
          const { errorCode } = await client.produce(
            broker,
            'orders',
            batchOf([framed(1000 + 10 * index + turn)]),
          );
          expect(errorCode).toBe(Errors.INVALID_RECORD);
        }
        client.close();
      }),
    );
    expect(asked.filter(api => api === 'ListOffsets').length).toBeGreaterThanOrEqual(10);
    expect(asked.length).toBeLessThanOrEqual(3 + (performance.now() - startMs) / 45);
  });

  test('after _schemas is made anew, only its new contents count', async () => {
    await deleteTopics(admin.client, [SCHEMAS_TOPIC]);
    await admin.createSchemasTopic();
    await admin.register(versionOf('orders-value', 5));
    await expect
      .poll(async () => {
        const { errorCode } = await send('orders', [framed(5)]);
        if (errorCode === Errors.INVALID_RECORD) logger.error('refused on a guess');
        return errorCode;
      })
      .toBe(Errors.NONE);
    expect(logger.messages('error')).toEqual([]);
    await expect
      .poll(() => faults('orders', [framed(1)]))
      .toEqual([expect.stringContaining('does not have')]);
  });
});

test('a worker gives up at its time limit, and checks the next batch', async () => {
  const texts = schemaTexts('AVRO', [{ name: 'schema', text: '{"type":"array","items":"null"}' }]);
  const answers = { key: undefined, value: new Map([[1, { texts }]]) };
  const run = (count: number, limitMs: number) => {
    const records = batchOf(Array(count).fill(framed(1, Buffer.from('80f10400', 'hex'))));
    return inspect({ records, answers, limitMs, maxDecompressedBytes: 0 });
  };
  expect(await run(20_000, 20)).toBeUndefined();
  expect(await run(1, 60_000)).toMatchObject({ faults: [], isComplete: true });
});
