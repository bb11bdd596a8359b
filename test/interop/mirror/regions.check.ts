import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { difference, readReplica } from '../../support/logs/replicas.ts';
import { busiestLeader, committedOffsets } from '../../support/processes/cluster-process-admin.ts';
import { findingsOf } from '../../support/ledger/findings.ts';
import { describeFindings, problemsOf } from '../../support/ledger/problems.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { entryOf, lineOf, Shop } from './shop.ts';
import { KraftCluster, PATIENCE, testFolder } from './administered-cluster.ts';
import { SlowLink } from './slow-link.ts';

/* Two clusters of Odradek, 80 ms apart, with the commands of docs/operators/MIRRORING.md for a second region. */

const STEPS = {
  copy: snippetWith('^# Keep a copy in the west'),
  failOver: snippetWith('^# Fail over to the west'),
  save: snippetWith('^# Save what only the east has'),
  copyBack: snippetWith('^# Copy the west to the east'),
  goBack: snippetWith('^# Return to the east'),
};
const PARTITIONS = [0, 1, 2];

/** The table of a forced promotion, by partition. */
function lossesIn(output: string) {
  const rows = output.split('\n').filter(line => line.startsWith('orders '));
  return rows.map(row => {
    const [, , end, , aborted, complete, groups] = row.split(/\s+/);
    return {
      endOffset: Number(end),
      abortedOffset: Number(aborted === '-' ? end : aborted),
      completeMs: Date.parse(complete!),
      groupsMs: Date.parse(groups!),
    };
  });
}

function offsetsOfBilling({ cluster }: KraftCluster): Promise<number[]> {
  return cluster.eventually('the offsets of billing', PATIENCE.timeout, () =>
    committedOffsets(cluster, 'billing', 'orders', PARTITIONS.length),
  );
}

function differencesOfReplicas({ cluster }: KraftCluster): string[] {
  return PARTITIONS.flatMap(partition => {
    const [first, ...others] = cluster.nodes.map(node => readReplica(node, `orders-${partition}`)!);
    return others.flatMap(other => difference(first!, other) ?? []);
  });
}

