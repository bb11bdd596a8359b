import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { BrokerServices } from '../../../../../src/broker/server/services/broker-services.ts';
import { silentLogger } from '../../../../../src/common/base/logger.ts';
import { confirmRestoreMark, endTopicRestore } from '../../../../../src/common/client/admin/configs.ts';
import { ClusterClient } from '../../../../../src/common/client/cluster/cluster-client.ts';
import { RestoreTarget } from '../../../../../src/programs/restore/topic/restore-target.ts';
import { TestBroker, type TestBrokerOptions } from '../../../../support/in-process/test-broker.ts';
import { runTool } from '../../../../support/commands/tool-runner.ts';
import { createTopics } from '../../../../../src/common/client/admin/topics.ts';
import { batchOf } from '../../../../support/schemas/schema-records.ts';
import { foreignMarker } from '../../../../../src/common/record/transaction-marker.ts';
import { TestCluster } from '../../../../support/in-process/test-cluster.ts';
import { awaitPropagation } from '../../../../../src/common/client/admin/metadata-propagation.ts';
import { setShareOffsets } from '../../../../../src/common/client/admin/share-groups.ts';
import { commitOffsets, committedOffsets } from '../../../../../src/common/client/cluster/group-offsets.ts';

const MARKED = '-c backup.restore.in.progress=mine';

function connect({ runtime }: BrokerServices, port: number): ClusterClient {
  const client = new ClusterClient(runtime, silentLogger, [{ host: '127.0.0.1', port }], {});
  onTestFinished(() => client.close());
  return client;
}

async function start(options: TestBrokerOptions) {
  const broker = await TestBroker.start(options);
  onTestFinished(() => broker.close());
  const client = connect(broker.services, broker.port);
  const run = (line: string) => runTool([...line.split(' '), '--bootstrap-server', broker.bootstrap]);
  return { run, client, services: broker.services, target: new RestoreTarget(client, 'jobs', 'mine') };
}

test("a restore needs an administrator's permission", async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  };
  const { run, target } = await start({ properties });
  await run(`topic create jobs ${MARKED}`);
  await target.send(0, {});
  await run(
    'kafka-acls --add --allow-principal User:* --operation ClusterAction --operation Describe --cluster',
  );
  await expect(target.send(0, {})).rejects.toThrow('Alter Cluster');
});

test('the mark of a restore is no way around a policy', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-policy-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const policy = join(folder, 'never.mjs');
  writeFileSync(policy, "export default { validate() { throw new Error('never'); } };");
  const properties = { 'create.topic.policy': policy };
  const { run } = await start({ properties, environment: {} });
  expect((await run(`topic create jobs ${MARKED}`)).stderr).toContain('never');
});

const FAR = 5_000_000_000;
const job = (baseOffset: number, options = {}) => batchOf([Buffer.from('job')], { baseOffset, ...options });
const inTransaction = (producerId: number) => ({
  producerId,
  producerEpoch: 3,
  baseSequence: 0,
  isTransactional: true,
});

test('a broker installs no batch that its replicas could not read, or that a running producer could inherit', async () => {
  const { run, target } = await start({});
  await run(`topic create jobs ${MARKED}`);
  const control = { ...inTransaction(FAR), isControlBatch: true };
  const invalid = [
    Buffer.concat([job(2), job(1)]),
    Buffer.concat([job(0), job(1).fill(7, 65, 66)]),
    job(0).subarray(0, 65),
    job(0, { baseOffset: 2n ** 62n }),
    job(0, inTransaction(1)),
    job(0, { ...inTransaction(1), isTransactional: false }),
    job(0, control),
    foreignMarker({ producerId: 1, producerEpoch: 0 }, true, 0),
  ];
  for (const records of invalid)
    await expect(target.send(0, { fromOffset: 0, records })).rejects.toThrow('INVALID_RECORD');
  await expect(target.send(0, { fromOffset: 0, logStartOffset: 2n ** 63n - 1n })).rejects.toThrow(
    'INVALID_REQUEST',
  );
  expect(await target.send(0, {})).toMatchObject({ endOffset: 0 });
});

