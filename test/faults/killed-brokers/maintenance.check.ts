import { expect, onTestFinished, test } from 'vitest';
import { readDrainedNodes } from '../../../src/programs/diagnosis/health/ask-drains.ts';
import { withCluster } from '../../../src/programs/tools/frame/with-cluster.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { launchOf, targetName, temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  type ClusterNode,
  ClusterProcess,
  combinedNodes,
  type NodeOptions,
} from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runTool, toolContext } from '../../support/commands/tool-runner.ts';
import { Arena } from '../../support/traffic/arena.ts';

/* `odradek node drain` and `undrain` around the stop of real processes. `ROUNDS` repeats the rolling restart. */

const TEST_MS = 600_000;
const ROUNDS = Number(process.env['ROUNDS'] ?? 1);

const tool = (cluster: ClusterProcess, line: string) =>
  runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrap]);

/** Resolves to whether the controller has drained the node. */
async function restart(cluster: ClusterProcess, { id, process }: ClusterNode): Promise<boolean> {
  const drain = await tool(cluster, `node drain ${id} --json`);
  expect(drain, drain.stderr).toMatchObject({ exitCode: 0 });
  await process.stop();
  await process.start();
  expect(await tool(cluster, `node undrain ${id}`)).toMatchObject({ exitCode: 0, stderr: '' });
  return JSON.parse(drain.stdout).isDrained;
}

async function started(nodes: readonly NodeOptions[], properties = {}): Promise<ClusterProcess> {
  const folder = temporaryFolder('maintenance');
  const cluster = await ClusterProcess.create({ workDirectory: folder.path, nodes, properties });
  onTestFinished(() => cluster.dispose().then(folder.remove));
  await cluster.start();
  await createTopic(cluster, { name: 'orders', partitions: 3 });
  await cluster.waitUntilHealthy(['orders']);
  return cluster;
}

test(
  `a rolling restart of three nodes of ${targetName()} fails no write`,
  async () => {
    const isOwn = targetName() === 'odradek';
    // Heartbeats and sessions are those of an installation.
    const properties = { 'broker.heartbeat.interval.ms': '2000', 'broker.session.timeout.ms': '9000' };
    const nodes = combinedNodes(await launchOf(targetName())).map(node => ({ ...node, properties }));
    const arena = await Arena.start({ nodes, clients: ['java', 'librdkafka'], strictCommits: isOwn });
    onTestFinished(() => arena.dispose());
    for (let round = 1; round <= ROUNDS; round++) {
      const from = performance.now();
      for (const node of arena.cluster.nodes) expect(await restart(arena.cluster, node)).toBe(isOwn);
      await arena.waitForProgress(performance.now());
      const to = performance.now();
      const gaps = arena.silences(from, to).map(({ client, ms }) => `${client} ${ms} ms`);
      const seconds = Math.round((to - from) / 1000);
      process.stdout.write(`round ${round}, ${seconds} s. Longest wait of a partition: ${gaps.join(', ')}\n`);
    }
    expect(await arena.verify()).toEqual([]);
  },
  TEST_MS,
);

test.for([
  ['this version', async () => odradek()],
  ['Apache Kafka', () => apacheKafka()],
] as const)(
  'under a controller of %s, a broker that has just frozen holds the others',
  { timeout: TEST_MS },
  async ([name, launch]) => {
    const brokers = [1, 2, 3].map((id): NodeOptions => ({ id, roles: ['broker'], launch: odradek() }));
    const controller: NodeOptions = { id: 11, roles: ['controller'], launch: await launch() };
    // The frozen broker stays unfenced and in the ISRs.
    const cluster = await started([controller, ...brokers], { 'broker.session.timeout.ms': '120000' });
    cluster.node(1).process.pause();
    const refused = await tool(cluster, 'node drain 2 --timeout 1');
    cluster.node(1).process.resume();
    expect(refused.stderr).toMatch(
      /broker 1 does not answer, and is a replica of orders-.*Bring node 1 back in sync first/,
    );
    expect(refused.exitCode).toBe(1);
    const granted = await tool(cluster, 'node drain 2 --json');
    expect(JSON.parse(granted.stdout).isDrained).toBe(name === 'this version');
    const address = { bootstrapServer: cluster.bootstrap, commandConfig: undefined };
    const drained = await withCluster(toolContext(), address, readDrainedNodes);
    expect(drained).toEqual(name === 'this version' ? [2] : []);
    expect(await tool(cluster, 'node undrain 2')).toMatchObject({ exitCode: 0, stderr: '' });
  },
);
