import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../../../../src/cluster/create-cluster.ts';
import { StreamsBeats } from '../../../../../support/groups/streams-beats.ts';
import { runTool } from '../../../../../support/commands/tool-runner.ts';
import { TestBroker, type TestBrokerOptions } from '../../../../../support/in-process/test-broker.ts';
import { WireClient } from '../../../../../support/wire/wire-client.ts';
import { subtopology } from '../../../../../support/groups/subtopology.ts';

let cluster: Cluster;

beforeAll(async () => {
  cluster = await createCluster({ brokers: 1, topics: { in: 1 } });
  await run('produce in a b c');
});

afterAll(() => cluster?.close());

const run = (line: string) => runTool([...line.split(' '), '--bootstrap-server', cluster.bootstrapServers]);
const reset = (line: string) => run(`kafka-streams-application-reset --application-id ${line}`);

const adviceIn = (stderr: string) => /--internal-topics=\S*/.exec(stderr)![0];

async function create(...topics: string[]): Promise<void> {
  for (const topic of topics) expect((await run(`topic create ${topic} -p 1`)).exitCode).toBe(0);
}

async function topicsOf(prefix: string): Promise<string[]> {
  return (await run('kafka-topics --list')).stdout.split('\n').filter(name => name.startsWith(prefix));
}

async function commit(group: string, topic: string): Promise<void> {
  const line = `kafka-consumer-groups --group ${group} --topic ${topic} --reset-offsets --to-latest --execute`;
  expect((await run(line)).exitCode).toBe(0);
}

/** Joins a group of the streams protocol. The member stays until it is removed. */
async function joinStreams(id: string, changelog: string): Promise<void> {
  const client = await WireClient.open(Number(cluster.bootstrapServers.split(':').at(-1)), {
    patienceMs: 10_000,
  });
  onTestFinished(() => client.close());
  const subtopologies = [subtopology('0', ['in'], { changelogs: [changelog] })];
  await new StreamsBeats(client, id, { epoch: 0, subtopologies }).ready();
}

test('keeps the topics of applications with a longer id, and input topics', async () => {
  const kept = [
    'shop-eu-carts-changelog',
    'shop-imported-changelog',
    'shop-output',
    'shop-us-KSTREAM-AGGREGATE-STATE-STORE-0000000001-changelog',
    'shop-us-carts-changelog',
    'shopping-carts-changelog',
  ];
  await create(...kept, 'shop-carts-changelog', 'shop-KSTREAM-KEY-SELECT-0000000002-repartition');
  await commit('shop-eu', 'in');
  await commit('shop', 'shop-imported-changelog');
  const { exitCode, stderr } = await reset('shop');
  expect([exitCode, (await topicsOf('shop')).length]).toEqual([1, kept.length + 2]);
  expect((await reset(`shop ${adviceIn(stderr)}`)).exitCode).toBe(0);
  expect(await topicsOf('shop')).toEqual(kept);
  expect(stderr).toContain("shop-eu-carts-changelog is kept: it may belong to application 'shop-eu'");
  await reset('shop --internal-topics shop-us-carts-changelog');
  expect(await topicsOf('shop-us-c')).toEqual([]);
});

test.each([
  ['a group has a longer id', 'a', 'a-word', 'in'],
  ['another group reads the changelog', 'b', 'b-word', 'b-word-counts-changelog'],
  ['somebody has read the changelog in its group', 'c', 'c', 'c-word-counts-changelog'],
])('does not rewind the input while it keeps a changelog: %s', async (_, id, group, topic) => {
  await create(`${id}-word-counts-changelog`);
  await commit(id, 'in');
  await commit(group, topic);
  const { exitCode, stderr } = await reset(`${id} --input-topics in`);
  expect(exitCode).toBe(1);
  expect((await reset(`${id} --input-topics in --shift-by -1 ${adviceIn(stderr)}`)).stdout).toContain(
    'Offset: 2',
  );
  await reset(`${id} --input-topics in ${adviceIn(stderr)}${id}-word-counts-changelog`);
  expect(await topicsOf(`${id}-`)).toEqual([]);
});

