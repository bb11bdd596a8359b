import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { OFFSET_COMMIT } from '../../../../../src/common/protocol/messages/08-offset-commit.ts';
import { TestBroker } from '../../../../support/in-process/test-broker.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { sendOnce, WireClient } from '../../../../support/wire/wire-client.ts';
import { samplesOf, scrape } from '../../../../support/metrics/scrape.ts';

/* One broker that publishes its metrics, with real clients. */

let broker: TestBroker;
let kafka: Kafka;

beforeAll(async () => {
  broker = await TestBroker.start({
    properties: {
      'metrics.listener': '127.0.0.1:0',
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': '1',
      'share.coordinator.state.topic.min.isr': '1',
    },
  });
  kafka = new Kafka({ clientId: 'app', brokers: [broker.bootstrap], logLevel: logLevel.NOTHING });
  const producer = kafka.producer();
  await producer.connect();
  await producer.send({ topic: 'events', messages: ['a', 'b', 'c'].map(value => ({ value })) });
  await producer.disconnect();
  const admin = kafka.admin();
  await admin.connect();
  await admin.setOffsets({
    groupId: 'slow "group"',
    topic: 'events',
    partitions: [{ partition: 0, offset: '1' }],
  });
  await admin.disconnect();
}, 60_000);

afterAll(async () => {
  await broker?.close();
});

function get(path: string, method = 'GET'): Promise<Response> {
  return fetch(`http://127.0.0.1:${broker.metricsPort}${path}`, { method });
}

test('traffic is counted by topic and in all', async () => {
  const samples = await scrape(broker.metricsPort);
  const name = 'kafka_server_brokertopicmetrics_messagesin_total';
  expect(samples.get(`${name}{topic="events"}`)).toBe(3);
  expect(samples.get(name)).toBeGreaterThanOrEqual(3);
  expect(samples.get('kafka_server_brokertopicmetrics_bytesin_total{topic="events"}')).toBeGreaterThan(60);
  expect(samples.get('kafka_log_log_logendoffset{topic="events",partition="0"}')).toBe(3);
  expect(samples.get('kafka_server_replicamanager_underreplicatedpartitions')).toBe(0);
  expect(samples.get('kafka_controller_kafkacontroller_activecontrollercount')).toBe(1);
});

test('the parts of the time of a request are its whole', async () => {
  const samples = await scrape(broker.metricsPort);
  const sum = (part: string): number =>
    samples.get(`kafka_network_requestmetrics_${part}_sum{request="Produce"}`) ?? Number.NaN;
  const parts = ['requestqueue', 'local', 'remote', 'responsequeue', 'responsesend'];
  const total = parts.reduce((time, part) => time + sum(`${part}timems`), 0);
  expect(total).toBeCloseTo(sum('totaltimems'), 1);
  expect(sum('localtimems')).toBeGreaterThan(0);
  expect(samples.get('kafka_network_requestmetrics_totaltimems_count{request="Produce"}')).toBe(1);
  expect(
    samples.get('kafka_network_requestmetrics_totaltimems{request="Produce",quantile="0.50"}'),
  ).toBeGreaterThan(0);
});

test('the broker knows how far a group is behind', async () => {
  const samples = await scrape(broker.metricsPort);
  const labels = '{consumergroup="slow \\"group\\"",topic="events"';
  expect(samples.get(`kafka_consumergroup_lag${labels},partition="0"}`)).toBe(2);
  expect(samples.get(`kafka_consumergroup_lag_sum${labels}}`)).toBe(2);
  expect(samples.get(`kafka_consumergroup_lag_seconds${labels},partition="0"}`)).toBeGreaterThanOrEqual(0);
  expect(samples.get('kafka_coordinator_group_groupmetadatamanager_numgroups')).toBe(1);
});

