import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { buildProgram } from '../../support/checkout/built-program.ts';
import { HostFolder } from '../../support/commands/host-folder.ts';
import { launchChromium, Tab } from './browser-tab.ts';

/* However a console was started, the button "Print a new link" leads to a link that opens a session. */

const LINK = /http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]+/g;
let browser: Browser;

beforeAll(async () => {
  buildProgram();
  browser = await launchChromium();
});

afterAll(() => browser?.close());

async function askForLink(link: string): Promise<Tab> {
  const tab = await Tab.open(browser, link);
  onTestFinished(() => tab.page.context().close());
  await tab.button('Log out').click();
  await tab.button('Print a new link').click();
  return tab;
}

const WAITS_FOR_SIGTERM = `node -e "process.on('SIGTERM', () => process.exit()); setInterval(() => {}, 60000)"`;

test.each([
  ['dev', 'dev --brokers 1 --port 0 --console'],
  ['dev with a command', `dev --brokers 1 --console -- ${WAITS_FOR_SIGTERM}`],
  ['server start', 'server start server.properties --format-if-new --console'],
  ['host start', 'host start -c server.properties --brokers 1 --console'],
  ['cluster start', 'cluster start nodes --console'],
])('odradek %s', async (_name, line) => {
  const folder = await HostFolder.create();
  const listeners = `PLAINTEXT://${folder.bootstrap},CONTROLLER://${folder.controller}`;
  folder.configure({ listeners }, 'nodes/node-1.properties');
  const running = folder.start(`odradek ${line}`);
  const links = (): string[] => running.output.match(LINK) ?? [];
  await expect.poll(links).toHaveLength(1);
  const tab = await askForLink(links()[0]!);
  await tab.sees('A new link is in that terminal');
  await expect.poll(links).toHaveLength(2);
  await tab.page.goto(links()[1]!);
  await tab.link('Topics').waitFor();
  await running.stop();
});

test('the console of createCluster claims no link, and says where to get one', async () => {
  const cluster = await createCluster({ brokers: 1, console: true });
  onTestFinished(() => cluster.close());
  const tab = await askForLink(cluster.consoleUrl!);
  await tab.sees('cannot print a link', 'read consoleUrl');
  await tab.page.goto(cluster.consoleUrl!);
  await tab.link('Topics').waitFor();
});
