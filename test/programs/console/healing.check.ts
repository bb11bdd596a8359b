import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { launchChromium, Tab } from './browser-tab.ts';

test('the first page shows what a separate controller has healed, and what it cannot heal', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const cluster = await createCluster({
    brokers: 3,
    controllers: 1,
    console: true,
    topics: { pairs: { partitions: 3, replicationFactor: 2 }, everywhere: { replicationFactor: 3 } },
    properties: {
      'healing.replacement.enable': true,
      'healing.replacement.delay.ms': 500,
      'broker.session.timeout.ms': 10_000,
      'healing.replacement.min.free.percent': 0,
    },
  });
  onTestFinished(() => cluster.close());
  const tab = await Tab.open(browser, cluster.consoleUrl!);
  await tab.sees('What is the cluster healing?', 'Nothing is being healed.');

  await cluster.brokers[2]!.kill();
  await tab.sees(/The last act was at .*a replica has moved/);
  const troubles = tab.page.locator('.problems');
  await expect
    .poll(() => troubles.innerText())
    .toMatch(/Blocked, broker 3: no other broker can take.*everywhere-0[\s\S]*add one/);
  const findings = await tab.page.locator('.problems > li').allInnerTexts();
  const { stdout } = await runTool(['cluster', 'status', '--json', '-b', cluster.bootstrapServers]);
  const [{ message, effect, next }] = JSON.parse(stdout).problems;
  expect(message).toMatch(/^Broker 3 at .* is not running/);
  expect(findings[0]!.replace(/\s+/g, ' ')).toBe(`Critical ${message} ${effect} ${next}`);
  await tab.page.getByText('journals, newest first').click();
  await tab.sees(/node 101 · pairs · healing: replacement/);
  await tab.inspect();

  await tab.go('/topic', { name: 'pairs' });
  await tab.button('Healing').click();
  await tab.sees('How was pairs healed?', /a replica has moved.*from: 3/);
  expect(tab.faults).toEqual([]);
});
