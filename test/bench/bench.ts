import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { setV8Flags } from '../../src/common/runtime/node/platform/tuning.ts';
import { apacheKafka, SHIPPED_FLAGS } from '../support/apache-kafka/apache-kafka.ts';
import { odradek } from '../support/processes/odradek-process.ts';
import { projectRoot } from '../support/checkout/project.ts';
import { LAST_RELEASE } from '../support/checkout/released-odradek.ts';
import { runCommand } from '../support/processes/run-command.ts';
import { type AnyBenchCase, FULL, QUICK, say } from './bench-case.ts';
import { CASES, casesNamed, GROUPS } from './cases.ts';
import { HEADLINE_CASES } from './headlines.ts';
import { INSTALLATIONS, type Installation, installed, installedRelease } from './installations.ts';
import { type Contender, inModes, MODE_CHOICES } from './modes.ts';
import { writeTables } from './performance-page.ts';
import { type CaseResult, type FigureRow, missesTarget, rowsOf, storeResult, summaryOf } from './results.ts';
import { Rounds } from './rounds.ts';
import { terminalTable } from './tables.ts';

/** Compares this broker with Apache Kafka 4.4.0 and the floor. docs/reference/BENCHMARKS.md describes the method. */
const USAGE = `npm run bench -- [OPTION]...
  --only NAME        a case, a group, or a pattern such as 'lz4-*'; may be repeated
  --rounds N         default 5; a sustained case has a third as many
  --warm-up S        begin no round of a warm-up after S seconds, or 3 × S for a JVM; new brokers still get their least
  --install NAME     tarball (default), executable, clone or checkout
  --seconds S        the measured time of a round with prebuilt requests; default ${FULL.roundSeconds}
  --share X          X times as many records and bytes, for a case that takes long
  --quick            one short round without a warm-up: shows that a case runs, not how fast
  --broker NAME      only odradek or only apache-kafka
  --against NAME     apache-kafka, floor, release (the last one) or the hash of a commit; may be repeated. The default
                     is Apache Kafka and the floor
  --mode NAME        may be repeated; the default is defaults, and with --store both of the others
                       defaults     Odradek with fsync, and Apache Kafka with the page cache
                       page-cache   Odradek with log.durability=page-cache, and Apache Kafka's default
                       fsync        Odradek's default, and Apache Kafka with log.flush.interval.messages=1
  --profile          if a load misses a target, sample one more round of it with perf
  --stalls           run one more round of Odradek, and list the stalls of its event loops; not with --store
  --json             print the results as JSON
  --store            store each result in test/bench/results/, and write the tables
  --tables           measure nothing; write the stored results into the manual and README.md

headlines: ${HEADLINE_CASES.join(', ')}
${Object.entries(GROUPS)
  .map(([group, cases]) => `${group}: ${cases.map(({ name }) => name).join(', ')}`)
  .join('\n')}
`;

