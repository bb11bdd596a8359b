import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { askRegistry, recordSchema, TestRegistry } from '../../support/schemas/test-registry.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { Application, kafkaOf, producerOf } from './applications.ts';
import { placeSourceFile, type Side, startSecured } from './secured-cluster.ts';
import { SequencedProducer } from './sequenced-producer.ts';
import { type KraftCluster, PATIENCE } from './administered-cluster.ts';

/*
 * An untidy Apache Kafka moves by docs/operators/MIRRORING.md, one application at a time. It has open ACLs, a denial beside
 * a prefix, the topics of ksqlDB and MSK Connect, a setting with an older name, deleted records, a hanging transaction, a
 * partition without a leader, an exactly-once application that keeps running, producers that survive a forced promotion,
 * and a registry with a rate limit.
 */

const STEPS = {
  check: snippetWith('^# Check the old cluster'),
  allow: snippetWith('^# Let the mirror read one topic and one group'),
  copy: snippetWith('^# Copy the old cluster'),
  promote: snippetWith('^# Switch to the new cluster'),
  end: snippetWith('^# End the move'),
};
const STATE_TOPICS = ['_confluent-ksql-default__command_topic', '__amazon_msk_connect_offsets_cdc'];
const USERS = ['mirror', 'shop', 'counter'].flatMap(user => [
  '--add-scram',
  `SCRAM-SHA-256=[name=${user},password=${user}-secret]`,
]);
const OPEN = { 'allow.everyone.if.no.acl.found': 'true' };

async function makeUntidy({ site, address }: Side<KraftCluster>): Promise<void> {
  const others = [
    'shop-orders',
    'shop-secret',
    'counts',
    'stuck',
    'audit',
    '_confluent-metrics',
    ...STATE_TOPICS,
  ];
  for (const topic of others) await site.must(`topic create ${topic} -p 1`);
  await site.must('topic create history -p 1 -c message.timestamp.difference.max.ms=86400000');
  const kafkaTool = ['kafka-topics', '--bootstrap-server', site.bootstrap, '--create', '--topic', 'legacy'];
  expect(
    (await runTool([...kafkaTool, '--replica-assignment', '3', '--config', 'min.insync.replicas=1']))
      .exitCode,
  ).toBe(0);
  for (const topic of ['history', 'stuck', 'legacy', ...STATE_TOPICS])
    await site.must(`produce ${topic} a b c d`);
  await site.must('consume history -g reports --from beginning -n 3');
  const admin = kafkaOf(address, 'app').admin();
  await admin.connect();
  // This loads the metadata that the deletion needs.
  await admin.fetchTopicOffsets('history');
  await admin.deleteTopicRecords({ topic: 'history', partitions: [{ partition: 0, offset: '2' }] });
  await admin.disconnect();
  const hanging = await (await producerOf(kafkaOf(address, 'app'), 'hanging')).transaction();
  await hanging.send({ topic: 'stuck', messages: [{ value: 'undecided' }] });
  await site.must('acl allow User:shop read write --topic shop- --prefix');
  await site.must('acl deny User:shop all --topic shop-secret');
  await site.must('acl allow User:shop read --group shop');
}

