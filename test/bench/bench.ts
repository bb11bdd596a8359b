import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { apacheKafka, SHIPPED_FLAGS } from '../support/apache-kafka.ts';
import type { BrokerLaunch } from '../support/broker-process.ts';
import { odradek } from '../support/odradek-process.ts';
import { RELEASES, releasedOdradek } from '../support/released-odradek.ts';
import { type AnyBenchCase, FULL, QUICK } from './bench-case.ts';
import { CASES, casesNamed, GROUPS, LOADS } from './cases.ts';
import { writeTables } from './performance-page.ts';
import { type CaseResult, type FigureRow, rowsOf, storeResult, summaryOf } from './results.ts';
import { Rounds, say } from './rounds.ts';
import { terminalTable } from './tables.ts';

/** Compares this broker with Apache Kafka 4.4.0 and the floor. docs/reference/PERFORMANCE.md describes the method. */
const USAGE = `npm run bench -- [OPTION]...
  --only NAME        a case, a group, or a pattern such as 'lz4-*'; may be repeated
  --rounds N         default 5
  --seconds S        the measured time of a round with prebuilt requests; default ${FULL.roundSeconds}
  --share X          X times as many records and bytes, for a case that takes long
  --quick            one short round without a warm-up: shows that a case runs, not how fast
  --broker NAME      only odradek or only apache-kafka
  --against floor    beside the floor only, without Apache Kafka
  --against release  beside the last release of Odradek only
  --json             print the results as JSON
  --store            store each result in test/bench/results/, and write the tables
  --tables           measure nothing; write the stored results into docs/reference/PERFORMANCE.md and README.md

loads: the groups ${LOADS.join(', ')}
${Object.entries(GROUPS)
  .map(([group, cases]) => `${group}: ${cases.map(({ name }) => name).join(', ')}`)
  .join('\n')}
`;

const OPTIONS = {
  only: { type: 'string', multiple: true },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  share: { type: 'string' },
  quick: { type: 'boolean', default: false },
  broker: { type: 'string' },
  against: { type: 'string', default: 'apache-kafka' },
  json: { type: 'boolean', default: false },
  store: { type: 'boolean', default: false },
  tables: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

const { values } = parseArgs({ options: OPTIONS });
const rounds = Number(values.rounds ?? (values.quick ? 1 : 5));
const share = Number(values.share ?? FULL.share);
const roundSeconds = Number(values.seconds ?? FULL.roundSeconds);

const chosen = values.only?.flatMap(casesNamed) ?? CASES;

function problemOfOptions(): string | undefined {
  const unknown = (values.only ?? []).filter(name => casesNamed(name).length === 0);
  if (unknown.length > 0) return `no such case or group: ${unknown.join(', ')}`;
  if (!Number.isInteger(rounds) || rounds < 1) return '--rounds takes a whole number above 0';
  if (!(share > 0 && roundSeconds > 0)) return '--share and --seconds take a number above 0';
  if (!['apache-kafka', 'floor', 'release'].includes(values.against))
    return '--against takes apache-kafka, floor or release';
  if (![undefined, 'odradek', 'apache-kafka'].includes(values.broker))
    return '--broker takes odradek or apache-kafka';
  if (values.broker !== undefined && values.against === 'floor')
    return '--against floor does not go with --broker';
  return values.store ? problemOfStoring() : undefined;
}

/** A stored result must be measured as the page describes it. */
function problemOfStoring(): string | undefined {
  if (values.quick || values.seconds || values.broker || values.against !== 'apache-kafka')
    return '--store does not go with --quick, --seconds, --broker or --against';
  if (share === 1 || chosen.every(bench => bench.aboutAt)) return undefined;
  const names = CASES.filter(bench => bench.aboutAt).map(({ name }) => name);
  return `--store goes with --share only for a case whose row can name its size: ${names.join(', ')}`;
}

async function launchesFor(cases: readonly AnyBenchCase[]): Promise<BrokerLaunch[]> {
  const ours = values.broker === 'apache-kafka' ? [] : [odradek()];
  if (values.broker === 'odradek' || values.against === 'floor' || cases.every(bench => 'runPart' in bench))
    return ours;
  const other =
    values.against === 'release'
      ? releasedOdradek(RELEASES.at(-1)!.commit)
      : apacheKafka('4.4.0', SHIPPED_FLAGS);
  return [await other, ...ours];
}

/** Returns the exit code: 1 if a case has failed. A missed target is no failure. */
async function runCases(cases: readonly AnyBenchCase[]): Promise<number> {
  const runner = new Rounds(
    await launchesFor(cases),
    values.quick ? QUICK : { ...FULL, share, roundSeconds },
    rounds,
    values.broker === undefined && values.against !== 'release',
  );
  // Node 20 spends about 0.1 s of each start on these certificates. No process that is measured needs them.
  delete process.env['NODE_EXTRA_CA_CERTS'];
  const machine = `${cpus().length} cores (${cpus()[0]?.model}), Node ${process.versions.node}`;
  const scale = values.quick ? 'quick' : share === 1 ? 'full' : `${share} of full`;
  const rows: FigureRow[] = [];
  const failed: string[] = [];
  for (const bench of cases) {
    const startedAt = performance.now();
    try {
      const result: CaseResult = {
        machine,
        share: values.quick ? QUICK.share : share,
        rounds,
        figures: summaryOf(bench, await runner.run(bench)),
      };
      if (values.store) storeResult(bench.name, result);
      rows.push(...rowsOf(bench, result));
      if (!values.json) process.stdout.write(terminalTable({ bench, result }));
      say(`${bench.name} took ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
    } catch (error) {
      failed.push(bench.name);
      say(`${bench.name} failed: ${error instanceof Error ? error.message : error}`);
      // The next case must not get brokers that a failure has left in an unknown state.
      await runner.close();
    }
  }
  await runner.close();
  if (values.store) writeTables();
  if (values.json) process.stdout.write(`${JSON.stringify({ scale, rounds, machine, rows }, null, 2)}\n`);
  else process.stdout.write(`\n${scale} scale, median (least–most) of ${rounds} rounds, ${machine}\n`);
  if (failed.length > 0) say(`failed: ${failed.join(', ')}`);
  return failed.length === 0 ? 0 : 1;
}

async function main(): Promise<number> {
  const problem = problemOfOptions();
  if (values.help || problem !== undefined) {
    say(problem === undefined ? USAGE : `${problem}\n${USAGE}`);
    return values.help ? 0 : 2;
  }
  if (values.tables) {
    writeTables();
    return 0;
  }
  return runCases(CASES.filter(bench => chosen.includes(bench)));
}

process.exitCode = await main();