const OPTIONS = {
  only: { type: 'string', multiple: true },
  rounds: { type: 'string' },
  'warm-up': { type: 'string' },
  install: { type: 'string', default: 'tarball' },
  seconds: { type: 'string' },
  share: { type: 'string' },
  quick: { type: 'boolean', default: false },
  broker: { type: 'string' },
  against: { type: 'string', multiple: true },
  mode: { type: 'string', multiple: true },
  profile: { type: 'boolean', default: false },
  stalls: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  store: { type: 'boolean', default: false },
  tables: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

setV8Flags();
const { values } = parseArgs({ options: OPTIONS });
const rounds = Number(values.rounds ?? (values.quick ? 1 : 5));
const share = Number(values.share ?? FULL.share);
const roundSeconds = Number(values.seconds ?? FULL.roundSeconds);
const warmUp = values['warm-up'] === undefined ? undefined : { warmUpSecondsMax: Number(values['warm-up']) };
const installation = values.install as Installation;
const against = values.against ?? ['apache-kafka', 'floor'];
const modes = values.mode ?? (values.store ? ['page-cache', 'fsync'] : ['defaults']);
const commits = against
  .filter(name => name !== 'apache-kafka' && name !== 'floor')
  .map(name => (name === 'release' ? LAST_RELEASE : name));

const chosen = values.only?.flatMap(casesNamed) ?? CASES;

function problemOfOptions(): string | undefined {
  const unknown = (values.only ?? []).filter(name => casesNamed(name).length === 0);
  if (unknown.length > 0) return `no such case or group: ${unknown.join(', ')}`;
  if (!Number.isInteger(rounds) || rounds < 1) return '--rounds takes a whole number above 0';
  if (!(share > 0 && roundSeconds > 0)) return '--share and --seconds take a number above 0';
  if (warmUp && !(warmUp.warmUpSecondsMax > 0)) return '--warm-up takes a number above 0';
  if (!Object.hasOwn(INSTALLATIONS, installation))
    return `--install takes one of ${Object.keys(INSTALLATIONS).join(', ')}`;
  if (commits.length > 1 || !commits.every(commit => /^[\da-f]{7,40}$/.test(commit)))
    return '--against takes apache-kafka, floor, and either release or the hash of one commit';
  if (![undefined, 'odradek', 'apache-kafka'].includes(values.broker))
    return '--broker takes odradek or apache-kafka';
  if (values.broker && values.against) return '--against does not go with --broker';
  if (!modes.every(mode => Object.hasOwn(MODE_CHOICES, mode)))
    return `--mode takes one of ${Object.keys(MODE_CHOICES).join(', ')}`;
  // A stored result must be measured as the page describes it.
  if (values.store && (values.quick || values.seconds || values.share || values.broker || values.against))
    return '--store does not go with --quick, --seconds, --share, --broker or --against';
  if (values.store && !modes.includes('page-cache'))
    return '--store needs the mode page-cache among its modes';
  if (values.store && values.stalls) return '--store does not go with --stalls';
  return undefined;
}

/** Fetches and installs the brokers that the cases need. Returns those of each case. */
async function launchesFor(cases: readonly AnyBenchCase[]): Promise<Map<AnyBenchCase, Contender[]>> {
  const hasKafka = against.includes('apache-kafka') && values.broker !== 'odradek';
  const kafka = hasKafka ? inModes(await apacheKafka('4.4.0', SHIPPED_FLAGS), 'apacheKafka', modes) : [];
  if (values.broker === 'apache-kafka')
    return new Map(cases.map(bench => [bench, 'runPart' in bench || bench.rival ? [] : kafka]));
  say(`preparing ${INSTALLATIONS[installation]}`);
  const ours = await installed(installation);
  const launches = new Map<AnyBenchCase, Contender[]>();
  const [commit] = commits;
  for (const bench of cases) {
    const release =
      commit === undefined || 'odradekProperties' in bench ? [] : [await installedRelease(commit)];
    const hasBackup = 'setup' in bench && bench.setup.hasBackup;
    const skipsKafka = bench.rival !== undefined || hasBackup || (bench.isAboutOdradek && !values.against);
    // A rival works with a broker of Odradek, and so has Odradek's modes.
    const rival = hasKafka ? [{ ...ours, name: `apache-kafka-${bench.rival}` }] : [];
    const own = 'runPart' in bench ? [odradek()] : [...(bench.rival ? rival : release), ours];
    launches.set(bench, [
      ...(skipsKafka || 'runPart' in bench ? [] : kafka),
      ...own.flatMap(launch => inModes(launch, 'odradek', modes)),
    ]);
  }
  return launches;
}

/** The hash of the checked-out commit, with a note if the broker's sources differ from it. */
async function measuredCommit(): Promise<string> {
  const git = async (...args: string[]) =>
    (await runCommand('git', args, { cwd: projectRoot })).stdout.trim();
  const hash = await git('rev-parse', '--short=8', 'HEAD');
  return (await git('status', '--porcelain', 'src', 'bin', 'config')) === '' ? hash : `${hash} with changes`;
}

/** Returns the exit code: 1 if a case has failed. A missed target is no failure. */
async function runCases(cases: readonly AnyBenchCase[]): Promise<number> {
  const launches = await launchesFor(cases);
  const runner = new Rounds(
    values.quick ? QUICK : { ...FULL, share, roundSeconds, ...warmUp },
    rounds,
    values.broker === undefined && against.includes('floor'),
  );
  runner.listsStalls = values.stalls;
  if (values.profile)
    runner.needsProfile = (bench, measured) =>
      rowsOf(bench, { figures: summaryOf(bench, measured) }).some(missesTarget);
  const commit = values.store ? await measuredCommit() : '';
  // Node reads these certificates at each start. No process that is measured needs them.
  delete process.env['NODE_EXTRA_CA_CERTS'];
  const machine = `${cpus().length} cores (${cpus()[0]?.model}), Node ${process.versions.node}`;
  const scale = values.quick ? 'quick' : share === 1 ? 'full' : `${share} of full`;
  const rows: FigureRow[] = [];
  const failed: string[] = [];
  for (const bench of cases) {
    const startedAt = performance.now();
    try {
      const figures = summaryOf(bench, await runner.run(bench, launches.get(bench)!));
      const profile = runner.profiles.get(bench);
      const result: CaseResult = {
        commit,
        machine,
        installation: 'runPart' in bench ? 'checkout' : installation,
        ...('prepare' in bench && bench.warmUpSeconds === undefined && !bench.warmsUntilCpuSettles && warmUp),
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
