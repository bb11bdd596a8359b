import { afterEach, expect, onTestFinished, test } from 'vitest';
import { STREAMS_GROUP_DESCRIBE } from '../../../src/common/protocol/messages/89-streams-group-describe.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { targetName } from '../../support/processes/broker-target.ts';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import { transactionalCluster } from '../../support/transactions/transactional-cluster.ts';
import { untilPasses } from '../../support/runner/until.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';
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
 * The shop of streams.check.ts with `group.protocol=streams` (KIP-1071): the broker checks the topology, creates the
 * internal topics and assigns the tasks. A second instance joins and gets its tasks after a warm-up. Then the first is
 * killed with -9; the second restores the rest of the state from the changelogs, and every result must
 * be there just once.
 */

const PARTITIONS = 2;
/** Of both instances. */
const THREADS = 4;
const ORDERS_PER_SECOND = 100;
/** Results before an instance is killed, and after that. */
const RESULTS_BETWEEN = 300;
/** A killed instance is missed after as long. */
const BROKER_PROPERTIES = {
  'group.streams.session.timeout.ms': '6000',
  'group.streams.min.session.timeout.ms': '6000',
  'group.streams.heartbeat.interval.ms': '500',
  'group.streams.min.heartbeat.interval.ms': '500',
  'group.streams.num.warmup.replicas': '2',
  'group.streams.initial.rebalance.delay.ms': '0',
};

let dispose: () => Promise<void> = async () => {};

afterEach(async () => {
  killPrograms();
  await dispose();
});

/** Until all threads have as many active tasks. Tasks are named with their members. */
async function waitForEvenTasks(cluster: ClusterProcess): Promise<{ warmedUp: string[]; active: string[] }> {
  const warmedUp = new Set<string>();
  const client = await WireClient.open(cluster.brokers[0]!.process.port, { patienceMs: BRIEF_PATIENCE_MS });
  onTestFinished(() => client.close());
  return untilPasses(
    async () => {
      const { groups } = await client.send(STREAMS_GROUP_DESCRIBE, 0, {
        groupIds: ['shop'],
      });
      const { groupState, members } = groups[0]!;
      const tasksIn = (role: 'activeTasks' | 'warmupTasks'): string[][] =>
        members.map(({ memberId, assignment }) =>
          assignment[role].flatMap(({ subtopologyId, partitions }) =>
            partitions.map(id => `${memberId} ${subtopologyId}_${id}`),
          ),
        );
      const warming = tasksIn('warmupTasks').flat();
      for (const task of warming) warmedUp.add(task);
      const counts = tasksIn('activeTasks').map(tasks => tasks.length);
      expect([groupState, members.length, warming]).toEqual(['Stable', THREADS, []]);
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1);
      return { warmedUp: [...warmedUp], active: tasksIn('activeTasks').flat() };
    },
    { timeout: 150_000 },
  );
}

test(`an application of the streams protocol on ${targetName()} has every result once when an instance is killed`, async () => {
  const folder = shopFolder('streams-groups');
  const cluster = await ClusterProcess.create(await transactionalCluster(1, folder, () => BROKER_PROPERTIES));
  dispose = () => cluster.dispose();
  await cluster.start();
  const topics = [...INPUTS, ...RESULTS];
  for (const name of topics)
    await createTopic(cluster, { name, partitions: PARTITIONS, replicationFactor: 1 });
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
  const a = new Instance('a', cluster, folder, 'streams');
  const b = new Instance('b', cluster, folder, 'streams');
  await a.start();
  const seen = new Map<string, number>();
  const total = () => [...seen.values()].reduce((sum, count) => sum + count, 0);
  await program(['read', cluster.bootstrap, 'follow', ...RESULTS], ([kind, topic = '']) => {
    if (kind === 'record') seen.set(topic, (seen.get(topic) ?? 0) + 1);
  });
  const details = () => [...a.notes, ...b.notes, cluster.logTails()].join('\n');
  await waitForCount('results', total, RESULTS_BETWEEN, details);
  await b.start();
  const { warmedUp, active } = await waitForEvenTasks(cluster);
  // Apache Kafka 4.4 gives out no warm-up tasks.
  if (targetName() === 'odradek') expect(warmedUp.filter(task => active.includes(task))).not.toEqual([]);
  await a.kill();
  await waitForCount('results', total, total() + RESULTS_BETWEEN, details);
  feed.child.stdin?.end();
  await feed.result;
  const stalls = await waitForResults(shop.expected(), seen, details);
  await b.stop();
  const committed = await read(cluster, 'read_committed', RESULTS);
  expect([...stalls, ...shop.resultProblems(committed.records)]).toEqual([]);
  expect(b.restored).toBeGreaterThan(0);
}, 600_000);
