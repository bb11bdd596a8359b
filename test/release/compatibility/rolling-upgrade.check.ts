import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Arena } from '../../support/traffic/arena.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { createTopic, leadersOf } from '../../support/processes/cluster-process-admin.ts';
import { writeTopic } from '../../support/clients/kcat-records.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { LAST_RELEASE, RELEASES, releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

const TEST_MS = 420_000;

test(
  'three nodes of the last release are upgraded and rolled back, one after another, under load',
  async () => {
    const [release, current] = [await releasedOdradek(LAST_RELEASE), odradek()];
    const arena = await Arena.start({
      clients: ['java', 'kafkajs'],
      strictCommits: true,
      nodes: combinedNodes(release),
    });
    try {
      for (const launch of [current, release]) {
        arena.cluster.switchTo(launch);
        for (const { process } of arena.cluster.nodes) {
          await process.stop();
          await process.start();
          await arena.waitUntilHealthy();
          await arena.waitForProgress(performance.now());
        }
      }
      expect(await arena.verify()).toEqual([]);
    } finally {
      await arena.dispose();
    }
  },
  TEST_MS,
);

test.each(RELEASES.filter(({ format }) => format >= 7))(
  'a node that release $commit has drained stays drained in this version, until it is undrained',
  async ({ commit }) => {
    const folder = temporaryFolder('released-drain');
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: combinedNodes(await releasedOdradek(commit)),
    });
    onTestFinished(() => cluster.dispose().then(folder.remove));
    const tool = (line: string) => runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrap]);

    await cluster.start();
    await createTopic(cluster, { name: 'orders', partitions: 3 });
    await cluster.waitUntilHealthy(['orders']);
    expect(JSON.parse((await tool('node drain 1 --json')).stdout).isDrained).toBe(true);
    for (const { process } of cluster.nodes) await process.stop();

    cluster.switchTo(odradek());
    await cluster.start();
    await cluster.waitUntilHealthy(['orders']);
    await tool('kafka-leader-election --election-type preferred --all-topic-partitions');
    await expect.poll(() => leadersOf(cluster, 'orders'), { timeout: 30_000 }).not.toContain(1);
    const second = await tool('node drain 2 --timeout 1');
    expect(second).toMatchObject({ exitCode: 1, stderr: expect.stringMatching(/\b1 is drained/) });

    expect(await tool('node undrain 1')).toMatchObject({ exitCode: 0, stderr: '' });
    await expect.poll(() => leadersOf(cluster, 'orders'), { timeout: 30_000 }).toContain(1);
  },
  TEST_MS,
);

test(
  'the records that release f678fee8 keeps for a replica without its oldest segment outlast the upgrade',
  async () => {
    const [release, current] = [await releasedOdradek('f678fee8'), odradek()];
    const folder = temporaryFolder('kept-range');
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: combinedNodes(release),
      properties: { 'log.retention.check.interval.ms': '200', 'log.initial.task.delay.ms': '200' },
    });
    onTestFinished(() => cluster.dispose().then(folder.remove));
    const tool = (line: string) => runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrap]);
    const pathOf = (id: number, name = '') => join(cluster.node(id).process.dataDirectory, 'kept-0', name);
    const oldest = `${'0'.repeat(20)}.log`;
    async function restart(id: number, change = () => {}): Promise<void> {
      await cluster.node(id).process.stop();
      change();
      await cluster.node(id).process.start();
      await cluster.waitUntilHealthy(['kept']);
    }

    await cluster.start();
    await tool('kafka-topics --create --topic kept --replica-assignment 1:2:3 --config segment.ms=100');
    for (const value of ['<first>', '<second>', '<third>']) {
      await writeTopic(cluster.bootstrap, 'kept', [{ key: 'key', value }]);
      await sleep(200);
    }
    await restart(1, () => rmSync(pathOf(1, oldest)));
    for (const id of [2, 3])
      await expect.poll(() => readFileSync(pathOf(id, '.manifest.deleted'), 'utf8')).toContain('"keptEnd":1');

    for (const { process } of cluster.nodes) await process.stop();
    cluster.switchTo(current);
    await cluster.start();
    await cluster.waitUntilHealthy(['kept']);
    await tool('kafka-leader-election --election-type preferred --topic kept --partition 0');
    for (const id of [2, 3]) {
      await expect.poll(() => existsSync(pathOf(id, oldest))).toBe(false);
      expect(readdirSync(pathOf(id)).filter(name => name.endsWith('.bytes'))).toEqual([
        'set-aside-0-kept.bytes',
      ]);
      expect(readFileSync(pathOf(id, 'set-aside-0-kept.bytes'), 'latin1')).toContain('<first>');
    }
  },
  TEST_MS,
);
