import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { apacheKafka, SHIPPED_FLAGS } from '../support/apache-kafka.ts';
import type { BrokerLaunch } from '../support/broker-process.ts';
import { odradek } from '../support/odradek-process.ts';
import { RELEASES, releasedOdradek } from '../support/released-odradek.ts';
import { type AnyBenchCase, FULL, QUICK } from './bench-case.ts';
import { CASES, casesNamed, GROUPS, HEADLINE_CASES, LOADS } from './cases.ts';
import { INSTALLATIONS, type Installation, installed } from './installations.ts';
import { writeTables } from './performance-page.ts';
import { type CaseResult, type FigureRow, rowsOf, storeResult, summaryOf } from './results.ts';
import { Rounds, type RoundsByBroker, say } from './rounds.ts';
import { terminalTable } from './tables.ts';

/** Compares this broker with Apache Kafka 4.4.0 and the floor. docs/reference/BENCHMARKS.md describes the method. */
const USAGE = `npm run bench -- [OPTION]...
  --only NAME        a case, a group, or a pattern such as 'lz4-*'; may be repeated
  --rounds N         default 5; a sustained case has a third as many
  --warm-up S        begin no round of a warm-up after S seconds; new brokers still get their least warm-up
  --install NAME     tarball (default), executable, clone or checkout; if repeated, the further ones run the group codecs
  --seconds S        the measured time of a round with prebuilt requests; default ${FULL.roundSeconds}
  --share X          X times as many records and bytes, for a case that takes long
  --quick            one short round without a warm-up: shows that a case runs, not how fast
  --broker NAME      only odradek or only apache-kafka
  --against floor    beside the floor only, without Apache Kafka
  --against release  beside the last release of Odradek only
  --against COMMIT   beside that commit only, given by its hash
  --profile          if a load misses a target, sample one more round of it with perf
  --json             print the results as JSON
  --store            store each result in test/bench/results/, and write the tables
  --tables           measure nothing; write the stored results into the manual and README.md

headlines: ${HEADLINE_CASES.join(', ')}
loads: the groups ${LOADS.join(', ')}
${Object.entries(GROUPS)
  .map(([group, cases]) => `${group}: ${cases.map(({ name }) => name).join(', ')}`)
  .join('\n')}
`;

const OPTIONS = {
  only: { type: 'string', multiple: true },
  rounds: { type: 'string' },
  'warm-up': { type: 'string' },
  install: { type: 'string', multiple: true },
  seconds: { type: 'string' },
  share: { type: 'string' },
  quick: { type: 'boolean', default: false },
  broker: { type: 'string' },
  against: { type: 'string', default: 'apache-kafka' },
  profile: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  store: { type: 'boolean', default: false },
  tables: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

const { values } = parseArgs({ options: OPTIONS });
const rounds = Number(values.rounds ?? (values.quick ? 1 : 5));
const share = Number(values.share ?? FULL.share);
const roundSeconds = Number(values.seconds ?? FULL.roundSeconds);
const warmUp = values['warm-up'] === undefined ? undefined : { warmUpSecondsMax: Number(values['warm-up']) };
const installations = [...new Set(values.install ?? ['tarball'])] as Installation[];
const commit =
  values.against === 'release' ? RELEASES.at(-1)!.commit : /^[\da-f]{7,40}$/.exec(values.against)?.[0];

const chosen = values.only?.flatMap(casesNamed) ?? CASES;

function problemOfOptions(): string | undefined {
  const unknown = (values.only ?? []).filter(name => casesNamed(name).length === 0);
  if (unknown.length > 0) return `no such case or group: ${unknown.join(', ')}`;
  if (!Number.isInteger(rounds) || rounds < 1) return '--rounds takes a whole number above 0';
  if (!(share > 0 && roundSeconds > 0)) return '--share and --seconds take a number above 0';
  if (warmUp && !(warmUp.warmUpSecondsMax > 0)) return '--warm-up takes a number above 0';
  if (!installations.every(name => Object.hasOwn(INSTALLATIONS, name)))
    return `--install takes one of ${Object.keys(INSTALLATIONS).join(', ')}`;
  if (commit === undefined && !['apache-kafka', 'floor'].includes(values.against))
    return '--against takes apache-kafka, floor, release or the hash of a commit';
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
  if (installations[0] !== 'tarball') return '--store needs the tarball as the first installation';
  if (share === 1 || chosen.every(bench => bench.aboutAt)) return undefined;
  const names = CASES.filter(bench => bench.aboutAt).map(({ name }) => name);
  return `--store goes with --share only for a case whose row can name its size: ${names.join(', ')}`;
}

/** Fetches and installs the brokers. Returns the function that selects those of a case. */
async function launchesFor(cases: readonly AnyBenchCase[]): Promise<(bench: AnyBenchCase) => BrokerLaunch[]> {
  const [others, ours]: [BrokerLaunch[], BrokerLaunch[]] = [[], []];
  if (!cases.every(bench => 'runPart' in bench)) {
    if (values.broker !== 'odradek' && values.against !== 'floor')
      others.push(await (commit ? releasedOdradek(commit) : apacheKafka('4.4.0', SHIPPED_FLAGS)));
    for (const kind of values.broker === 'apache-kafka' ? [] : installations) {
      say(`preparing ${INSTALLATIONS[kind]}`);
      ours.push(await installed(kind, ours.length === 0 ? 'odradek' : kind));
    }
  }
  return bench => {
    if ('runPart' in bench) return values.broker === 'apache-kafka' ? [] : [odradek()];
    return [...others, ...(casesNamed('codecs').includes(bench) ? ours : ours.slice(0, 1))];
  };
}

function missesTarget(bench: AnyBenchCase, measured: RoundsByBroker): boolean {
  const rows = rowsOf(bench, { figures: summaryOf(bench, measured) });
  return rows.some(({ targets }) => targets.some(({ met }) => met === false));
}

/** Returns the exit code: 1 if a case has failed. A missed target is no failure. */
async function runCases(cases: readonly AnyBenchCase[]): Promise<number> {
  const launchesOf = await launchesFor(cases);
  const runner = new Rounds(
    values.quick ? QUICK : { ...FULL, share, roundSeconds, ...warmUp },
    rounds,
    values.broker === undefined && commit === undefined,
  );
  if (values.profile) runner.needsProfile = missesTarget;
  // Node 20 spends about 0.1 s of each start on these certificates. No process that is measured needs them.
  delete process.env['NODE_EXTRA_CA_CERTS'];
  const machine = `${cpus().length} cores (${cpus()[0]?.model}), Node ${process.versions.node}`;
  const scale = values.quick ? 'quick' : share === 1 ? 'full' : `${share} of full`;
  const rows: FigureRow[] = [];
  const failed: string[] = [];
  for (const bench of cases) {
    const startedAt = performance.now();
    try {
      const figures = summaryOf(bench, await runner.run(bench, launchesOf(bench)));
      const profile = runner.profiles.get(bench);
      const result: CaseResult = {
        machine,
        installation: 'runPart' in bench ? 'checkout' : installations[0]!,
        ...('prepare' in bench && bench.warmUpSecondsMax === undefined && warmUp),
        share: values.quick ? QUICK.share : share,
        rounds: runner.countOf(bench),
        ...(profile && { profile }),
        figures,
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