test('an overdue offset has no lag, so that an abandoned group raises no alert', async () => {
  const topics = [{ name: 'events', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }];
  const commit = (groupId: string, retentionTimeMs: number) =>
    untilPasses(async () => {
      const answer = await sendOnce(broker.port, OFFSET_COMMIT, 4, { groupId, retentionTimeMs, topics });
      expect(answer.topics[0]?.partitions[0]?.errorCode).toBe(0);
    });
  await commit('abandoned', 0);
  await commit('paused', 3_600_000);
  const names = [...(await scrape(broker.metricsPort)).keys()];
  expect(names).toContain('kafka_consumergroup_lag_seconds_max{consumergroup="paused",topic="events"}');
  expect(names.filter(name => name.includes('abandoned'))).toEqual([]);
});

test('the backlog of a share group begins where the group is', async () => {
  const { metadata, shareStatePersister } = broker.services;
  const topicId = metadata().topics.topic('events')!.id;
  const partitions = [{ partition: 0, stateEpoch: 1, startOffset: 1 }];
  const begin = async () => {
    const { results } = await shareStatePersister.initialize({
      groupId: 'workers',
      topics: [{ topicId, partitions }],
    });
    return results[0]?.partitions[0]?.errorCode;
  };
  // The first attempts create the topic for such states.
  await expect.poll(begin, { timeout: 20_000 }).toBe(0);
  const samples = await scrape(broker.metricsPort);
  const labels = '{sharegroup="workers",topic="events"}';
  expect(samples.get(`odradek_sharegroup_backlog${labels}`)).toBe(2);
  expect(samples.get(`odradek_sharegroup_backlog_seconds${labels}`)).toBeGreaterThanOrEqual(0);

  const backlogAfterAccepting = async (offset: number) => {
    const stateBatches = [{ firstOffset: offset, lastOffset: offset, deliveryState: 2, deliveryCount: 1 }];
    const state = {
      partition: 0,
      stateEpoch: 1,
      leaderEpoch: 0,
      startOffset: 1,
      deliveryCompleteCount: 1,
      stateBatches,
    };
    const request = { groupId: 'workers', topics: [{ topicId, partitions: [state] }] };
    await shareStatePersister.read(request);
    await shareStatePersister.write(request);
    return (await scrape(broker.metricsPort)).get(`odradek_sharegroup_backlog${labels}`);
  };
  expect([await backlogAfterAccepting(2), await backlogAfterAccepting(1)]).toEqual([2, 0]);
});

test('health has paths of its own, and nothing can be sent', async () => {
  expect(await (await get('/healthz')).text()).toBe('ok\n');
  expect(await (await get('/readyz?verbose')).text()).toBe('ready\n');
  expect((await get('/')).status).toBe(404);
  expect((await get('/metrics', 'POST')).status).toBe(405);
  expect((await get('/metrics', 'HEAD')).headers.get('content-type')).toContain('version=0.0.4');
});

test('connections come and go in the metrics of their listener', async () => {
  const labels = '{listener="PLAINTEXT",networkProcessor="0"}';
  const open = async () =>
    (await scrape(broker.metricsPort)).get(`kafka_server_socket_server_metrics_connection_count${labels}`)!;
  const before = await open();
  const client = await WireClient.open(broker.port);
  await expect.poll(open).toBe(before + 1);
  client.socket.destroy();
  await expect.poll(open).toBe(before);
});

test('readers that go away, and too many at once, do no harm', async () => {
  const abort = new AbortController();
  const url = `http://127.0.0.1:${broker.metricsPort}/metrics`;
  const given = Array.from({ length: 20 }, () => fetch(url, { signal: abort.signal }).catch(() => undefined));
  await given[0];
  abort.abort();
  await Promise.all(given);
  // A request that was given up may still arrive, and take a place for a moment.
  await expect.poll(async () => samplesOf(await (await get('/metrics')).text()).size).toBeGreaterThan(100);
});

test('a node without the key has no such listener and asks no client for its metrics', async () => {
  const quiet = await TestBroker.start();
  try {
    expect(quiet.metricsPort).toBeNaN();
    expect([...quiet.services.apis.all()].map(({ name }) => name)).not.toContain('PushTelemetry');
    expect([...broker.services.apis.all()].map(({ name }) => name)).toContain('PushTelemetry');
  } finally {
    await quiet.close();
  }
});
