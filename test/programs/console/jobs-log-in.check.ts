import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { fetchKcat } from '../../support/clients/client-tools.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { TestProvider } from './identity-provider.ts';
import { ProxiedConsoles } from './proxied-console.ts';

test('log in through a proxy by single sign-on, work with the own rights, and lose access with the account', async () => {
  const [port] = (await freePorts(1)) as [number];
  const redirectUri = `https://localhost:${port}/kafka/signed-on`;
  // The provider is at 127.0.0.1, so the browser comes back from another site.
  const provider = await TestProvider.start(redirectUri);
  onTestFinished(() => provider.stop());
  provider.tokenSeconds = 12;
  const cluster = await createCluster({
    brokers: 1,
    topics: { orders: { partitions: 1 }, salaries: { partitions: 1 } },
    security: { users: { frieda: { allow: { topic: 'orders' } } } },
    properties: provider.brokerProperties,
  });
  onTestFinished(() => cluster.close());
  const proxied = new ProxiedConsoles();
  onTestFinished(() => proxied.close());
  const { java, librdkafka } = cluster.clientSettings();
  const trust = Object.entries(java).filter(([key]) => !key.startsWith('sasl.'));
  const ofManual = snippetWith('client.id=odradek-console').trim().split('\n');
  const signOn = {
    ...Object.fromEntries(ofManual.map(line => line.split('='))),
    ...provider.consoleProperties,
  };
  const site = await proxied.startConsole(
    port,
    ...['-b', cluster.bootstrapServers, '--oidc-config', proxied.properties('oidc.properties', signOn)],
    ...['--command-config', proxied.properties('client.properties', Object.fromEntries(trust))],
  );
  await proxied.startNginx([site]);
  expect(site.lines).toContain(`Its redirect address at the provider is ${redirectUri}`);

  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const wanted = `${site.url}topics?filter=r`;
  const tab = await Tab.open(browser, wanted);
  const { page } = tab;
  const seen: Promise<string>[] = [];
  page.on('requestfinished', request => {
    const answer = request
      .response()
      .then(async each => `${await each!.headerValue('set-cookie')} ${await each!.text()}`);
    // A redirect has no body.
    seen.push(answer.catch(() => request.url()));
  });
  const logIn = async (account: string): Promise<void> => {
    await tab.button('Log in with single sign-on').click();
    await tab.field('Account').fill(account);
    await tab.button('Continue').click();
  };
  await logIn('stranger');
  await tab.sees('The identity provider has refused the login: access_denied, not of this company.');
  await tab.inspect();
  await logIn('frieda');
  await tab.sees('frieda', 'orders', '1 topic');
  expect(page.url()).toBe(wanted);

  await tab.link('orders').click();
  await tab.button('Produce').click();
  await tab.field('Value').fill('signed on');
  await tab.button('Produce').click();
  await expect.poll(() => page.locator('dialog').count()).toBe(0);
  const settings = proxied.properties('kcat.properties', librdkafka);
  const read = await runCommand(await fetchKcat(), ['-F', settings, '-C', '-t', 'orders', '-e', '-q']);
  expect(read.stdout).toBe('signed on\n');

  await tab.link('Topics').click();
  await expect.poll(() => provider.renewals).toBeGreaterThan(0);
  provider.closed.add('frieda');
  await tab.sees('Your session has ended.', 'The identity provider has refused to renew your token');
  const received = (await Promise.all(seen)).join();
  expect(received).toContain('"user":"frieda"');
  expect(provider.tokens.filter(token => received.includes(token))).toEqual([]);
  expect(tab.faults.filter(fault => !fault.startsWith(`a request for ${provider.issuer}/`))).toEqual([]);
});
