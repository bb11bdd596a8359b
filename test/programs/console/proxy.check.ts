import { readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Cluster, createCluster } from '../../../src/cluster/create-cluster.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { launchChromium, Tab } from './browser-tab.ts';
import { PROXY_ADDRESS, ProxiedConsoles, type Site } from './proxied-console.ts';

/*
 * `odradek console` behind Debian's nginx. One server of nginx has the block of the manual. The other has nginx's
 * defaults, and takes the sub-path away.
 */

const proxied = new ProxiedConsoles();
let cluster: Cluster;
let manual: Site;
let plain: Site;

beforeAll(async () => {
  cluster = await createCluster({
    brokers: 1,
    security: { users: { clumsy: {}, guessed: {} } },
    topics: { orders: { partitions: 1 } },
    properties: { 'connection.failed.authentication.delay.ms': 0 },
  });
  const settings = proxied.properties('client.properties', cluster.clientSettings().java);
  const options = ['-b', cluster.bootstrapServers, '--command-config', settings, '--login'];
  const [manualPort, plainPort] = (await freePorts(2)) as [number, number];
  manual = await proxied.startConsole(manualPort, ...options);
  plain = await proxied.startConsole(plainPort, ...options);
  await proxied.startNginx([manual], [plain, `location /kafka/ { proxy_pass ${plain.direct}/; }`]);
});

afterAll(async () => {
  await proxied.close();
  await cluster?.close();
});

const clientOf = (site: Site): ConsoleClient => proxied.clientOf(site);

async function loggedIn(site: Site, user = 'admin'): Promise<ConsoleClient> {
  const api = clientOf(site);
  await api.call('POST /api/login', { user, password: `${user}-secret` });
  return api;
}

test('a browser logs in, moves about, watches live and exports, and never leaves the sub-path', async () => {
  const browser = await launchChromium();
  onTestFinished(() => browser.close());
  const tab = await Tab.open(browser, `${plain.url}topics`);
  const { page } = tab;
  const strays: string[] = [];
  page.on('request', request => void (request.url().startsWith(plain.url) || strays.push(request.url())));
  const checkLinks = async (): Promise<void> => {
    const urls: string[] = await page.evaluate(
      `[...document.querySelectorAll('[href], [src]')].map(each => each.href ?? each.src)`,
    );
    strays.push(...urls.filter(url => !url.startsWith(plain.url)));
  };
  await tab.field('User').fill('admin');
  await tab.field('Password').fill('admin-secret');
  await tab.button('Log in').click();
  await tab.link('orders').click();
  expect(await page.context().cookies()).toMatchObject([{ path: '/kafka', secure: true, httpOnly: true }]);

  await tab.button('Live').click();
  await tab.sees('New records appear at the top.');
  await (await loggedIn(plain)).call('POST /api/produce', { topic: 'orders', records: [{ value: 'fresh' }] });
  await tab.sees('fresh');
  await tab.button('Export').click();
  const [download] = await Promise.all([page.waitForEvent('download'), tab.link('JSON lines').click()]);
  expect(readFileSync(await download.path(), 'utf8')).toContain('fresh');
  await checkLinks();
  await tab.button('Close').click();

  await tab.button('Produce').click();
  await tab
    .field('Value')
    .evaluate(
      (field, length) =>
        Object.assign(field, { value: 'x'.repeat(length) }).dispatchEvent(
          new Event('input', { bubbles: true }),
        ),
      1_100_000,
    );
  await tab.button('Produce').click();
  await tab.sees('larger than the proxy allows');
  await tab.button('Cancel').click();

  for (const [name, text] of Object.entries({
    Cluster: 'Node 1',
    Groups: 'No groups yet',
    Search: 'Topic',
  })) {
    await tab.link(name).click();
    await tab.sees(text);
    await checkLinks();
  }
  await tab.go('/kafka/no/such/page');
  await tab.sees('No such page');
  await checkLinks();
  await page.keyboard.type('gt');
  await tab.sees('orders');
  expect(page.url()).toBe(`${plain.url}topics`);
  await tab.button('Log out').click();
  await tab.sees('Use your Kafka login');
  expect(await page.context().cookies()).toEqual([]);
  expect([...strays, ...tab.faults]).toEqual([]);
});

test('the block of the manual passes the sub-path on, and large requests', async () => {
  const api = await loggedIn(manual);
  expect((await api.raw('GET', '/topics')).body.toString()).toContain('src="/kafka/app.js"');
  expect((await api.raw('GET', '/app.js')).headers['content-type']).toContain('javascript');
  const records = Array(3).fill({ value: 'x'.repeat(500_000) });
  expect((await api.call('POST /api/produce', { topic: 'orders', records })).written).toHaveLength(3);
  expect((await api.send('GET /api/topics', {}, { origin: new URL(plain.url).origin })).status).toBe(403);
});

test("one person's wrong passwords lock nobody else out, although the proxy forwards no address", async () => {
  const guess = () => clientOf(plain).problem('POST /api/login', { user: 'clumsy', password: 'typo' });
  for (let count = 0; count < 10; count++) expect(await guess()).toMatchObject({ status: 401 });
  expect(await guess()).toMatchObject({ status: 429, message: expect.stringContaining(PROXY_ADDRESS) });
  await loggedIn(plain);
});

test('a forwarded address counts only from the named proxy', async () => {
  const guess = async (api: ConsoleClient, count: number) => {
    const headers = { 'x-forwarded-for': `192.0.2.${count}` };
    const { body } = await api.send('POST /api/login', { user: 'guessed', password: 'typo' }, headers);
    return JSON.parse(body.toString()).error.message;
  };
  const ways = [clientOf(manual), new ConsoleClient(manual.direct)];
  for (let count = 0; count < 10; count++) expect(await guess(ways[count % 2]!, count)).toContain('refused');
  for (const api of ways) expect(await guess(api, 10)).toContain('of this user from 127.0.0.1.');
});

// This test comes last, because it ends a console.
test("a stream comes line by line through nginx's defaults, and its break is not taken for its end", async () => {
  const api = await loggedIn(plain);
  const json = { 'content-type': 'application/json' };
  const response = await api.start('POST', '/api/live', json, JSON.stringify({ topic: 'orders' }));
  // A line in each second keeps the stream within nginx's time limit.
  for (let count = 0; count < 3; count++) {
    await untilPasses(() => expect(String(response.read())).toContain('{"type":"waiting"}\n'), {
      timeout: 20_000,
    });
  }
  plain.process.child.kill('SIGKILL');
  await Promise.all([
    expect(buffer(response)).rejects.toThrow('aborted'),
    plain.process.result.catch(() => {}),
  ]);
});
