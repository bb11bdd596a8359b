import { expect, test } from 'vitest';
import { apacheKafka } from '../../support/apache-kafka/apache-kafka.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { placeSourceFile, type Side, startSecured } from './secured-cluster.ts';
import { type Address, lineOf, Shop } from './shop.ts';
import { KraftCluster, PATIENCE, type AdministeredCluster } from './administered-cluster.ts';
import { startWithZooKeeper } from './zookeeper.ts';

/* A shop moves from Apache Kafka to Odradek with the commands of docs/operators/MIRRORING.md. */

const STEPS = {
  check: snippetWith('^# Check the old cluster'),
  allow: snippetWith('^# Let the mirror read one topic and one group'),
  allowCluster: snippetWith('^# Let the mirror list groups and ACLs'),
  copy: snippetWith('^# Copy the old cluster'),
  promote: snippetWith('^# Switch to the new cluster'),
  end: snippetWith('^# End the move'),
};
const PASSWORD = 'only-the-file-has-this';
const SHOP_RIGHTS = [
  'read write --topic orders',
  'write --topic totals',
  'all --topic counter- --prefix',
  'read --group billing',
  'read --group shipping',
  'all --group counter',
  'write --transactional-id till',
  'write --transactional-id counter- --prefix',
];
const TOPICS = ['orders', 'totals', 'counter-disk-changelog', 'counter-memory-changelog'];

async function createTopics(source: AdministeredCluster): Promise<void> {
  await source.must('topic create orders -p 3 -c retention.ms=86400000');
  await source.must('topic create totals -p 2');
}

async function startReaders(shop: Shop, address: Address) {
  const readers = await Promise.all([shop.counter(address), shop.billing(address), shop.shipping(address)]);
  return { stop: () => Promise.all(readers.map(reader => reader.stop())) };
}

/** Runs the shop at the source, follows the manual from `copy` on, and runs the shop at the target. */
async function move(
  shop: Shop,
  from: Side<AdministeredCluster>,
  to: Side<KraftCluster>,
  copy: string,
): Promise<void> {
  const variables = { NEW: to.site.bootstrap };
  let [till, readers] = await Promise.all([shop.till(from.address), startReaders(shop, from.address)]);
  await shop.until('the groups have read', () => shop.billed.length > 0 && shop.shipped.length > 0);
  await shop.until('orders are counted', async () => (await from.site.read('totals')).length > 0);

  expect(await to.site.follow(copy, variables)).toContain('has 5 topics to copy');
  await to.site.caughtUp('old');
  expect((await to.site.run('produce orders early')).stderr).toContain("mirror 'old'");
  const early = await to.site.run('mirror promote old --timeout 0');
  expect(early).toMatchObject({ exitCode: 1, stdout: expect.stringContaining('Stop its consumers') });

  // The readers stop first, so that they must continue in the middle of the logs.
  await readers.stop();
  await shop.sold(6);
  await till.stop();
  expect(await to.site.follow(STEPS.promote, variables)).toContain('Promoted 5 topics');
  await to.site.expectCopyOf(from.site, TOPICS);
  expect(await to.site.must('config show topic orders')).toMatch(/retention\.ms\W+86400000/);

  [till, readers] = await Promise.all([shop.till(to.address), startReaders(shop, to.address)]);
  await shop.sold(10);
  await till.stop();
  const committed = shop.committed.sort();
  const unreadBy = (read: readonly string[]) => committed.filter(line => !read.includes(line));
  await shop
    .until('the groups have read all', () => [shop.billed, shop.shipped].flatMap(unreadBy).length === 0)
    .catch(async cause => {
      const groups = ['billing', 'shipping'].map(group => to.site.must(`group describe ${group}`));
      const unread = { billing: unreadBy(shop.billed), shipping: unreadBy(shop.shipped) };
      throw new Error([JSON.stringify(unread), ...(await Promise.all(groups))].join('\n'), { cause });
    });
  await shop.until(
    'all is counted',
    async () => (await to.site.read('totals')).length >= 2 * committed.length,
  );
  await readers.stop();

  const orders = await to.site.read('orders');
  expect(shop.problemsOf(orders.map(lineOf))).toEqual([]);
  expect(shop.problemsOf(shop.billed)).toEqual([]);
  expect(shop.problemsOf(shop.shipped)).toEqual([]);
  const totals = Map.groupBy(await to.site.read('totals'), ({ key }) => key);
  for (const [key, own] of Map.groupBy(orders, order => order.key)) {
    const counts = own.map((_, index) => `${index + 1}`);
    for (const store of ['disk', 'memory'])
      expect(totals.get(`${store}-${key}`)?.map(({ value }) => value)).toEqual(counts);
  }

  expect((await to.site.status('old')).summary.notes).toEqual([]);
  await from.site.must('produce orders forgotten');
  await expect.poll(() => to.site.must('mirror status old'), PATIENCE).toContain('Producers may still write');
  expect(await to.site.follow(STEPS.end, variables)).toContain('Deleted the mirror old');
  expect(await to.site.read('orders')).toEqual(orders);
}

test('a shop moves from a secured Apache Kafka 4.4, with its ACLs', { timeout: 900_000 }, async () => {
  const user = ['--add-scram', `SCRAM-SHA-256=[name=mirror,password=${PASSWORD}]`];
  const from = await startSecured(await apacheKafka('4.4.0'), user);
  const to = await startSecured(odradek());
  await createTopics(from.site);
  for (const rights of SHOP_RIGHTS) await from.site.must(`acl allow User:app ${rights}`);
  placeSourceFile(to.site, from, PASSWORD);

  await from.site.must('acl allow User:mirror describe --topic orders');
  const lacks = await to.site.run('mirror check old --acls --topic orders --topic totals --group billing');
  expect(lacks.exitCode).toBe(1);
  expect(lacks.stdout.split('\n').filter(line => line.startsWith('problem'))).toEqual([
    "problem: topic totals: the mirror's user needs Read and DescribeConfigs on this topic",
    "problem: topic orders: the mirror's user needs Read on this topic",
    "problem: topic orders: the mirror's user needs DescribeConfigs on this topic",
    "problem: group billing: the mirror's user needs Describe on this group. Its offsets are not copied",
    "problem: ACLs cannot be copied: the mirror's user needs Describe on the cluster",
  ]);
  expect((await to.site.run('mirror check old')).stdout).toContain("topic *: hidden from the mirror's user");
  await from.site.follow(`${STEPS.allow}\n${STEPS.allowCluster}`, {
    OLD: from.site.bootstrap,
    TOPIC: '*',
    GROUP: '*',
  });
  await expect
    .poll(() => to.site.follow(STEPS.check, { NEW: to.site.bootstrap }), PATIENCE)
    .not.toMatch(/hidden from|allow\.everyone/);

  await move(new Shop(true), from, to, STEPS.copy);
  const acls = 'acl list -p User:app --json';
  expect(await to.site.must(acls)).toBe(await from.site.must(acls));
  expect(to.site.placesOf('counter-disk-changelog').length).toBeGreaterThan(3);
  expect(to.site.placesOf(PASSWORD)).toEqual([]);
});

test('a shop moves from Apache Kafka 3.9 with ZooKeeper', { timeout: 900_000 }, async () => {
  const [source, target] = [await startWithZooKeeper('3.9.1'), await KraftCluster.create()];
  await target.cluster.start();
  await createTopics(source);
  target.place('old.properties', `bootstrap.servers=${source.bootstrap}\n`);
  const copy = STEPS.copy.replaceAll(' --acls', '');
  await move(new Shop(), { site: source, address: source }, { site: target, address: target }, copy);
});
