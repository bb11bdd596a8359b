import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../src/common/base/logger.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';
import { LocalCluster } from '../../../src/programs/local-cluster/local-cluster.ts';
import { fetchPlatformaticKafka } from '../../support/clients/client-tools.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { ConsoleClient } from '../../support/console/console-client.ts';
import { atBroker, snippetWith } from '../../support/manual/document-snippets.ts';
import { temporaryFolder } from '../../support/processes/broker-target.ts';
import { startCommand } from '../../support/processes/run-command.ts';
import { until } from '../../support/runner/until.ts';
import { readCommitted } from '../../support/tier/restore-site.ts';

/* The recipe of docs/applications/RETRIES.md, with shorter delays. */

const DELAY_MS = 500;
const PATIENCE = { timeout: 90_000, interval: 50 };

/** Notes each call in the file `calls`. A key that begins with `bad` always fails, and `flaky` fails at first. */
const CHARGE = `
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
export async function charge({ topic, key }) {
  await sleep(10);
  const fails = /^bad/.test(key) ? !existsSync('mended') : /^flaky/.test(key) && topic === 'charges';
  appendFileSync('calls', JSON.stringify({ key: String(key), topic, fails, ms: Date.now() }) + '\\n');
  if (fails) throw new Error('the bank is closed');
}`;

interface Call {
  readonly key: string;
  readonly topic: string;
  readonly fails: boolean;
  readonly ms: number;
}

async function open(brokers = 1) {
  const { path: cwd, remove } = temporaryFolder('retries');
  onTestFinished(remove);
  const cluster = new LocalCluster({ brokers, console: true });
  await cluster.start();
  const client = new ClusterClient(new NodeRuntime(), silentLogger, cluster.brokers);
  onTestFinished(() => {
    client.close();
    return cluster.close();
  });
  const odradek = (line: string) => runTool([...line.split(' '), '-b', cluster.bootstrapServers]);
  const commands = snippetWith('odradek topic create charges -p').replace(
    /(?<=delay.ms=)\d+/g,
    `${DELAY_MS}`,
  );
  for (const line of commands.trim().split('\n'))
    expect(await odradek(line.replace('odradek ', ''))).toMatchObject({ exitCode: 0 });
  symlinkSync(await fetchPlatformaticKafka(), join(cwd, 'node_modules'));
  const worker = atBroker(
    snippetWith('./charge.mjs'),
    cluster.brokers.map(each => each.address).join("', '"),
  );
  for (const [name, text] of Object.entries({ 'worker.mjs': worker, 'charge.mjs': CHARGE, calls: '' }))
    writeFileSync(join(cwd, name), text);

  const startWorker = () => {
    const running = startCommand(process.execPath, ['worker.mjs'], { cwd, timeoutMs: 280_000 });
    onTestFinished(() => void running.child.kill('SIGKILL'));
    return running;
  };
  const calls = (): Call[] =>
    readFileSync(join(cwd, 'calls'), 'utf8')
      .split('\n')
      .slice(0, -1)
      .map(line => JSON.parse(line));
  const producer = new RecordProducer(client, 'charges');
  const write = (keys: readonly string[]) =>
    producer.send(
      keys.map(key => ({ key: Buffer.from(key), value: Buffer.from('9 EUR'), timestamp: Date.now() })),
    );
  const letters = () => readCommitted(client, 'dlq.charges');
  /** Waits until each key is either charged or in a dead letter, as its name says. */
  const settled = (keys: readonly string[]) =>
    until(
      'the end of all records',
      async () => {
        const dead = new Set((await letters()).map(({ key }) => String(key)));
        const charged = new Set(calls().flatMap(({ key, fails }) => (fails ? [] : key)));
        return keys.filter(key => !(key.startsWith('bad') ? dead : charged).has(key));
      },
      { ...PATIENCE, holds: open => open.length === 0 },
    );
  return { cwd, cluster, client, odradek, startWorker, calls, producer, write, letters, settled };
}

