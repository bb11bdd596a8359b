import { type BrokerLaunch, BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { odradek } from '../support/odradek-process.ts';
import type { FigureInfo, Figures, PartCase, Scale } from './bench-case.ts';
import { createTopics, load, metadataOf, type Partitions, RAW, waitForLeaders } from './bench-client.ts';
import type { LoadResult } from './load.ts';

const GB = 1e9;
const MB = 1e6;
const BROKERS = [1, 2, 4];
/** With a connection each, so that the load is the same however many brokers there are. */
const PARTITIONS = 8;

/** A host of `count` brokers. It formats their directories itself. */
function host(count: number): BrokerLaunch {
  const { command } = odradek();
  return {
    name: `host-of-${count}`,
    format: async () => {},
    command: (configFile, workDirectory) => {
      const { file, ...rest } = command(configFile, workDirectory);
      const program = file.replace(/kafka-server-start\.sh$/, 'odradek.mjs');
      return {
        ...rest,
        file: program,
        args: ['host', 'start', '-c', configFile, '--brokers', String(count)],
      };
    },
  };
}

/** One load generator for each broker, so that one of them is not the limit. */
async function loadAll(
  partitions: ReadonlyMap<number, Partitions>,
  maxSeconds: number,
): Promise<LoadResult[]> {
  const options = { ...RAW, kind: 'produce', maxSeconds, maxBytes: Number.MAX_SAFE_INTEGER } as const;
  return Promise.all(
    [...partitions].map(([port, led]) => {
      const ofBroker = led.get(RAW.topic)!;
      return load({ ...options, port, connections: ofBroker.length, partitions: ofBroker });
    }),
  );
}

async function runHost(count: number, scale: Scale): Promise<readonly [number, number, number]> {
  const folder = temporaryFolder(`bench-scale-${count}`);
  const broker = await BrokerProcess.create(host(count), {
    workDirectory: folder.path,
    ready: async ({ port }) => {
      const answer = await metadataOf(port, []).catch(() => undefined);
      return answer?.brokers.length === count;
    },
  });
  try {
    await broker.start();
    await createTopics(broker.port, [RAW.topic], PARTITIONS);
    const partitions = await waitForLeaders(broker.port, [RAW.topic], PARTITIONS);
    if (partitions.size !== count) throw new Error(`the partitions are not led by ${count} brokers`);
    await loadAll(partitions, scale.warmUpSeconds);
    const cpuBefore = broker.cpuSeconds();
    const results = await loadAll(partitions, scale.seconds);
    const cpu = broker.cpuSeconds() - cpuBefore;
    const bytes = results.reduce((sum, result) => sum + result.bytes, 0);
    const perSecond = results.reduce((sum, result) => sum + result.bytes / result.seconds, 0);
    return [perSecond / MB, cpu / (bytes / GB), Math.max(...results.map(({ p99Ms }) => p99Ms))];
  } finally {
    // The second signal ends all brokers at once: what they have is thrown away.
    if (broker.running) for (const signal of ['SIGTERM', 'SIGINT']) process.kill(broker.pid, signal);
    await broker.dispose();
    folder.remove();
  }
}

const MEASURED: readonly (readonly [string, FigureInfo])[] = [
  ['throughput', { unit: 'MB/s', better: 'more' }],
  ['CPU of all brokers', { unit: 's/GB', better: 'less' }],
  ['latency p99', { unit: 'ms', better: 'less' }],
];

const named = (count: number, what: string): string =>
  `${count} ${count === 1 ? 'broker' : 'brokers'}, ${what}`;

/** What more brokers on one machine bring. */
export const hostScale: PartCase = {
  name: 'scale',
  about: `the load of raw-produce over ${PARTITIONS} connections, for a host of 1, 2 and 4 brokers`,
  figures: Object.fromEntries(
    BROKERS.flatMap(count => MEASURED.map(([what, info]) => [named(count, what), info] as const)),
  ),
  async runPart(scale) {
    const figures: Figures = {};
    for (const count of BROKERS) {
      const values = await runHost(count, scale);
      for (const [index, [what]] of MEASURED.entries()) figures[named(count, what)] = values[index]!;
    }
    return figures;
  },
};
