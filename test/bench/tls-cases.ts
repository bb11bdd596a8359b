import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';
import type { BenchCase } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';
import type { StormOptions, StormResult } from './connection-storm.ts';
import { producerPerformance } from './kafka-tools.ts';
import { PacedProducer } from './paced-producer.ts';
import { rawProduceOverTls } from './raw-cases.ts';

const GB = 1e9;
const MB = 1e6;
const CONNECTIONS_PER_SECOND = 500;

const produce: BenchCase = {
  name: 'tls-produce',
  about: 'ProducerPerformance over TLS, 1 KB records over 6 partitions, batch.size=65536',
  hasTls: true,
  figures: {
    'records per second': { unit: 'records/s', better: 'more', barRatio: 1.5 },
    throughput: { unit: 'MB/s', better: 'more' },
    'broker CPU': { unit: 's/GB', better: 'less', barRatio: 0.6 },
    'latency p50': { unit: 'ms', better: 'less' },
    'latency p99': { unit: 'ms', better: 'less' },
    'resident memory': { unit: 'MB', better: 'less' },
  },
  async run({ broker, tls, scale }) {
    const { port, authorityFile } = tls!;
    const shape = {
      recordBytes: 1000,
      partitions: 6,
      records: Math.ceil(1_500_000 * scale.share),
      config: [
        ...['batch.size=65536', 'security.protocol=SSL', 'ssl.truststore.type=PEM'],
        `ssl.truststore.location=${authorityFile}`,
      ],
    };
    await createServingTopics(broker.port, ['load'], shape.partitions);
    const run = (records: number) => producerPerformance(`127.0.0.1:${port}`, 'load', { ...shape, records });
    await run(Math.ceil(shape.records / 5));
    const cpuBefore = broker.cpuSeconds();
    const result = await run(shape.records);
    const cpu = broker.cpuSeconds() - cpuBefore;
    return {
      'records per second': result.recordsPerSecond,
      throughput: (result.recordsPerSecond * shape.recordBytes) / MB,
      'broker CPU': cpu / ((shape.records * shape.recordBytes) / GB),
      'latency p50': result.p50,
      'latency p99': result.p99,
      'resident memory': broker.residentBytes() / MB,
    };
  },
};

const storm: BenchCase = {
  name: 'tls-storm',
  about: `${CONNECTIONS_PER_SECOND} new TLS connections a second, beside a client that sends 10 KB every 5 ms over TLS`,
  hasTls: true,
  figures: {
    'produce p99 without': { unit: 'ms', better: 'less' },
    'produce p99 beside it': { unit: 'ms', better: 'less' },
    'beside it / without': { unit: 'x', better: 'less', barValue: 2 },
    connections: { unit: 'per second', better: 'more' },
    'broker CPU': { unit: 's/s', better: 'less' },
  },
  async run({ broker, tls, scale }) {
    const { port } = tls!;
    await createServingTopics(broker.port, ['beside'], 1);
    const producer = await PacedProducer.start(port, 'beside', { hasTls: true });
    try {
      const options = { port, perSecond: CONNECTIONS_PER_SECOND };
      // Both brokers have compiled their handshakes when it counts.
      await connectionStorm({ ...options, seconds: scale.warmUpSeconds });
      await sleep(scale.settleMs);
      producer.takeLatencies();
      await sleep(scale.seconds * 1000);
      const without = p99(producer.takeLatencies());
      const cpuBefore = broker.cpuSeconds();
      const { connections, seconds } = await connectionStorm({ ...options, seconds: scale.seconds });
      const cpu = broker.cpuSeconds() - cpuBefore;
      const beside = p99(producer.takeLatencies());
      return {
        'produce p99 without': without,
        'produce p99 beside it': beside,
        'beside it / without': beside / without,
        connections: connections / seconds,
        'broker CPU': cpu / seconds,
      };
    } finally {
      producer.end();
    }
  },
};

function p99(latencies: readonly number[]): number {
  return latencies[Math.floor(latencies.length * 0.99)] ?? Number.NaN;
}

async function connectionStorm(options: StormOptions): Promise<StormResult> {
  const program = join(projectRoot, '.bench/build/test/bench/connection-storm.js');
  const timeoutMs = options.seconds * 1000 + 60_000;
  const { stdout } = await runCommand(process.execPath, [program, JSON.stringify(options)], { timeoutMs });
  return JSON.parse(stdout) as StormResult;
}

export const TLS_CASES: readonly BenchCase[] = [produce, rawProduceOverTls, storm];
