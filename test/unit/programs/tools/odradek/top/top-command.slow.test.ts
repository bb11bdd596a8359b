import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterClient } from '../../../../../../src/common/client/cluster/cluster-client.ts';
import { ShareConsumer } from '../../../../../../src/common/client/consumer/share-consumer.ts';
import { silentLogger } from '../../../../../../src/common/base/logger.ts';
import { PRODUCE } from '../../../../../../src/common/protocol/messages/00-produce.ts';
import { CREATE_ACLS } from '../../../../../../src/common/protocol/messages/30-create-acls.ts';
import { NodeRuntime } from '../../../../../../src/common/runtime/node/node-runtime.ts';
import { aclFor } from '../../../../../support/authorization/acl-for.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { TestBroker } from '../../../../../support/in-process/test-broker.ts';
import { TestCluster } from '../../../../../support/in-process/test-cluster.ts';
import { until } from '../../../../../support/runner/until.ts';
import { batch } from '../../../../../support/wire/raw-batch.ts';
import { createServingTopics } from '../../../../../support/wire/serving-topics.ts';
import { sendOnce, WireClient } from '../../../../../support/wire/wire-client.ts';

async function write(
  port: number,
  clientId: string,
  name: string,
  index: number,
  bytes: number,
): Promise<number> {
  const client = await WireClient.open(port, { clientId });
  const partitionData = [{ index, records: batch({ records: [{ value: 'x'.repeat(bytes) }] }) }];
  const answer = await client.send(PRODUCE, 9, {
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name, partitionData }],
  });
  client.close();
  return answer.responses[0]!.partitionResponses[0]!.errorCode;
}

test('the traffic of all brokers is added up without replication, and a broker that is down is named', async () => {
  const properties = { 'default.replication.factor': '2' };
  const cluster = await TestCluster.start({ roles: ['broker,controller', 'broker'], properties });
  onTestFinished(() => cluster.close());
  const run = (line: string) => runTool([...line.split(' '), '-b', cluster.node(1).bootstrap]);
  await createServingTopics(cluster.node(1).port, ['orders', 'logs'], 2);
  const writeTo = async (clientId: string, topic: string, index: number, bytes: number) => {
    const { leader } = cluster.node(1).server.services!.metadata().topics.partition(topic, index)!;
    expect(await write(cluster.node(leader).port, clientId, topic, index, bytes)).toBe(0);
  };
  for (const index of [0, 1]) await writeTo('shop', 'orders', index, 100_000);
  await writeTo('logger\u001b[2J', 'logs', 0, 20_000);
  await run('consume logs -e');

  const all = await run('top --json');
  const { clients, users, topics, brokers } = JSON.parse(all.stdout);
  expect([all.exitCode, all.stderr, brokers]).toEqual([0, '', [1, 2]]);
  const moving = { bytesInPerSecond: expect.toSatisfy(rate => rate > 0), bytesOutPerSecond: 0 };
  expect(clients.map(({ clientId }: { clientId: string }) => clientId).sort()).toEqual([
    'logger\u001b[2J',
    'odradek-admin',
    'shop',
  ]);
  expect(clients[0]).toMatchObject({ clientId: 'shop', principal: 'User:ANONYMOUS', ...moving });
  expect(users).toHaveLength(1);
  expect(topics).toMatchObject([{ name: 'orders', ...moving }, { name: 'logs' }]);
  expect(topics[1].bytesOutPerSecond).toBe(topics[1].bytesInPerSecond);
  expect(JSON.parse((await run('top --json --sort out -n 1')).stdout)).toMatchObject({
    clients: [{ clientId: 'odradek-admin' }],
    topics: [{ name: 'logs' }],
  });
  const { stdout } = await run('top');
  expect(stdout).toMatch(/^shop +ANONYMOUS +[\d.]+ kB\/s +0 B\/s +\d+$/m);
  expect(stdout).not.toContain('\u001b');
  expect((await run('top -n 0')).stderr).toContain('--limit');

  await cluster.node(2).server.stop();
  const partial = await run('top --json');
  expect(JSON.parse(partial.stdout)).toMatchObject({ brokers: [1], missingBrokers: [{ id: 2 }] });
  expect(partial).toMatchObject({ exitCode: 2, stderr: expect.stringMatching(/^Broker 2 .* not counted/) });
}, 60_000);

test('the records of share groups count', async () => {
  const broker = await TestBroker.start({
    properties: { 'share.coordinator.state.topic.num.partitions': '1' },
  });
  onTestFinished(() => broker.close());
  await createServingTopics(broker.port, ['jobs'], 1);
  using client = new ClusterClient(new NodeRuntime(), silentLogger, [broker]);
  const worker = new ShareConsumer(client, 'workers', 'jobs');
  await until(
    'a job',
    async () => {
      await write(broker.port, 'boss', 'jobs', 0, 1_000);
      return (await worker.poll(200)).length > 0;
    },
    { timeout: 40_000 },
  );
  const { clients, topics } = JSON.parse(
    (await runTool(['top', '--json', '--sort', 'out', '-b', broker.bootstrap])).stdout,
  );
  expect(topics[0].bytesOutPerSecond).toBeGreaterThan(0);
  expect(clients[0]).toMatchObject({
    clientId: 'odradek-admin',
    bytesOutPerSecond: topics[0].bytesOutPerSecond,
  });
}, 60_000);

test('a user sees only the topics that they may describe, and other users only with DescribeConfigs', async () => {
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
  const broker = await TestBroker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.clients.plain.sasl.jaas.config': `${login} user_alice="alice";`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  });
  onTestFinished(() => broker.close());
  await createServingTopics(broker.port, ['orders', 'secret'], 1);
  for (const topic of ['orders', 'secret']) await write(broker.port, 'shop', topic, 0, 100);
  await runTool(['consume', 'orders', '-g', 'hidden', '-n', '1', '-b', broker.bootstrap]);
  const file = join(broker.directory, 'alice.properties');
  const jaas = `sasl.jaas.config=${login} username="alice" password="alice";`;
  writeFileSync(file, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${jaas}`);
  const asAlice = (line: string) =>
    runTool([
      ...line.split(' '),
      '--json',
      '-b',
      `127.0.0.1:${broker.portOf('CLIENTS')}`,
      '--command-config',
      file,
    ]);
  await sendOnce(broker.port, CREATE_ACLS, 3, { creations: [aclFor('alice', 'Describe Topic')] });

  const limited = await asAlice('top');
  expect(JSON.parse(limited.stdout)).toMatchObject({
    clients: null,
    users: null,
    topics: [{ name: 'orders' }],
  });
  expect(limited).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('needs DescribeConfigs') });
  // The commit of a group that she may not describe still shows that the topic is in use.
  expect(JSON.parse((await asAlice('topic list --usage')).stdout)).toMatchObject([
    { name: 'orders', lastWrite: { state: 'at' }, lastCommit: { state: 'at' } },
  ]);

  await sendOnce(broker.port, CREATE_ACLS, 3, { creations: [aclFor('alice', 'DescribeConfigs Cluster')] });
  const wider = await asAlice('top');
  expect(JSON.parse(wider.stdout)).toMatchObject({ users: [{ principal: 'User:ANONYMOUS' }] });
  expect(wider.stdout).not.toContain('secret');
}, 60_000);
