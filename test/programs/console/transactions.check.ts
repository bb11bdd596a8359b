import { expect, onTestFinished, test } from 'vitest';
import { commitOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { ClusterWithClients } from '../../support/in-process/mirrored-clusters.ts';
import { WireProducer } from '../../support/wire/wire-producer.ts';
import { launchChromium, Tab } from './browser-tab.ts';

const HOUR_MS = 3_600_000;

test('a hanging transaction is in the verdict and in the list, and its waiting group links to it', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const served = await ClusterWithClients.start({
    console: true,
    topics: { orders: { partitions: 3 } },
    // So that a partition can have a transaction that its coordinator does not know.
    properties: { 'transaction.partition.verification.enable': false },
  });
  const producer = async (id: string): Promise<WireProducer> => {
    const opened = await WireProducer.open(served.cluster.brokers[0]!.port, id, { timeoutMs: 600_000 });
    onTestFinished(() => opened.close());
    return opened;
  };
  // Each batch has three records. Partition 1 has a committed batch, its marker at 3, and a live transaction from 4.
  const checkout = await producer('checkout');
  for (const isCommitted of [true, false]) {
    await checkout.addPartitions('orders', 1);
    await checkout.produce('orders', 1);
    if (isCommitted) await checkout.end(true);
  }
  await (await producer('lost')).produce('orders', 2, { baseTimestamp: Date.now() - 3 * HOUR_MS });
  const groups = { billing: [2, 0], uncommitted: [2, 2], shipping: [1, 3], slow: [1, 1] } as const;
  for (const [group, [partition, offset]] of Object.entries(groups))
    await commitOffsets(served.client, group, [{ topic: 'orders', partition, offset }]);

  const tab = await Tab.open(browser, served.cluster.consoleUrl!);
  await tab.sees('Warning A transaction hangs in orders-2 from offset 0.', 'odradek txn abort orders 2 0');
  await tab.button('Why?').click();
  await tab.sees('What holds back readers of orders-2?', 'It will not end by itself.');

  await tab.go('/transactions');
  await tab.sees(
    /lost Hanging at least 3 hours orders 2 billing – \d/,
    /checkout Ongoing [\d.]+ \w+ orders 1 shipping 10 minutes/,
    '2 transactions',
  );
  await tab.inspect();
  await tab.link('shipping').click();
  await tab.sees(/The group waits for the transaction of checkout in orders 1\. It has been open for/);

  await tab.go('/group', { id: 'billing' });
  await tab.sees('The group waits for the transaction of lost in orders 2. It hangs');
  await tab.page.setViewportSize({ width: 375, height: 700 });
  await tab.button('Skip a record').waitFor();
  await tab.inspect();
  await tab.link('lost').click();
  await tab.sees('lost Hanging', '1 transaction');

  await served.must('txn abort orders 2 0');
  await tab.sees('lost Empty');
  await tab.go('/');
  await tab.sees('Brokers');
  expect(await tab.page.innerText('main')).not.toContain('hangs');
  expect(tab.faults).toEqual([]);
});
