import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { awaitPropagation } from '../../src/common/client/admin/metadata-propagation.ts';
import { createTopics } from '../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../src/common/client/producer/record-producer.ts';
import { BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../support/cluster-process.ts';
import { odradek } from '../support/odradek-process.ts';
import { projectRoot } from '../support/project.ts';
import { startCommand } from '../support/run-command.ts';
import { clientAt, fullRead, placeOf } from '../support/searching.ts';
import type { Figures, PartCase } from './bench-case.ts';

const TOPIC = 'orders';
const PARTITIONS = 12;
const VALUE_BYTES = 200;
const RECORDS_PER_SEND = 6_000;
const TEXT = 'gift-wrapped';
const WHERE = 'value.amount == 777 && value.customer.country == "DE"';
const COUNTRIES = ['DE', 'FR', 'US', 'JP', 'BR', 'IN', 'NG'];

function orderJson(n: number): string {
  const mixed = Math.imul(n, 0x9e37_79b1) >>> 0;
  const json =
    `{"id":${n},"event":"order_placed","amount":${mixed % 1_000},"currency":"EUR","trace":"${mixed.toString(16)}",` +
    `"customer":{"id":${mixed % 999_983},"country":"${COUNTRIES[n % COUNTRIES.length]}"},"paid":true,` +
    `"note":"${n % 4_999 === 0 ? TEXT : 'none'}`;
  return `${json.padEnd(VALUE_BYTES - 2, ' leave it at the door')}"}`;
}

async function fill(client: ClusterClient, count: number, replicationFactor: number): Promise<void> {
  await createTopics(client, [{ name: TOPIC, partitions: PARTITIONS, replicationFactor }]);
  await awaitPropagation(client);
  const producer = new RecordProducer(client, TOPIC);
  for (let first = 0; first < count; first += RECORDS_PER_SEND) {
    const timestamp = Date.now();
    const records = Array.from({ length: Math.min(RECORDS_PER_SEND, count - first) }, (_, at) => ({
      timestamp,
      key: Buffer.from(`order-${first + at}`),
      value: Buffer.from(orderJson(first + at)),
    }));
    await producer.send(records);
  }
}

/** The places of the records that the two searches must find, from one read of the whole topic by the consumer. */
async function expectedHits(client: ClusterClient): Promise<{ byText: string[]; byField: string[] }> {
  const byField: string[] = [];
  const byText = await fullRead(client, TOPIC, record => {
    const { amount, customer, note } = JSON.parse(record.value!.toString());
    if (amount === 777 && customer.country === 'DE') byField.push(placeOf(record));
    return note.includes(TEXT);
  });
  return { byText, byField: byField.sort() };
}

/** Runs `odradek search`, and rejects unless it is complete and has exactly the `expected` hits. */
async function timedSearch(
  bootstrap: string,
  args: readonly string[],
  expected: readonly string[],
  onStart: () => void = () => {},
): Promise<{ seconds: number; megabytes: number }> {
  const startedAt = performance.now();
  const { child, result } = startCommand(
    process.execPath,
    [join(projectRoot, 'bin/odradek.mjs'), 'search', TOPIC, ...args, '-b', bootstrap, '--json'],
    { timeoutMs: 600_000 },
  );
  child.stdout!.once('data', onStart);
  let kilobytes = 0;
  const watch = setInterval(() => {
    if (child.exitCode !== null || child.signalCode !== null) return;
    kilobytes = Number(
      /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? kilobytes,
    );
  }, 50);
  const { stdout } = await result.finally(() => clearInterval(watch));
  const seconds = (performance.now() - startedAt) / 1000;
  const found = stdout.split('\n').flatMap(line => (line === '' ? [] : [placeOf(JSON.parse(line))]));
  if (expected.length === 0 || found.sort().join() !== expected.join()) {
    throw new Error(
      `the search for ${args.join(' ')} has ${found.length} hits, a full read ${expected.length} or others`,
    );
  }
  return { seconds, megabytes: (kilobytes * 1024) / 1e6 };
}

export const searchTopic: PartCase = {
  name: 'search',
  about: '`odradek search` in 10 million JSON records of 200 bytes, with the same hits as a full read',
  figures: {
    'for text': { unit: 's', better: 'less', barValue: 20 },
    'for text in any case, newest first': { unit: 's', better: 'less', barValue: 20 },
    'for a field': { unit: 's', better: 'less', barValue: 60 },
    'peak memory': { unit: 'MB', better: 'less', barValue: 300 },
  },
  async runPart(scale): Promise<Figures> {
    const folder = temporaryFolder('bench-search');
    const broker = await BrokerProcess.create(odradek(), { workDirectory: folder.path });
    const client = clientAt(broker.bootstrap);
    try {
      await broker.start();
      await fill(client, 10_000_000 * scale.share, 1);
      const { byText, byField } = await expectedHits(client);
      const text = await timedSearch(broker.bootstrap, [TEXT], byText);
      const anyCase = await timedSearch(broker.bootstrap, [TEXT.toUpperCase(), '-i', '--newest'], byText);
      const field = await timedSearch(broker.bootstrap, ['--where', WHERE], byField);
      return {
        'for text': text.seconds,
        'for text in any case, newest first': anyCase.seconds,
        'for a field': field.seconds,
        'peak memory': Math.max(text.megabytes, anyCase.megabytes, field.megabytes),
      };
    } finally {
      client.close();
      await broker.dispose();
      folder.remove();
    }
  },
};

export const searchFailover: PartCase = {
  name: 'search-failover',
  about:
    'a search for a field in 2 million records on three brokers, one of which is killed at the first hits',
  figures: { 'for a field': { unit: 's', better: 'less' } },
  async runPart(scale): Promise<Figures> {
    const folder = temporaryFolder('bench-search-failover');
    const cluster = await ClusterProcess.create({
      workDirectory: folder.path,
      nodes: combinedNodes(odradek()),
    });
    const client = clientAt(cluster.bootstrap);
    try {
      await cluster.start();
      // The search must outlast its first output, also in a quick run.
      await fill(client, Math.max(500_000, 2_000_000 * scale.share), 3);
      await cluster.waitUntilHealthy([TOPIC]);
      const { byField } = await expectedHits(client);
      const victim = cluster.node(1).process;
      const { seconds } = await timedSearch(
        victim.bootstrap,
        ['--where', WHERE],
        byField,
        () => void victim.kill(),
      );
      return { 'for a field': seconds };
    } finally {
      client.close();
      await cluster.dispose();
      folder.remove();
    }
  },
};
