/*
 * Runs the checks of the project on a Debian machine that has Node, npm, Java, Maven, Python and Go; the checks fetch the
 * rest, and run on the Node that the packages ship. No step is left out or tried again. The last line of the output is "N passed, N failed", and the exit code is 0
 * only if nothing failed. docs/contributors/CONTRIBUTING.md says when to run what.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { NODE_OF_PACKAGES } from '../bin/build/release-node.mjs';
import { nodeFolder } from '../bin/build/release-parts.mjs';
import { root, StepCommands } from './command.mjs';
import { keepLogs } from './failed-logs.mjs';
import { waitForMachine } from './machine.mjs';
import { Progress } from './progress.mjs';
import { countTests, report } from './report.mjs';
import { runScheduled } from './schedule.mjs';
import { freshSeed, rootNotice, select, UsageError } from './selection.mjs';
import { StepTimes } from './step-times.mjs';
import { STEPS } from './steps.mjs';

const times = new StepTimes(join(root, '.tools', 'step-results.jsonl'), join(root, '.ci', 'step-times.json'));
const namesOf = steps => steps.map(({ name }) => name);
const hasPassed = ({ failed }) => failed === 0;

function usage() {
  const list = tier =>
    STEPS.filter(step => step.tier === tier).map(
      ({ name, summary, needsRoot }) => `  ${name.padEnd(23)}${needsRoot ? '[root] ' : ''}${summary}`,
    );
  return [
    '.ci/run               the gate',
    '.ci/run wide          the checks of each suite that find the most, in at most 45 minutes; without the gate',
    '.ci/run all           the gate and the full checks, in two hours or more; resumes an earlier run on this commit',
    '.ci/run release       containers, packages, other platforms, and long stories on machines',
    '.ci/run search [N]    the steps that draw cases, with fresh seeds; none starts after N minutes, by default 60',
    '.ci/run changed REV   the steps that concern the files changed since a revision',
    '.ci/run ... --list    only prints the steps that the other arguments select, and their usual times',
    '.ci/run --save-times  only stores the times of the steps that have passed on this machine as the usual ones',
    '.ci/run STEP...       the named steps; a name without its number, such as oracle, selects all parts',
    'SEED=N before any of them draws the cases of that seed.',
    '\nThe gate:',
    ...list('gate'),
    '\nThe wide checks:',
    ...list('wide'),
    '\nThe full checks:',
    ...list('full'),
    '\nThe checks of a release:',
    ...list('release'),
    '\nOnly in a search:',
    ...list('search'),
    '',
  ].join('\n');
}

const git = (...args) =>
  execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).split('\0');

const cleanCommit = () =>
  git('status', '--porcelain')[0] === '' ? git('rev-parse', 'HEAD')[0].trim() : undefined;

/** The files that differ from a revision, committed or not, and the files that git does not know yet. */
function changedSince(revision) {
  try {
    const changed = git('diff', '-z', '--name-only', '--no-renames', '--end-of-options', revision, '--');
    return [...changed, ...git('ls-files', '-z', '--others', '--exclude-standard')].filter(
      file => file !== '',
    );
  } catch (error) {
    throw new UsageError(
      `git cannot compare with '${revision}': ${String(error.stderr ?? error.message).trim()}`,
    );
  }
}

const secondsSince = startedAt => Math.round((Date.now() - startedAt) / 1000);

/** Steps run at the same time, so each line of their output begins with the step's name. */
function printerOf(name) {
  let rest = '';
  return text => {
    const lines = (rest + text).split('\n');
    rest = lines.pop();
    process.stdout.write(lines.map(line => `${name}| ${line}\n`).join(''));
  };
}

