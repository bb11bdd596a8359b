import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { launchChromium, Tab } from './browser-tab.ts';

test("a broker's page tells why its disk is not getting emptier", async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const properties = { 'log.retention.check.interval.ms': 50, 'log.initial.task.delay.ms': 0 };
  const cluster = await createCluster({ brokers: 1, console: true, properties });
  onTestFinished(() => cluster.close());
  const odradek = async (line: string) =>
    (await runTool([...line.split(' '), '-b', cluster.bootstrapServers])).stdout;
  await odradek('config set broker all backup.retention.paused=true');
  await odradek('topic create orders -p 1 -c retention.ms=1000');
  await odradek(`produce orders ${'x'.repeat(600_000)}`);
  await expect.poll(() => odradek('why disk')).toContain('Retention is paused');

  const tab = await Tab.open(browser, cluster.consoleUrl!);
  await tab.sees('What is the cluster healing?');
  await tab.go('/broker', { id: '1' });
  await tab.button('Why not emptier?').click();
  await tab.sees(/Hold 1 stops retention.*Retention is paused/, /run: odradek cluster resume-retention/);
  expect(await tab.page.getByRole('table', { name: 'Held segments' }).innerText()).toMatch(
    /orders\s+1\s+600/,
  );
  await tab.inspect();
  expect(tab.faults).toEqual([]);
});
