import { readdirSync, readFileSync, statSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { launchOf, temporaryFolder } from '../../support/processes/broker-target.ts';
import {
  type ClusterNode,
  type ClusterOptions,
  combinedNodes,
  NO_INITIAL_CONTROLLERS,
} from '../../support/processes/cluster-process.ts';
import {
  activeController,
  addVoter,
  describeQuorum,
  electPreferredLeaders,
  reassign,
  replaceVoter,
  waitForReassignment,
} from '../../support/processes/cluster-process-admin.ts';
import { readTopic, writeTopic } from '../../support/clients/kcat-records.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import { type History, OLD, withoutAge } from '../../support/old-cluster/history.ts';
import { ALL_TOPICS, OLD_PARTITIONS, OLD_TOPIC, OldCluster } from '../../support/old-cluster/old-cluster.ts';
import { LAST_RELEASE, releasedOdradek } from '../../support/checkout/released-odradek.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { residentBytesOf } from '../../support/processes/server-process.ts';

/*
 * Each routine event happens to an old cluster, and to a new one with the same records. In the old one it may cost twice
 * as much: in CPU time of the node concerned, in CPU time of all nodes, and in that node's peak of memory.
 * The event ends when all replicas are in sync. `RELEASE=834a8d88` runs the events with that release.
 */

const COST_RATIO_MAX = 2;
const TEST_MS = 600_000;
/** Frequent questions would add to the CPU time of the brokers. */
const ASK_EVERY_MS = 300;
/** Less than the default retention of the metadata log, so that a leader still has all records of that time. */
const ABSENCE: History = { days: 6, terms: 1_300, batches: 2_600, firstOffset: 0 };

/** One of the two clusters. */
interface Twin {
  readonly old: OldCluster;
  /** Leaves a history as it is, or takes its age away. */
  readonly shape: (history: History) => History;
  readonly launch: BrokerLaunch;
}

/** Prepares an event. Returns the node concerned, and the work to be measured, which begins with a start of that node. */
type RoutineEvent = (twin: Twin) => Promise<[ClusterNode, (() => Promise<void>)?]>;

const folder = temporaryFolder('old-clusters');
let clusters = 0;
afterAll(() => folder.remove());

function optionsOf(nodes: ClusterOptions['nodes']): ClusterOptions {
  // Periodic work would count for the event that happens to be measured when it is due.
  const properties = {
    'healing.scrub.enable': 'false',
    'log.cleaner.backoff.ms': `${TEST_MS}`,
    'log.initial.task.delay.ms': `${TEST_MS}`,
  };
  return { workDirectory: `${folder.path}/${clusters++}`, nodes, quorum: 'dynamic', properties };
}

/** Starts the two clusters before the tests of the current suite. */
function twins(firstLaunch: () => Promise<BrokerLaunch>): Twin[] {
  const started: Twin[] = [];
  beforeAll(async () => {
    for (const shape of [withoutAge, (history: History) => history]) {
      const launch = await firstLaunch();
      const old = await OldCluster.start(optionsOf(combinedNodes(launch)), shape(OLD));
      started.push({ old, shape, launch });
    }
  }, TEST_MS);
  afterAll(() => Promise.all(started.map(({ old }) => old.cluster.dispose())));
  return started;
}

async function costOf({ cluster }: OldCluster, [node, afterStart]: Awaited<ReturnType<RoutineEvent>>) {
  const others = cluster.nodes.filter(each => each !== node);
  const cpuOfOthers = () => others.reduce((sum, { process }) => sum + process.cpuSeconds(), 0);
  const before = cpuOfOthers();
  await node.process.start();
  await afterStart?.();
  await cluster.waitUntilHealthy(ALL_TOPICS, TEST_MS, ASK_EVERY_MS);
  await describeQuorum(cluster, `node ${node.id} at the end of the metadata log`, quorum =>
    [...quorum.currentVoters, ...quorum.observers].some(
      ({ replicaId, logEndOffset }) => replicaId === node.id && logEndOffset >= quorum.highWatermark,
    ),
  );
  const nodeCpuSeconds = node.process.cpuSeconds();
  return {
    nodeCpuSeconds,
    clusterCpuSeconds: nodeCpuSeconds + cpuOfOthers() - before,
    nodePeakMB: residentBytesOf(node.process.pid, 'VmHWM') / 1e6,
  };
}

/**
 * On a VM, the speed of a core changes by half from one second to the next. Processes that take turns on one core meet
 * the same speed, so their CPU times can be compared. Nodes that `work` starts inherit the core.
 */
async function onOneCore<Result>(both: readonly Twin[], work: () => Promise<Result>): Promise<Result> {
  const allCores = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;
  const allow = async (cores: string) => {
    const nodes = both.flatMap(({ old }) => old.cluster.nodes).filter(node => node.process.running);
    for (const pid of [process.pid, ...nodes.map(node => node.process.pid)])
      await runCommand('taskset', ['--all-tasks', '--cpu-list', '--pid', cores, `${pid}`]);
  };
  await allow(`${Number.parseInt(allCores, 10)}`);
  return work().finally(() => allow(allCores));
}

async function compare(name: string, event: RoutineEvent, both: readonly Twin[]): Promise<void> {
  const prepared = await Promise.all(both.map(twin => event(twin)));
  await Promise.all(both.map(({ old }) => old.untilQuiet()));
  const costs = await onOneCore(both, () =>
    Promise.all(both.map(({ old }, at) => costOf(old, prepared[at]!))),
  );
  const [inNew, inOld] = [costs[0]!, costs[1]!];
  const figures = Object.keys(inNew) as (keyof typeof inNew)[];
  const lines = figures.map(key => `${key} ${inNew[key].toFixed(2)} new, ${inOld[key].toFixed(2)} old`);
  console.log(`${name}: ${lines.join('; ')}`);
  expect(
    figures.filter(key => !(inOld[key] <= COST_RATIO_MAX * inNew[key])),
    lines.join('\n'),
  ).toEqual([]);
}

/** Reads the topic from its preferred leaders, after one more record in each partition, and looks at the nodes' logs. */
async function expectWhole({ cluster, records }: OldCluster, firstOffset: number): Promise<void> {
  await electPreferredLeaders(cluster, OLD_TOPIC);
  for (let partition = 0; partition < OLD_PARTITIONS; partition++)
    await writeTopic(cluster.bootstrap, OLD_TOPIC, [{ key: `${records}`, value: 'last' }], { partition });
  const read = await readTopic(cluster.bootstrap, OLD_TOPIC);
  for (let partition = 0; partition < OLD_PARTITIONS; partition++) {
    const own = read.filter(record => record.partition === partition);
    const wrong = own.findIndex(({ key }, slot) => key !== `${slot}`);
    expect({ partition, count: own.length, wrong: own[wrong] }).toEqual({ partition, count: records + 1 });
    expect(own.at(-1)!.offset).toBeGreaterThanOrEqual(firstOffset + records);
  }
  const lines = cluster.nodes.flatMap(({ process }) => readFileSync(process.logFile, 'utf8').split('\n'));
  expect(lines.filter(line => /"level":"(error|fatal)"|a replica starts again/.test(line))).toEqual([]);
}

const EVENTS: Record<string, RoutineEvent> = {
  'a new broker': async ({ old: { cluster }, launch }) => {
    const replicas = new Map(
      [0, 1, 2].map(partition => [partition, [4, 1 + partition, 1 + ((partition + 1) % 3)]]),
    );
    const move = async () => {
      await reassign(cluster, OLD_TOPIC, replicas);
      await waitForReassignment(cluster, OLD_TOPIC, replicas);
    };
    return [await cluster.add({ id: 4, roles: ['broker'], launch }), move];
  },
  'a new voter': async ({ old: { cluster }, launch }) => {
    const node = await cluster.add({ id: 5, roles: ['controller'], launch });
    return [node, () => addVoter(cluster, node)];
  },
  'a new disk': async ({ old: { cluster } }) => {
    const node = cluster.node(2);
    await node.process.stop();
    await node.process.wipe([NO_INITIAL_CONTROLLERS]);
    return [node, () => replaceVoter(cluster, node)];
  },
  'a start after kill -9': async ({ old: { cluster } }) => {
    // This node has the whole metadata log: it has never been away.
    const node = cluster.node(1);
    await node.process.kill();
    await activeController(cluster);
    return [node];
  },
  // These come last, because they make the cluster older.
  'a long absence of a broker': twin => absence(twin, 4),
  'a long absence of a voter': twin => absence(twin, 3),
};

async function absence({ old, shape }: Twin, id: number): ReturnType<RoutineEvent> {
  const node = old.cluster.node(id);
  await node.process.stop();
  await old.age(shape(ABSENCE));
  return [node];
}

describe('in an old cluster, at most twice the cost of', () => {
  const release = process.env['RELEASE'];
  const both = twins(async () => (release === undefined ? odradek() : releasedOdradek(release)));

  test.each(Object.entries(EVENTS))('%s', (name, event) => compare(name, event, both), TEST_MS);

  test('and all records are there afterwards', async () => {
    for (const { old, shape } of both) await expectWhole(old, shape(OLD).firstOffset);
  });
});

describe('in an old cluster of the last release, at most twice the cost of', () => {
  const both = twins(() => releasedOdradek(LAST_RELEASE));

  test.each([1, 2, 3])(
    'the upgrade of node %i',
    id =>
      compare(
        `the upgrade of node ${id}`,
        async ({ old }) => {
          const node = old.cluster.node(id);
          await node.process.stop();
          node.process.switchTo(odradek());
          return [node];
        },
        both,
      ),
    TEST_MS,
  );

  test('and all records are there afterwards', async () => {
    for (const { old, shape } of both) await expectWhole(old, shape(OLD).firstOffset);
  });
});

test.each([
  ['Apache Kafka', () => launchOf('apache-kafka-4.4.0')],
  ['the last release', () => releasedOdradek(LAST_RELEASE)],
])(
  'a voter of %s that was away takes the snapshot in place of the records',
  async (_, launch) => {
    const nodes = [...combinedNodes(odradek(), [1, 2]), ...combinedNodes(await launch(), [3])];
    const old = await OldCluster.start(optionsOf(nodes), {
      days: 0.1,
      terms: 20,
      batches: 20,
      firstOffset: 0,
    });
    onTestFinished(() => old.cluster.dispose());
    const { process } = old.cluster.node(3);
    await process.stop();
    await old.age(ABSENCE);
    await process.start();
    await old.cluster.waitUntilHealthy(ALL_TOPICS);
    expect(metadataLogBytes(process.dataDirectory)).toBeLessThan(2_000_000);
    await expectWhole(old, 0);
  },
  TEST_MS,
);

function metadataLogBytes(dataDirectory: string): number {
  const path = `${dataDirectory}/__cluster_metadata-0`;
  const segments = readdirSync(path).filter(name => name.endsWith('.log'));
  return segments.reduce((sum, name) => sum + statSync(`${path}/${name}`).size, 0);
}
