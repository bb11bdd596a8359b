import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import {
  type StartedTarget,
  startTarget,
  targetName,
  temporaryFolder,
} from '../../support/processes/broker-target.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import { MARKUP, ORDERS, order, PASSWORD, SHOP_PROPERTIES, Shop, tierProperties } from './browser-shop.ts';
import { launchChromium, Tab, TIME_ZONE } from './browser-tab.ts';

/* The console's page in Chromium, served by `odradek console`. The tests share one broker, and run in their order. */

/** Apache Kafka has no store for a tier without a plugin. */
const hasTier = targetName() === 'odradek';
/** The console does not call a cluster healthy whose certificates, corruption and backup it cannot check. */
const verdict =
  targetName() === 'odradek'
    ? 'Nothing is wrong'
    : 'Needs attention Unknown Not checked, because Apache Kafka';
const tier = temporaryFolder('console-tier');
let target: StartedTarget;
let shop: Shop;
let browser: Browser;
let tab: Tab;
let saslAddress: string;
const consoles: RunningCommand[] = [];
const tabs: Tab[] = [];

/** Starts `odradek console`, and opens the link that it prints. `links` grows with each link that it prints. */
async function openConsole(
  ...args: string[]
): Promise<{ tab: Tab; links: string[]; process: RunningCommand }> {
  const links: string[] = [];
  const running = startCommand(
    process.execPath,
    [join(projectRoot, 'bin/odradek.mjs'), 'console', '--port', '0', ...args],
    {
      timeoutMs: 600_000,
      onLine: line => void links.push(...(line.match(/http:\/\/\S+/) ?? [])),
    },
  );
  consoles.push(running);
  const ended = running.result.then(({ stderr }) =>
    Promise.reject(new Error(`the console has ended: ${stderr}`)),
  );
  await Promise.race([ended, until('the link of the console', () => links.length > 0, { timeout: 60_000 })]);
  const opened = await Tab.open(browser, links[0]!);
  tabs.push(opened);
  return { tab: opened, links, process: running };
}

