import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { ScaleCluster } from './scale-cluster.ts';

/*
 * npm run simulate -- --scale              what a cluster of 100 hosts costs its controller, and one of a tenth
 *                     --scale --share 0.1  both with a tenth of the hosts and of the partitions
 * The controller is the product's. The brokers are simulated, so network and disk are not in the figures.
 */

const FULL = { hosts: 100, brokersPerHost: 10, topics: 2_000 } as const;
const PARTITIONS_PER_TOPIC = 100;
const TOPICS_PER_REQUEST = 10;
const REPLICAS = 3;

/** What the controller needs for one thing that happens to the cluster. */
interface Cost {
  readonly cpuMs: number;
  readonly longestTurnMs: number;
  readonly records: number;
  /** That the controller keeps afterwards. */
  readonly liveMb: number;
}

function liveMb(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 1e6;
}

export async function measure(share: number): Promise<Map<string, Cost>> {
  const costs = new Map<string, Cost>();
  const emptyMb = liveMb();
  const cluster = new ScaleCluster(Math.max(REPLICAS, Math.round(FULL.hosts * share)), FULL.brokersPerHost);
  const phase = async (name: string, work: () => Promise<void>): Promise<void> => {
    cluster.watch.take();
    const before = cluster.recordCount;
    await work();
    const { totalMs, longestMs } = cluster.watch.take();
    const records = cluster.recordCount - before;
    costs.set(name, { cpuMs: totalMs, longestTurnMs: longestMs, records, liveMb: liveMb() - emptyMb });
  };
  const { brokers } = cluster;
  await phase('all brokers join', () => cluster.start());
  await phase('creation', async () => {
    const names = Array.from({ length: Math.ceil(FULL.topics * share) }, (_, index) => `topic-${index}`);
    while (names.length > 0) {
      await cluster.createTopics(names.splice(0, TOPICS_PER_REQUEST), PARTITIONS_PER_TOPIC, REPLICAS);
    }
  });
  checkHosts(cluster);
  await phase('ten idle seconds', () => cluster.pass(10_000));
  const [{ host }] = brokers as [(typeof brokers)[number]];
  const lost = brokers.filter(broker => broker.host === host);
  await phase('a host fails', async () => {
    for (const broker of lost) broker.isUp = false;
    await cluster.until(() => lost.every(({ id }) => !cluster.image.cluster.isActive(id)));
  });
  for (const topic of cluster.image.topics.topics()) {
    if (topic.partitions.some(({ leader }) => leader < 0)) throw new Error(`${topic.name} has no leader`);
  }
  await phase('the host comes back', async () => {
    for (const broker of lost) await cluster.register(broker);
    await cluster.until(() => cluster.isWhole);
  });
  // A rolling restart of the cluster is this once for each host.
  await phase('rolling restart of a host', async () => {
    for (const broker of lost) {
      await cluster.stop(broker);
      await cluster.register(broker);
      await cluster.until(() => cluster.isWhole);
    }
  });
  return costs;
}

/** Replicas of one partition are on different hosts. */
function checkHosts({ image, brokers }: ScaleCluster): void {
  for (const { name, partitions } of image.topics.topics()) {
    for (const { replicas } of partitions) {
      const hosts = new Set(replicas.map(id => brokers[id - 1]!.host));
      if (hosts.size < replicas.length)
        throw new Error(`${name} has two replicas of a partition on one host`);
    }
  }
}

function print(share: number, small: Map<string, Cost>, large: Map<string, Cost>): void {
  const size = (part: number): string =>
    `${Math.round(FULL.hosts * part)} hosts, ${Math.ceil(FULL.topics * part) * PARTITIONS_PER_TOPIC} partitions`;
  process.stdout.write(`\nthe controller, with ${size(share / 10)} / with ${size(share)}\n`);
  const rows = [['', 'CPU, ms', 'growth', 'longest turn, ms', 'records', 'live memory, MB']];
  for (const [name, cost] of large) {
    const before = small.get(name)!;
    const pair = (pick: (cost: Cost) => number): string =>
      `${pick(before).toFixed(0)} / ${pick(cost).toFixed(0)}`;
    const growth = `x ${(cost.cpuMs / before.cpuMs).toFixed(1)}`;
    const values = [({ cpuMs }: Cost) => cpuMs, (each: Cost) => each.longestTurnMs].map(pair);
    rows.push([name, values[0]!, growth, values[1]!, pair(each => each.records), pair(each => each.liveMb)]);
  }
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map(row => row[column]!.length)));
  for (const row of rows) {
    const cells = row.map((cell, column) =>
      column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!),
    );
    process.stdout.write(`${cells.join('  ')}\n`);
  }
}

/** Gives the exit code. */
export async function runScale(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: { scale: { type: 'boolean' }, share: { type: 'string', default: '1' } },
  });
  const share = Number(values.share);
  if (!(share > 0)) throw new Error('--share: it must be a positive number');
  // The first run compiles.
  await measure(share / 10);
  const small = await measure(share / 10);
  print(share, small, await measure(share));
  return 0;
}