async function runStep(step, seed, isIdle) {
  const print = printerOf(step.name);
  print(`=== ${step.summary}\n`);
  await waitForMachine(step, print);
  const startedAt = Date.now();
  const collected = mkdtempSync(join(tmpdir(), 'odradek-step-logs-'));
  const commands = new StepCommands(
    step.limitMinutes,
    { SEED: String(seed), STEP_LOGS: collected },
    print,
    isIdle,
  );
  // The commands have a process group of their own, which a Ctrl-C does not reach.
  const kill = () => commands.kill();
  const removeLogs = () => rmSync(collected, { recursive: true, force: true, maxRetries: 3 });
  process.once('exit', kill).once('exit', removeLogs);
  let succeeded = true;
  try {
    await step.run(commands.run, seed);
  } catch (error) {
    succeeded = false;
    commands.show(`\n${error.message}\n`);
  }
  process.off('exit', kill).off('exit', removeLogs);
  const { output } = commands;
  const result = {
    name: step.name,
    output,
    seconds: secondsSince(startedAt),
    ...countTests(output, succeeded),
  };
  print(`\n=== ${hasPassed(result) ? 'passed' : 'FAILED'} in ${result.seconds} s\n`);
  try {
    times.record(result, seed);
    if (result.failed > 0) {
      result.logs = keepLogs(join(root, '.tools', 'failed-steps'), result, collected);
      print(`The logs are in ${result.logs}\n`);
    }
    removeLogs();
  } catch (error) {
    // A full disk may be the reason why the step has failed, and the report must still come.
    print(`The result or the logs were not stored: ${error.message}\n`);
  }
  return result;
}

/** Gives the results. No step starts after `endsAt`, or after `install` has failed. */
async function runSteps(steps, seed, { progress, endsAt = Number.POSITIVE_INFINITY } = {}) {
  const results = [];
  await runScheduled(steps, availableParallelism(), async (step, isIdle) => {
    const isBroken = results.some(({ name, failed }) => name === 'install' && failed > 0);
    if (isBroken || Date.now() > endsAt) return;
    const result = await runStep(step, step.seed ?? seed, isIdle);
    results.push(result);
    progress?.note(result);
  });
  return results;
}

/** Runs rounds of the steps, each with a seed of its own, until the time is up or a round has failed. */
async function search({ steps: [install, ...searched], seed: firstSeed, searchMinutes }) {
  const endsAt = Date.now() + searchMinutes * 60_000;
  const results = await runSteps([install], firstSeed);
  let seed = firstSeed;
  for (let round = 0; results.every(hasPassed) && Date.now() < endsAt; round++) {
    if (round > 0) seed = freshSeed();
    process.stdout.write(`round ${round + 1} has the seed ${seed}\n`);
    // A search may be too short for a whole round, so the seed also selects the first step.
    const first = seed % searched.length;
    results.push(
      ...(await runSteps([...searched.slice(first), ...searched.slice(0, first)], seed, { endsAt })),
    );
  }
  return { results, seed };
}

/** On a clean checkout, `all` leaves out the steps that have passed on this commit with this seed. */
async function runOnce({ steps, seed }, isAll) {
  const progress = isAll
    ? new Progress(join(root, '.tools', 'passed-steps.json'), cleanCommit, seed)
    : undefined;
  const earlier = progress?.passed ?? [];
  if (earlier.length > 0)
    process.stdout.write(`passed earlier on this commit: ${namesOf(earlier).join(' ')}\n`);
  const left = steps.filter(step => !namesOf(earlier).includes(step.name));
  return { results: [...earlier, ...(await runSteps(left, seed, { progress }))], seed };
}

async function main(args) {
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(usage());
    return 0;
  }
  if (args.length === 1 && args[0] === '--save-times') {
    if (times.save(namesOf(STEPS)) === 0)
      throw new UsageError('No step has passed on this machine yet. Run some first');
    process.stdout.write(times.list(namesOf(STEPS)));
    return 0;
  }
  const selecting = args.filter(arg => arg !== '--list');
  const selected = select(STEPS, selecting, { seed: process.env.SEED, changedSince });
  if (selecting.length < args.length) {
    process.stdout.write(times.list(namesOf(selected.steps)));
    return 0;
  }
  const { steps, searchMinutes } = selected;
  process.stdout.write(rootNotice(steps));
  process.stdout.write(
    `seed ${selected.seed}; steps: ${namesOf(steps).join(' ') || 'none, no file has changed'}\n`,
  );
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130));
  // The step `install` puts the binary there.
  process.env.PATH = nodeFolder(NODE_OF_PACKAGES.version, process.arch) + delimiter + process.env.PATH;
  process.setMaxListeners(0);
  const startedAt = Date.now();
  const { results, seed } = await (searchMinutes ? search(selected) : runOnce(selected, args[0] === 'all'));
  process.stdout.write(report(results, seed, secondsSince(startedAt)));
  return results.every(hasPassed) ? 0 : 1;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n.ci/run --help lists the arguments and the steps.\n`);
  process.exitCode = 2;
}
