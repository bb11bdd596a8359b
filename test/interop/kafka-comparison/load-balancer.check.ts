import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { ClusterProcess, type NodeOptions } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { untilPasses } from '../../support/runner/until.ts';

/*
 * Three brokers run on two machines. Their first listener advertises one name for all, as behind a load balancer, and
 * the commands come through it. Only the inter-broker listener tells the machines apart.
 */

const TEST_MS = 420_000;
const BALANCER = '127.0.0.1';
const MACHINES: Readonly<Record<number, string>> = { 1: '127.0.2.1', 2: '127.0.2.1', 3: '127.0.2.2' };
const UNKNOWN = 'The hosts of the brokers are not known.';

async function brokerOf(id: number, launch: BrokerLaunch): Promise<NodeOptions> {
  const port = await freePort();
  const listeners = `PLAINTEXT://${BALANCER}:${port},INNER://${MACHINES[id]}:${await freePort()}`;
  return {
    id,
    roles: ['broker'],
    launch,
    port,
    properties: { listeners, 'advertised.listeners': listeners },
  };
}

async function started(launch: BrokerLaunch) {
  const folder = temporaryFolder('load-balancer');
  const brokers = await Promise.all([1, 2, 3].map(id => brokerOf(id, launch)));
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: [{ id: 11, roles: ['controller'], launch }, ...brokers],
    properties: {
      'inter.broker.listener.name': 'INNER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
  });
  onTestFinished(() => cluster.dispose().then(folder.remove));
  await cluster.start();
  const tool = (line: string, terminal = false) =>
    runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrap], { terminal });
  const json = async (line: string) => JSON.parse((await tool(`${line} --json`)).stdout);
  return { cluster, folder, tool, json };
}

const onOneMachine = (replicas: readonly number[]): boolean =>
  new Set(replicas.map(id => MACHINES[id])).size === 1;

test.for([
  ['this version', async () => odradek()],
  ['Apache Kafka', () => apacheKafka()],
] as const)('the commands find the hosts of brokers of %s', { timeout: TEST_MS }, async ([name, launch]) => {
  const { cluster, folder, tool, json } = await started(await launch());
  const crowded = async (topic: string) =>
    (await cluster.metadata([topic])).topics[0]!.partitions.filter(each => onOneMachine(each.replicaNodes));
  await createTopic(cluster, {
    name: 'orders',
    partitions: 6,
    assignments: Array(6).fill([1, 2]),
    configs: { 'min.insync.replicas': '1' },
  });
  await cluster.waitUntilHealthy(['orders']);

  const status = await json('cluster status');
  expect(status.brokers.map(({ host }: { host: string }) => host)).toEqual(Object.values(MACHINES));
  expect(status.hostRisks).toMatchObject([{ host: MACHINES[1] }]);
  expect(JSON.stringify(status.problems)).toContain(`cannot lose host ${MACHINES[1]}`);
  expect(JSON.stringify(status.problems)).not.toContain('are not known');

  const topics = join(folder.path, 'topics.json');
  writeFileSync(topics, JSON.stringify({ version: 1, topics: [{ topic: 'orders' }] }));
  const generate = `kafka-reassign-partitions --generate --broker-list 1,2,3 --topics-to-move-json-file ${topics}`;
  const generated = await tool(generate);
  const proposed: { replicas: number[] }[] = JSON.parse(
    generated.stdout.trim().split('\n').at(-1)!,
  ).partitions;
  expect(proposed.map(({ replicas }) => onOneMachine(replicas))).toEqual(Array(6).fill(false));
  expect(generated.stderr).toBe('');

  expect(await tool('cluster rebalance --execute')).toMatchObject({ exitCode: 0 });
  await untilPasses(async () => expect(await crowded('orders')).toEqual([]));

  expect((await tool(`node drain ${BALANCER}`)).stderr).toContain('stands for several hosts');
  expect((await json(`node undrain ${MACHINES[1]}`)).nodeIds).toEqual([1, 2]);

  if (name === 'this version') {
    await createTopic(cluster, { name: 'placed', partitions: 12, replicationFactor: 2 });
    await cluster.waitUntilHealthy(['placed']);
    expect(await crowded('placed')).toEqual([]);
  }

  const notes = async (): Promise<string> => (await json('cluster rebalance')).notes.join(' ');
  const acl = (option: string, operation: string) =>
    tool(`kafka-acls --add --cluster --${option}-principal User:ANONYMOUS --operation ${operation}`);
  expect(await acl('allow', 'All')).toMatchObject({ exitCode: 0 });
  expect(await acl('deny', 'DescribeConfigs')).toMatchObject({ exitCode: 0 });
  for (const id of [1, 2, 3])
    await untilPasses(async () => expect((await tool(`config show broker ${id}`)).exitCode).toBe(1));
  if (name === 'this version') {
    expect(await notes()).not.toContain(UNKNOWN);
    expect(await acl('deny', 'Describe')).toMatchObject({ exitCode: 0 });
  } else expect(await notes()).toContain(UNKNOWN);
  await untilPasses(async () => expect((await tool('cluster status')).stdout).toContain(UNKNOWN));
  // Only a person gets the warning: a script may join both outputs.
  expect((await tool(generate, true)).stderr).toContain(UNKNOWN);
  expect((await tool(generate)).stderr).toBe('');
});
