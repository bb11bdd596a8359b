import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { targetName } from '../../support/processes/broker-target.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { transactionalCluster } from '../../support/transactions/transactional-cluster.ts';
import { INPUTS, RESULTS, ShopResults, shopRecord } from './shop-results.ts';
import {
  Instance,
  killPrograms,
  program,
  read,
  shopFolder,
  waitForCount,
  waitForResults,
} from './shop-programs.ts';

/*
 * Kafka Streams with exactly_once_v2: two instances of an application with a join of two streams, a join with a table,
 * a windowed aggregation and a count in a store with a changelog. While input flows, instances and brokers are killed
 * with -9, instances stopped for longer than their session and their transactions last, and the state of one is deleted,
 * so that it comes back with new transactional ids. Each start restores the stores from their changelogs.
 * At the end every result must be there just once.
 *
 * STREAMS_SECONDS is how long it goes on (default 45, and each thing is done once at least) for each of STREAMS_BROKERS
 * (default 1,3).
 */

const SECONDS = Number(process.env['STREAMS_SECONDS'] ?? 45);
const SIZES = (process.env['STREAMS_BROKERS'] ?? '1,3').split(',').map(Number);
const ORDERS_PER_SECOND = 100;
const PARTITIONS = 4;
/** An instance is stopped for longer than its session (6 s) and its transactions (6 s). */
const STOPPED_MS = 8_000;
/** Between two of the things that are done: as many results, so that each hits an application at work. */
const RESULTS_BETWEEN = 300;
const PAUSE_MS = 2_000;
const TEST_MS = (SECONDS * 4 + 300) * 1_000;

let dispose: () => Promise<void> = async () => {};

afterEach(async () => {
  killPrograms();
  await dispose();
});

type Deed = (broker: ClusterProcess['brokers'][number], a: Instance, b: Instance) => Promise<void>;

/** What is done in turn, each to the next broker. */
const DEEDS: readonly Deed[] = [
  async (_, a) => {
    await a.kill();
    await a.start();
  },
  async ({ process }) => {
    await process.kill();
    await process.start();
  },
  async (_, __, b) => {
    await b.kill();
    b.deleteState();
    await b.start();
  },
  async ({ process }, a, b) => {
    await Promise.all([process.kill(), a.kill(), b.kill()]);
    await Promise.all([process.start(), a.start(), b.start()]);
  },
  async (_, a) => a.pause(STOPPED_MS),
];

describe.each(SIZES)(`Kafka Streams on ${targetName()}, brokers: %i`, size => {
  test('has every result once, whatever is killed, stopped or deleted', { timeout: TEST_MS }, async () => {
    const folder = shopFolder('streams');
    const cluster = await ClusterProcess.create(await transactionalCluster(size, folder));
    dispose = () => cluster.dispose();
    await cluster.start();
    const topics = [...INPUTS, ...RESULTS];
    for (const name of topics)
      await createTopic(cluster, { name, partitions: PARTITIONS, replicationFactor: size });
    await cluster.waitUntilHealthy(topics);
    const shop = new ShopResults();
    let customersAreThere = () => {};
    const customers = new Promise<void>(resolve => {
      customersAreThere = resolve;
    });
    const feed = await program(['feed', cluster.bootstrap, `${ORDERS_PER_SECOND}`], ([kind, ...words]) => {
      if (kind === 'customers') customersAreThere();
      if (kind === 'sent') shop.takeSent(shopRecord(words));
    });
    await Promise.race([customers, feed.result]);
    const a = new Instance('a', cluster, folder);
    const b = new Instance('b', cluster, folder);
    await Promise.all([a.start(), b.start()]);
    const seen = new Map<string, number>();
    const total = () => [...seen.values()].reduce((sum, count) => sum + count, 0);
    await program(['read', cluster.bootstrap, 'follow', ...RESULTS], ([kind, topic = '']) => {
      if (kind === 'record') seen.set(topic, (seen.get(topic) ?? 0) + 1);
    });
    const details = () => [...a.notes, ...b.notes, cluster.logTails()].join('\n');

    const startedAt = Date.now();
    let done = 0;
    while (done < DEEDS.length || Date.now() - startedAt < SECONDS * 1_000) {
      await waitForCount('results', total, total() + RESULTS_BETWEEN, details);
      await sleep(PAUSE_MS);
      const broker = cluster.brokers[done % size]!;
      await DEEDS[done % DEEDS.length]!(broker, a, b);
      done++;
    }
    const faultsMs = Date.now() - startedAt;
    feed.child.stdin?.end();
    await feed.result;

    const expected = shop.expected();
    const stalls = await waitForResults(expected, seen, details);
    await Promise.all([a.stop(), b.stop()]);
    const input = await read(cluster, 'read_committed', INPUTS);
    const committed = await read(cluster, 'read_committed', RESULTS);
    const everything = await read(cluster, 'read_uncommitted', RESULTS);

    const aborted = everything.records.length - committed.records.length;
    const counts = [...expected].map(([topic, lines]) => `${lines.length} ${topic}`).join(', ');
    console.log(
      `streams on ${size}: ${counts}; ${aborted} aborted, ${b.restored} restored; ${done} deeds in ${faultsMs} ms\n` +
        [...a.notes, ...b.notes].join('\n'),
    );
    expect(shop.inputProblems(input.records)).toEqual([]);
    expect([...stalls, ...shop.resultProblems(committed.records)]).toEqual([]);
    // Nothing is left open, and what was killed had results of which nobody knows.
    expect(committed.ends).toEqual(everything.ends);
    expect(committed.ends.length).toBe(RESULTS.length * PARTITIONS);
    expect(aborted).toBeGreaterThan(0);
    expect(b.restored).toBeGreaterThan(0);
    for (const [topic, lines] of expected) expect(lines.length, topic).toBeGreaterThan(500);
  });
});
