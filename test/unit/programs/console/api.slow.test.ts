import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../../src/common/runtime/node/node-runtime.ts';
import { Decoders } from '../../../../src/programs/decoding/decoders.ts';
import { SchemaRegistry } from '../../../../src/programs/decoding/schema-registry.ts';
import { ConsoleClient } from '../../../support/console/console-client.ts';
import { SchemaRegistryMock } from '../../../support/schemas/schema-registry-mock.ts';
import { startTestConsole } from '../../../support/console/test-console.ts';
import { searched } from '../../../support/console/console-fixture.ts';
import { DATA_PROPERTIES, describeData } from '../../../support/console/data-suite.ts';

describe('with one broker', () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await createCluster({
      brokers: 1,
      tiered: true,
      properties: {
        ...DATA_PROPERTIES,
        'log.retention.check.interval.ms': 100,
        'log.initial.task.delay.ms': 0,
      },
    });
  });
  afterAll(() => cluster.close());

  describeData(() => cluster.bootstrapServers, true);

  test('ACLs are absent with the reason if the cluster has no authorizer', async () => {
    const served = await startTestConsole({ bootstrap: cluster.bootstrapServers });
    onTestFinished(() => served.close());
    const api = await ConsoleClient.open(served.link());
    expect(await api.problem('GET /api/acls', {})).toMatchObject({
      code: 'unsupported',
      advice: expect.stringContaining('authorizer.class.name'),
    });
  });

  test('records are written only with the schema that was shown, and without one a doubt is named', async () => {
    const mock = await SchemaRegistryMock.start();
    onTestFinished(() => mock.close());
    const runtime = new NodeRuntime();
    const settings = { urls: [mock.url], authorization: undefined, tls: undefined };
    const registry = new SchemaRegistry(runtime, runtime.http, settings);
    const topic = 'typed';
    const open = async (decoders: Decoders) => {
      const served = await startTestConsole({ bootstrap: cluster.bootstrapServers, decoders });
      onTestFinished(() => served.close());
      return await ConsoleClient.open(served.link());
    };
    const api = await open(
      new Decoders({ registry, topics: new Map([[topic, { valueSubject: 'counts' }]]) }),
    );
    const schemas = () => api.call('GET /api/topic-schemas', { topic });
    await api.call('POST /api/create-topic', { topic });
    const none = { schema: null, doubt: null };
    expect(await schemas()).toEqual({ key: none, value: none });

    const { id } = mock.register('counts', { schema: '"int"' });
    expect((await schemas()).value.schema).toMatchObject({ id, label: `counts (id ${id})`, name: 'int' });
    const request = (...values: (string | null)[]) => ({
      topic,
      valueSchema: id,
      records: values.map(value => ({ value })),
    });
    expect((await api.problem('POST /api/produce', request('1', 'x'))).message).toContain('In records[1]');
    await api.call('POST /api/produce', request('2', null));
    mock.register('counts', { schema: '"long"' });
    expect(await api.problem('POST /api/produce', request('3'))).toMatchObject({ code: 'stale-preview' });
    expect((await searched(api, { topic })).values).toEqual([undefined, '2']);

    mock.failsWith = 500;
    expect((await schemas()).value).toEqual({ schema: null, doubt: expect.stringContaining('status 500') });
    const plain = await open(new Decoders({ topics: new Map([[topic, { keyFormat: 'int64' }]]) }));
    expect(await plain.call('GET /api/topic-schemas', { topic })).toMatchObject({
      key: { doubt: expect.stringContaining('the format int64') },
      value: { doubt: expect.stringContaining('seem to have a schema id') },
    });
  });

  test('a tiered topic shows its remote part, and its records come from there', async () => {
    const served = await startTestConsole({ bootstrap: cluster.bootstrapServers });
    onTestFinished(() => served.close());
    const api = await ConsoleClient.open(served.link());
    const topic = 'tiered';
    const settings = {
      'remote.storage.enable': 'true',
      'segment.bytes': '1048576',
      'local.retention.ms': '1',
    };
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
    await api.call('POST /api/create-topic', { topic, configs });
    for (const letter of 'ab')
      await api.call('POST /api/produce', { topic, records: [{ value: letter.repeat(600_000) }] });
    await expect
      .poll(async () => Number((await api.call('GET /api/topic', { topic })).tier?.remoteOnlyRecords))
      .toBeGreaterThan(0);
    const { tiered, tier } = await api.call('GET /api/topic', { topic });
    expect(tiered).toBe(true);
    expect(tier!.remoteBytes).toBeGreaterThan(600_000);
    const [partition] = (await api.call('GET /api/topic-partitions', { topic })).rows;
    expect(Number(partition!.localStartOffset)).toBeGreaterThan(Number(partition!.startOffset));
    const { records, end } = await searched(api, { topic, text: 'aaa' });
    expect(records).toMatchObject([{ offset: '0' }]);
    expect(end.remote).toBeGreaterThan(0);
    const copies = await searched(api, { topic: '__remote_log_metadata', text: '"tiered"' });
    expect(copies.records[0]?.value).toMatchObject({ format: 'kafka', problem: null });
    const catalog = { filter: '__remote_log_metadata' };
    expect((await api.call('GET /api/topics', catalog)).rows).toEqual([]);
    expect((await api.call('GET /api/topics', { ...catalog, internal: true })).rows).toHaveLength(1);
  });

  test('streams are limited, free their place when they are closed, and end with their session', async () => {
    const served = await startTestConsole({ bootstrap: cluster.bootstrapServers });
    onTestFinished(() => served.close());
    const api = await ConsoleClient.open(served.link());
    const topic = 'watched';
    await api.call('POST /api/create-topic', { topic });
    const streams = Array.from({ length: 8 }, () => api.lines('POST /api/live', { topic }));
    for (const stream of streams) expect((await stream.next()).value).toEqual({ type: 'waiting' });
    expect(await api.problem('POST /api/search', { topic })).toMatchObject({ status: 429 });
    await streams.pop()!.return(undefined);
    await expect.poll(async () => (await api.send('POST /api/search', { topic })).status).toBe(200);
    // A browser gets fewer streams, because its other requests need one of its six connections.
    const fromBrowser = async () =>
      (await api.send('POST /api/search', { topic }, { 'sec-fetch-site': 'same-origin' })).status;
    for (const stream of streams.splice(5)) await stream.return(undefined);
    expect(await fromBrowser()).toBe(429);
    await streams.pop()!.return(undefined);
    await expect.poll(fromBrowser).toBe(200);
    await api.call('POST /api/logout', {});
    for (const stream of streams) {
      let last: unknown;
      for await (const line of stream) last = line;
      expect(last).toMatchObject({ type: 'error', error: { code: 'no-session' } });
    }
  });
});

