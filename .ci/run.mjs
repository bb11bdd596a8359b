/*
 * Runs the checks of the project on a Debian machine that has Node, npm, Java, Maven, Python and Go; the checks fetch the
 * rest. No step is left out or tried again. The last line of the output is "N passed, N failed", and the exit code is 0
 * only if nothing failed. docs/contributors/CONTRIBUTING.md says when to run what.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { root, StepCommands } from './command.mjs';
import { keepLogs } from './failed-logs.mjs';
import { Progress } from './progress.mjs';
import { countTests, report } from './report.mjs';
import { rootNotice, select, stagesOf, UsageError } from './selection.mjs';
import { StepTimes } from './step-times.mjs';
import { STEPS } from './steps.mjs';

const times = new StepTimes(join(root, '.tools', 'step-results.jsonl'), join(root, '.ci', 'step-times.json'));
const namesOf = steps => steps.map(({ name }) => name);

function usage() {
  const list = tier =>
    STEPS.filter(step => step.tier === tier).map(
      ({ name, summary, needsRoot }) => `  ${name.padEnd(21)}${needsRoot ? '[root] ' : ''}${summary}`,
    );
  return [
    '.ci/run               the gate',
    '.ci/run wide          the checks of each suite that find the most, in at most 45 minutes; without the gate',
    '.ci/run all           the gate and the full checks, with a fresh seed; resumes an earlier run on this commit',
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
const heading = step => `\n=== ${step.name}: ${step.summary}\n`;

async function runStep(step, seed, isBackground = false) {
  if (!isBackground) process.stdout.write(heading(step));
  const startedAt = Date.now();
  const collected = mkdtempSync(join(tmpdir(), 'odradek-step-logs-'));
  const commands = new StepCommands(
    step.limitMinutes,
    { SEED: String(seed), STEP_LOGS: collected },
    isBackground,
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
  try {
    times.record(result, seed);
    if (result.failed > 0) {
      result.logs = keepLogs(join(root, '.tools', 'failed-steps'), result, collected);
      process.stdout.write(`The logs of ${step.name} are in ${result.logs}\n`);
    }
    removeLogs();
  } catch (error) {
    // A full disk may be the reason why the step has failed, and the report must still come.
    process.stdout.write(`The result or the logs of ${step.name} were not stored: ${error.message}\n`);
  }
  return result;
}

async function runStage({ steps, background }, seed) {
  const beside = background && runStep(background, seed, true);
  const results = [];
  for (const step of steps) results.push(await runStep(step, seed));
  if (beside === undefined) return results;
  process.stdout.write(heading(background));
  const result = await beside;
  process.stdout.write(result.output);
  return [...results, result];
}

async function main(args) {
  if (args.includes('--help') || args.includes('-h')) {
    process.stdout.write(usage());
    return 0;
  }
  if (args.length === 1 && args[0] === '--save-times') {
    times.save(namesOf(STEPS));
    process.stdout.write(times.list(namesOf(STEPS)));
    return 0;
  }
  const selecting = args.filter(arg => arg !== '--list');
  const selected = select(STEPS, selecting, { seed: process.env.SEED, changedSince });
  if (selecting.length < args.length) {
    process.stdout.write(times.list(namesOf(selected.steps)));
    return 0;
  }
  const wanted = { seed: selected.seed, isChosen: process.env.SEED !== undefined };
  const progress =
    args[0] === 'all'
      ? new Progress(join(root, '.tools', 'passed-steps.json'), cleanCommit, wanted)
      : undefined;
  const { seed, passed: results = [] } = progress ?? selected;
  const steps = selected.steps.filter(step => !results.some(({ name }) => name === step.name));
  process.stdout.write(rootNotice(steps));
  if (results.length > 0)
    process.stdout.write(`passed earlier on this commit: ${namesOf(results).join(' ')}\n`);
  process.stdout.write(`seed ${seed}; steps: ${namesOf(steps).join(' ') || 'none, no file has changed'}\n`);
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130));
  const startedAt = Date.now();
  for (const stage of stagesOf(steps)) {
    for (const result of await runStage(stage, seed)) {
      results.push(result);
      progress?.note(result);
    }
  }
  process.stdout.write(report(results, seed, secondsSince(startedAt)));
  return results.every(({ failed }) => failed === 0) ? 0 : 1;
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  process.stderr.write(`${error.message}\n\n${usage()}`);
  process.exitCode = 2;
}
