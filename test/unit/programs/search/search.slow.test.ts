import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { deleteRecords } from '../../../../src/common/client/admin/delete-records.ts';
import { awaitPropagation } from '../../../../src/common/client/admin/metadata-propagation.ts';
import { createPartitions, createTopics, type NewTopic } from '../../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../../src/common/client/cluster/cluster-client.ts';
import type { ReadRecord } from '../../../../src/common/client/consumer/fetched-records.ts';
import { ProducerTransaction } from '../../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer, type RoutedRecord } from '../../../../src/common/client/producer/record-producer.ts';
import { CompressionType } from '../../../../src/common/compression/compression-type.ts';
import { decodersOf } from '../../../../src/programs/decoding/decoder-settings.ts';
import { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { readRecord, search } from '../../../../src/programs/search/search.ts';
import type { SearchQuery } from '../../../../src/programs/search/search-query.ts';
import { framed, SchemaRegistryMock } from '../../../support/schemas/schema-registry-mock.ts';
import { clientAt, collect, fullRead, placeOf } from '../../../support/records/searching.ts';
import { TestCluster } from '../../../support/in-process/test-cluster.ts';

const COUNT = 12_000;
const START_MS = Date.now() - 3_600_000;
const decoders = new Decoders();
let cluster: TestCluster;
let client: ClusterClient;

const find = (query: Partial<SearchQuery>, onEvent?: Parameters<typeof collect>[1]) =>
  collect(search(client, decoders, { topic: 'orders', ...query }), onEvent);
const numberOf = ({ value }: ReadRecord): number => JSON.parse(String(value)).n;
const sorted = (places: readonly string[]): string[] => places.toSorted();

function order(n: number, more: Partial<RoutedRecord> = {}): RoutedRecord {
  const value = JSON.stringify({ n, tag: n % 97 === 0 ? 'needle' : 'hay', pad: 'x'.repeat(n % 200) });
  return { timestamp: START_MS + n, key: Buffer.from(`key-${n % 500}`), value: Buffer.from(value), ...more };
}

async function fill(topic: NewTopic, records: readonly RoutedRecord[]): Promise<void> {
  await createTopics(client, [topic]);
  await awaitPropagation(client);
  const producers = [CompressionType.NONE, CompressionType.LZ4].map(
    compression => new RecordProducer(client, topic.name, { compression }),
  );
  for (let at = 0; at < records.length; at += 1_000)
    await producers[(at / 1_000) % 2]!.send(records.slice(at, at + 1_000));
}

const orders = (count: number): RoutedRecord[] => Array.from({ length: count }, (_, n) => order(n));

beforeAll(async () => {
  cluster = await TestCluster.start({
    roles: ['broker,controller', 'broker'],
    properties: {
      'transaction.state.log.replication.factor': '1',
      'transaction.state.log.min.isr': '1',
      'transaction.state.log.num.partitions': '1',
    },
  });
  client = clientAt(cluster.node(1).bootstrap);
  await fill({ name: 'orders', partitions: 4, replicationFactor: 2 }, orders(COUNT));
});

afterAll(async () => {
  client?.close();
  await cluster?.close();
});

describe.each(['oldest', 'newest'] as const)('a search with the %s first', direction => {
  const inOrder = (numbers: number[]): number[] => (direction === 'oldest' ? numbers : numbers.toReversed());

  test.each<[Partial<SearchQuery>, (record: ReadRecord) => boolean]>([
    [{ text: 'needle' }, record => numberOf(record) % 97 === 0],
    [{ where: 'value.n % 1000 == 7' }, record => numberOf(record) % 1_000 === 7],
    [{ key: 'key-7', onlyKeyPartition: true }, record => numberOf(record) % 500 === 7],
    [
      { fromTimeMs: START_MS + 5_000, toTimeMs: START_MS + 5_100 },
      record => Math.floor(numberOf(record) / 100) === 50,
    ],
    [
      { partitions: [1, 3], fromOffset: 10, toOffset: 12 },
      ({ partition, offset }) => partition % 2 === 1 && offset >= 10 && offset <= 12,
    ],
  ])('for %j has the hits of a full read', async (query, filter) => {
    const { places, end } = await find({ ...query, order: direction });
    expect(places.length).toBeGreaterThan(0);
    expect(sorted(places)).toEqual(await fullRead(client, 'orders', filter));
    expect(end).toMatchObject({
      outcome: 'complete',
      cursor: undefined,
      readOffsets: end.totalOffsets,
      hits: places.length,
    });
  });

  test('gives pages that are merged by time, and together have every record once', async () => {
    const numbers: number[] = [];
    const outcomes: string[] = [];
    let cursor: string | undefined;
    for (const limit of [1, 50, 50, 4_000, COUNT]) {
      const { hits, end } = await find({ order: direction, limit, cursor });
      for (const { record } of hits) numbers.push(numberOf(record));
      outcomes.push(end.outcome);
      cursor = end.cursor;
    }
    expect(numbers).toEqual(inOrder(Array.from({ length: COUNT }, (_, n) => n)));
    expect(outcomes).toEqual(['stopped', 'stopped', 'stopped', 'stopped', 'complete']);
  });

  test('that is cancelled goes on at its cursor', async () => {
    const query = { topic: 'orders', text: 'needle', order: direction };
    const abort = new AbortController();
    const first = await collect(
      search(client, decoders, query, abort.signal),
      (_, hits) => hits === 20 && abort.abort(),
    );
    expect(first.end).toMatchObject({ outcome: 'stopped', hits: 20 });
    const rest = await find({ ...query, cursor: first.end.cursor });
    expect([...first.places, ...rest.places]).toEqual((await find(query)).places);
  });

  test('reports the records that are deleted while it runs, and does not read the records that are added', async () => {
    const topic = `deleted-${direction}`;
    await fill({ name: topic, partitions: 1, replicationFactor: 1 }, orders(100));
    const { hits, end } = await find({ topic, order: direction }, async ({ type }) => {
      if (type !== 'start') return;
      await deleteRecords(client, [{ topic, partition: 0, offset: 97 }]);
      await new RecordProducer(client, topic).send([order(100)]);
    });
    expect(hits.map(({ record }) => record.offset)).toEqual(inOrder([97, 98, 99]));
    expect(end).toMatchObject({
      outcome: 'incomplete',
      cursor: undefined,
      unread: [{ fromOffset: 0, toOffset: 96 }],
    });
  });

  test('never ends as complete after an earlier part has passed a record that it could not check', async () => {
    const topic = `gap-${direction}`;
    const records = orders(600).with(direction === 'oldest' ? 0 : 599, order(0, { value: Buffer.from([0]) }));
    await fill({ name: topic, partitions: 1, replicationFactor: 1 }, records);
    const query = { topic, where: 'value.n >= 0', order: direction };
    const first = await find({ ...query, limit: 1 });
    expect(first.end).toMatchObject({ outcome: 'stopped', undecodable: 1, hasEarlierGaps: false });
    const second = await find({ ...query, limit: 1, cursor: first.end.cursor });
    const { end } = await find({ ...query, cursor: second.end.cursor });
    expect(end).toMatchObject({ outcome: 'incomplete', hits: 597, undecodable: 0, hasEarlierGaps: true });
  });

  test('holds only some of many large hits, and finds all', async () => {
    const topic = `large-${direction}`;
    const large = Array.from({ length: 60 }, (_, n) =>
      order(n, { value: Buffer.alloc(n < 30 ? 10 : 100_000, 'x'), partition: n % 2 }),
    );
    await fill({ name: topic, partitions: 40, replicationFactor: 1 }, large);
    const { hits, end } = await find({ topic, order: direction });
    expect(hits.map(({ record }) => Number(record.timestamp) - START_MS)).toEqual(
      inOrder(large.map((_, n) => n)),
    );
    expect(end.outcome).toBe('complete');
  });
});

test('a page reads a small part of the topic', async () => {
  const [page, all] = [await find({ order: 'newest', limit: 20 }), await find({ text: 'none' })];
  expect(page.end.readBytes).toBeLessThan(all.end.readBytes / 3);
  expect(all.start).toMatchObject({ partitions: 4, totalOffsets: COUNT, remoteOffsets: 0 });
});

test('the cursor of a progress event goes on after the hits before it', async () => {
  let resumed: { cursor: string; hits: number } | undefined;
  const all = await find({ text: 'needle' }, async (event, hits) => {
    if (event.type === 'hit' && hits === 5) await client.pause(300);
    if (event.type === 'progress' && hits >= 5) resumed ??= { cursor: event.cursor, hits };
  });
  expect((await find({ text: 'needle', cursor: resumed!.cursor })).places).toEqual(
    all.places.slice(resumed!.hits),
  );
});

test('a search goes on with the times that it has started with', async () => {
  const { end } = await find({ fromTimeMs: START_MS + 10, toTimeMs: START_MS + 13, limit: 1 });
  const { hits } = await find({ fromTimeMs: START_MS + 12, toTimeMs: START_MS + 15, cursor: end.cursor });
  expect(hits.map(({ record }) => numberOf(record))).toEqual([11, 12]);
});

test('a record that came late is found before an end time, unless the order of times is assumed', async () => {
  await fill({ name: 'late', partitions: 1, replicationFactor: 1 }, [order(1), order(9), order(2)]);
  const query = { topic: 'late', toTimeMs: START_MS + 5 };
  expect((await find(query)).places).toEqual(['0:0', '0:2']);
  expect((await find({ ...query, assumesTimeOrder: true })).places).toEqual(['0:0']);
});

test('the latest record of each key is found, also page by page, but no deleted key and no older match', async () => {
  const ends = [order(3_000, { value: null }), order(3_001, { key: null })];
  await fill({ name: 'table', partitions: 2, replicationFactor: 1 }, [...orders(3_000), ...ends]);
  const query = { topic: 'table', latestPerKey: true };
  const first = await find({ ...query, limit: 100 });
  const rest = await find({ ...query, cursor: first.end.cursor });
  expect([...first.hits, ...rest.hits].map(({ record }) => numberOf(record))).toEqual(
    Array.from({ length: 499 }, (_, at) => 2_999 - at),
  );
  expect((await find({ ...query, text: 'needle' })).hits.map(({ record }) => numberOf(record))).toEqual([
    2_910, 2_813, 2_716, 2_619, 2_522,
  ]);
});

test('committed records leave out aborted and open transactions, and a marker is no record', async () => {
  await fill({ name: 'bank', partitions: 1, replicationFactor: 1 }, []);
  for (const n of [1, 2, 3]) {
    // Starting the same transactional id again aborts its open transaction.
    const transaction = new ProducerTransaction(client, 'id', 'bank');
    await new RecordProducer(client, 'bank', { transaction }).send([order(n)]);
    if (n === 2) await transaction.commit();
  }
  for (const direction of ['oldest', 'newest'] as const) {
    expect((await find({ topic: 'bank', order: direction })).places).toEqual(['0:2']);
  }
  expect((await find({ topic: 'bank' })).end).toMatchObject({ outcome: 'incomplete', unstableOffsets: 1 });
  expect((await find({ topic: 'bank', toOffset: 3 })).end.unstableOffsets).toBe(0);
  expect((await find({ topic: 'bank', onlyCommitted: false })).places).toEqual(['0:0', '0:2', '0:4']);
  const at = (offset: number) => readRecord(client, decoders, { topic: 'bank', partition: 0, offset });
  expect([await at(0), await at(1), await at(99)]).toEqual([undefined, undefined, undefined]);
  expect((await at(2))?.record.value).toEqual(order(2).value);
});

test('a search that follows starts where a page ended, and reads partitions that are added', async () => {
  await fill({ name: 'live', partitions: 1, replicationFactor: 1 }, [order(0)]);
  const { followCursor } = (await find({ topic: 'live', order: 'newest', limit: 1 })).start;
  await new RecordProducer(client, 'live').send([order(1)]);
  const query = { topic: 'live', follows: true, cursor: followCursor, limit: 3 };
  const { places, end } = await collect(search(hurriedClient(), decoders, query), async ({ type }, hits) => {
    if (type !== 'hit') return;
    if (hits === 2) await createPartitions(client, [{ name: 'live', count: 2 }]);
    await awaitPropagation(client);
    if (hits < 3) await new RecordProducer(client, 'live').send([order(hits + 1, { partition: hits - 1 })]);
  });
  expect(places).toEqual(['0:1', '0:2', '1:0']);
  expect(end.outcome).toBe('stopped');
});

test('a registry that is away makes a search incomplete, and its cursor finds the rest later', async () => {
  const registry = await SchemaRegistryMock.start();
  const properties = new Map([['schema.registry.url', registry.url]]);
  const withRegistry = await decodersOf(client.runtime, properties, { name: 'test', directory: '/' });
  const { id } = registry.register('v', {
    schema: '{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}',
  });
  const values = [
    Buffer.from('{"n":21}'),
    framed(id, Buffer.from([42])),
    framed(99, Buffer.from([42])),
    framed(id, Buffer.from([2])),
  ];
  await fill(
    { name: 'avro', partitions: 1, replicationFactor: 1 },
    values.map(value => order(0, { key: null, value })),
  );
  const run = (query: Partial<SearchQuery>) =>
    collect(search(client, withRegistry, { topic: 'avro', ...query }));
  try {
    registry.failsWith = 503;
    const first = await run({ where: 'value.n == 21' });
    expect(first.places).toEqual(['0:0']);
    expect(first.end).toMatchObject({
      outcome: 'incomplete',
      unread: [{ fromOffset: 1, toOffset: 3, reason: expect.stringContaining('503') }],
    });
    registry.failsWith = undefined;
    const rest = await run({ where: 'value.n == 21', cursor: first.end.cursor });
    expect(rest.places).toEqual(['0:1']);
    expect(rest.end).toMatchObject({
      outcome: 'incomplete',
      undecodable: 1,
      firstUndecodable: { offset: 2 },
      cursor: undefined,
    });
    expect((await run({ text: '"n":21' })).places).toEqual(['0:0', '0:1']);
  } finally {
    await registry.close();
  }
});

test.each<[Partial<SearchQuery>, string]>([
  [{ topic: 'none' }, 'UNKNOWN_TOPIC_OR_PARTITION'],
  [{ partitions: [4] }, 'no partition 4; it has 0 to 3'],
  [{ follows: true, order: 'newest' }, 'from old to new'],
  [{ fromOffset: 1.5 }, 'whole number'],
  [{ limit: 0 }, 'from 1 on'],
  [{ valueFormat: 'jsno' }, 'no such format'],
  [{ key: '1', keyFormat: 'int64', onlyKeyPartition: true }, 'only for keys that are text'],
])('%j is refused before the start', async (query, message) => {
  await expect(search(client, decoders, { topic: 'orders', ...query }).next()).rejects.toThrow(message);
});

/** A client whose clock jumps by `skippedMs`, so that no test waits for the patience of a search. */
let skippedMs = 0;
const hurried: ClusterClient[] = [];
afterAll(() => {
  for (const each of hurried) each.close();
});

function hurriedClient(): ClusterClient {
  const runtime = new NodeRuntime();
  const clock = { wallMs: () => Date.now(), monotonicMs: () => performance.now() + skippedMs };
  const own = clientAt(cluster.node(1).bootstrap, runtime);
  // The connections keep the real clock, so that no request times out.
  const after = (delayMs: number, callback: () => void) =>
    runtime.timers.after(delayMs, () => {
      skippedMs += 20 * delayMs;
      callback();
    });
  Object.assign(own, { runtime: { ...runtime, clock, timers: { after, soon: setImmediate } } });
  hurried.push(own);
  return own;
}

test('a broker that stops loses no hit of its replicated partitions, and its others are reported and resumed', async () => {
  await fill({ name: 'single', assignment: [[1], [2]] }, orders(200));
  const all = await fullRead(client, 'single', () => true);
  const expected = await fullRead(client, 'orders', () => true);
  const started = search(hurriedClient(), decoders, { topic: 'single' });
  await started.next();

  // The only broker that this client was given is the broker that stops.
  const own = clientAt(cluster.node(2).bootstrap);
  hurried.push(own);
  const stop = (_: unknown, hits: number) => hits === 1 && cluster.node(2).server.stop();
  const replicated = await collect(search(own, decoders, { topic: 'orders', order: 'newest' }), stop);
  expect(sorted(replicated.places)).toEqual(expected);
  expect(replicated.end.outcome).toBe('complete');

  const during = await collect(started);
  const after = await collect(search(hurriedClient(), decoders, { topic: 'single' }));
  const ofSecond = all.filter(place => place.startsWith('1:'));
  expect(during.end).toMatchObject({
    outcome: 'incomplete',
    unread: [{ partition: 1, fromOffset: 0, toOffset: ofSecond.length - 1 }],
  });
  expect(after.end).toMatchObject({ outcome: 'incomplete', unread: [{ partition: 1, toOffset: -1 }] });

  await cluster.node(2).restart();
  for (const { hits, end } of [during, after]) {
    const rest = await find({ topic: 'single', cursor: end.cursor });
    expect(sorted([...hits, ...rest.hits].map(({ record }) => placeOf(record)))).toEqual(all);
    expect(rest.end.outcome).toBe('complete');
  }
});
