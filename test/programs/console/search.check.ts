import { describe, expect, onTestFinished, test } from 'vitest';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import type { ReadRecord } from '../../../src/common/client/consumer/fetched-records.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { CompressionType } from '../../../src/common/compression/compression-type.ts';
import { Decoders } from '../../../src/programs/decoding/decoders.ts';
import { search } from '../../../src/programs/search/search.ts';
import { startTarget, temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { clientAt, collect, fullRead } from '../../support/records/searching.ts';

const decoders = new Decoders();
const topic = 'orders';
const isNeedle = ({ value }: ReadRecord): boolean => value!.includes('needle');

/** Writes records with every codec. A few are larger than a first fetch. */
async function fill(
  client: ClusterClient,
  count: number,
  replicationFactor: number,
  configs = new Map<string, string>(),
): Promise<void> {
  await createTopics(client, [{ name: topic, partitions: 6, replicationFactor, configs }]);
  await awaitPropagation(client);
  const producers = Object.values(CompressionType).map(
    compression => new RecordProducer(client, topic, { compression }),
  );
  for (let first = 0; first < count; first += 2_000) {
    const records = Array.from({ length: 2_000 }, (_, at) => {
      const n = first + at;
      const value = {
        n,
        tag: n % 101 === 0 ? 'needle' : 'hay',
        pad: 'x'.repeat(n % 5_003 === 0 ? 300_000 : 300),
      };
      return {
        timestamp: Date.now(),
        key: Buffer.from(`key-${n}`),
        value: Buffer.from(JSON.stringify(value)),
      };
    });
    await producers[(first / 2_000) % producers.length]!.send(records);
  }
}

function connected(bootstrap: string): ClusterClient {
  const client = clientAt(bootstrap);
  onTestFinished(() => client.close());
  return client;
}

test('a search in Apache Kafka has the hits of a full read, follows, and reads its committed offsets', async () => {
  const target = await startTarget('search', {}, 'apache-kafka-4.4.0');
  onTestFinished(() => target.dispose());
  const client = connected(target.broker.bootstrap);
  await fill(client, 30_000, 1);
  const expected = await fullRead(client, topic, isNeedle);
  let followCursor = '';
  for (const query of [
    { text: 'needle' },
    { where: 'value.tag == "needle"', order: 'newest', onlyCommitted: true },
    { text: 'NEEDLE', ignoresCase: true, latestPerKey: true, fromTimeMs: 0 },
  ] as const) {
    const { start, places, end } = await collect(search(client, decoders, { topic, ...query }));
    expect(places.sort()).toEqual(expected);
    expect([start.remoteOffsets, end.outcome]).toEqual([0, 'complete']);
    followCursor = start.followCursor;
  }

  await new RecordProducer(client, topic).send([
    { timestamp: Date.now(), key: null, value: Buffer.from('new') },
  ]);
  const followed = await collect(
    search(client, decoders, { topic, follows: true, cursor: followCursor, limit: 1 }),
  );
  expect(followed.hits[0]!.value.json).toBe('"new"');

  await commitOffsets(client, 'billing', [{ topic, partition: 2, offset: 17 }]);
  const where = 'key.data.group == "billing" && value.data.offset == 17';
  expect((await collect(search(client, decoders, { topic: '__consumer_offsets', where }))).hits).toHaveLength(
    1,
  );
});

test('a search says how much is in remote storage, and has the hits of a full read there', async () => {
  const cluster = await createCluster({ brokers: 1, tiered: true });
  onTestFinished(() => cluster.close());
  const client = connected(cluster.bootstrapServers);
  const configs = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', 'local.retention.ms': '1' };
  await fill(client, 100_000, 1, new Map(Object.entries(configs)));
  const expected = await fullRead(client, topic, isNeedle);
  const remoteOffsets = async () =>
    (await collect(search(client, decoders, { topic, limit: 1 }))).start.remoteOffsets;
  await expect.poll(remoteOffsets, { interval: 500 }).toBeGreaterThan(30_000);
  for (const order of ['oldest', 'newest'] as const) {
    const { start, places, end } = await collect(search(client, decoders, { topic, text: 'needle', order }));
    expect(start.remoteOffsets).toBeLessThanOrEqual(start.totalOffsets);
    expect(places.sort()).toEqual(expected);
    expect(end.outcome).toBe('complete');
  }
});

describe.each(['oldest', 'newest'] as const)('a search with the %s first', order => {
  test('has the hits of a full read although a leader is killed', async () => {
    const folder = temporaryFolder('search-kill');
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: combinedNodes(odradek()),
    });
    onTestFinished(async () => {
      await cluster.dispose();
      folder.remove();
    });
    await cluster.start();
    const victim = cluster.node(2).process;
    const client = connected(victim.bootstrap);
    await fill(client, 60_000, 3);
    await cluster.waitUntilHealthy([topic]);
    const expected = await fullRead(client, topic, isNeedle);
    const events = search(client, decoders, { topic, text: 'needle', order });
    const { places, end } = await collect(
      events,
      (event, hits) => event.type === 'hit' && hits === 1 && victim.kill(),
    );
    expect(places.sort()).toEqual(expected);
    expect(end.outcome).toBe('complete');
  });
});
