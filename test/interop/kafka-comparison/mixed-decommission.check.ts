import { expect, onTestFinished, test } from 'vitest';
import { launchOf, NEIGHBOURS } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic, endOffset } from '../../support/processes/cluster-process-admin.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { runTool } from '../../support/commands/tool-runner.ts';

test('a broker is decommissioned through Apache Kafka', async () => {
  const [{ neighbour, release }] = NEIGHBOURS;
  const folder = temporaryFolder('decommission');
  onTestFinished(() => folder.remove());
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [
      { id: 1, roles: ['broker', 'controller'], launch: await launchOf(neighbour, release) },
      { id: 2, roles: ['broker'], launch: await launchOf('odradek', release) },
    ],
  });
  onTestFinished(() => cluster.dispose());
  await cluster.start();
  const run = (line: string) => runTool([...line.split(' '), '-b', cluster.node(1).process.bootstrap]);
  const policies = ['delete', 'compact'];
  for (const name of policies) {
    const configs = { 'cleanup.policy': name, 'min.insync.replicas': '1' };
    await createTopic(cluster, { name, partitions: 1, assignments: [[2]], configs });
    await cluster.waitUntilHealthy([name]);
    await run(`produce ${name} a=1 b=1 a=2 -K = -z zstd`);
  }

  await run('config set broker 1 follower.replication.throttled.rate=12345');
  const rates = async () => (await run('config show broker 1')).stdout.match(/throttled\.rate\W+\d+/g);
  await expect.poll(rates).toEqual([expect.stringContaining('12345')]);

  expect((await run('cluster decommission 2')).stdout).toContain('Broker 2 holds nothing');
  expect(await rates()).toEqual([expect.stringContaining('12345')]);
  expect((await run('quota list')).stdout).not.toContain('odradek-throttle');

  await cluster.node(2).process.kill();
  for (const name of policies) expect(await endOffset(cluster, name, 0, 'read_uncommitted')).toBe(3);
});
