import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, describe, expect, test } from 'vitest';
import { Errors } from '../../../../src/common/protocol/errors.ts';
import { snippetWith } from '../../../support/manual/document-snippets.ts';
import { localLogOf } from '../../../support/logs/local-log-of.ts';
import { segmentFiles } from '../../../support/logs/log-directory-files.ts';
import { TestCluster, type TestNode } from '../../../support/in-process/test-cluster.ts';
import { until } from '../../../support/runner/until.ts';
import { machineWith } from '../../../support/config/config-of-text.ts';
import {
  closeRuntime,
  complaintsOf,
  createFilledTopic,
  logOf,
  metricsOf,
  odradek,
  produceOld,
  restartWith,
  storeConfigs,
} from './stored-config-fixture.ts';

const SNAPSHOTS = { 'metadata.log.max.record.bytes.between.snapshots': '1' };
/** The records of these tests have old timestamps, which count only under a retention that is set. */
const CLEANUP = {
  'log.retention.hours': '168',
  'log.retention.check.interval.ms': '10',
  'log.cleaner.backoff.ms': '10',
};
const METRICS = { 'metrics.listener': '127.0.0.1:0' };

let cluster: TestCluster;

afterEach(() => cluster.close());
afterAll(closeRuntime);

async function startNode(): Promise<TestNode> {
  cluster = await TestCluster.start({ roles: ['broker,controller'] });
  return cluster.node(1);
}

/** Leaves the node with a snapshot of the present metadata. It writes no later one. */
async function takeSnapshot(node: TestNode): Promise<void> {
  const offset = node.server.metadata()!.highestOffset;
  await restartWith(node, SNAPSHOTS);
  await until('a snapshot', () => (node.server.sharedServer!.raft.latestSnapshotId()?.offset ?? 0) > offset);
  await restartWith(node, {});
}

/** Resolves when retention has emptied the topic `witness`, and has been through all other logs again. */
async function retentionHasRun(node: TestNode): Promise<void> {
  await until('the witness is empty', () => logOf(node, 'witness').logStartOffset === 3);
  await node.server.services!.logManager.cleanupLogs();
}

describe('a broker that starts without its quorum', () => {
  test('keeps the records that only its last snapshot would delete', async () => {
    cluster = await TestCluster.start({ roles: ['broker', 'controller'] });
    const [broker, controller] = [cluster.node(1), cluster.node(2)];
    await createFilledTopic(broker, 'orders');
    await createFilledTopic(broker, 'witness');
    await takeSnapshot(broker);
    expect((await odradek(broker, 'config', 'set', 'topic', 'orders', 'retention.ms=-1')).exitCode).toBe(0);
    await broker.server.stop();
    await controller.server.stop();

    const started = restartWith(broker, CLEANUP);
    await sleep(400);
    await controller.restart();
    await started;
    await retentionHasRun(broker);
    expect(logOf(broker, 'orders').logStartOffset).toBe(0);
  });
});

describe('values that are stored for brokers', () => {
  const JAAS = 'listener.name.plaintext.plain.sasl.jaas.config';
  const PROVIDER = Object.fromEntries(
    snippetWith('config.providers=file')
      .trim()
      .split('\n')
      .map(line => line.split('=')),
  );
  const RETENTION = '${file:/etc/kafka/secrets/values:retention}';

  test('stay in force beside a bad one', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'orders');
    await createFilledTopic(node, 'witness', 'retention.ms=1000');
    await storeConfigs(node, { broker: '' }, { 'log.retention.ms': '-1', 'max.connections.per.ip': '0' });
    await restartWith(node, CLEANUP);
    await retentionHasRun(node);
    expect(logOf(node, 'orders').logStartOffset).toBe(0);
    expect(complaintsOf(node).join('\n')).toMatch(/is not used.*"key":"max.connections.per.ip"/);
  });

  test('may be references, which are shown in place of their values', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'orders');
    await restartWith(
      node,
      PROVIDER,
      machineWith({ '/etc/kafka/secrets/values': 'retention=123456789\nbad=hunter2' }),
    );
    const set = (value: string) =>
      odradek(node, 'config', 'set', 'broker', 'all', `log.retention.ms=${value}`);
    expect((await set(RETENTION)).stderr).toBe('');
    expect(logOf(node, 'orders').config.retentionMs).toBe(123456789);
    expect((await odradek(node, 'why', 'config', 'log.retention.ms')).stdout).toContain(
      `is ${RETENTION} for`,
    );
    expect(JSON.stringify(node.logger.entries.map(({ fields }) => fields['to']))).not.toContain('123456789');

    expect((await set(RETENTION.replace('secrets', 'other'))).stderr).toMatch(
      /configuration of all brokers: .*allowed.paths leaves/s,
    );
    const { stderr } = await set(RETENTION.replace('retention', 'bad'));
    expect(stderr).toContain('log.retention.ms');
    expect(stderr).not.toContain('hunter2');
  });

  test('keep all records while the reference for the retention leads nowhere', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'orders');
    await createFilledTopic(node, 'witness', 'retention.ms=1000');
    await storeConfigs(node, { broker: '' }, { 'log.retention.ms': RETENTION });
    await storeConfigs(node, { broker: '1' }, { [JAAS]: RETENTION });
    await restartWith(node, { ...PROVIDER, ...CLEANUP, ...METRICS }, machineWith());
    await retentionHasRun(node);
    expect(logOf(node, 'orders').logStartOffset).toBe(0);
    const metrics = await metricsOf(node);
    expect(metrics).toContain('odradek_config_unreadable{key="log.retention.ms"} 1');
    expect(metrics).toContain('odradek_log_cleanup_suspended{topic="orders"} 1');
    for (const more of [['log.retention.ms'], ['retention.ms', '--topic', 'orders']]) {
      expect((await odradek(node, 'why', 'config', ...more)).stdout).toContain(
        'no file /etc/kafka/secrets/values',
      );
    }

    // The remedy that the warning names.
    await odradek(node, 'config', 'set', 'broker', 'all', 'log.retention.ms=1000');
    await until('retention goes on', () => logOf(node, 'orders').logStartOffset === 3);
  });
});

