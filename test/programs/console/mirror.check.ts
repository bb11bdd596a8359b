import { expect, onTestFinished, test } from 'vitest';
import { startEastAndWest } from '../../support/in-process/mirrored-clusters.ts';
import { launchChromium, Tab } from './browser-tab.ts';

test('the console shows a mirror, and explains why its topics cannot be changed', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const { east, west } = await startEastAndWest({ topics: { orders: {}, clicks: {} } }, { console: true });
  await east.must('produce orders a');
  await west.must('mirror create east');
  await west.checkpoint();
  const tab = await Tab.open(browser, west.cluster.consoleUrl!);
  await tab.sees('Nothing is wrong', /east Copying \S+ 2 100 % [\d.]+ (ms|seconds?) .* old/);

  await east.must('topic delete clicks');
  await east.must('topic create clicks');
  await tab.sees(
    /Warning The mirror east is blocked: clicks-0 has stopped/,
    /Problem east: topic clicks: partition 0: the source has deleted the topic/,
  );
  await tab.inspect();

  await tab.go('/topics');
  await tab.sees('orders Mirrored');
  await tab.go('/topic', { name: 'orders', tab: 'partitions' });
  await tab.sees('read-only copy of the mirror east', 'run: odradek mirror promote east');
  for (const name of ['Produce', 'Add partitions']) expect(await tab.button(name).isDisabled()).toBe(true);
  await tab.inspect();
  await tab.link('Empty or delete').click();
  await tab.button('Empty').click();
  await tab.sees('Topic orders is a read-only copy of the mirror east');
  await tab.page.keyboard.press('Escape');
  await tab.button('Delete').click();
  await tab.sees('The mirror east copies it again');
  await tab.page.keyboard.press('Escape');

  // The exit code depends on whether a checkpoint has skipped the stopped partition by now.
  expect((await west.run('mirror promote east --force')).stdout).toContain('Promoted 2 topics');
  await expect.poll(() => tab.button('Produce').isEnabled()).toBe(true);
  await tab.go('/');
  await tab.sees(/east Promoted/);
  expect(tab.faults).toEqual([]);
});

test('a mirror whose source is dead waits, and copies again when the source is back', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const { east, west } = await startEastAndWest({ topics: { orders: {} } }, { console: true });
  await west.must('mirror create east');
  await west.checkpoint();
  const tab = await Tab.open(browser, west.cluster.consoleUrl!);
  await tab.sees('east Copying');

  await east.cluster.brokers[0]!.kill();
  await tab.sees(/east Waiting \S+ 1 – /);
  expect(await west.must('mirror status east')).toMatch(/^Mirror east of cluster \S+: waiting/);
  await east.cluster.brokers[0]!.restart();
  await tab.sees('east Copying');
  expect(tab.faults).toEqual([]);
});
