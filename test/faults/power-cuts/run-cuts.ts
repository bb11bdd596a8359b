import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTopic } from '../../support/processes/cluster-process-admin.ts';
import type { NodeProperties } from '../../support/config/node-properties.ts';
import { runCommand } from '../../support/processes/run-command.ts';
import { SEED } from '../../support/runner/seed.ts';
import { serveSandbox } from '../../support/faults/serve-sandbox.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import type { FileSystem } from '../../support/volume/cloud-volume.ts';
import { addCommitter, addReaders, addShareConsumer } from './consumers.ts';
import { History, TOPIC_NAMES, topicOf } from './history.ts';
import { Judge } from './judge.ts';
import { Load } from './load.ts';
import { addDiskMover, addReassigner } from './movers.ts';
import { Producers } from './producers.ts';
import { cutPower, type Site, type SiteNode, startSite, writeSomeSegmentsBack } from './site.ts';

/* The first process of a sandbox. Its argument is a `Case` as JSON, and it prints an `Outcome` as JSON. */

/** The nodes that a cut strikes. With `all twice`, the power fails again while they start. */
export type Cut = 'one' | 'all' | 'all twice';

export interface Case {
  readonly fileSystem: FileSystem;
  readonly nodeCount: 1 | 3;
  readonly cuts: readonly Cut[];
  readonly properties?: NodeProperties;
}

export interface Outcome {
  /** The problems after the first cut that had any. No further cut follows it. */
  readonly problems: readonly string[];
  /** How much work of each kind was done. */
  readonly counts: Readonly<Record<string, number>>;
}

const LOAD_MS_MAX = 2_500;
/** A node of three may be back before or after its session has ended. */
const OUTAGE_MS_MAX = 5_000;
/** After a cut of all nodes, each one starts after a delay of its own. */
const START_DELAY_MS_MAX = 1_000;

async function run({ fileSystem, nodeCount, cuts, properties = {} }: Case): Promise<Outcome> {
  await runCommand('ip', ['link', 'set', 'lo', 'up']);
  const random = new SimRandom(SEED, `${fileSystem} ${nodeCount}`);
  const site = await startSite(tmpdir(), fileSystem, nodeCount, properties);
  const history = new History();
  const load = await prepareLoad(site, history, random.fork('load'));
  const judge = new Judge(site, history);
  let problems: string[] = [];
  let cutCount = 0;
  while (problems.length === 0 && cutCount < cuts.length) {
    const cut = cuts[cutCount++]!;
    load.start();
    await load.untilAllWork();
    const struck = cut === 'one' ? [random.pick(site.nodes)] : site.nodes;
    await strike(struck, cut, random.fork('cut'));
    await load.untilAllWork();
    await load.pause();
    const found = await problemsOfRound(judge, load);
    problems = found.map(problem => `cut ${cutCount} of nodes ${struck.map(({ id }) => id)}: ${problem}`);
  }
  return {
    problems,
    counts: { cuts: cutCount, ...load.counts, 'compacted records': judge.compactedRecords },
  };
}

async function prepareLoad(site: Site, history: History, random: SimRandom): Promise<Load> {
  const { cluster, nodes } = site;
  for (const name of TOPIC_NAMES) {
    const { partitions, replicas = 3, configs } = topicOf(name);
    await createTopic(cluster, {
      name,
      partitions,
      replicationFactor: Math.min(replicas, nodes.length),
      // See `sightingOf`.
      configs: { ...configs, 'message.timestamp.type': 'LogAppendTime' },
    });
  }
  await cluster.waitUntilHealthy(TOPIC_NAMES);
  const load = new Load(cluster.bootstrap);
  await new Producers(load, history).addAll(random);
  addReaders(load, history);
  addCommitter(load, history, random.fork('commits'));
  addShareConsumer(load, history);
  for (const node of nodes) addDiskMover(load, node, random.fork('disks'));
  if (nodes.length > 1) addReassigner(load, site, random.fork('reassignments'));
  return load;
}

/** Cuts the power of the nodes at a random moment, and returns when they serve again. */
async function strike(nodes: readonly SiteNode[], cut: Cut, random: SimRandom): Promise<void> {
  await sleep(random.below(LOAD_MS_MAX));
  const writtenBack = nodes.filter(() => random.chance(0.5));
  await Promise.all(writtenBack.map(node => writeSomeSegmentsBack(node, random.fork('files'))));
  await sleep(random.below(300));
  await cutPower(nodes);
  if (cut === 'all twice') {
    const starts = Promise.allSettled(nodes.map(({ process }) => process.start()));
    await sleep(random.between(300, 1_000 * nodes.length));
    await cutPower(nodes);
    await starts;
  }
  const delayMsMax = cut === 'one' ? OUTAGE_MS_MAX : START_DELAY_MS_MAX;
  await Promise.all(nodes.map(({ process }) => sleep(random.below(delayMsMax)).then(() => process.start())));
}

async function problemsOfRound(judge: Judge, load: Load): Promise<string[]> {
  const problems = judge.files();
  const collect = async (...looks: (() => Promise<string[]>)[]): Promise<void> => {
    for (const look of looks) problems.push(...(await look.call(judge).catch(error => [`${error}`])));
  };
  await collect(judge.records, judge.groups);
  // After a loss or a failure, transactions and moves may never end.
  if (problems.length + load.failures.length === 0)
    await collect(judge.transactions, judge.replicas, judge.status);
  await collect(judge.elections);
  return [...new Set([...problems, ...judge.files(), ...load.failures.slice(0, 5)])];
}

await serveSandbox(([text]) => run(JSON.parse(text!)));