beforeAll(async () => {
  const [port, controllerPort, saslPort] = (await freePorts(3)) as [number, number, number];
  saslAddress = `127.0.0.1:${saslPort}`;
  const advertised = `PLAINTEXT://127.0.0.1:${port},SASL://${saslAddress}`;
  const properties = {
    ...SHOP_PROPERTIES,
    ...(hasTier && tierProperties(tier.path)),
    listeners: `${advertised},CONTROLLER://127.0.0.1:${controllerPort}`,
    'advertised.listeners': advertised,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.sasl.scram-sha-512.sasl.jaas.config':
      'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  };
  browser = await launchChromium();
  target = await startTarget('console', { port, controllerPort, properties });
  shop = new Shop(target.broker.bootstrap);
  await shop.open();
  ({ tab } = await openConsole('-b', target.broker.bootstrap));
  await tab.sees('Cluster');
});

afterEach(() => {
  expect(tabs.flatMap(({ faults }) => faults.splice(0))).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  for (const { child } of consoles) child.kill();
  await Promise.allSettled(consoles.map(({ result }) => result));
  await shop?.close();
  await target?.dispose();
  tier.remove();
});

const rowCount = (table: string) => expect.poll(() => tab.rows(table).count());
const query = (): Record<string, string> => Object.fromEntries(new URL(tab.page.url()).searchParams);
const focused = (): Promise<string> => tab.page.locator(':focus').innerText();

/** The records of a topic as `odradek consume --json` prints them. */
async function recordsOf(topic: string): Promise<Record<string, unknown>[]> {
  const lines = await shop.odradek('consume', topic, '-e', '--json');
  return lines.split('\n').flatMap(line => (line === '' ? [] : [JSON.parse(line)]));
}

describe('the pages', () => {
  test('the printed link leads to the cluster, and leaves no token in the address', async () => {
    expect(tab.page.url()).toBe(`${tab.origin}/`);
    await tab.sees(verdict, `Broker 1 Up ${target.broker.bootstrap}`, 'Node 1 Leader', 'archive 540');
    await tab.page.getByRole('img', { name: /^Lag of all groups from/ }).waitFor();
    await tab.inspect();
    await tab.link('Broker 1').click();
    await tab.sees(target.broker.dataDirectory);
    await tab.field('Filter keys').fill('auto.create');
    await tab.sees('auto.create.topics.enable false File');
    await tab.inspect();
  });

  test('the first page is at most 150 KB even without compression, and comes with its licenses', () => {
    const file = (name: string): Buffer =>
      readFileSync(join(projectRoot, 'dist/programs/console/page', name));
    const sizes = ['index.html', 'app.js', 'app.css', 'icon.svg'].map(name => file(name).length);
    expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(150_000);
    expect(`${file('licenses.txt')}`).toMatch(/^htm .*Apache License.*^preact .*MIT License/ms);
  });

  test('topics are filtered and sorted, and Back and a reload restore the list', async () => {
    await tab.go('/topics');
    await tab.sees(`orders In sync 30 days 3 1 ${ORDERS}`, 'customers In sync compacted');
    await tab.inspect();
    await tab.field('Filter topics').fill('ORDER');
    await rowCount('topics').toBe(2);
    await tab.button('Topic').click();
    await tab.sees(/orders\.dlq In sync .* orders In sync/);
    await tab.link('orders.dlq').click();
    await tab.sees('2 records');
    await tab.page.goBack();
    await tab.page.reload();
    await tab.sees(/orders\.dlq In sync .* orders In sync .* 2 topics/);
    expect(await tab.field('Filter topics').inputValue()).toBe('ORDER');
    await tab.field('Filter topics').fill('__consumer');
    await tab.sees('No topic matches');
    await tab.field('Internal topics').check();
    await tab.sees('__consumer_offsets Internal');
  });

  test('a topic shows its partitions in pages, its groups, its configuration, and why readers wait', async () => {
    await tab.go('/topic', { name: 'clicks', tab: 'partitions' });
    await tab.button('Next').click();
    await tab.sees('51–60 of 60 partitions');
    await rowCount('partitions').toBe(10);
    await tab.go('/topic', { name: 'payments' });
    await tab.sees('An open transaction holds back');
    await tab.go('/topic', { name: 'payments', tab: 'partitions' });
    await tab.sees('Open transaction');
    await tab.inspect();
    await tab.button('What holds back readers of payments-0?').click();
    await tab.sees('payouts-1');
    await tab.inspect();
    await tab.go('/topic', { name: 'orders', tab: 'groups' });
    await tab.sees(/billing Stable Classic 1 30/);
    await tab.link('Configuration').click();
    await tab.sees('retention.ms 2592000000 30 days Set here');
    await tab.inspect();
    await tab.button('Why does retention.ms have this value?').click();
    await tab.sees('2592000000');
  });

  test('groups of all four kinds show their lag, their members and why they are behind', async () => {
    await tab.go('/groups');
    await tab.sees(
      /billing \w+ Classic orders 1 30 /,
      /shipping \w+ Consumer orders 1 0 /,
      /revenue \w+ Streams orders 1 150 /,
      /packing \w+ Share orders 1 597 /,
    );
    await tab.inspect();
    await tab.button('Lag').click();
    await tab.sees(/packing .* archive .* revenue .* billing .* shipping /);
    await tab.field('Kind').selectOption('share');
    await rowCount('groups').toBe(1);
    await tab.go('/group', { id: 'billing' });
    await tab.sees(/orders-2 odradek\S* 127.0.0.1 190 200 10/, 'orders-0 is 10 records behind');
    await tab.inspect();
    await tab.link('Members').click();
    await tab.sees('orders 0–2');
    await tab.page.goBack();
    await tab.link('orders-1').click();
    await tab.sees('From offset 190', '10 records. There are no more.');
  });

  test('transactions, ACLs, users and quotas are listed', async () => {
    await tab.go('/transactions');
    await tab.sees(/payouts-1 Ongoing .* payments 0/);
    await tab.inspect();
    await tab.link('Access').click();
    await tab.sees('User:frieda Allow Read Topic orders', `User:${MARKUP} Deny Write Topic pay Prefix`);
    await tab.inspect();
    await tab.link('Users').click();
    await tab.sees('frieda SCRAM-SHA-512 4,096 iterations');
    await tab.link('Quotas').click();
    await tab.sees('user frieda producer_byte_rate 1.0 MiB/s');
    await tab.inspect();
  });

  test('on a phone, every link, button and field of the wide page can be reached', async () => {
    const phone = { width: 375, height: 700 };
    const wide = tab.page.viewportSize()!;
    // A control counts if it is on top at its own place, once it has been scrolled into view.
    const reachable = (): Promise<string[]> =>
      tab.page.evaluate(`[...document.querySelectorAll('a:not(.skip), button, input, select, textarea, summary')]
        .filter(control => {
          control.scrollIntoView({ block: 'center', inline: 'center' });
          const [box] = control.getClientRects();
          return box && control.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
        })
        .map(control => control.ariaLabel ?? (control.name || control.textContent.trim()))`);
    onTestFinished(() => tab.page.setViewportSize(wide));
    for (const [path, query, text] of [
      ['/', {}, 'archive 540'],
      ['/broker', { id: '1' }, 'auto.create.topics.enable'],
      ['/topics', {}, 'orders In sync'],
      ['/topic', { name: 'orders.dlq', open: '0-0' }, 'Dead letter of'],
      ['/topic', { name: 'payments', tab: 'partitions' }, 'Open transaction'],
      ['/topic', { name: 'orders', tab: 'groups' }, 'billing'],
      ['/topic', { name: 'orders', tab: 'config' }, 'retention.ms'],
      ['/record', { topic: 'orders', partition: '0', offset: '0' }, 'order-48000'],
      ['/search', { topic: 'orders', text: 'order-48007' }, 'Complete'],
      ['/groups', {}, 'billing'],
      ['/group', { id: 'archive' }, 'Skip a record'],
      ['/group', { id: 'billing', tab: 'topics' }, 'orders-0 is'],
      ['/group', { id: 'billing', tab: 'members' }, 'orders 0–2'],
      ['/schemas', {}, 'Schemas'],
      ['/transactions', {}, 'payouts-1'],
      ['/access', {}, 'User:frieda'],
      ['/access', { tab: 'users' }, 'SCRAM-SHA-512'],
      ['/access', { tab: 'quotas' }, 'producer_byte_rate'],
    ] as const) {
      await tab.page.setViewportSize(wide);
      await tab.go(path, query);
      await tab.sees(text);
      await expect.poll(() => tab.page.locator('.loading').count()).toBe(0);
      const wanted = await reachable();
      await tab.page.setViewportSize(phone);
      // The buttons of a row need no further step.
      expect.soft(await tab.page.locator('tbody button:not(:visible)').allTextContents(), path).toEqual([]);
      for (const box of await tab.field('All columns').all()) await box.check();
      const found = new Set(await reachable());
      expect
        .soft(
          wanted.filter(name => !found.has(name)),
          tab.page.url(),
        )
        .toEqual([]);
    }
  });

  test('an address that names nothing says so', async () => {
    await tab.go('/nowhere');
    await tab.sees('No such page');
    await tab.go('/topic', { name: 'missing' });
    await tab.sees('There is no such topic', 'What has happened to missing?');
    await tab.inspect();
  });
});

describe('records', () => {
  test('come newest first, page by page, and each has a link', async () => {
    await tab.go('/topic', { name: 'orders' });
    await rowCount('Records').toBe(100);
    await tab.button('Show more').click();
    await rowCount('Records').toBe(200);
    const keys = await tab.rows('Records').locator('td:nth-child(5)').allInnerTexts();
    expect(keys).toEqual(keys.map((_, index) => order(ORDERS - 1 - index).key));
    await tab.rows('Records').nth(1).locator('td').nth(4).click();
    // The word is shown for a moment only, so the page looks for it itself.
    await tab.page.evaluate(`void (window.copied = new Promise(resolve => {
      const look = () => document.body.innerText.includes('Copied') && resolve();
      new MutationObserver(look).observe(document.body, { subtree: true, childList: true, characterData: true });
    }))`);
    await tab.button('Copy link').click();
    await tab.page.evaluate('window.copied');
    await tab.page.goto(await tab.page.evaluate('navigator.clipboard.readText()'));
    await tab.sees('Partition 1, offset 199', '"id": 48598', 'source web');
    await tab.inspect();
  });

  test('keep markup as text and numbers exact, and load a large value on demand', async () => {
    await tab.go('/topic', { name: 'oddities', open: '0-0' });
    await tab.sees(`Headers ${MARKUP} ${MARKUP}`, '9223372036854775807');
    await tab.inspect();
    const open = (offset: number) =>
      tab.page.getByRole('button', { name: `partition 0, offset ${offset}` }).click();
    await open(1);
    await tab.sees('"max": 9223372036854775807, "min": -9223372036854775808');
    expect(await tab.page.locator('.text-block').first().innerText()).toBe(
      '{\n  "max": 9223372036854775807,\n  "min": -9223372036854775808,\n  "empty": {},\n  "text": "a, \\"b\\": [c]"\n}',
    );
    await open(2);
    await tab.sees('Only the beginning is shown.');
    await tab.button('Show all').click();
    await tab.sees('"last": "the very end"');
    await open(3);
    expect([...(await tab.downloaded('Download the value'))]).toEqual([0xff, 0xfe, 0x00, 0x80]);
    await open(4);
    await tab.sees('this record is a tombstone');
  });
});

describe('a search', () => {
  test('finds text and fields, and ends as complete', async () => {
    await tab.go('/topic', { name: 'orders' });
    await tab.field('Search this topic').fill('ORDER-48007');
    await tab.page.keyboard.press('Enter');
    await tab.sees('Complete 1 hit', `${ORDERS} of ${ORDERS} offsets`);
    expect(await tab.page.locator('mark').allInnerTexts()).toEqual(['order-48007']);
    await tab.field('Text').fill('');
    await tab.field('Expression').fill('value.id < 48020 && value.customer.country == "CZ"');
    await tab.page.getByText('More conditions').click();
    await tab.field('Header').fill('source=web');
    await tab.button('Search').click();
    await tab.sees('Complete 3 hits');
    await tab.inspect();
    await tab.page.goBack();
    await tab.sees('Complete 1 hit');
    expect([await tab.field('Text').inputValue(), await tab.field('Expression').inputValue()]).toEqual([
      'ORDER-48007',
      '',
    ]);
  });

  test('accepts its own examples, and takes times in the zone of the browser', async () => {
    await tab.go('/search');
    await tab.sees('Find any record');
    const examples = await tab.page.locator('.empty code').allInnerTexts();
    expect(examples).toHaveLength(3);
    for (const where of examples) {
      await tab.go('/search', { topic: 'customers', where });
      await tab.sees('Complete');
    }
    const times = (await recordsOf('orders')).map(({ timestamp }) =>
      new Date(timestamp as string | number).getTime(),
    );
    const from = 1000 * Math.floor(Math.max(...times) / 1000) - 20_000;
    const local = new Date(from).toLocaleString('sv-SE', { timeZone: TIME_ZONE }).replace(' ', 'T');
    await tab.go('/search', { topic: 'orders', order: 'oldest' });
    // The field drops seconds that are 0.
    await tab.field('From (local time)').fill(local.replace(/:00$/, ''));
    await tab.button('Search').click();
    await tab.sees(`Complete ${times.filter(time => time >= from).length} hits`);
    expect(query()['fromTime']).toBe(`${from}`);
  });

  test('can be cancelled and resumed, and stops when the page is full', async () => {
    await tab.go('/search');
    await tab.field('Topic').fill('orders');
    await tab.field('Expression').fill('headers["source"] == "app"');
    target.broker.pause();
    try {
      await tab.button('Search').click();
      await tab.button('Cancel').click();
      await tab.sees('Stopped 0 hits You have cancelled');
    } finally {
      target.broker.resume();
    }
    await tab.button('Resume').click();
    await tab.sees('Stopped 100 hits The page is full');
    await tab.button('Resume').click();
    await tab.sees(`Complete ${ORDERS / 4} hits`);
  });

  test('says when it is incomplete, finds nothing, or has a wrong expression', async () => {
    await tab.go('/search', { topic: 'oddities', where: 'value.max > 0', valueFormat: 'json' });
    await tab.sees('Incomplete 1 hit');
    await tab.inspect();
    await tab.go('/search', { topic: 'orders', text: 'no such text' });
    await tab.sees('Complete 0 hits', 'No record matches');
    await tab.go('/search', { topic: 'orders', where: 'value.id >' });
    expect(await tab.page.getByRole('alert').innerText()).toMatch(/expression/i);
  });
});

describe('actions', () => {
  test('create a topic, write to it, change it and delete it', async () => {
    await tab.go('/topics');
    await tab.button('Create topic').click();
    await tab.field('Name').fill('orders');
    await tab.field('Partitions').fill('2');
    await tab.field('Configuration').fill('retention.ms=3600000');
    await tab.button('Create').click();
    await tab.sees('Choose another name.');
    await tab.inspect();
    await tab.field('Name').fill('returns');
    await tab.button('Create').click();
    await tab.sees('Partitions 2', 'Retention 1 hour');

    await tab.button('Produce').click();
    await tab.field('Key').fill('k');
    await tab.field('Value').fill('two\nlines');
    await tab.field('Partition').fill('1');
    await tab.field('Headers').fill('reason=a=b');
    await tab.inspect();
    await tab.button('Produce').click();
    await tab.sees('Wrote the record to returns, partition 1, offset 0.', 'two lines');
    expect(await recordsOf('returns')).toMatchObject([{ key: 'k', value: 'two\nlines', partition: 1 }]);

    await tab.button('Produce').click();
    await tab.field('Kind of value').selectOption('base64');
    await tab.field('Value').fill('/wAB');
    await tab.button('Produce').click();
    await tab.sees('ff0001');

    await tab.link('Partitions').click();
    await tab.button('Add partitions').click();
    await tab.button('Preview').click();
    await tab.sees('odradek topic');
    await tab.button('Add partitions').click();
    await rowCount('partitions').toBe(3);

    await tab.link('Empty or delete').click();
    await tab.button('Delete').click();
    await tab.sees('odradek topic delete returns');
    await tab.button('Delete the topic').click();
    await tab.sees('Nothing was changed.');
    await tab.inspect();
    expect(await shop.admin.listTopics()).toContain('returns');
    await tab.field('Type returns to confirm').fill('returns');
    await tab.button('Delete the topic').click();
    await tab.sees(/orders In sync .* \d topics/);
    expect(await shop.admin.listTopics()).not.toContain('returns');
  });

  test('send a record to another topic, and dead letters back to their origin', async () => {
    await tab.go('/record', { topic: 'oddities', partition: '0', offset: '1' });
    await tab.button('Send again').click();
    await tab.field('Send to').selectOption('other');
    await tab.field('Topic').fill('customers');
    await tab.button('Send').click();
    await tab.sees('Wrote the record to customers');
    expect((await recordsOf('customers')).at(-1)!['value']).toBe((await recordsOf('oddities'))[1]!['value']);

    await tab.go('/topic', { name: 'orders.dlq', open: '0-0' });
    await tab.sees('Dead letter of orders-1, offset 1');
    await tab.field('Select all').check();
    await tab.button('Send 2 again').click();
    await tab.inspect();
    await tab.button('Send').click();
    await tab.sees('Wrote 2 records to orders.');
    const last = (await recordsOf('orders')).filter(({ partition }) => partition === 1).slice(-2);
    expect(last.map(({ value }) => value)).toEqual([order(4).value, order(7).value]);
  });

  test('send all of 250 dead letters back, whether or not the page shows them all', async () => {
    await shop.odradek('topic', 'create', 'refunds', 'refunds.failed', '--partitions', '1');
    const values = Array.from({ length: 250 }, (_, number) => `refund ${number}`);
    const headers = { '__connect.errors.topic': 'refunds' };
    await shop.producer.send({
      topic: 'refunds.failed',
      messages: values.map(value => ({ value, headers })),
    });
    await tab.go('/topic', { name: 'refunds.failed' });
    await rowCount('Records').toBe(100);
    await tab.field('Select all').check();
    await tab.sees('Send only these 100 again');
    await tab.button('Send all again').click();
    await tab.sees('Send 250 records again');
    await tab.button('Send').click();
    await tab.page.getByText('Wrote 250 records to refunds.').waitFor({ timeout: 120_000 });

    for (const shown of [100, 200]) {
      await rowCount('Records').toBe(shown);
      await tab.field('Select all').check();
      await tab.button('Show more').click();
    }
    await rowCount('Records').toBe(250);
    expect(await tab.field('Select all').isChecked()).toBe(false);
    await tab.field('Select all').check();
    await tab.button('Send 250 again').click();
    await tab.field('Send them once more').check();
    // The second part fails once, and the first is not sent twice.
    let parts = 0;
    await tab.page.route('**/api/resend', route => (++parts === 2 ? route.abort() : route.continue()));
    await tab.button('Send').click();
    await tab.sees('100 of 250 are sent.', 'does not answer', 'may have taken effect');
    await tab.button('Send the rest').click();
    await expect.poll(() => tab.page.locator('dialog').count()).toBe(0);
    await tab.page.unroute('**/api/resend');
    expect((await recordsOf('refunds')).map(({ value }) => value)).toEqual([...values, ...values]);
  });

  test('reset offsets only after the preview, and delete a group whose name is markup', async () => {
    const offsets = async (): Promise<string[]> => {
      const [orders] = await shop.admin.fetchOffsets({ groupId: MARKUP, topics: ['orders'] });
      return orders!.partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset);
    };
    await tab.go('/groups');
    await tab.link(MARKUP).click();
    await tab.button('Reset offsets').click();
    await tab.field('Move to').selectOption('offset');
    await tab.field('Offset').fill('77');
    await tab.field('Topic').selectOption('orders');
    await tab.field('Partitions').fill('0, 2');
    await tab.page.keyboard.press('Enter');
    await tab.sees('odradek group reset', /orders-2 0 77/);
    await tab.page.keyboard.press('Enter');
    await tab.inspect();
    expect(await offsets()).toEqual(['0', '0', '0']);
    await tab.button('Back').click();
    await tab.field('Offset').fill('78');
    await tab.button('Preview').click();
    await tab.button('Reset the offsets').click();
    await expect.poll(offsets).toEqual(['78', '0', '78']);
    await tab.button('Delete').click();
    await tab.button('Delete the group').click();
    await tab.sees('5 groups');
  });
});

