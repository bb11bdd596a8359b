import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { buildConnectionStorm } from '../support/client-tools.ts';
import { freePort } from '../support/free-ports.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand, startCommand } from '../support/run-command.ts';
import type { BenchCase } from './bench-case.ts';
import { createServingTopics } from './bench-client.ts';
import { producerPerformance } from './kafka-tools.ts';
import { PacedProducer } from './paced-producer.ts';
import { rawProduceOverTls } from './raw-cases.ts';

const GB = 1e9;
const MB = 1e6;
const CONNECTIONS_PER_SECOND = 500;
const BYSTANDER = join(projectRoot, '.bench/build/test/bench/bystander.js');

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
    'elsewhere / without': { unit: 'x', better: 'less' },
    connections: { unit: 'per second', better: 'more' },
    'broker CPU': { unit: 's/s', better: 'less' },
  },
  async run({ broker, tls, scale }) {
    const { port, ownFile } = tls!;
    const program = await buildConnectionStorm();
    await createServingTopics(broker.port, ['beside'], 1);
    const producer = await PacedProducer.start(port, 'beside', { hasTls: true });
    const otherPort = await freePort();
    const bystander = startCommand(process.execPath, [BYSTANDER, ownFile, String(otherPort)], {
      timeoutMs: 600_000,
    });
    // It is ended by a signal.
    const ended = bystander.result.catch(() => {});
    const p99During = async (load: Promise<unknown>): Promise<number> => {
      producer.takeLatencies();
      await load;
      return p99(producer.takeLatencies());
    };
    try {
      // All servers have compiled their handshakes when it counts.
      await connectionStorm(program, port, scale.warmUpSeconds);
      await connectionStorm(program, otherPort, scale.warmUpSeconds);
      await sleep(scale.settleMs);
      const without = await p99During(sleep(scale.seconds * 1000));
      const elsewhere = await p99During(connectionStorm(program, otherPort, scale.seconds));
      const cpuBefore = broker.cpuSeconds();
      const measured = connectionStorm(program, port, scale.seconds);
      const beside = await p99During(measured);
      const cpu = broker.cpuSeconds() - cpuBefore;
      const { connections, seconds } = await measured;
      return {
        'produce p99 without': without,
        'produce p99 beside it': beside,
        'beside it / without': beside / without,
        'elsewhere / without': elsewhere / without,
        connections: connections / seconds,
        'broker CPU': cpu / seconds,
      };
    } finally {
      producer.end();
      bystander.child.kill();
      await ended;
    }
  },
};

function p99(latencies: readonly number[]): number {
  return latencies[Math.floor(latencies.length * 0.99)] ?? Number.NaN;
}

interface StormResult {
  /** Connections that got their answer. A broker may refuse the others, or take too long. */
  readonly connections: number;
  /** From the first connection to the last answer. */
  readonly seconds: number;
}

async function connectionStorm(program: string, port: number, seconds: number): Promise<StormResult> {
  const args = [`-port=${port}`, `-per-second=${CONNECTIONS_PER_SECOND}`, `-seconds=${seconds}`];
  // It stands for other machines: the broker and the honest client come first on the cores of this one.
  const { stdout } = await runCommand('nice', [program, ...args], { timeoutMs: seconds * 1000 + 60_000 });
  const result = JSON.parse(stdout) as StormResult;
  if (result.connections === 0) throw new Error(`no connection to port ${port} was answered`);
  return result;
}

export const TLS_CASES: readonly BenchCase[] = [produce, rawProduceOverTls, storm];