test('a record is retried after each delay, and its dead letter returns through the console', async () => {
  const { cwd, cluster, client, odradek, startWorker, calls, producer, write, letters, settled } =
    await open();
  const headers = ['a', 'b'].map(value => ({ key: 'trace', value: Buffer.from(value) }));
  const bad = { partition: 2, key: Buffer.from('bad'), value: Buffer.from([0xff, 0]), headers };
  const tombstone = { partition: 2, key: Buffer.from('bad-tombstone'), value: null, headers: [] };
  await producer.send([bad, tombstone].map(record => ({ ...record, timestamp: Date.now() })));
  await write(['flaky', 'good']);
  startWorker();
  await settled(['bad', 'bad-tombstone', 'flaky', 'good']);

  const callsOf = (key: string) => calls().filter(each => each.key === key);
  const topicsOf = (key: string) => callsOf(key).map(({ topic }) => topic);
  expect(topicsOf('good')).toEqual(['charges']);
  expect(topicsOf('flaky')).toEqual(['charges', 'charges.retry-1']);
  expect(topicsOf('bad')).toEqual(['charges', 'charges.retry-1', 'charges.retry-2']);
  const [first, second, third] = callsOf('bad').map(({ ms }) => ms);
  expect(Math.min(second! - first!, third! - second!)).toBeGreaterThanOrEqual(DELAY_MS);
  const found = await letters();
  expect(found).toMatchObject([bad, tombstone].map(({ key, value }) => ({ key, value })));
  expect(found[0]!.headers.map(({ key, value }) => `${key}=${value}`).sort()).toEqual([
    '__dlq.errors.delivery.count=3',
    '__dlq.errors.group=charging',
    '__dlq.errors.message=Error: the bank is closed',
    '__dlq.errors.offset=0',
    '__dlq.errors.partition=2',
    '__dlq.errors.topic=charges',
    'trace=a',
    'trace=b',
  ]);
  const { stdout } = await odradek('topic erase charges --key bad');
  for (const topic of ['charges.retry-1', 'charges.retry-2', 'dlq.charges'])
    expect(stdout).toContain(`the dead letters in ${topic}, partition 0: 1 letter`);

  // Without its original, only the letter has the record.
  expect(await odradek('topic empty charges --execute')).toMatchObject({ exitCode: 0 });
  writeFileSync(join(cwd, 'mended'), '');
  const api = await ConsoleClient.open(cluster.consoleUrl!);
  const records = [{ partition: 0, offset: '0' }];
  await api.call('POST /api/resend', { topic: 'dlq.charges', records, to: 'origin' });
  expect(await readCommitted(client, 'charges')).toMatchObject([bad]);
  await until('the charge', () => callsOf('bad').some(({ fails }) => !fails), PATIENCE);
});

/** A record that always fails causes three pairs of writes: its copy, and the commit. The last number counts letters. */
test.for([
  [1, 'Produce', 1],
  [2, 'OffsetCommit', 2],
  [3, 'Produce', 1],
  [4, 'OffsetCommit', 2],
  [5, 'Produce', 1],
  [6, 'OffsetCommit', 2],
] as const)(
  'no record is lost if the worker is killed before its write %i, a %s',
  async ([nth, step, count]) => {
    const { cluster, startWorker, write, letters } = await open();
    await write(['bad']);
    const { child, result } = startWorker();
    const writes: string[] = [];
    cluster.onRequest = ({ api }) => {
      if (!['Produce', 'OffsetCommit'].includes(api) || writes.push(api) !== nth) return;
      cluster.failNext(api, 'REQUEST_TIMED_OUT');
      child.kill('SIGKILL');
    };
    await expect(result).rejects.toThrow('SIGKILL');
    expect(writes[nth - 1]).toBe(step);
    await cluster.expireSession('charging');
    startWorker();
    await until('the letters', letters, { ...PATIENCE, holds: ({ length }) => length === count });
  },
);

test('a worker that cannot write the copy ends without a commit', async () => {
  const { odradek, startWorker, write, settled, cluster } = await open();
  await odradek('topic alter charges.retry-1 -c max.message.bytes=100');
  await write(['flaky']);
  await expect(startWorker().result).rejects.toThrow('ended with 1');
  await cluster.expireSession('charging');
  await odradek('topic alter charges.retry-1 -c max.message.bytes=100000');
  startWorker();
  await settled(['flaky']);
});

test('two workers go on through rebalances, an expired session and the crash of a broker', async () => {
  const { cluster, startWorker, calls, write, settled } = await open(3);
  const workers = [startWorker(), startWorker()];
  const faults = [
    () => cluster.rebalance('charging'),
    () => cluster.expireSession('charging'),
    async () => (await cluster.leaderOf('charges.retry-1')).kill(),
  ];
  for (const [round, fault] of faults.entries()) {
    const keys = ['good', 'flaky', 'bad'].flatMap(kind =>
      Array.from({ length: 30 }, (_, n) => `${kind}-${round}-${n}`),
    );
    await write(keys);
    await until('a call', () => calls().some(({ key }) => keys.includes(key)), PATIENCE);
    await fault();
    await Promise.race([settled(keys), ...workers.map(({ result }) => result)]);
  }
  expect(workers.map(({ child }) => child.exitCode)).toEqual([null, null]);
});