test('the keyboard reaches pages, rows and dialogs, and gets the focus back', async () => {
  const { keyboard } = tab.page;
  await tab.go('/');
  await tab.sees('Brokers');
  await keyboard.press('Tab');
  expect(await focused()).toBe('Skip to the content');
  await keyboard.type('gt');
  await tab.sees(/orders In sync .* \d topics/);
  await keyboard.type('/dlq');
  await rowCount('topics').toBe(1);
  await keyboard.press('ArrowDown');
  await keyboard.press('Enter');
  await rowCount('Records').toBe(2);
  await keyboard.type('jjk');
  await keyboard.press('Enter');
  await tab.sees('Dead letter of orders-1, offset 2');

  await tab.button('Produce').focus();
  await keyboard.press('Enter');
  await tab.sees('Produce to orders.dlq');
  await keyboard.type('gt?');
  expect(await tab.field('Key').inputValue()).toBe('gt?');
  await keyboard.press('Escape');
  await tab.page.locator('dialog').waitFor({ state: 'detached' });
  expect(await focused()).toBe('Produce');

  await keyboard.press('?');
  await tab.sees('Keyboard shortcuts');
  await keyboard.press('Escape');
  await tab.page.locator('dialog').waitFor({ state: 'detached' });
  await keyboard.press('Control+k');
  await tab.field('Name').fill('shipp');
  await tab.sees('shipping Group');
  await tab.inspect();
  await keyboard.press('Enter');
  await expect.poll(() => tab.page.title()).toBe('shipping · Odradek');
});

