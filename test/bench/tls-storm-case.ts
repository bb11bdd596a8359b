import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { buildConnectionStorm } from '../support/client-tools.ts';
import { freePort } from '../support/free-ports.ts';
import { projectRoot } from '../support/project.ts';
import { runCommand, startCommand } from '../support/run-command.ts';
import { percentiles, type WarmCase } from './bench-case.ts';
import { PacedProducer } from './paced-producer.ts';
import { TLS_BROKER } from './produce-cases.ts';

const CONNECTIONS_PER_SECOND = 500;
const BYSTANDER = join(projectRoot, '.bench/build/test/bench/bystander.js');

export const tlsStorm: WarmCase = {
  name: 'tls-storm',
  about: `${CONNECTIONS_PER_SECOND} new TLS connections a second, beside a client that sends 10 KB every 5 ms over TLS`,
  setup: TLS_BROKER,
  figures: {
    'broker CPU': { unit: 's/s', better: 'less' },
    connections: { unit: 'per second', better: 'more' },
    'produce p99 without': { unit: 'ms', better: 'less' },
    'produce p99 beside it': { unit: 'ms', better: 'less' },
    'beside it / without': { unit: 'x', better: 'less', barValue: 2.6 },
    'storm aimed at another process / without': { unit: 'x', better: 'less' },
  },
  async prepare(brokers, scale, atEnd) {
    const { port, ownFile } = brokers.tls!;
    const program = await buildConnectionStorm();
    const topic = await brokers.createTopic({ partitions: 1 });
    const otherPort = await freePort();
    const bystander = startCommand(process.execPath, [BYSTANDER, ownFile, String(otherPort)], {
      timeoutMs: 3_600_000,
    });
    atEnd(() => bystander.child.kill());
    const phaseSeconds = Math.ceil(1.5 * scale.roundSeconds);
    return async () => {
      const producer = new PacedProducer({ port, hasTls: true }, topic);
      const p99During = async (load: Promise<unknown>): Promise<number> => {
        producer.takeLatencies();
        await load;
        return percentiles(producer.takeLatencies(), [0.99])[0];
      };
      try {
        // The producer's handshake, and the rest of the last storm.
        await sleep(500);
        const without = await p99During(sleep(phaseSeconds * 1000));
        const elsewhere = await p99During(connectionStorm(program, otherPort, phaseSeconds));
        const storm = connectionStorm(program, port, phaseSeconds);
        const [beside, cpu] = await brokers.withCpu(() => p99During(storm));
        const { connections, seconds } = await storm;
        return {
          'broker CPU': cpu / seconds,
          connections: connections / seconds,
          'produce p99 without': without,
          'produce p99 beside it': beside,
          'beside it / without': beside / without,
          'storm aimed at another process / without': elsewhere / without,
        };
      } finally {
        producer.end();
      }
    };
  },
};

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
