import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { untilPasses } from '../../../../support/runner/until.ts';
import { scrape } from '../../../../support/metrics/scrape.ts';

/* The metrics that widespread dashboards for Apache Kafka ask for, in a cluster of three nodes. */

const named = (prefix: string, names: string): string[] => names.split(' ').map(name => `${prefix}_${name}`);

const STRIMZI = [
  ...named('kafka_server_kafkaserver_linux_disk', 'read_bytes write_bytes'),
  ...named(
    'kafka_server_raftmetrics',
    'append_records_rate fetch_records_rate commit_latency_avg current_state',
  ),
  ...named(
    'kafka_server_raftmetrics',
    'current_leader current_vote current_epoch high_watermark log_end_offset',
  ),
  ...named(
    'kafka_server_raftchannelmetrics',
    'incoming_byte_total outgoing_byte_total request_total response_total',
  ),
];
const KAFKA_EXPORTER = [
  ...['kafka_broker_info', 'kafka_topic_partitions'],
  ...named(
    'kafka_topic_partition',
    'replicas in_sync_replica under_replicated_partition leader_is_preferred',
  ),
];
const CONFLUENT = [
  ...named('kafka_server_brokertopicmetrics', 'bytesinpersec bytesoutpersec messagesinpersec'),
  ...named('kafka_server_brokertopicmetrics', 'totalproducerequestspersec totalfetchrequestspersec'),
  ...named(
    'kafka_server_brokertopicmetrics',
    'producemessageconversionspersec fetchmessageconversionspersec',
  ),
  ...named('kafka_server_replicamanager', 'isrshrinkspersec isrexpandspersec'),
  ...named('kafka_server_replicafetchermanager', 'minfetchrate maxlag'),
  ...named(
    'kafka_server_fetchsessioncache',
    'numincrementalfetchsessions incrementalfetchsessionevictionspersec',
  ),
  ...named(
    'kafka_server_socketservermetrics',
    'connections connection_count connection_creation_rate connection_close_rate',
  ),
  ...named(
    'kafka_server_raft_metrics',
    'election_latency_max commit_latency_avg append_records_rate fetch_records_rate',
  ),
  ...named('kafka_server_transaction_coordinator_metrics_partition_load_time', 'avg max'),
  ...named(
    'kafka_server',
    'kafkaserver_brokerstate kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate',
  ),
  ...named('kafka_server', 'produce_byte_rate produce_throttle_time fetch_byte_rate fetch_throttle_time'),
  ...named('kafka_server_request', 'request_time throttle_time'),
  ...named('kafka_network_requestmetrics', 'requestspersec errorspersec'),
  ...named('kafka_network_requestchannel', 'requestqueuesize responsequeuesize'),
  ...named('kafka_network', 'acceptor_acceptorblockedpercent socketserver_networkprocessoravgidlepercent'),
  ...named('kafka_controller_kafkacontroller', 'metadataerrorcount lastappliedrecordlagms'),
  ...named('kafka_controller_controllereventmanager', 'eventqueuetimems eventqueueprocessingtimems'),
  'kafka_controller_controllerstats_uncleanleaderelectionspersec',
];

let cluster: TestCluster;

const pages = (nodes = cluster.nodes) => Promise.all(nodes.map(({ server }) => scrape(server.metricsPort!)));

beforeAll(async () => {
  cluster = await TestCluster.start({
    roles: ['broker,controller', 'broker,controller', 'broker,controller'],
    properties: { 'metrics.listener': '127.0.0.1:0' },
  });
  const run = async (words: string): Promise<void> => {
    const { stderr, exitCode } = await runTool([...words.split(' '), '-b', cluster.nodes[0]!.bootstrap]);
    expect(exitCode, stderr).toBe(0);
  };
  await run(
    'quota set --other-clients producer_byte_rate=1000000 consumer_byte_rate=1000000 request_percentage=500',
  );
  await run('topic create orders -p 3 -r 3');
  await run('topic create single -p 3 -r 1');
  await run('produce orders one two');
  await run('consume orders --exit');
}, 60_000);

afterAll(() => cluster?.close());

test('each of their metrics has a sample', async () => {
  const names = new Set((await pages()).flatMap(page => [...page.keys()].map(key => key.split('{')[0])));
  const expected = [...STRIMZI, ...KAFKA_EXPORTER, ...CONFLUENT];
  const onLinuxOnly = process.platform === 'linux' ? [] : STRIMZI.slice(0, 2);
  expect(expected.filter(name => !names.has(name))).toEqual(onLinuxOnly);
});

test('a second name has the samples of the first', async () => {
  const name = 'kafka_server_brokertopicmetrics_messagesin';
  const counts = (await pages()).map(page =>
    ['_total', 'persec'].map(end => page.get(`${name}${end}{topic="orders"}`) ?? 0),
  );
  expect(counts.map(([first]) => first)).toEqual(counts.map(([, second]) => second));
  expect(counts.reduce((sum, [first]) => sum + first!, 0)).toBe(2);
});

test('the leader of the quorum appends and commits, and the others fetch', async () => {
  // A leader that has only just been elected has committed nothing yet.
  await untilPasses(
    async () => {
      const leader = (await pages()).find(
        page => page.get('kafka_server_raftmetrics_current_state{current_state="leader"}') === 1,
      );
      expect(leader?.get('kafka_server_raftmetrics_commit_latency_avg')).toBeGreaterThan(0);
    },
    { timeout: 10_000 },
  );
  for (const [index, page] of (await pages()).entries()) {
    const raft = (name: string): number => page.get(`kafka_server_raftmetrics_${name}`)!;
    expect(raft('log_end_offset')).toBeGreaterThanOrEqual(raft('high_watermark'));
    if (raft('current_leader') === cluster.nodes[index]!.id) {
      expect(raft('current_state{current_state="leader"}')).toBe(1);
      expect(raft('current_vote')).toBe(cluster.nodes[index]!.id);
      expect(raft('append_records_rate')).toBeGreaterThan(0);
    } else {
      expect(raft('fetch_records_rate')).toBeGreaterThan(0);
      expect(page.get('kafka_server_raftchannelmetrics_incoming_byte_total')).toBeGreaterThan(500);
    }
  }
});

test('each partition is published by one broker, also when it has no leader', async () => {
  const [stopped, ...others] = cluster.nodes;
  await stopped!.server.stop();
  const valuesOf = async (name: string, topic: string): Promise<number[]> =>
    (await pages(others))
      .flatMap(page => [...page].filter(([key]) => key.startsWith(`${name}{topic="${topic}"`)))
      .map(([, value]) => value)
      .sort((a, b) => a - b);
  const patience = { timeout: 20_000 };
  await expect.poll(() => valuesOf('kafka_topic_partition_leader', 'single'), patience).toEqual([-1, 2, 3]);
  await expect
    .poll(() => valuesOf('kafka_topic_partition_in_sync_replica', 'orders'), patience)
    .toEqual([2, 2, 2]);
  expect(await valuesOf('kafka_topic_partitions', 'single')).toEqual([3]);
});