test('followers get the start, the gaps and the open transactions, and the next leader continues', async () => {
  const cluster = await TestCluster.start({ roles: ['broker,controller', 'broker'] });
  onTestFinished(() => cluster.close());
  const [follower, leader] = cluster.nodes;
  const client = connect(follower!.server.services!, follower!.port);
  const configs = new Map([['backup.restore.in.progress', 'mine']]);
  await createTopics(client, [
    {
      name: 'jobs',
      assignment: [
        [2, 1],
        [2, 1],
      ],
      configs,
    },
  ]);
  const target = new RestoreTarget(client, 'jobs', 'mine');
  const first = {
    fromOffset: 0,
    logStartOffset: FAR + 1,
    records: Buffer.concat([batchOf([null, null], { baseOffset: FAR }), job(FAR + 7, inTransaction(FAR))]),
  };
  expect(await target.send(0, first)).toMatchObject({ endOffset: FAR + 8 });
  expect(await target.send(1, { fromOffset: 0, logStartOffset: FAR })).toMatchObject({ endOffset: FAR });
  const lowWatermarks = () =>
    Promise.all([0, 1].map(async each => (await target.send(each, {})).lowWatermark));
  await expect.poll(lowWatermarks).toEqual([FAR + 1, FAR]);
  await leader!.server.stop();

  // A late request changes neither the records nor the start.
  expect(await target.send(0, { ...first, logStartOffset: FAR + 8 })).toMatchObject({ endOffset: FAR + 8 });
  expect(await target.send(0, { fromOffset: FAR + 8 })).toMatchObject({
    lowWatermark: FAR + 1,
    openTransactions: [{ producerId: FAR, producerEpoch: 3 }],
  });
  expect(await target.send(1, {})).toMatchObject({ endOffset: FAR, lowWatermark: FAR });
});

const at = (offset: number, replacedOffset = -1) => [{ topic: 'jobs', partition: 0, offset, replacedOffset }];

test('a late commit of a restore undoes no other commit, even where the topic still has its mark', async () => {
  const { run, client } = await start({});
  await run(`topic create jobs ${MARKED}`);
  const restore = (replaced: number) => commitOffsets(client, 'billing', at(1, replaced), undefined, 'mine');
  const offset = async () => (await committedOffsets(client, 'billing')).get('jobs-0')?.offset;
  await restore(-1);
  await restore(-1);
  await commitOffsets(client, 'billing', at(2));
  await expect(restore(-1)).rejects.toThrow('INVALID_TOPIC');
  expect(await offset()).toBe(2);
  await restore(2);
  expect(await offset()).toBe(1);

  await confirmRestoreMark(client, 'jobs', 'mine');
  await endTopicRestore(client, 'jobs', 'mine', false);
  await expect(confirmRestoreMark(client, 'jobs', 'mine')).rejects.toThrow('INVALID_CONFIG');
  await awaitPropagation(client);
  await commitOffsets(client, 'billing', at(2));
  await expect(restore(2)).rejects.toThrow('INVALID_TOPIC');
  expect(await offset()).toBe(2);
});

test('a late share reset of a restore undoes no other reset, even where the topic still has its mark', async () => {
  const { run, client, services, target } = await start({});
  await run(`topic create jobs ${MARKED}`);
  await target.send(0, { fromOffset: 0, records: batchOf([Buffer.from('job')]) });
  const topicId = services.metadata().topics.topic('jobs')!.id;
  const state = { groupId: 'workers', topics: [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }] };
  const offset = async () =>
    (await services.shareStatePersister.readSummary(state)).results[0]!.partitions[0]!.startOffset;
  const restore = () => setShareOffsets(client, 'workers', at(1), 'mine');
  await restore();
  expect(await offset()).toBe(1);
  await setShareOffsets(client, 'workers', at(0));
  await restore();
  expect(await offset()).toBe(0);
  await endTopicRestore(client, 'jobs', 'mine', false);
  await awaitPropagation(client);
  await expect(restore()).rejects.toThrow('INVALID_TOPIC');
});

