import { EventEmitter, once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../support/project.ts';
import { runCommand } from '../support/run-command.ts';
import { type Figures, percentiles, timed, type WarmCase } from './bench-case.ts';
import { jsonRecords } from './json-records.ts';
import { cost } from './produce-cases.ts';
import type { WarmBrokers } from './warm-brokers.ts';

const PROGRAM = join(projectRoot, '.bench/production');
const FIRST_SEGMENT = '00000000000000000000.log';
const TOPIC = { partitions: 12, configs: { 'retention.ms': '40000', 'segment.bytes': `${2 * 2 ** 20}` } };
const LOADS = {
  full: { recordsPerSecond: 10_000, warmUpMs: 60_000, lagMs: 10_000 },
  quick: { recordsPerSecond: 1_000, warmUpMs: 1_000, lagMs: 500 },
};

/** Runs test/interop/clients/go/production, which declares the options. */
async function runClients(brokers: WarmBrokers, options: object): Promise<Figures> {
  const lines = new EventEmitter();
  const clients = runCommand(PROGRAM, [JSON.stringify(options)], {
    onLine: line => lines.emit(line),
    timeoutMs: 300_000,
  });
  const printed = (line: string) => Promise.race([once(lines, line), clients]);
  await printed('begin');
  const [tookMs, cpu] = await brokers.withCpu(() => timed(() => printed('end')));
  const figures: Figures = {
    'broker CPU': (100 * cpu) / (tookMs / 1000),
    'resident memory': brokers.residentMb(),
  };
  const { stdout } = await clients;
  for (const [name, microseconds] of Object.entries<number[]>(
    JSON.parse(stdout.slice(stdout.indexOf('{'))),
  )) {
    const [p99, p999] = percentiles(microseconds, [0.99, 0.999]);
    figures[`${name} p99`] = p99 / 1000;
    figures[`${name} p99.9`] = p999 / 1000;
  }
  return figures;
}

export const production: WarmCase = {
  name: 'production',
  about: 'three brokers with TLS, 10,000 keyed records of 500 B a second, two consumer groups, retention',
  setup: { nodes: 3, hasTls: true, properties: { 'log.retention.check.interval.ms': '5000' } },
  isSustained: true,
  // Each round begins with its own warm-up, in which the lag builds up and retention starts.
  warmUpSecondsMax: 0,
  figures: {
    'broker CPU': cost('% of a core', 0.5),
    'produce p99': cost('ms', 1),
    'produce p99.9': cost('ms'),
    'end-to-end p99': cost('ms', 1),
    'end-to-end p99.9': cost('ms'),
    'resident memory': cost('MB'),
  },
  async prepare(brokers, scale) {
    const cwd = join(projectRoot, 'test/interop/clients/go');
    await runCommand('go', ['build', '-buildvcs=false', '-o', PROGRAM, './production'], {
      cwd,
      timeoutMs: 400_000,
    });
    const valuesFile = join(brokers.folder.path, 'values');
    const records = jsonRecords({ records: 5_000, valueBytes: 500, batches: 1 }).flat();
    writeFileSync(valuesFile, records.map(({ value }) => value).join('\n'));
    const { port, authorityFile } = brokers.tls!;
    const options = { bootstrap: `127.0.0.1:${port}`, authorityFile, valuesFile, ...LOADS[scale.name] };
    return () =>
      brokers.withTopic(TOPIC, async topic => {
        const figures = await runClients(brokers, {
          topic,
          measuredMs: scale.sustainedSeconds * 1000,
          ...options,
        });
        const kept = brokers.partitionFolders(topic).find(folder => existsSync(join(folder, FIRST_SEGMENT)));
        if (scale.name === 'full' && kept) throw new Error(`retention has deleted nothing in ${kept}`);
        return figures;
      });
  },
};
