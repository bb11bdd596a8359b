import { linkSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { createTopics } from '../../../src/common/client/admin/topics.ts';
import type { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { hasLosses, type RestoreReport } from '../../../src/programs/restore/restore-report.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { compileAgainst, fetchKafkaStreams, JAVA_FLAGS } from '../../support/clients/client-tools.ts';
import { ClusterProcess, combinedNodes } from '../../support/processes/cluster-process.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import {
  BACKUP_KEY,
  filesIn,
  QUICK_PROPERTIES,
  RestoreSite,
  readCommitted,
} from '../../support/tier/restore-site.ts';
import { type RunningCommand, startCommand } from '../../support/processes/run-command.ts';

/*
 * Kafka Streams counts words with exactly_once_v2 on three brokers, while the cleaner compacts its changelog and
 * Streams purges its repartition topic. The store is copied at ten random moments, as if all machines had died then.
 * Each copy is restored, and Streams goes on there without its local state. Every word must have the counts 1, 2, 3 and
 * so on, up to its number in the restored input. SEED repeats the moments.
 */

const SEED = Number(process.env['SEED'] ?? 7);
const MOMENTS = 10;
/** Each moment lies in a period of its own. The cleaner begins after about 25 s. */
const PERIOD_MS = 4_500;
const WORDS = Array.from({ length: 200 }, (_, index) => `word-${index}`);
/** With these the three backups are from different moments. */
const INTERVALS_MS = [1_100, 1_900, 3_100];
const FIRST_ROUNDS = 40;
const CHANGELOG = 'app-counts-changelog';
const WAIT = { timeout: 180_000, interval: 300 };

const site = new RestoreSite();
const lines: string[] = [];
let cluster: ClusterProcess | undefined;
let application: RunningCommand | undefined;

afterAll(async () => {
  application?.child.kill('SIGKILL');
  await cluster?.dispose();
  await site.close();
});

async function tell(command: string, answer: string): Promise<void> {
  const before = lines.length;
  application!.child.stdin!.write(`${command}\n`);
  await expect.poll(() => lines.slice(before), { ...WAIT, interval: 20 }).toContain(answer);
}

function send(producer: RecordProducer, words: readonly string[]): Promise<unknown> {
  return producer.send(
    words.map((word, index) => ({
      partition: index % 3,
      key: null,
      value: Buffer.from(word),
      timestamp: Date.now(),
    })),
  );
}

/** The manifests come first: the objects that they name are in the store by then. No object is ever changed. */
function copyStore(from: string, to: string): void {
  const manifests = filesIn(from).filter(path => path.includes('/manifests/'));
  for (const path of [...manifests, ...filesIn(from).filter(each => !each.includes('/manifests/'))]) {
    const target = to + path.slice(from.length);
    mkdirSync(dirname(target), { recursive: true });
    try {
      linkSync(path, target);
    } catch (error) {
      // A broker has given a temporary file its name meanwhile.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

async function awaitCounts(client: ClusterClient, count: number, where: string): Promise<void> {
  try {
    await expect
      .poll(async () => (await readCommitted(client, 'counts')).length, WAIT)
      .toBeGreaterThanOrEqual(count);
  } catch (cause) {
    throw new Error(`${where}: ${(cause as Error).message}; Streams has said: ${lines.join('\n')}`, {
      cause,
    });
  }
}

/** Runs the original, and leaves the copies `store-0`, `store-1` and so on. */
async function runOriginal(): Promise<void> {
  const store = join(site.root, 'store');
  mkdirSync(store);
  cluster = await ClusterProcess.create({
    workDirectory: site.root,
    nodes: combinedNodes(odradek()).map((node, index) => ({
      ...node,
      properties: { 'backup.interval.ms': String(INTERVALS_MS[index]) },
    })),
    properties: {
      ...QUICK_PROPERTIES,
      'remote.log.storage.system.enable': 'true',
      'remote.log.storage.url': store,
      'backup.key': BACKUP_KEY,
      'broker.session.timeout.ms': '18000',
      'log.roll.ms': '1000',
      'log.initial.task.delay.ms': '0',
      'log.retention.check.interval.ms': '300',
      'log.cleaner.backoff.ms': '300',
      'log.cleaner.min.cleanable.ratio': '0',
    },
  });
  await cluster.start();
  const client = site.connect(cluster.bootstrap);
  await createTopics(
    client,
    ['words', 'counts'].map(name => ({ name, partitions: 3 })),
  );
  const producer = new RecordProducer(client, 'words');
  // Most records come first, so that the first cleaning makes the brokers upload the changelog anew.
  for (let round = 0; round < FIRST_ROUNDS; round++) await send(producer, WORDS);
  await tell(`start ${cluster.bootstrap} ${join(site.root, 'state')}`, 'started');
  await awaitCounts(client, FIRST_ROUNDS * WORDS.length, 'the original');

  const random = new SimRandom(SEED);
  const moments = Array.from({ length: MOMENTS }, (_, index) => index * PERIOD_MS + random.below(PERIOD_MS));
  // The first copy needs a backup of each partition.
  const startMs = performance.now() + 2 * Math.max(...INTERVALS_MS);
  for (const [index, atMs] of moments.entries()) {
    while (performance.now() < startMs + atMs) {
      await send(
        producer,
        Array.from({ length: 3 }, () => random.pick(WORDS)),
      );
      await sleep(30);
    }
    copyStore(store, `${store}-${index}`);
  }
  await tell('stop', 'stopped');
  await site.stop();
  await cluster.dispose();
}

async function valuesByKey(client: ClusterClient, topic: string, by: 'key' | 'value') {
  const found = new Map<string, string[]>(WORDS.map(word => [word, []]));
  for (const record of await readCommitted(client, topic))
    found.get(String(record[by]))!.push(String(record.value));
  return found;
}

const total = (found: ReadonlyMap<string, readonly string[]>): number => [...found.values()].flat().length;

/** Restores one copy, and lets Streams finish there. */
async function goOnFrom(index: number) {
  const [file, at] = [`restored-${index}.properties`, `SEED=${SEED}, moment ${index}`];
  const address = await site.configure([file], `data-${index}`, [
    'remote.log.storage.system.enable=true',
    `remote.log.storage.url=${join(site.root, `store-${index}`)}`,
    `backup.key=${BACKUP_KEY}`,
  ]);
  const { exitCode, stdout, stderr } = await site.run(`odradek cluster restore ${file} --json`);
  expect(exitCode, stderr).toBe(0);
  const report = JSON.parse(stdout) as RestoreReport;
  expect(hasLosses(report), `${at}: ${stdout}`).toBe(false);
  await site.start(file);
  const client = site.connect(address);
  const isCompacted =
    total(await valuesByKey(client, CHANGELOG, 'key')) < total(await valuesByKey(client, 'counts', 'key'));
  // One more of each word shows the count that the changelog had.
  await send(new RecordProducer(client, 'words'), WORDS);
  const input = await valuesByKey(client, 'words', 'value');
  await tell(`start ${address} ${join(site.root, `state-${index}`)}`, 'started');
  await awaitCounts(client, total(input), at);
  await tell('stop', 'stopped');
  const counts = await valuesByKey(client, 'counts', 'key');
  for (const [word, { length }] of input)
    expect(counts.get(word), `${at}: ${word}`).toEqual(Array.from({ length }, (_, count) => `${count + 1}`));
  await site.stop();
  return { isCompacted, undoesCommits: report.undoesCommits };
}

test('Kafka Streams ends with the right counts, restored at ten moments', { timeout: 900_000 }, async () => {
  const folder = join(projectRoot, 'test/interop/tiered-storage/java/counts');
  const classPath = await compileAgainst(await fetchKafkaStreams(), folder, 'tiered');
  application = startCommand('java', [...JAVA_FLAGS, '-cp', classPath, 'Main'], {
    keepInputOpen: true,
    timeoutMs: 900_000,
    onLine: line => lines.push(line),
  });
  application.result.catch(() => {});
  await runOriginal();
  const outcomes = [];
  for (let index = 0; index < MOMENTS; index++) outcomes.push(await goOnFrom(index));
  const hard = outcomes.filter(({ isCompacted, undoesCommits }) => isCompacted && undoesCommits).length;
  process.stdout.write(
    `SEED=${SEED}: ${hard} of ${MOMENTS} restores undid commits in a compacted changelog\n`,
  );
  expect(hard).toBeGreaterThan(0);
});