test('the choice of dark outlasts a reload', async () => {
  const ground = (): Promise<string> => tab.page.evaluate('getComputedStyle(document.body).backgroundColor');
  const light = await ground();
  await tab.button('Switch between light and dark').click();
  await tab.page.reload();
  await tab.sees('Cluster');
  expect(await ground()).not.toBe(light);
  await tab.button('Switch between light and dark').click();
  expect(await ground()).toBe(light);
});

test('a read-only console offers no action, prints a new link after a logout, and tells when it is gone', async () => {
  const { tab, links, process } = await openConsole('-b', target.broker.bootstrap, '--read-only');
  await tab.sees('Read-only');
  const actions = tab.page.getByRole('button', { name: /Create|Delete|Produce|Add|Change|Reset|Send/ });
  for (const [path, query, text] of [
    ['/topics', {}, /orders In sync .* \d topics/],
    ['/topic', { name: 'orders.dlq', open: '0-0' }, 'Dead letter of'],
    ['/topic', { name: 'orders', tab: 'partitions' }, '3 partitions'],
    ['/topic', { name: 'orders', tab: 'config' }, 'retention.ms'],
    ['/group', { id: 'archive' }, 'orders-0'],
  ] as const) {
    await tab.go(path, query);
    await tab.sees(text);
    expect(await actions.allInnerTexts(), path).toEqual([]);
  }
  await tab.button('Log out').click();
  await tab.button('Print a new link').click();
  await tab.sees('A new link is in that terminal');
  await tab.inspect();
  await expect.poll(() => links.length).toBe(2);
  await tab.page.goto(links[1]!);
  await tab.sees(verdict);
  process.child.kill();
  await tab.sees('These data are out of date. The console does not answer.', verdict);
});