describe('values that are stored for a topic', () => {
  test('compact,compact is compact', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'orders');
    await createFilledTopic(node, 'witness');
    await storeConfigs(node, { topic: 'orders' }, { 'cleanup.policy': 'compact,compact' });
    await restartWith(node, CLEANUP);
    await retentionHasRun(node);
    expect(logOf(node, 'orders').logStartOffset).toBe(0);
    await until('the log is compacted', () => (logOf(node, 'orders').compaction.cleanerCheckpoint ?? 0) > 0);
  });

  test('suspend retention and compaction while one cannot be read', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'orders', 'cleanup.policy=compact,delete');
    await createFilledTopic(node, 'compacted', 'cleanup.policy=compact');
    await createFilledTopic(node, 'witness');
    await storeConfigs(node, { topic: 'orders' }, { 'retention.ms': 'forever', 'segment.ms': '1d' });
    await restartWith(node, { ...CLEANUP, ...METRICS });
    await retentionHasRun(node);
    await until(
      'the cleaner has run',
      () => (logOf(node, 'compacted').compaction.cleanerCheckpoint ?? 0) > 0,
    );
    await sleep(50);
    expect(localLogOf(logOf(node, 'orders'))).toMatchObject({
      logStartOffset: 0,
      cleanerCheckpoint: undefined,
    });
    expect(complaintsOf(node).join('\n')).toMatch(/neither expired nor compacted.*"topic":"orders".*forever/);
    expect(await metricsOf(node)).toContain('odradek_log_cleanup_suspended{topic="orders"} 1');
    const { stdout } = await odradek(node, 'why', 'config', 'cleanup.policy', '--topic', 'orders');
    expect(stdout).toMatch(/retention\.ms.*forever/);
    expect(stdout).toContain('neither expired nor compacted');

    // The remedy, for one key at a time.
    expect((await odradek(node, 'config', 'set', 'topic', 'orders', 'retention.ms=1000')).stderr).toBe('');
    expect((await odradek(node, 'config', 'unset', 'topic', 'orders', 'segment.ms')).stderr).toBe('');
    await until('retention goes on', () => logOf(node, 'orders').logStartOffset === 3);
    expect(await metricsOf(node)).not.toContain('odradek_log_cleanup_suspended{');
  });
});

describe('a topic with remote.storage.enable=true', () => {
  const TIERED = { 'remote.storage.enable': 'true' };
  const filesIn = (directory: string) =>
    new Map(readdirSync(directory).map(name => [name, readFileSync(join(directory, name)).toString('hex')]));

  test('is named, and its files and checkpoints stay as Apache Kafka left them', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'tiered');
    await createFilledTopic(node, 'witness');
    await takeSnapshot(node);
    await storeConfigs(node, { topic: 'tiered' }, TIERED);
    await node.server.stop();
    // The first segment is in the remote storage only.
    const directory = join(node.directory, 'tiered-0');
    for (const name of readdirSync(directory)) if (/^0{20}\./.test(name)) rmSync(join(directory, name));
    writeFileSync(join(node.directory, 'log-start-offset-checkpoint'), '0\n1\ntiered 0 0\n');
    const before = filesIn(directory);

    await restartWith(node, { ...CLEANUP, ...METRICS, 'remote.log.storage.system.enable': 'true' });
    await retentionHasRun(node);
    expect(await produceOld(node, 'tiered')).toBe(Errors.KAFKA_STORAGE_ERROR);
    expect(complaintsOf(node).join('\n')).toMatch(/tiered storage.*"topic":"tiered"/);
    expect(await metricsOf(node)).toContain('odradek_topic_needs_tiered_storage{topic="tiered"} 1');
    expect((await odradek(node, 'why', 'config', 'retention.ms', '--topic', 'tiered')).stdout).toContain(
      'no tiered storage',
    );
    await node.server.stop();
    expect(filesIn(directory)).toEqual(before);
    const checkpoint = (name: string) => readFileSync(join(node.directory, `${name}-checkpoint`), 'utf8');
    expect(checkpoint('log-start-offset')).toContain('tiered 0 0\n');
    expect(checkpoint('replication-offset')).toContain('tiered 0 3\n');
    expect(checkpoint('recovery-point-offset')).toContain('tiered 0 3\n');
  });

  test('is given up when the value arrives while the broker runs, and cannot be switched off by mistake', async () => {
    const node = await startNode();
    await createFilledTopic(node, 'tiered');
    await storeConfigs(node, { topic: 'tiered' }, TIERED);
    expect(await produceOld(node, 'tiered')).toBe(Errors.KAFKA_STORAGE_ERROR);
    await node.server.services!.logManager.cleanupLogs();
    expect(segmentFiles(node.directory, 'tiered', 0)).toHaveLength(3);

    const config = (verb: string, ...values: string[]) =>
      odradek(node, 'config', verb, 'topic', 'tiered', ...values);
    expect((await config('set', 'remote.storage.enable=false')).stderr).toContain('remote storage');
    expect((await config('unset', 'remote.storage.enable')).stderr).toContain('remote storage');
    expect(
      (await config('set', 'remote.storage.enable=false', 'remote.log.delete.on.disable=true')).stderr,
    ).toBe('');
    expect(await produceOld(node, 'tiered')).toBe(Errors.NONE);
  });
});
