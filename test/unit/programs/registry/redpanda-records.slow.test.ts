import { describe, expect, onTestFinished, test } from 'vitest';
import { RecordProducer } from '../../../../src/common/client/producer/record-producer.ts';
import { SCHEMAS_TOPIC, type TopicRecord } from '../../../../src/common/schemas/topic/topic-records.ts';
import { ClusterWithClients, startEastAndWest } from '../../../support/in-process/mirrored-clusters.ts';
import { framed } from '../../../support/schemas/schema-records.ts';
import { TestRegistry, writeRecords } from '../../../support/schemas/test-registry.ts';

/** A record that Redpanda has made for the offset `seq`. */
function record(seq: number, keytype: string, key: object, value: object | null, node = 0): TopicRecord {
  return {
    key: JSON.stringify({ keytype, ...key, magic: 0, seq, node }),
    value: value && JSON.stringify(value),
  };
}

function schema(
  seq: number,
  subject: string,
  version: number,
  id: number,
  type: string,
  node = 0,
): TopicRecord {
  return record(seq, 'SCHEMA', { subject, version }, { subject, version, id, schema: `"${type}"` }, node);
}

async function fill(site: ClusterWithClients, records: readonly TopicRecord[]): Promise<void> {
  await site.must(`topic create ${SCHEMAS_TOPIC} --config cleanup.policy=compact`);
  await writeRecords(site.client, SCHEMAS_TOPIC, records);
}

async function registryAt({ cluster }: ClusterWithClients): Promise<TestRegistry> {
  const registry = await TestRegistry.start(cluster.bootstrapServers);
  onTestFinished(() => registry.close());
  return registry;
}

async function registryOn(records: readonly TopicRecord[]): Promise<TestRegistry> {
  const site = await ClusterWithClients.start();
  await fill(site, records);
  return await registryAt(site);
}

async function liveVersions(registry: TestRegistry): Promise<string[]> {
  const all: Record<string, unknown>[] = await registry.succeed('GET', '/schemas');
  return all.map(each => `${each['subject']} ${each['version']} ${each['schema']}`);
}

const warningsOf = ({ logger }: TestRegistry): string[] =>
  logger.entries.map(({ message }) => message).filter(each => each.includes('Redpanda'));

describe("Redpanda's records", { timeout: 120_000 }, () => {
  test('delete all versions of a subject, but not later ones, and not by a tombstone', async () => {
    const registry = await registryOn([
      schema(0, 'a', 1, 1, 'int'),
      schema(1, 'a', 2, 2, 'long'),
      record(2, 'DELETE_SUBJECT', { subject: 'a' }, { subject: 'a' }),
      schema(3, 'a', 3, 3, 'float'),
      record(2, 'DELETE_SUBJECT', { subject: 'a' }, null),
      schema(5, 'b', 1, 1, 'int'),
      schema(6, 'b', 2, 2, 'long'),
      record(7, 'DELETE_SUBJECT', { subject: 'b' }, { subject: 'b', version: 1 }),
    ]);
    expect(await liveVersions(registry)).toEqual(['a 3 "float"']);
    expect(warningsOf(registry)).toEqual([]);
  });

  test('of every kind do not count after a collision, but tombstones do', async () => {
    const registry = await registryOn([
      schema(0, 'a', 1, 1, 'int'),
      record(0, 'DELETE_SUBJECT', { subject: 'a' }, { subject: 'a' }, 1),
      record(1, 'CONFIG', {}, { compatibilityLevel: 'NONE' }),
      record(2, 'MODE', {}, { mode: 'READONLY' }, 1),
      schema(3, 'lost', 1, 9, 'long'),
      record(5, 'CONFIG', { subject: 'a' }, { compatibilityLevel: 'FULL' }),
      record(5, 'CONFIG', { subject: 'a' }, null),
      schema(7, 'gone', 1, 2, 'float'),
      record(7, 'SCHEMA', { subject: 'gone', version: 1 }, null),
    ]);
    expect(await liveVersions(registry)).toEqual(['a 1 "int"']);
    expect(await registry.succeed('GET', '/config/a?defaultToGlobal=true')).toEqual({
      compatibilityLevel: 'BACKWARD',
    });
    expect(await registry.register('new', '"string"')).toBe(10);
    expect(warningsOf(registry)).toEqual([expect.stringMatching(/passed over/)]);
  });

  test.each([
    ['lower', 4, 9],
    ['higher', 0, 1],
  ])('count with a warning if a copy has moved them to %s offsets', async (_, first, second) => {
    const filler = { key: '{"keytype":"NOOP","magic":0}', value: null };
    const registry = await registryOn([
      filler,
      schema(first, 'a', 1, 1, 'int'),
      schema(second, 'b', 1, 2, 'long'),
    ]);
    expect(await liveVersions(registry)).toEqual(['a 1 "int"', 'b 1 "long"']);
    expect(warningsOf(registry)).toEqual([
      expect.stringMatching(/copied without its offsets.*with a mirror/),
    ]);
  });

  test('mean the same to the registry and to the brokers behind a mirror', async () => {
    const { east, west } = await startEastAndWest();
    await fill(east, [
      schema(0, 'orders-value', 1, 1, 'boolean'),
      schema(0, 'orders-value', 1, 1, 'string', 1),
    ]);
    await east.must('topic create orders --config value.schema.bytes.validation=true');
    await west.must('mirror create east');
    await west.checkpoint();
    await west.must('mirror promote east');
    expect(await liveVersions(await registryAt(west))).toEqual(['orders-value 1 "boolean"']);
    const send = (body: Buffer) =>
      new RecordProducer(west.client, 'orders').send([
        { key: null, value: framed(1, body), timestamp: Date.now() },
      ]);
    await send(Buffer.of(1));
    await expect(send(Buffer.from('\x02a'))).rejects.toThrow('INVALID_RECORD');
  });
});