test('six live tabs do not take all connections of the browser, so that a logout is answered', async () => {
  const { tab } = await openConsole('-b', target.broker.bootstrap);
  await tab.sees('Brokers');
  for (let count = 0; count < 6; count++) {
    const page = await tab.page.context().newPage();
    await page.goto(`${tab.origin}/topic?name=clicks&live=true`);
    await page
      .getByText(/New records appear at the top|Too many searches are running/)
      .first()
      .waitFor();
  }
  await tab.page.bringToFront();
  await tab.button('Log out').click();
  await tab.sees('Open the printed link');
  await tab.page.context().close();
});

test('a Kafka login leads to the page that was asked for, and shows what the ACLs allow', async () => {
  const config = join(target.broker.dataDirectory, '..', 'login.properties');
  writeFileSync(config, 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n');
  const { tab } = await openConsole('-b', saslAddress, '--login', '--command-config', config);
  await tab.go('/topics');
  await tab.field('User').fill('frieda');
  await tab.field('Password').fill('wrong');
  await tab.page.keyboard.press('Enter');
  await tab.page.getByRole('alert').waitFor();
  await tab.inspect();
  await tab.field('Password').fill(PASSWORD);
  await tab.page.keyboard.press('Enter');
  await tab.sees('frieda', /orders In sync .* 1 topic/);
  await tab.link('Access').click();
  await tab.page.getByRole('alert').waitFor();
  await tab.link('Cluster').click();
  await tab.sees('The quorum is not known');
  await tab.page.context().clearCookies();
  await tab.sees('Your session has ended.');
});

if (hasTier) {
  test('a tiered topic shows which records are only in the tier, and a search finds them', async () => {
    await shop.writeHistory();
    await tab.go('/topics');
    await tab.sees('history Tiered');
    await tab.go('/topic', { name: 'history', tab: 'partitions' });
    await tab.sees('Records only in the tier 10', /On disk from .* 0 10 10 /);
    await tab.button('How is the tier?').click();
    await tab.sees('history-0');
    await tab.inspect();
    await tab.go('/search', { topic: 'history', key: 'order-48003' });
    await tab.sees('Complete 1 hit', '10 in the remote tier');
  });
}
