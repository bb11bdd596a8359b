import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { ProducerTransaction } from '../../../src/common/client/producer/producer-transaction.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { clientAt, makeTopic } from '../../support/console/console-fixture.ts';
import { startTestConsole, type TestConsole } from '../../support/console/test-console.ts';
import { type StartedTarget, startTarget } from '../../support/processes/broker-target.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { SHOP_PROPERTIES } from './browser-shop.ts';
import { launchChromium, Tab } from './browser-tab.ts';

/* The counts, verdicts, rows and files of a search and of a live view are true. */

let target: StartedTarget;
let served: TestConsole;
let client: ClusterClient;
let browser: Browser;
let tab: Tab;

beforeAll(async () => {
  browser = await launchChromium();
  target = await startTarget('console-search', { properties: SHOP_PROPERTIES });
  served = await startTestConsole({ bootstrap: target.broker.bootstrap });
  client = clientAt(target.broker.bootstrap);
  tab = await Tab.open(browser, served.link());
  await tab.sees('Brokers');
});

afterEach(() => {
  expect(tab.faults.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  client?.close();
  await target?.dispose();
  await served?.close();
});

function numbered(count: number, valueAt: (n: number) => string): string[] {
  return Array.from({ length: count }, (_, n) => valueAt(n));
}

/** Deals the values out to the partitions. Each is a millisecond younger than the one before, and has its own key. */
async function write(topic: string, values: readonly string[], partitions = 1): Promise<void> {
  const firstMs = Date.now() - values.length;
  const records = values.map((value, n) => ({
    partition: n % partitions,
    timestamp: firstMs + n,
    key: Buffer.from(`key-${n}`),
    value: Buffer.from(value),
  }));
  const producer = new RecordProducer(client, topic);
  for (let at = 0; at < records.length; at += 5_000) await producer.send(records.slice(at, at + 5_000));
}

async function filled(topic: string, values: readonly string[], partitions = 1): Promise<void> {
  await makeTopic(client, topic, partitions);
  await write(topic, values, partitions);
}

async function writeInOpenTransaction(topic: string, value: string): Promise<ProducerTransaction> {
  const transaction = new ProducerTransaction(client, `${topic}-writer`, topic, 600_000);
  const record = { timestamp: Date.now(), key: null, value: Buffer.from(value) };
  await new RecordProducer(client, topic, { transaction }).send([record]);
  return transaction;
}

const values = () => expect.poll(() => tab.rows('Records').locator('.value').allInnerTexts());
const shownText = (): Promise<string> => tab.page.locator('main').innerText();

describe('a search', () => {
  test('stays incomplete if the transaction that hid a hit ends before the search is resumed', async () => {
    await filled(
      'refunds',
      numbered(150, n => `refund ${n}`),
    );
    const transaction = await writeInOpenTransaction('refunds', 'the hidden refund');
    await tab.go('/search', { topic: 'refunds', text: 'hidden' });
    await tab.sees('Incomplete 0 hits', 'An open transaction holds back 1 offset');
    await tab.go('/search', { topic: 'refunds', text: 'refund' });
    await tab.sees('Stopped 100 hits', 'An open transaction holds back 1 offset');
    await transaction.commit();
    await tab.button('Resume').click();
    await tab.sees('Incomplete 150 hits', 'holds back 1 offset, as of the start of the search');
    await tab.button('Read again').click();
    await tab.sees('Stopped 100 hits', 'the hidden refund');

    // A transaction that begins later lies behind the end of the search.
    await writeInOpenTransaction('refunds', 'a later refund');
    await tab.button('Resume').click();
    await tab.sees('Complete 151 hits');
  });

  test('counts each offset once, however often it is resumed', async () => {
    await filled(
      'scans',
      numbered(200_000, n => (n % 800 === 0 ? 'needle' : 'hay')),
      3,
    );
    for (const mode of [{}, { order: 'oldest' }, { latestPerKey: 'true' }]) {
      await tab.go('/search', { topic: 'scans', text: 'needle', ...mode });
      for (const hits of [100, 200]) {
        await tab.sees(`Stopped ${hits} hits`);
        const [, done, total] = /([\d,]+) of ([\d,]+) offsets/.exec(await shownText())!;
        expect(total).toBe('200,000');
        expect(done).not.toBe(total);
        await tab.button('Resume').click();
      }
      await tab.sees('Complete 250 hits', '200,000 of 200,000 offsets');
    }
  });

  test('shows the match in the row, wherever a long value has it', async () => {
    const filler = 'thread '.repeat(1_000);
    await filled('spools', [
      `${filler}Zoë ${filler}`,
      `${'x'.repeat(1_999)}Zoë`,
      JSON.stringify({ filler, name: 'Zoë' }),
      `{"filler":"${filler}","name":"Zo\\u00eb"}`,
      JSON.stringify([filler.slice(0, 500), 'Zoë']),
    ]);
    await tab.go('/search', { topic: 'spools', text: 'ZOË', ignoreCase: 'true', order: 'oldest' });
    await tab.sees('Complete 5 hits');
    const marksInSight = `[...document.querySelectorAll('td.value mark')]
      .filter(mark => mark.getBoundingClientRect().right <= mark.closest('td').getBoundingClientRect().right)
      .map(mark => mark.textContent)`;
    for (const width of [375, 1280]) {
      await tab.page.setViewportSize({ width, height: 800 });
      expect(await tab.page.evaluate(marksInSight)).toEqual(['Zoë', 'Zoë', 'Zoë', 'Zo\\u00eb', 'Zoë']);
    }
  });

  test('is exported as CSV in which formulas are text, and other values are unchanged', async () => {
    const plain = ['a;-5', 'list:\n- one\n+ two\r\nthree', 'a\t@b', '\nline', 'say "x"; y', '-5'];
    const formulas = ['=1+1', '@SUM(A1)', '\n-2+3;-4'];
    // Some spreadsheets begin a cell behind a semicolon or a line end.
    await filled('cells', [...plain, ...formulas, 'say "x"; =y\r\n= three']);
    await tab.go('/topic', { name: 'cells', order: 'oldest' });
    await tab.button('Export').click();
    const program = `import csv, json
print(json.dumps([row["value"] for row in csv.DictReader(open(0, encoding="utf-8-sig", newline=""))]))`;
    const { stdout } = await runCommand('python3', ['-c', program], {
      input: `${await tab.downloaded('CSV')}`,
    });
    expect(JSON.parse(stdout)).toEqual([
      ...plain,
      ...formulas.map(formula => `'${formula}`),
      `say "x"; '=y\r\n'= three`,
    ]);
  });
});

describe('a live view', () => {
  async function goLive(path: string, query: Record<string, string>): Promise<void> {
    await tab.go(path, query);
    await tab.button('Live').click();
    await tab.sees('New records appear at the top.');
  }

  test('counts its hits, also in a pause, and does not call a paused list whole', async () => {
    await filled('alarms', ['alarm 1', 'calm']);
    await goLive('/search', { topic: 'alarms', text: 'alarm' });
    await write('alarms', ['alarm 2', 'calm']);
    await tab.sees('Complete 2 hits', '4 of 4 offsets', '2 records. There are no more.');
    await tab.button('Live').click();
    await write('alarms', ['alarm 3', 'alarm 4']);
    await tab.sees('Complete 4 hits', 'Paused. Turn on Live to see 2 newer records.');
    await values().toEqual(['alarm 2', 'alarm 1']);
    expect(await shownText()).not.toContain('There are no more');
    await tab.inspect();
    await tab.button('Live').click();
    await values().toEqual(['alarm 4', 'alarm 3', 'alarm 2', 'alarm 1']);

    await tab.button('Live').click();
    await tab.sees('Paused.');
    await tab.button('Read again').click();
    await expect.poll(shownText).not.toContain('Paused');
  });

  test('names the records that it could not check', async () => {
    await filled('readings', ['{"level":9}']);
    await goLive('/search', { topic: 'readings', where: 'value.level > 5' });
    await tab.sees('Complete 1 hit');
    await write('readings', ['{"level":', '{"other":1}', '{"level":7}']);
    await tab.sees(
      'Incomplete 2 hits',
      '1 record could not be decoded, the first at offset 1 of partition 0',
      '1 record did not fit the expression',
    );
    expect(await shownText()).not.toContain('There are no more');
  });

  test('is incomplete while an open transaction holds new records back', async () => {
    await makeTopic(client, 'payouts');
    await goLive('/search', { topic: 'payouts', text: 'payout' });
    const transaction = await writeInOpenTransaction('payouts', 'payout');
    await tab.sees('Incomplete 0 hits', 'An open transaction holds back 1 offset.');
    await transaction.commit();
    await tab.sees('Complete 1 hit');
  });

  test.each([1, 3])(
    'shows the newest of 1,000 records that come at once, in %i partitions',
    async partitions => {
      const topic = `burst-${partitions}`;
      const burst = numbered(1_000, n => `click ${n}`);
      await makeTopic(client, topic, partitions);
      await goLive('/topic', { name: topic });
      await write(topic, burst, partitions);
      await values().toEqual(burst.slice(-200).reverse());
      await tab.sees('The newest 200 of 1,000 records that arrived live.');
    },
  );
});
