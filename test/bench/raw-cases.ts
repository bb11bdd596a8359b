import type { BenchCase } from './bench-case.ts';
import { createServingTopics, load } from './bench-client.ts';

const GB = 1e9;
const MB = 1e6;

/** What the load generator sends. */
export const RAW = {
  topic: 'raw',
  connections: 4,
  window: 5,
  recordBytes: 100,
  recordsPerRequest: 160,
} as const;

function produceCase(
  about: Pick<BenchCase, 'name' | 'about' | 'hasTls'>,
  bars: { readonly throughput: number; readonly cpu: number; readonly p99: number },
): BenchCase {
  return {
    ...about,
    figures: {
      throughput: { unit: 'MB/s', better: 'more', barRatio: bars.throughput },
      'broker CPU': { unit: 's/GB', better: 'less', barRatio: bars.cpu },
      'latency p50': { unit: 'ms', better: 'less' },
      'latency p99': { unit: 'ms', better: 'less', barRatio: bars.p99 },
      'latency p99.9': { unit: 'ms', better: 'less' },
      'resident memory': { unit: 'MB', better: 'less' },
    },
    async run({ broker, tls, scale }) {
      await createServingTopics(broker.port, [RAW.topic], RAW.connections);
      const options = {
        ...RAW,
        kind: 'produce',
        port: tls?.port ?? broker.port,
        hasTls: tls !== undefined,
        maxBytes: Number.MAX_SAFE_INTEGER,
      } as const;
      await load({ ...options, maxSeconds: scale.warmUpSeconds });
      const cpuBefore = broker.cpuSeconds();
      const result = await load({ ...options, maxSeconds: scale.seconds });
      const cpu = broker.cpuSeconds() - cpuBefore;
      return {
        throughput: result.bytes / MB / result.seconds,
        'broker CPU': cpu / (result.bytes / GB),
        'latency p50': result.p50Ms,
        'latency p99': result.p99Ms,
        'latency p99.9': result.p999Ms,
        'resident memory': broker.residentBytes() / MB,
      };
    },
  };
}

const SENT = 'prebuilt requests of 160 records of 100 B, acks=all, 4 connections, 5 in flight on each';

export const rawProduce = produceCase(
  { name: 'raw-produce', about: SENT },
  { throughput: 2.2, cpu: 0.28, p99: 0.3 },
);

/** The load generator needs little for its side of TLS, where a Java client needs more than the broker. */
export const rawProduceOverTls = produceCase(
  { name: 'tls-raw-produce', about: `${SENT}, over TLS`, hasTls: true },
  { throughput: 1.5, cpu: 0.6, p99: 1 },
);

export const rawFetch: BenchCase = {
  name: 'raw-fetch',
  about: 'fetches of up to 1 MiB from the start of 1 GB, 4 connections',
  figures: {
    throughput: { unit: 'MB/s', better: 'more', barRatio: 1.2 },
    'broker CPU': { unit: 's/GB', better: 'less', barRatio: 1.1 },
    'latency p50': { unit: 'ms', better: 'less' },
    'latency p99': { unit: 'ms', better: 'less' },
  },
  async run({ broker, scale }) {
    await createServingTopics(broker.port, [RAW.topic], RAW.connections);
    const options = { ...RAW, port: broker.port, maxSeconds: 120 };
    await load({ ...options, kind: 'produce', maxBytes: GB * scale.share });
    const fetch = { ...options, kind: 'fetch', maxBytes: Number.MAX_SAFE_INTEGER } as const;
    await load({ ...fetch, maxSeconds: scale.warmUpSeconds });
    const cpuBefore = broker.cpuSeconds();
    const result = await load({ ...fetch, maxSeconds: scale.seconds });
    const cpu = broker.cpuSeconds() - cpuBefore;
    return {
      throughput: result.bytes / MB / result.seconds,
      'broker CPU': cpu / (result.bytes / GB),
      'latency p50': result.p50Ms,
      'latency p99': result.p99Ms,
    };
  },
};
