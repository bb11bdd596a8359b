import { randomInt } from 'node:crypto';

/** A commit draws the same cases in every run, so a failure is the commit's. */
const FIXED_SEED = 7;
const SEARCH_MINUTES = 60;

export const freshSeed = () => randomInt(1_000, 1e9 - 1_000);

/** A mistake in the arguments. */
export class UsageError extends Error {}

/**
 * Chooses the steps and the seed for the arguments of `.ci/run`. Only `search` draws a fresh seed; `SEED` overrides it.
 *
 * @param {readonly import('./steps.mjs').Step[]} steps
 * @param {readonly string[]} args
 * @param {{ seed: string | undefined, changedSince: (revision: string) => readonly string[] }} context
 */
export function select(steps, args, { seed, changedSince }) {
  if (seed !== undefined && !/^\d{1,9}$/.test(seed)) {
    throw new UsageError(`SEED is '${seed}', but must be a whole number of at most nine digits`);
  }
  if (args[0] !== 'search')
    return { steps: stepsFor(steps, args, changedSince), seed: Number(seed ?? FIXED_SEED) };
  const searchMinutes = Number(args[1] ?? SEARCH_MINUTES);
  if (args.length > 2 || !(searchMinutes > 0))
    throw new UsageError('`search` takes a number of minutes, as in: .ci/run search 120');
  const searched = steps.filter(({ name, isSearched }) => name === 'install' || isSearched);
  return { steps: searched, seed: Number(seed ?? freshSeed()), searchMinutes };
}

/**
 * Names the steps that need root, with their reasons. Empty if there are none.
 *
 * @param {readonly import('./steps.mjs').Step[]} steps
 */
export function rootNotice(steps) {
  const lines = steps
    .filter(step => step.needsRoot !== undefined)
    .map(step => `  ${step.shardOf ?? step.name} ${step.needsRoot}`);
  if (lines.length === 0) return '';
  return [
    'These steps need root, so run them in a container or a virtual machine:',
    ...new Set(lines),
    '`npm run verify` runs the linter, the type check, the Node tests and the simulator as an ordinary user.\n',
  ].join('\n');
}

/** The names that select whole tiers. */
const TIERS_OF = new Map(
  Object.entries({ gate: ['gate'], all: ['gate', 'full'], wide: ['wide'], release: ['release'] }),
);

function stepsFor(steps, args, changedSince) {
  if (args.length === 0) return steps.filter(({ tier }) => tier === 'gate');
  if (args[0] === 'changed') {
    if (args.length !== 2) throw new UsageError('`changed` takes one revision, as in: .ci/run changed main');
    // The wide steps repeat parts of the others.
    const offered = steps.filter(({ tier }) => tier !== 'wide' && tier !== 'search');
    return stepsConcerning(offered, changedSince(args[1]));
  }
  const hasName = (step, name) =>
    step.name === name || step.shardOf === name || TIERS_OF.get(name)?.includes(step.tier);
  const unknown = args.filter(name => !steps.some(step => hasName(step, name)));
  if (unknown.length > 0) throw new UsageError(`no such step: ${unknown.join(', ')}`);
  // Any run may be the first on a fresh clone.
  return steps.filter(step => ['install', ...args].some(name => hasName(step, name)));
}

/** Files that concern only the steps that run for every change. */
const ALWAYS_COVERED = ['test/unit/', 'test/faults/hostile-input/', 'test/tidy.test.ts', 'LICENSE'];

/** Steps without `concerns` run for every change. A file that is on no list, such as `package.json`, concerns all steps. */
function stepsConcerning(steps, files) {
  const isIn = (prefixes, file) => prefixes.some(prefix => file.startsWith(prefix));
  const listed = [...ALWAYS_COVERED, ...steps.flatMap(({ concerns = [] }) => concerns)];
  if (files.some(file => !isIn(listed, file))) return steps;
  return steps.filter(({ concerns }) => files.some(file => concerns === undefined || isIn(concerns, file)));
}