/** Returns the URL of a registry that refuses every fifth request, and has one subject with a level of its own. */
async function startLimitedRegistry(): Promise<string> {
  const cluster = await createCluster({ brokers: 1 });
  onTestFinished(() => cluster.close());
  const registry = await TestRegistry.start(cluster.bootstrapServers);
  onTestFinished(() => registry.close());
  await registry.register('shop-orders-value', recordSchema('Order', 'id'));
  await registry.succeed('PUT', '/config/shop-orders-value', { compatibility: 'FULL' });
  let count = 0;
  const proxy = createServer(async ({ url }, response) => {
    if (++count % 5 === 0) return void response.writeHead(429, { 'retry-after': '1' }).end('{}');
    const { status, text } = await askRegistry(registry.url, 'GET', url!);
    response.writeHead(status, { 'content-type': 'application/json' }).end(text);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close().closeAllConnections());
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

test('an untidy Apache Kafka 3.9 moves, one application at a time', { timeout: 900_000 }, async () => {
  const from = await startSecured(await apacheKafka('3.9.1'), USERS, OPEN);
  const to = await startSecured(odradek(), USERS, OPEN);
  const [source, target] = [from.site, to.site];
  const variables = { OLD: source.bootstrap, NEW: target.bootstrap };
  const promote = (...topics: string[]) =>
    target.follow(
      STEPS.promote.replace(' -b ', `${topics.map(each => ` --topic ${each}`).join('')} -b `),
      variables,
    );
  const may = async (question: string) =>
    (await target.run(`acl why --principal User:shop --operation ${question}`)).exitCode === 0;
  await makeUntidy(from);
  const survivors = await SequencedProducer.start(source.bootstrap, 'audit', 1);
  const audit: (string | undefined)[] = [];
  for (const each of survivors) audit.push(await each.send(source.bootstrap, 'before'));
  const [shop, counter] = [
    new Application('shop', 'shop-orders'),
    new Application('counter', 'counts', true),
  ];
  for (const each of [shop, counter]) await each.start(from.address);
  await Promise.all([shop.goesOn(), counter.goesOn()]);
  // kafkajs does not start while a partition has no leader, and it fails a transaction whose coordinator moves.
  await counter.inTurn(() => source.cluster.node(3).process.stop());

  // Step 1. The advised rights shut nobody out.
  placeSourceFile(target, from, 'mirror-secret');
  const lacks = (await target.run('mirror check old --acls')).stdout;
  expect(lacks).toMatch(/topic shop-\*.*: hidden from the mirror's user/);
  expect(lacks).toContain('group shop');
  await source.follow(STEPS.allow, { ...variables, TOPIC: 'shop-orders', GROUP: 'shop' });
  await expect.poll(() => target.follow(STEPS.check, variables), PATIENCE).not.toContain('group shop');
  await Promise.all([shop.goesOn(), counter.goesOn()]);

  // Step 2.
  const created = await target.follow(STEPS.copy, variables);
  for (const named of [
    '_confluent-metrics: not copied',
    'shop-secret',
    'message.timestamp.difference.max.ms',
  ])
    expect(created).toContain(named);
  const registry = await TestRegistry.start(target.bootstrap);
  onTestFinished(() => registry.close());
  const imported = await runTool([
    'schema',
    'import',
    await startLimitedRegistry(),
    '--schema-registry',
    registry.url,
  ]);
  expect(imported).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('429') });
  expect(await registry.succeed('GET', '/config/shop-orders-value')).toEqual({ compatibilityLevel: 'FULL' });
  await registry.close();
  const status = () => target.must('mirror status old');
  await expect.poll(status, PATIENCE).toContain('copied in part');
  expect(await status()).toMatch(/stuck.*a transaction is open/);
  expect(await status()).toContain('legacy');
  expect([await may('Write --topic shop-orders'), await may('Write --topic shop-secret')]).toEqual([
    true,
    false,
  ]);

  // The shop moves while the counter commits transactions. Its rights at the source end afterwards.
  await shop.pause();
  expect(await promote('shop-orders', 'history', ...STATE_TOPICS)).toContain('_confluent-metrics');
  await target.expectCopyOf(source, ['shop-orders', 'history', ...STATE_TOPICS]);
  await Promise.all(target.cluster.nodes.map(node => node.process.kill()));
  await target.cluster.start();
  await target.cluster.waitUntilHealthy(['shop-orders', 'history']);
  expect((await target.read('history')).map(({ value }) => value)).toEqual(['c', 'd']);
  expect(await target.must('consume history -g reports -n 1')).toBe('d\n');
  expect(await target.must('config show topic history')).toMatch(/timestamp\.before\.max\.ms\W+86400000/);
  await shop.start(to.address);
  await source.must('acl deny User:* write --topic shop- --prefix');
  await source.must('acl remove -p User:shop --execute');
  await source.must('acl allow User:marker write --transactional-id marker');
  await expect.poll(() => target.must('acl list'), PATIENCE).toContain('User:marker');
  await Promise.all([shop.goesOn(), counter.goesOn()]);
  expect(await may('Write --topic shop-secret')).toBe(false);

  // The counter moves.
  await counter.pause();
  await promote('counts');
  await target.expectCopyOf(source, ['counts']);
  // That group has the offset of the last record.
  expect(await target.must('consume counts -g counter-input --committed -n 1')).toBe(
    `${counter.ledger.written.at(-1)!.value}\n`,
  );
  await counter.start(to.address);
  await Promise.all([shop.goesOn(), counter.goesOn()]);

  // The rest cannot move without a loss, and the commands say so.
  const refused = await target.run('mirror promote old --timeout 0');
  expect(refused).toMatchObject({
    exitCode: 1,
    stdout: expect.stringMatching(/stuck.*a transaction is open/),
  });
  expect(await target.run('mirror promote old --force')).toMatchObject({
    exitCode: 2,
    stdout: expect.stringMatching(/warning: .*legacy/),
  });
  expect((await target.read('stuck')).map(({ value }) => value)).toEqual(['a', 'b', 'c', 'd']);
  // A newcomer with the id of a survivor would make the survivor's next record look like a repetition.
  const newcomers = await SequencedProducer.start(target.bootstrap, 'audit', 30);
  const twins = newcomers.filter(each => survivors.some(({ producerId }) => producerId === each.producerId));
  for (const each of [newcomers[0]!, ...twins].flatMap(each => [each, each]))
    audit.push(await each.send(target.bootstrap, 'new'));
  expect(audit).not.toContain(undefined);
  for (const each of survivors) audit.push(await each.send(target.bootstrap, 'after'));
  expect((await target.read('audit')).map(({ offset, value }) => `${offset} ${value}`)).toEqual(
    audit.filter(each => each !== undefined),
  );
  expect(await target.follow(STEPS.end, variables)).toContain('Deleted the mirror old');
  for (const each of [shop, counter]) {
    await each.goesOn();
    await each.finish();
    const stored = (await target.read(each.topic)).map(({ offset, value }) => ({ offset, value }));
    expect(each.ledger.problems(stored)).toEqual([]);
  }
});
