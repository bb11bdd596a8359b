import { readdirSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { commitOffsets } from '../../../../../../src/common/client/cluster/group-offsets.ts';
import {
  AcknowledgeType,
  ShareConsumer,
} from '../../../../../../src/common/client/consumer/share-consumer.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../../../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { StreamsBeats } from '../../../../../support/groups/streams-beats.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../../../support/in-process/test-cluster.ts';
import { until } from '../../../../../support/runner/until.ts';
import { createServingTopics } from '../../../../../support/wire/serving-topics.ts';
import { sendOnce, WireClient } from '../../../../../support/wire/wire-client.ts';
import { WireProducer } from '../../../../../support/wire/wire-producer.ts';

const DAY_MS = 86_400_000;
/** Files get their times from a coarser clock. */
const SLACK_MS = 100;

interface Use {
  readonly state: string;
  readonly time: string | null;
}
type Listed = Record<string, { lastWrite: Use; lastCommit: Use; activeGroups: number | null }>;

/** Lists the topics, once the command ends with `exitCode`. */
async function usageAt(bootstrap: string, sort = 'name', exitCode = 0): Promise<Listed> {
  const list = () => runTool(['topic', 'list', '--usage', '--sort', sort, '--json', '-b', bootstrap]);
  const { stdout } = await until('the list', list, { holds: each => each.exitCode === exitCode });
  return Object.fromEntries(JSON.parse(stdout).map((topic: { name: string }) => [topic.name, topic]));
}

const since = (startMs: number, state = 'at', endMs = Date.now()) => ({
  state,
  time: expect.toSatisfy(
    time => Date.parse(time) >= startMs - SLACK_MS && Date.parse(time) <= endMs + SLACK_MS,
  ),
});
const NONE = { state: 'none', time: null };

async function write(port: number, topic: string, baseTimestamp = Date.now()): Promise<void> {
  const producer = await WireProducer.open(port, null);
  await producer.produce(topic, 0, { baseTimestamp });
  producer.close();
}

/** Makes the files of a stopped broker's partition look as if they were last written at `timeMs`. */
function backdate(directory: string, topic: string, timeMs: number): void {
  const folder = join(directory, `${topic}-0`);
  for (const name of readdirSync(folder)) utimesSync(join(folder, name), timeMs / 1_000, timeMs / 1_000);
}

async function started(properties: Record<string, string> = {}): Promise<TestBroker> {
  const broker = await TestBroker.start({ properties });
  onTestFinished(() => broker.close());
  return broker;
}

test("the times are the broker's, and survive a restart", async () => {
  const broker = await started({
    'log.retention.check.interval.ms': '100',
    'log.initial.task.delay.ms': '0',
  });
  await createServingTopics(broker.port, ['empty', 'old', 'replayed', 'ahead'], 2, { 'retention.ms': '-1' });
  await createServingTopics(broker.port, ['expired'], 1, { 'retention.ms': '1' });
  const startMs = Date.now();
  await write(broker.port, 'old');
  await write(broker.port, 'expired');
  await write(broker.port, 'replayed', startMs - 900 * DAY_MS);
  await write(broker.port, 'ahead', startMs + 1_800_000);
  await runTool(['consume', 'old', '-g', 'billing', '-n', '1', '-b', broker.bootstrap]);
  await until(
    'the expiry',
    async () => (await usageAt(broker.bootstrap))['expired']?.lastWrite.state === 'before',
  );
  const expected = {
    ahead: { lastWrite: since(startMs), lastCommit: NONE },
    empty: { lastWrite: NONE, lastCommit: NONE, activeGroups: 0 },
    expired: { lastWrite: since(startMs, 'before') },
    old: { lastWrite: since(startMs), lastCommit: since(startMs), activeGroups: 0 },
    replayed: { lastWrite: since(startMs) },
  };
  expect(await usageAt(broker.bootstrap)).toMatchObject(expected);

  await broker.stop();
  const oldMs = startMs - 40 * DAY_MS;
  backdate(broker.directory, 'old', oldMs);
  backdate(broker.directory, 'expired', startMs - 9 * DAY_MS);
  await broker.restart();
  expect(await usageAt(broker.bootstrap)).toMatchObject({
    ...expected,
    expired: { lastWrite: { state: 'before' } },
    old: { ...expected.old, lastWrite: since(oldMs, 'at', oldMs) },
  });
  const sorted = async (order: string) => Object.keys(await usageAt(broker.bootstrap, order));
  expect((await sorted('last-write')).slice(0, 3)).toEqual(['empty', 'old', 'expired']);
  expect(await sorted('last-commit')).toEqual(['ahead', 'empty', 'expired', 'replayed', 'old']);
  expect((await sorted('last-use')).slice(0, 2)).toEqual(['empty', 'expired']);
  const { stdout } = await runTool(['topic', 'list', '--sort', 'last-write', '-b', broker.bootstrap]);
  expect(stdout.split('\n').slice(1, 4)).toEqual([
    expect.stringMatching(/^empty .* never +none stored +0$/),
    expect.stringMatching(/^old .* 40 days ago +\d+ s ago +0$/),
    expect.stringMatching(/^expired .* over 9 days ago +none stored +0$/),
  ]);
}, 60_000);

test('a broker whose clock is behind does not make a topic look older', async () => {
  const broker = await started();
  await createServingTopics(broker.port, ['orders'], 1);
  await write(broker.port, 'orders');
  const runtime = new NodeRuntime();
  runtime.clock.wallMs = () => Date.now() + 30 * DAY_MS;
  const { stdout } = await runTool(['topic', 'list', '--usage', '-b', broker.bootstrap], { runtime });
  expect(stdout).toMatch(/^orders .* \d+ s ago /m);
});

test('a topic whose newest records were compacted away keeps their time', async () => {
  const broker = await started({
    'log.cleaner.backoff.ms': '50',
    'log.retention.check.interval.ms': '50',
    'log.initial.task.delay.ms': '0',
  });
  const settings = { 'cleanup.policy': 'compact', 'delete.retention.ms': '0', 'max.compaction.lag.ms': '50' };
  await createServingTopics(broker.port, ['state'], 1, settings);
  const producer = await WireProducer.open(broker.port, null);
  const log = broker.services.replicaManager.partition('state', 0)!.log!;
  const compacted = async (key: string, value: string | null) => {
    await producer.produce('state', 0, { baseTimestamp: Date.now(), records: [{ key, value }] });
    await until('the compaction', () => log.cleanerCheckpoint === log.logEndOffset);
  };
  await compacted('kept', 'value');
  await sleep(3 * SLACK_MS);
  const startMs = Date.now();
  await compacted('gone', null);
  producer.close();
  const keys = () => runTool(['consume', 'state', '-e', '--format', '%k ', '-b', broker.bootstrap]);
  await until('the removal of the tombstone', keys, { holds: ({ stdout }) => stdout === 'kept ' });
  await broker.restart();
  expect(await usageAt(broker.bootstrap)).toMatchObject({ state: { lastWrite: since(startMs) } });
}, 60_000);

test('transactions, share groups and the members of all kinds of groups count as use', async () => {
  const broker = await started({ 'share.coordinator.state.topic.num.partitions': '2' });
  await createServingTopics(broker.port, ['t', 'jobs', 'paid', 'quiet', 'unused'], 1);
  const startMs = Date.now();
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: 'waiting', maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: 'quiet' });
  await consumer.run({ eachMessage: async () => {} });
  const producer = kafka.producer({
    transactionalId: 'tx',
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  const transaction = await producer.transaction();
  const topics = [{ topic: 'paid', partitions: [{ partition: 0, offset: '0' }] }];
  await transaction.sendOffsets({ consumerGroupId: 'billing', topics });
  const wire = await WireClient.open(broker.port);
  expect(await new StreamsBeats(wire, 'app').beat('m', 0)).toMatchObject({ errorCode: 0 });
  wire.close();
  using client = new ClusterClient(new NodeRuntime(), silentLogger, [broker]);
  const worker = new ShareConsumer(client, 'workers', 'jobs');
  const poll = () => write(broker.port, 'jobs').then(() => worker.poll(200));
  const jobs = await until('a job', poll, { holds: ({ length }) => length > 0, timeout: 40_000 });
  await client.pause(2 * SLACK_MS);
  const acknowledgedMs = Date.now();
  await worker.acknowledge(jobs, AcknowledgeType.ACCEPT);

  const commits = { paid: { lastCommit: since(startMs) }, jobs: { lastCommit: since(acknowledgedMs) } };
  const open = await usageAt(broker.bootstrap, 'last-use');
  expect(open).toMatchObject(commits);
  expect(['t', 'jobs', 'quiet', 'unused'].map(name => open[name]?.activeGroups)).toEqual([1, 1, 1, 0]);
  expect(Object.keys(open).slice(-3)).toEqual(['quiet', 't', 'jobs']);
  await transaction.commit();
  await Promise.all([producer.disconnect(), consumer.disconnect(), worker.close()]);
  await broker.restart();
  expect(await usageAt(broker.bootstrap)).toMatchObject({ ...commits, quiet: { activeGroups: 0 } });
}, 90_000);

test('a moved replica keeps its last write, and whatever a stopped broker knows is unknown', async () => {
  const properties = { 'offsets.topic.replication.factor': '1', 'default.replication.factor': '1' };
  const cluster = await TestCluster.start({ roles: ['broker,controller', 'broker'], properties });
  onTestFinished(() => cluster.close());
  const [first, second] = [cluster.node(1), cluster.node(2)];
  const move = async (name: string, id: number) => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [id] }] }];
    await sendOnce(first.port, ALTER_PARTITION_REASSIGNMENTS, 0, { timeoutMs: 30_000, topics });
    await until(
      'the move',
      () => `${first.server.services!.metadata().topics.partition(name, 0)!.replicas}` === `${id}`,
    );
  };
  await createServingTopics(first.port, ['away', 'moved'], 1);
  await createServingTopics(first.port, ['both'], 2);
  for (const name of ['away', 'moved']) await move(name, 2);
  await write(second.port, 'moved');
  using client = new ClusterClient(new NodeRuntime(), silentLogger, [
    { host: '127.0.0.1', port: first.port },
  ]);
  await commitOffsets(client, 'billing', [{ topic: 'away', partition: 0, offset: 0 }]);
  await second.server.stop();
  const oldMs = Date.now() - 3 * DAY_MS;
  backdate(second.directory, 'moved', oldMs);
  await second.restart();
  await move('moved', 1);
  const moved = { lastWrite: since(oldMs, 'at', oldMs + 30_000) };
  expect(await usageAt(first.bootstrap)).toMatchObject({ moved, away: { lastCommit: { state: 'at' } } });

  await second.server.stop();
  const unknown = { state: 'unknown' };
  const partial = await usageAt(first.bootstrap, 'last-write', 2);
  expect(Object.keys(partial)).toEqual(['moved', 'away', 'both']);
  expect(partial).toMatchObject({
    moved: { ...moved, lastCommit: unknown, activeGroups: null },
    away: { lastWrite: unknown, lastCommit: unknown },
    both: { lastWrite: unknown },
  });
  const { stdout, stderr } = await runTool(['topic', 'list', '--usage', '-b', first.bootstrap]);
  expect(stdout).toMatch(/^both .* unknown +unknown +unknown$/m);
  expect(stderr).toMatch(/Broker 2 .*\nThe last write to 2 topics is unknown/);
}, 60_000);
