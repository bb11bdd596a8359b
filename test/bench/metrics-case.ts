import { BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { freePort } from '../support/free-ports.ts';
import { odradek } from '../support/odradek-process.ts';
import type { Figures, PartCase, Scale } from './bench-case.ts';
import { createServingTopics, load, RAW } from './bench-client.ts';
import { writeBack } from './warm-brokers.ts';

const GB = 1e9;
/** In each turn both brokers have their load at once: the cost of the page cache changes from second to second. */
const TURNS = 15;
const TOPICS = 10;

async function startBroker(folder: string, properties: Record<string, string>): Promise<BrokerProcess> {
  const broker = await BrokerProcess.create(odradek(), { workDirectory: folder, properties });
  await broker.start();
  await createServingTopics(broker.port, [RAW.topic], RAW.connections);
  return broker;
}

/** CPU seconds of the broker for each GB that it takes. */
async function costOf(broker: BrokerProcess, maxSeconds: number): Promise<number> {
  const before = broker.cpuSeconds();
  const options = { ...RAW, kind: 'produce', port: broker.port, maxBytes: Number.MAX_SAFE_INTEGER } as const;
  const { bytes } = await load({ ...options, maxSeconds });
  return (broker.cpuSeconds() - before) / (bytes / GB);
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

async function readPage(port: number): Promise<{ ms: number; text: string }> {
  const begunMs = performance.now();
  const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return { ms: performance.now() - begunMs, text };
}

async function compare(scale: Scale, folder: string): Promise<Figures> {
  const metricsPort = await freePort();
  const without = await startBroker(`${folder}/without`, {});
  const withMetrics = await startBroker(`${folder}/with`, { 'metrics.listener': String(metricsPort) });
  try {
    const seconds = scale.seconds / 5;
    const costs: { with: number; without: number }[] = [];
    for (const broker of [without, withMetrics]) await costOf(broker, scale.warmUpSeconds);
    for (let turn = 0; turn < TURNS; turn++) {
      const [cost, costWithout] = await Promise.all([
        costOf(withMetrics, seconds),
        costOf(without, seconds),
        readPage(metricsPort),
      ]);
      costs.push({ with: cost, without: costWithout });
    }
    const topics = Array.from({ length: TOPICS }, (_, index) => `topic-${index}`);
    await createServingTopics(withMetrics.port, topics, scale.partitionsPerTopic);
    await writeBack(folder);
    const pages = [];
    for (let turn = 0; turn < TURNS; turn++) pages.push(await readPage(metricsPort));
    // Each page tells of the delays since the one before.
    const delays = pages
      .slice(1)
      .map(({ text }) => Number(/^nodejs_eventloop_lag_max_seconds (\S+)$/m.exec(text)![1]));
    return {
      'CPU without metrics': medianOf(costs.map(cost => cost.without)),
      'CPU with metrics': medianOf(costs.map(cost => cost.with)),
      'more CPU': 100 * (medianOf(costs.map(cost => cost.with / cost.without)) - 1),
      'a page': medianOf(pages.map(({ ms }) => ms)),
      'longest delay of the event loop': 1_000 * medianOf(delays),
    };
  } finally {
    await without.dispose();
    await withMetrics.dispose();
  }
}

export const metrics: PartCase = {
  name: 'metrics',
  about: 'raw-produce with and without metrics; then a page with 10,000 partitions',
  figures: {
    'CPU without metrics': { unit: 's/GB', better: 'less' },
    'CPU with metrics': { unit: 's/GB', better: 'less' },
    'more CPU': { unit: '%', better: 'less', barValue: 2 },
    'a page': { unit: 'ms', better: 'less', barValue: 100 },
    'longest delay of the event loop': { unit: 'ms', better: 'less', barValue: 50 },
  },
  async runPart(scale) {
    const folder = temporaryFolder('bench-metrics');
    try {
      return await compare(scale, folder.path);
    } finally {
      folder.remove();
    }
  },
};
