import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { leftBehind } from '../../../../src/programs/tools/odradek/mirror/left-behind.ts';
import {
  PATIENCE,
  ClusterWithClients,
  startEastAndWest,
  startWest,
} from '../../../support/in-process/mirrored-clusters.ts';

const OPEN_KEY = 'allow.everyone.if.no.acl.found';

/** Connections without a login are `User:ANONYMOUS`. */
const withAcls = (isOpen: boolean, superUser = 'User:ANONYMOUS') => ({
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': superUser,
  [OPEN_KEY]: isOpen,
});

const may = async (site: ClusterWithClients, question: string) =>
  (await site.run(`acl why --principal User:shop --operation ${question}`)).exitCode === 0;

describe('the rights of a move', { timeout: 120_000 }, () => {
  test('a moved application keeps its rights when the source takes them, and a copy loses them', async () => {
    const properties = withAcls(false);
    const { east, west } = await startEastAndWest(
      { topics: { orders: 1, other: 1 }, properties },
      { properties },
    );
    for (const rights of ['write --topic *', 'read --group billing', 'write --transactional-id till'])
      await east.must(`acl allow User:shop ${rights}`);
    await west.must('mirror create east --acls');
    await west.checkpoint();
    await west.must('mirror promote east --topic orders');
    await east.must('acl remove -p User:shop --execute');
    await east.must('acl deny User:shop all --topic *');
    await expect.poll(() => may(west, 'Write --topic other'), PATIENCE).toBe(false);
    for (const question of ['Write --topic orders', 'Read --group billing', 'Write --transactional-id till'])
      expect(await may(west, question), question).toBe(true);
    await expect
      .poll(() => west.must('mirror status east'), PATIENCE)
      .toContain('only this cluster has ALLOW User:shop READ on GROUP LITERAL billing');

    await east.must('topic create later');
    await expect.poll(() => west.must('topic list'), PATIENCE).toContain('later');
    expect(await west.must('acl list --topic later')).toMatch(/later +User:shop +\* +deny +All/);
  });

  test('no copy is created before its ACLs', async () => {
    const properties = withAcls(true);
    const { east, west } = await startEastAndWest({ topics: { orders: 1 }, properties }, { properties });
    await east.must('acl allow User:shop idempotent-write --cluster');
    await west.must('mirror create east --acls');
    await west.checkpoint();
    east.cluster.failNext('DescribeAcls', 'CLUSTER_AUTHORIZATION_FAILED', { times: 25 });
    await east.must('acl allow User:pay read --topic payments');
    await east.must('topic create payments');
    await expect.poll(() => west.must('topic list'), PATIENCE).toContain('payments');
    expect(await may(west, 'Read --topic payments')).toBe(false);
    expect(await may(west, 'Alter --cluster')).toBe(true);
  });

  test('check names hidden topics of an open source, and its advice shuts nobody out', async () => {
    const east = await ClusterWithClients.start({
      topics: { orders: 1, payments: 1, 'hr-staff': 1 },
      properties: withAcls(true, 'User:admin'),
    });
    const { west } = await startWest(east.cluster.clientSettings().java, { properties: withAcls(false) });
    const first = await east.run('acl allow User:pay read --topic payments');
    expect(first).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('shuts all other logins out'),
    });
    await east.must('acl allow User:hr all --topic hr- --prefix');
    const report = await west.must('mirror check east --acls');
    expect(report).toContain('1 topic to copy');
    expect(report).toContain("topic hr-*, payments: hidden from the mirror's user");
    expect(report).toContain(`${OPEN_KEY} is false here, and true at the source`);

    for (const resource of ['payments', 'hr- --prefix']) {
      const given = await east.run(`acl allow User:ANONYMOUS read describe-configs --topic ${resource}`);
      expect(given).toMatchObject({ exitCode: 0, stderr: '' });
    }
    const second = await west.must('mirror check east --acls');
    expect(second).toContain('3 topics to copy');
    expect(second).not.toContain('hidden');
    expect(await may(east, 'Write --topic orders')).toBe(true);
    expect((await east.run('acl deny User:eve all --cluster')).stderr).toContain('Alter on the cluster');
  });
});

describe('what a move leaves behind', { timeout: 120_000 }, () => {
  test('check, create and promote name internal and unselected topics', async () => {
    const topics = { orders: 1, skipped: 1, '_confluent-metrics': 1, '_confluent-ksql-a': 1, __offsets: 1 };
    const { east, west } = await startEastAndWest({ topics });
    const byPrefix = JSON.parse(await west.must('mirror check east --topic _confluent* --json'));
    expect(byPrefix.topics).toEqual(['_confluent-ksql-a']);
    const created = await west.must('mirror create east --exclude-topic skipped');
    expect(created).toContain('3 topics to copy');
    expect(created).toContain('topic _confluent-metrics: not copied, because it is internal');
    expect(created).toContain("topic skipped: not copied, because the mirror's options");
    await west.checkpoint();
    const named = async (isForced: boolean) =>
      (await leftBehind(west.client, 'east', { isForced })).map(({ topic, text }) => topic || text);
    expect(await named(false)).toEqual(expect.arrayContaining(['_confluent-metrics', 'skipped']));
    const forced = ['_confluent-metrics', expect.stringContaining('may be incomplete')];
    expect(await named(true)).toEqual(expect.arrayContaining(forced));
    const copies = (await west.status()).topics.map(({ name }) => name);
    expect(copies).toEqual(['__offsets', '_confluent-ksql-a', 'orders']);
    expect(await west.must('mirror promote east --topic orders')).toContain(
      "topic skipped: not copied, because the mirror's options",
    );
    await east.cluster.brokers[0]!.kill();
    for (const isForced of [true, false])
      expect(await named(isForced)).toEqual(expect.arrayContaining(forced));
  });

  test('check names the way on for a source that ends each connection at the first request', async () => {
    const server = createServer(socket =>
      socket.on('error', () => {}).once('data', () => socket.resetAndDestroy()),
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const { west } = await startWest({
      'bootstrap.servers': `127.0.0.1:${(server.address() as AddressInfo).port}`,
    });
    expect((await west.run('mirror check east')).stdout).toMatch(
      /security\.protocol.*Event Hubs.*MirrorMaker 2/,
    );
  });

  test('check names the way on for a source with an old protocol', async () => {
    const { east, west } = await startEastAndWest();
    east.cluster.failNext('Fetch', 'UNSUPPORTED_VERSION');
    expect((await west.run('mirror check east')).stdout).toMatch(/Apache Kafka 2\.1 or later.*MirrorMaker 2/);
  });
});