test('a request that waits for its coordinator writes no share state after the topic has opened', async () => {
  const properties = {
    'share.coordinator.state.topic.num.partitions': '1',
    'broker.session.timeout.ms': '30000',
  };
  const cluster = await TestCluster.start({ roles: ['broker,controller', 'broker'], properties });
  onTestFinished(() => cluster.close());
  const [leader, coordinator] = cluster.nodes;
  const services = leader!.server.services!;
  const { metadata, replicaManager, shareStatePersister } = services;
  const client = connect(services, leader!.port);
  await createTopics(client, [
    { name: 'jobs', assignment: [[1]], configs: new Map([['backup.restore.in.progress', 'mine']]) },
    { name: '__share_group_state', assignment: [[2]] },
  ]);
  // Other requests on its connection would wait for the late one.
  const target = new RestoreTarget(connect(services, leader!.port), 'jobs', 'mine');
  await target.send(0, {});
  const partitions = [{ partition: 0, leaderEpoch: 0, stateEpoch: 1, startOffset: 0 }];
  const state = {
    groupId: 'workers',
    topics: [{ topicId: metadata().topics.topic('jobs')!.id, partitions }],
  };
  await shareStatePersister.initialize(state);
  await coordinator!.server.stop();

  const late = target
    .send(0, { fromOffset: 0, records: batchOf([Buffer.from('job')]), groupId: 'workers', startOffset: 1 })
    .catch(String);
  const log = replicaManager.partitionOrThrow({ topic: 'jobs', partition: 0 }).leaderLog();
  await expect.poll(() => log.highWatermark).toBe(1);
  await endTopicRestore(client, 'jobs', 'mine', false);
  await expect.poll(() => log.config.restoreMark).toBe('');
  await coordinator!.restart();
  const outcome = await late;
  expect((await shareStatePersister.readSummary(state)).results[0]!.partitions).toMatchObject([
    { errorCode: 0, startOffset: 0 },
  ]);
  expect(outcome).toContain('jobs is complete');
});

test('a broker changes no group for a restore while it cannot know whether the topic is open', async () => {
  const cluster = await TestCluster.start({
    roles: ['controller', 'broker'],
    properties: { 'broker.session.timeout.ms': '30000' },
  });
  onTestFinished(() => cluster.close());
  const [controller, broker] = cluster.nodes;
  const services = broker!.server.services!;
  const [client, committer, writer] = [0, 1, 2].map(() => connect(services, broker!.port));
  await createTopics(client!, [
    { name: 'jobs', assignment: [[2]], configs: new Map([['backup.restore.in.progress', 'mine']]) },
  ]);
  const target = new RestoreTarget(writer!, 'jobs', 'mine');
  await target.send(0, { fromOffset: 0, records: batchOf([Buffer.from('job')]) });
  await commitOffsets(committer!, 'billing', at(0));
  await setShareOffsets(client!, 'workers', at(0));
  const topicId = services.metadata().topics.topic('jobs')!.id;
  const state = { groupId: 'workers', topics: [{ topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }] };
  const offsets = async () => [
    (await committedOffsets(client!, 'billing')).get('jobs-0')?.offset,
    (await services.shareStatePersister.readSummary(state)).results[0]!.partitions[0]!.startOffset,
  ];
  await controller!.server.stop();
  const changes = Promise.all([
    commitOffsets(committer!, 'billing', at(1, 0), undefined, 'mine'),
    target.send(0, { groupId: 'workers', startOffset: 1 }),
  ]);
  const reset = setShareOffsets(connect(services, broker!.port), 'others', at(1), 'mine').then(() => 'done');
  expect(await Promise.race([changes, reset, client!.pause(500)])).toBeUndefined();
  expect(await offsets()).toEqual([0, 0]);
  await controller!.restart();
  await Promise.all([changes, reset]);
  expect(await offsets()).toEqual([1, 1]);
});