test('the console of a cluster shows what is wrong when a broker and the controller have died, and ends with the cluster', async () => {
  const topics = { copied: { replicationFactor: 2 }, single: { partitions: 2, replicationFactor: 1 } };
  const cluster = await createCluster({ brokers: 2, controllers: 1, topics, console: true });
  onTestFinished(() => cluster.close());
  const link = cluster.consoleUrl!;
  const api = await ConsoleClient.open(link);
  expect(cluster.consoleUrl).not.toBe(link);
  await cluster.brokers[1]!.kill();
  await expect
    .poll(
      async () =>
        (await api.call('GET /api/cluster', {})).troubles.filter(({ message }) => !/% free/.test(message)),
      { interval: 200 },
    )
    .toMatchObject([
      { severity: 'error', message: expect.stringMatching(/^Broker 2 at .* is not running/) },
      {
        severity: 'error',
        level: 'critical',
        message: expect.stringMatching(/^1 partition has no leader: single-/),
      },
      { severity: 'warning', why: { question: 'isr', topic: 'copied' } },
      {
        severity: 'warning',
        message: expect.stringContaining('no more in-sync replicas than min.insync.replicas'),
      },
    ]);
  expect((await api.call('GET /api/why', { question: 'isr', topic: 'copied' })).advice).toContain(
    'Start broker 2.',
  );
  expect((await api.call('GET /api/topics', { sort: 'health' })).rows).toMatchObject([
    { name: 'single', health: 'offline', records: null },
    { name: 'copied', health: 'under-replicated', records: '0' },
  ]);
  await cluster.controllers[0]!.kill();
  await expect
    .poll(() => api.call('GET /api/cluster', {}), { interval: 200 })
    .toMatchObject({
      topics: 2,
      quorum: { absent: expect.any(String) },
      troubles: expect.arrayContaining([
        expect.objectContaining({ message: expect.stringContaining('Missing controllers (1 of 1): 101 at') }),
      ]),
    });
  await cluster.close();
  await expect(api.call('GET /api/session', {})).rejects.toThrow('ECONNREFUSED');
});