/** Writes an order to partition 0 in a transaction that stays open. */
async function beginSlowOrder({ bootstrap }: KraftCluster) {
  const kafka = new Kafka({
    brokers: bootstrap.split(','),
    logLevel: logLevel.NOTHING,
    connectionTimeout: 30_000,
  });
  const producer = kafka.producer({
    transactionalId: 'slow-till',
    maxInFlightRequests: 1,
    transactionTimeout: 600_000,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const transaction = await producer.transaction();
  const [sent] = await transaction.send({ topic: 'orders', messages: [{ partition: 0, value: 'slow' }] });
  return { transaction, offset: Number(sent!.baseOffset) };
}

test('a copy goes on through failures, fails over with only the printed losses, and returns', async () => {
  const [east, west] = [await KraftCluster.create(), await KraftCluster.create()];
  const link = new SlowLink(80);
  west.place('east.properties', `bootstrap.servers=${await link.leadTo(east.cluster)}\n`);
  east.place('west.properties', `bootstrap.servers=${await link.leadTo(west.cluster)}\n`);
  await Promise.all([east.cluster.start(), west.cluster.start()]);
  const variables = { EAST: east.bootstrap, WEST: west.bootstrap };
  await east.must('topic create orders -p 3');
  const shop = new Shop();
  const startShop = (site: KraftCluster) => Promise.all([shop.till(site), shop.billing(site)]);
  let [till, billing] = await startShop(east);
  await shop.until('the group has read', () => shop.billed.length > 0);
  await west.follow(STEPS.copy, variables);
  await west.caughtUp('east');

  for (const { cluster } of [east, west]) {
    const { process: victim } = await busiestLeader(cluster, ['orders', '__consumer_offsets']);
    await victim.kill();
    await shop.sold(3);
    await west.caughtUp('east');
    await victim.start();
    for (const { process } of cluster.nodes) {
      await cluster.waitUntilHealthy(['orders', '__consumer_offsets']);
      await process.stop();
      await shop.sold(2);
      await process.start();
    }
    await west.caughtUp('east');
  }

  // The east commits a transaction and sells more after the link has failed, so there is something to lose.
  const offsetsBefore = await offsetsOfBilling(east);
  expect(Math.min(...offsetsBefore)).toBeGreaterThan(0);
  await west.caughtUp('east');
  const slow = await beginSlowOrder(east);
  await shop.until('the open transaction is copied', async () => {
    const { endOffset, stableOffset } = (await west.status('east')).partitions[0]!;
    return endOffset > slow.offset && stableOffset === slow.offset;
  });
  link.isCut = true;
  await slow.transaction.commit();
  await shop.sold(4);
  await Promise.all([east.cluster.dispose(), till.kill(), billing.kill()]);

  const losses = lossesIn(await west.follow(`set +e\n${STEPS.failOver}test $? = 2`, variables));
  expect(losses).toHaveLength(PARTITIONS.length);
  expect(losses[0]!.abortedOffset).toBe(slow.offset);
  const kept = (await west.read('orders')).map(lineOf);
  expect(kept).not.toContain(`0 ${slow.offset} slow`);
  const findings = findingsOf(shop.orders, kept.map(entryOf));
  const lost = findings.flatMap(({ kind, write }) => (kind === 'lost' ? write! : []));
  expect(lost.length).toBeGreaterThan(0);
  for (const { partition, offset, timeMs } of lost) {
    const { abortedOffset, completeMs, groupsMs } = losses[partition]!;
    expect(offset).toBeGreaterThanOrEqual(abortedOffset);
    expect(timeMs).toBeGreaterThan(groupsMs);
    if (offset >= losses[partition]!.endOffset) expect(timeMs).toBeGreaterThan(completeMs);
  }
  expect(describeFindings(findings.filter(({ kind }) => kind !== 'lost'))).toEqual([]);
  const offsets = await offsetsOfBilling(west);
  for (const partition of PARTITIONS)
    expect(offsets[partition]).toBeGreaterThanOrEqual(offsetsBefore[partition]!);
  const copied = await west.read('orders', 'uncommitted');

  const soldInEast = shop.orders.length;
  [till, billing] = await startShop(west);
  await shop.sold(4);

  link.mend();
  await east.cluster.start();
  await east.cluster.waitUntilHealthy(['orders', '__consumer_offsets']);
  const original = await east.read('orders', 'uncommitted');
  expect(copied).toEqual(original.filter(({ partition, offset }) => offset < losses[partition]!.endOffset));
  await expect.poll(() => west.must('mirror status east'), PATIENCE).toContain('beyond the promoted copy');
  const folder = testFolder('surplus');
  // The till was killed, perhaps in a transaction. The manual says to repeat the step until that has timed out.
  const save = () => west.follow(STEPS.save, { ...variables, OFFSET: `${losses[0]!.abortedOffset}` }, folder);
  await untilPasses(save, { timeout: 120_000, interval: 2_000 });
  const saved = readFileSync(join(folder, 'orders-0.json'), 'utf8').trim().split('\n');
  expect(saved.map(line => JSON.parse(line).value)).toEqual(
    expect.arrayContaining(['slow', ...lost.filter(each => each.partition === 0).map(each => each.value)]),
  );

  await expect.poll(() => east.must('group list'), PATIENCE).toMatch(/billing.*empty/i);
  await east.follow(STEPS.copyBack, variables);
  await east.caughtUp('west');
  await billing.stop();
  await shop.sold(3);
  await till.stop();
  const billedInWest = shop.billed.length;
  await east.follow(STEPS.goBack, variables);
  await east.expectCopyOf(west, ['orders']);
  [till, billing] = await startShop(east);
  await shop.sold(4);
  await till.stop();

  const later = shop.orders.slice(soldInEast).filter(({ outcome }) => outcome === 'acknowledged');
  const all = [...kept, ...later.map(lineOf)];
  await shop.until('the group has read all', () => all.every(line => shop.billed.includes(line)));
  await billing.stop();
  expect(problemsOf(all.map(entryOf), (await east.read('orders')).map(lineOf).map(entryOf))).toEqual([]);
  const readBefore = new Set(shop.billed.slice(0, billedInWest));
  expect(shop.billed.slice(billedInWest).filter(line => readBefore.has(line))).toEqual([]);
  await expect.poll(() => [east, west].flatMap(differencesOfReplicas), PATIENCE).toEqual([]);
}, 900_000);
