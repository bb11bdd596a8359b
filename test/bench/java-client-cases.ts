import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compileJava } from '../support/client-tools.ts';
import { runCommand } from '../support/run-command.ts';
import type { WarmCase, WarmRound } from './bench-case.ts';
import { CLIENT_FLAGS, consumerPerformance, type ProducerShape, producerPerformance } from './kafka-tools.ts';
import { cost, TLS_BROKER } from './produce-cases.ts';
import { ONE_BROKER, type Setup, THREE_BROKERS, type WarmBrokers, writeBack } from './warm-brokers.ts';

/** Loads of the Java client. On few cores the client sets much of their rate. */

const GB = 1e9;

function producerCase(
  name: string,
  about: string,
  { setup = ONE_BROKER, ...shape }: ProducerShape & { readonly setup?: Setup },
  bars: { readonly rate: number; readonly cpu: number; readonly memory?: number },
): WarmCase {
  return {
    name,
    about: `ProducerPerformance, ${about}`,
    setup,
    figures: {
      rate: { unit: 'records/s', better: 'more', barRatio: bars.rate },
      'broker CPU': cost('s/GB', bars.cpu),
      'latency p99': cost('ms'),
      'resident memory': cost('MB', bars.memory),
    },
    prepare(brokers, scale) {
      const { tls } = brokers;
      const records = Math.ceil(shape.records * scale.share);
      const bootstrap = tls === undefined ? brokers.bootstrap : `127.0.0.1:${tls.port}`;
      const config = [...(shape.config ?? [])];
      if (tls !== undefined) {
        config.push(
          'security.protocol=SSL',
          'ssl.truststore.type=PEM',
          `ssl.truststore.location=${tls.authorityFile}`,
        );
      }
      return () =>
        brokers.withTopic(shape, async topic => {
          const [result, cpu] = await brokers.withCpu(() =>
            producerPerformance(bootstrap, topic, { ...shape, records, config }),
          );
          return {
            rate: result.recordsPerSecond,
            'broker CPU': cpu / ((records * shape.recordBytes) / GB),
            'latency p99': result.p99,
            'resident memory': brokers.residentMb(),
          };
        });
    },
  };
}

/** A round of ConsumerPerformance over the first `records` records of 100 B of a topic. */
export async function consumerRound(
  brokers: WarmBrokers,
  topic: string,
  records: number,
  isolation: string,
): Promise<WarmRound> {
  const configFile = join(brokers.folder.path, 'consumer.properties');
  writeFileSync(configFile, `auto.offset.reset=earliest\nisolation.level=${isolation}\n`);
  await writeBack(brokers.folder.path);
  return async () => {
    const [{ mbPerSecond }, cpu] = await brokers.withCpu(() =>
      consumerPerformance(brokers.bootstrap, topic, records, configFile),
    );
    return { throughput: mbPerSecond, 'broker CPU': cpu / ((records * 100) / GB) };
  };
}

const consume: WarmCase = {
  name: 'consume',
  about: 'ConsumerPerformance over 100 B records in 6 partitions',
  setup: ONE_BROKER,
  figures: { throughput: { unit: 'MB/s', better: 'more', barRatio: 1 }, 'broker CPU': cost('s/GB') },
  async prepare(brokers, scale) {
    const shape = { recordBytes: 100, partitions: 6, records: Math.ceil(10_000_000 * scale.share) };
    const topic = await brokers.createTopic(shape);
    await producerPerformance(brokers.bootstrap, topic, shape);
    return consumerRound(brokers, topic, shape.records, 'read_uncommitted');
  },
};

const latency: WarmCase = {
  name: 'latency',
  about: 'from send to poll at 1,000 records/s, acks=all, one partition',
  setup: ONE_BROKER,
  figures: { p50: cost('ms', 1), p99: cost('ms', 1), 'p99.9': cost('ms') },
  async prepare(brokers, scale) {
    const classPath = await compileJava('latency', '4.4.0');
    // The client's own warm-up, and the measured time.
    const seconds = [2, 2].map(times => `${Math.ceil(times * scale.roundSeconds)}`);
    return () =>
      brokers.withTopic({ partitions: 1 }, async topic => {
        const args = [
          ...CLIENT_FLAGS,
          '-cp',
          classPath,
          'Main',
          brokers.bootstrap,
          topic,
          '1000',
          ...seconds,
        ];
        const { stdout } = await runCommand('java', args, { timeoutMs: 180_000 });
        const [p50 = 0, p99 = 0, p999 = 0] = stdout.trim().split('\t').map(Number);
        return { p50: p50 / 1000, p99: p99 / 1000, 'p99.9': p999 / 1000 };
      });
  },
};

const PACE = 5_000;

const clusterLatency: WarmCase = {
  name: 'cluster-latency',
  about: 'ProducerPerformance at 5,000 records/s of 1 KB over 6 partitions with 3 replicas',
  setup: THREE_BROKERS,
  figures: { p99: cost('ms', 0.5), p50: cost('ms'), 'broker CPU': cost('s/s') },
  prepare(brokers, scale) {
    const seconds = 3 * scale.roundSeconds;
    const shape = { recordBytes: 1000, partitions: 6, throughput: PACE, records: Math.ceil(PACE * seconds) };
    return () =>
      brokers.withTopic(shape, async topic => {
        const [{ p50, p99 }, cpu] = await brokers.withCpu(() =>
          producerPerformance(brokers.bootstrap, topic, shape),
        );
        return { p99, p50, 'broker CPU': cpu / seconds };
      });
  },
};

const LARGE_BATCHES = { recordBytes: 1000, partitions: 6, records: 500_000, config: ['batch.size=65536'] };

export const JAVA_CLIENT_CASES: readonly WarmCase[] = [
  producerCase(
    'produce-100x6',
    '100 B records over 6 partitions',
    { recordBytes: 100, partitions: 6, records: 3_000_000 },
    { rate: 2.1, cpu: 0.2 },
  ),
  producerCase(
    'produce-1kx1',
    '1 KB records over one partition',
    { recordBytes: 1000, partitions: 1, records: 400_000 },
    { rate: 2, cpu: 0.28 },
  ),
  producerCase('produce-1kx6-64k', '1 KB records over 6 partitions, batch.size=65536', LARGE_BATCHES, {
    rate: 1.4,
    cpu: 0.5,
  }),
  consume,
  latency,
];

export const produceOverTls: WarmCase = producerCase(
  'tls-produce',
  '1 KB records over 6 partitions, batch.size=65536, over TLS',
  { ...LARGE_BATCHES, setup: TLS_BROKER },
  { rate: 1.5, cpu: 0.6 },
);

export const JAVA_CLIENT_CLUSTER_CASES: readonly WarmCase[] = [
  producerCase(
    'cluster-produce-1kx6',
    '1 KB records over 6 partitions with 3 replicas',
    { setup: THREE_BROKERS, recordBytes: 1000, partitions: 6, records: 200_000 },
    { rate: 2, cpu: 0.33, memory: 0.5 },
  ),
  producerCase(
    'cluster-produce-100x6',
    '100 B records over 6 partitions with 3 replicas',
    { setup: THREE_BROKERS, recordBytes: 100, partitions: 6, records: 1_500_000 },
    { rate: 2, cpu: 0.33, memory: 0.5 },
  ),
  clusterLatency,
];
