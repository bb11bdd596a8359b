import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { PartitionTier } from '../../../../src/common/client/admin/tier.ts';
import { createCluster } from '../../../../src/cluster/create-cluster.ts';
import { loadKafkaConfig } from '../../../../src/common/config/loader/config-loader.ts';
import { tierConfigOf } from '../../../../src/common/config/tier/tier-config.ts';
import { propertiesOf, snippetsOf } from '../../../support/manual/document-snippets.ts';
import { projectRoot } from '../../../support/checkout/project.ts';
import { TestBroker } from '../../../support/in-process/test-broker.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';
import { scrape } from '../../../support/metrics/scrape.ts';

/* The tier as an operator sees it: the snippets of docs/operators/TIERED-STORAGE.md, the commands and the metrics. */

const PATIENCE = { timeout: 20_000, interval: 25 };
const TIERED = '-c remote.storage.enable=true -c local.retention.ms=1 -c segment.ms=1';
const TOPIC_METRICS = 'kafka_server_brokertopicmetrics_';

const folder = mkdtempSync(join(tmpdir(), 'odradek-tier-view-'));
afterAll(() => rmSync(folder, { recursive: true }));

const [inDirectory, inBucket] = snippetsOf('docs/operators/TIERED-STORAGE.md', 'properties').map(({ text }) =>
  propertiesOf(text),
);

type Run = (line: string, input?: string) => ReturnType<typeof runTool>;

async function tierOf(run: Run, topic: string): Promise<PartitionTier[]> {
  return (JSON.parse((await run(`topic describe ${topic} --json`)).stdout) as { tier: PartitionTier[] }[])[0]!
    .tier;
}

test('the snippet for S3 names a bucket and a prefix', () => {
  const node = Object.entries({
    'process.roles': 'broker',
    'node.id': '1',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': '2@127.0.0.1:9093',
  });
  const overrides = [...node, ...Object.entries(inBucket!)];
  const { config } = loadKafkaConfig({
    file: undefined,
    overrides,
    workingDirectory: '/',
    hostName: 'localhost',
  });
  expect(tierConfigOf(config)).toMatchObject({
    keyPrefix: 'cluster-1/',
    store: { bucketUrl: 'https://s3.example.com/my-bucket', region: 'eu-central-1' },
  });
});