test('never deletes a topic that an application with a shorter id uses, and then changes nothing', async () => {
  await create('mail-eu-sent-repartition', 'mail-eu-own-changelog');
  await commit('mail', 'mail-eu-sent-repartition');
  await joinStreams('mail', 'mail-eu-boxes-changelog');
  await commit('mail-eu', 'in');
  const refused = await reset('mail-eu --input-topics in --internal-topics mail-eu-boxes-changelog');
  expect(refused).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("group 'mail' uses it") });
  expect((await reset('mail-eu --input-topics in --shift-by -1')).stdout).toContain('Partition: 0 Offset: 2');
  expect(await topicsOf('mail')).toEqual(['mail-eu-boxes-changelog', 'mail-eu-sent-repartition']);
});

test('refuses a changelog that is named as input, unless the application reads it', async () => {
  await create('sum-all-changelog');
  await commit('sum', 'in');
  const line = 'sum --input-topics in,sum-all-changelog';
  const { exitCode, stderr } = await reset(line);
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('you have named it as input')]);
  expect((await reset(`${line} --internal-topics sum-all-changelog`)).stderr).toContain('is named both');
  expect((await reset(`${line} --shift-by -1 ${adviceIn(stderr)}`)).stdout).toContain('Offset: 2');
  expect(await reset(line)).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('is kept') });
  expect(await topicsOf('sum')).toHaveLength(1);
});

/** The application `app` on a broker of its own, with two inputs and two changelogs. */
async function startApplication(options: TestBrokerOptions) {
  const broker = await TestBroker.start(options);
  onTestFinished(() => broker.close());
  const ask = (line: string) => runTool([...line.split(' '), '--bootstrap-server', broker.bootstrap]);
  await ask('topic create in more app-a-changelog app-b-changelog');
  await ask('produce in a b c');
  await ask('kafka-consumer-groups --group app --topic in --reset-offsets --to-latest --execute');
  return {
    ask,
    reset: () => ask('kafka-streams-application-reset --application-id app --input-topics in,more'),
    state: async () => ({
      changelogs: (await ask('topic list')).stdout.split('-changelog').length - 1,
      offset: /in +0 +(\d+)/.exec((await ask('kafka-consumer-groups --describe --group app')).stdout)?.[1],
    }),
  };
}

test('changes nothing if the cluster deletes no topics', async () => {
  const app = await startApplication({ properties: { 'delete.topic.enable': 'false' } });
  expect((await app.reset()).stderr).toContain('TopicDeletionDisabledException');
  expect(await app.state()).toEqual({ changelogs: 2, offset: '3' });
});

test.each(['Delete --topic app-b-changelog', 'Read --topic more', 'Read --group app'])(
  'changes nothing without the permission %s',
  async denied => {
    const properties = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    };
    const app = await startApplication({ properties });
    for (const acl of [
      'allow-principal User:* --operation All --topic * --group *',
      'allow-principal User:* --operation Alter --operation ClusterAction --cluster',
      `deny-principal User:* --operation ${denied}`,
    ])
      expect(await app.ask(`kafka-acls --add --${acl}`)).toMatchObject({ exitCode: 0 });
    expect((await app.reset()).stderr).toContain('AuthorizationException');
    expect(await app.state()).toEqual({ changelogs: 2, offset: '3' });
  },
);

test('reports a commit that fails after the deletion, and the next run completes the reset', async () => {
  const app = await startApplication({});
  await app.ask('topic alter __consumer_offsets -c max.message.bytes=70');
  expect(await app.reset()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('only some of the offsets may be reset'),
  });
  await app.ask('topic alter __consumer_offsets --delete-config max.message.bytes');
  expect(await app.reset()).toMatchObject({ exitCode: 0 });
  expect(await app.state()).toEqual({ changelogs: 0, offset: '0' });
});

test('refuses an active streams group; --force removes its members, but not in a dry run', async () => {
  await joinStreams('pay', 'pay-sums-changelog');
  expect((await reset('pay --force --dry-run')).stdout).toContain('internal topics [pay-sums-changelog]');
  expect(await reset('pay')).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('is still active'),
  });
  expect(await topicsOf('pay')).toHaveLength(1);
  await create('pay-unknown-changelog');
  const { stderr } = await reset('pay --force --input-topics in');
  expect((await reset(`pay --force --input-topics in ${adviceIn(stderr)}`)).exitCode).toBe(0);
  expect(await topicsOf('pay')).toEqual(['pay-unknown-changelog']);
});