describe('a broker with the two lines of the manual', () => {
  const store = join(folder, 'store');
  let broker: TestBroker;
  const run: Run = (line, input = '') => runTool([...line.split(' '), '-b', broker.bootstrap], { input });
  const why = async (topic = ''): Promise<string> => (await run(`why tier ${topic}`.trim())).stdout;

  beforeAll(async () => {
    mkdirSync(store);
    broker = await TestBroker.start({
      properties: {
        ...inDirectory,
        'remote.log.storage.url': store,
        'rlmm.config.remote.log.metadata.topic.num.partitions': '2',
        'remote.log.manager.task.interval.ms': '50',
        'remote.log.manager.task.retry.backoff.ms': '20',
        'remote.log.manager.task.retry.backoff.max.ms': '50',
        'log.retention.check.interval.ms': '50',
        'backup.key': 'a secret that is long enough for a backup',
        'backup.interval.ms': '200',
        'metrics.listener': '0',
      },
    });
  });
  afterAll(() => broker.close());

  test('runs the commands of the manual', async () => {
    const commands = snippetsOf('docs/operators/TIERED-STORAGE.md', 'sh').flatMap(({ text }) =>
      text.trim().split('\n'),
    );
    expect(commands.length).toBeGreaterThan(3);
    for (const command of commands)
      expect(await run(command.replace(/^odradek /, '')), command).toMatchObject({ exitCode: 0, stderr: '' });
  });

  test('shows where the records of a topic are, and nothing of it for a plain topic', async () => {
    await run(`topic create events ${TIERED}`);
    await run('produce events', 'a\nb\nc\n');
    await expect
      .poll(() => tierOf(run, 'events'), PATIENCE)
      .toMatchObject([
        { logStartOffset: 0, localStartOffset: 3, lastCopiedOffset: 2, copyLagBytes: 0, problem: null },
      ]);
    const [{ remoteBytes }] = (await tierOf(run, 'events')) as [PartitionTier];
    expect(remoteBytes).toBeGreaterThan(60);
    expect((await run('topic describe events')).stdout).toMatch(
      /log start +local start +copied up to +in the tier +to copy\n +0 +0 +3 +2 +\d+ B in \d segments? +nothing\n/,
    );
    await expect
      .poll(() => why('events'), PATIENCE)
      .toMatch(/^Tiered storage works.*\n.*store holds \d+ B.*\nThe backup is/);
    expect((await run('consume events --exit')).stdout).toBe('a\nb\nc\n');
    const samples = await scrape(broker.metricsPort);
    expect(samples.get(`${TOPIC_METRICS}remotelogsizebytes{topic="events"}`)).toBe(remoteBytes);
    expect(samples.get(`${TOPIC_METRICS}remotecopybytes_total`)).toBe(remoteBytes);
    expect(samples.get(`${TOPIC_METRICS}remotefetchbytes_total`)).toBeGreaterThanOrEqual(remoteBytes!);

    expect((await run('topic list')).stdout).not.toContain('__remote_log_metadata');
    expect((await run('topic list --internal')).stdout).toContain('__remote_log_metadata');

    await run('topic create plain');
    expect(await tierOf(run, 'plain')).toBeUndefined();
    expect(await why('plain')).toContain('remote.storage.enable=true');
    expect((await run('why tier missing')).exitCode).toBe(1);
  });

  test('has every metric of the tier that the alerts and the dashboard ask for', async () => {
    const text = ['prometheus-rules.yml', 'grafana-dashboard.json']
      .map(name => readFileSync(join(projectRoot, 'config', name), 'utf8'))
      .join();
    const asked = text.match(/(odradek_(tier|backup)_|kafka_server_brokertopicmetrics_remote)\w+/g)!;
    const samples = await scrape(broker.metricsPort);
    expect(asked.length).toBeGreaterThan(10);
    expect(asked.filter(name => !samples.has(name))).toEqual([]);
  });

  test('names a store that is away, stays ready, and recovers', async () => {
    renameSync(store, `${store}-away`);
    await run('produce events', 'd\n');
    await expect.poll(() => why(), PATIENCE).toMatch(/events-0: .*store/);
    expect(await tierOf(run, 'events')).toMatchObject([{ copyLagSegments: 1, localStartOffset: 3 }]);
    expect((await run('topic describe events')).stdout).toMatch(/\nevents-0: .*store/);
    expect((await scrape(broker.metricsPort)).get('odradek_tier_failing_partitions')).toBe(1);

    await broker.restart();
    await expect.poll(() => why(), PATIENCE).toContain('the store cannot be used');
    await expect
      .poll(async () => (await fetch(`http://127.0.0.1:${broker.metricsPort}/readyz`)).status, PATIENCE)
      .toBe(200);
    expect((await scrape(broker.metricsPort)).get('odradek_tier_store_failing')).toBe(1);

    renameSync(`${store}-away`, store);
    await expect.poll(() => tierOf(run, 'events'), PATIENCE).toMatchObject([{ lastCopiedOffset: 3 }]);
    await expect.poll(() => why(), PATIENCE).toMatch(/^Tiered storage works/);
  });
});

test('with TLS, logins and ACLs, brokers share the catalog, and a user sees only what the rights allow', async () => {
  const users = { reader: { allow: { operation: 'Describe', topic: 'events' } } } as const;
  const cluster = await createCluster({ brokers: 2, tiered: true, security: { users } });
  try {
    const as = (user: string): Run => {
      const settings = Object.entries(cluster.clientSettings(user).java);
      const file = join(folder, user);
      writeFileSync(
        file,
        settings.map(([key, value]) => `${key}=${value.replaceAll('\n', '\\n')}`).join('\n'),
      );
      return (line, input = '') =>
        runTool([...line.split(' '), '-b', cluster.bootstrapServers, '--command-config', file], { input });
    };
    const [admin, reader] = [as('admin'), as('reader')];
    await admin(`topic create events -r 2 ${TIERED}`);
    await admin('produce events', 'a\n');
    await expect.poll(() => tierOf(admin, 'events'), PATIENCE).toMatchObject([{ localStartOffset: 1 }]);
    await expect
      .poll(async () => (await admin('why tier')).stdout, PATIENCE)
      .toMatch(/^Tiered storage works/);
    expect((await admin('why tier')).stdout).toContain(cluster.tierDirectory);
    expect((await reader('why tier events')).stdout).toMatch(/\nThe store holds \d+ B/);
    expect((await reader('why tier')).stderr).toMatch(/CLUSTER_AUTHORIZATION_FAILED|not authorized/i);
  } finally {
    await cluster.close();
  }
});
