import { describe, expect, onTestFinished, test } from 'vitest';
import { journalMutants } from '../../../../support/faults/journal-mutants.ts';
import type { CrashMode, MemoryDisk } from '../../../../support/runtime/memory-disk.ts';
import { SEED, seeds } from '../../../../support/runner/seed.ts';
import { SimRandom } from '../../../../support/runtime/sim-random.ts';
import {
  type CrashPoint,
  CrashScript,
  drawPlan,
  type Plan,
  planOf,
  problemsAtStart,
} from './crash-script.ts';

const SCRIPTS = Number(process.env['SCRIPTS'] ?? 1);

function crashed(disk: MemoryDisk, mode: CrashMode): MemoryDisk {
  const copy = disk.fork();
  copy.crash(mode);
  return copy;
}

/**
 * Describes the first problem of a start after a crash at `point`. The power fails again at one moment of that start,
 * or after it.
 */
async function problemAt(point: CrashPoint, random: SimRandom): Promise<string | undefined> {
  const mode = random.pick<CrashMode>(['keep', 'lose', random.next, random.next]);
  const first = crashed(point.disk, mode);
  let [second, count] = [undefined as MemoryDisk | undefined, 0];
  const onPoint = (): void => {
    if (random.below(++count) === 0) second = first.fork();
  };
  const problems = await problemsAtStart(first, point, onPoint);
  const again = crashed(
    random.chance(0.7) ? (second ?? first) : first,
    random.pick<CrashMode>(['lose', random.next]),
  );
  if (problems.length === 0)
    problems.push(...(await problemsAtStart(again, point)).map(each => `second start: ${each}`));
  return problems[0] && `${typeof mode === 'string' ? mode : 'torn'} before ${point.before}: ${problems[0]}`;
}

/** Crashes at every point of a script. Adds the steps that have had an effect to `done`. */
async function firstProblemOf(
  plan: Plan,
  seed: number,
  done = new Set<string>(),
): Promise<string | undefined> {
  const script = await CrashScript.run(plan, seed);
  for (const step of script.done) done.add(step);
  if (script.complaints.length > 0) return script.complaints[0];
  const random = new SimRandom(seed);
  for (const point of script.points) {
    const problem = await problemAt(point, random);
    if (problem !== undefined) return `seed ${seed}, ${problem}`;
  }
  return undefined;
}

const PLANS = {
  appends: planOf('purged', 'plain', 'small 3 large small 2 large 2 small wait 3 small'),
  reuse: planOf('reused', 'plain', 'small 2 wait stall small 21 wait small 5'),
  truncation: planOf('kept', 'plain', 'small 6 wait truncate small 2 wait small 3 truncate large small'),
  compaction: planOf('kept', 'compacted', 'small 2 wait small 5 wait roll small wait 2 small'),
  emptying: planOf('kept', 'plain', 'small 4 wait empty small 3 wait empty small 2'),
  deletion: planOf('kept', 'plain', 'small 4 wait recreate small 2 wait recreate small 2'),
  move: planOf('kept', 'plain', 'small 4 move small 3 truncate small move small 2'),
  retention: planOf('kept', 'plain', 'small 4 roll small 2 delete small wait 2'),
};

describe('no crash loses a confirmed record or revives a removed one, also if the start crashes (S4, S16)', () => {
  test.each(Object.entries(PLANS))('around %s', async (name, plan) => {
    const done = new Set(['appends', 'reuse']);
    expect(await firstProblemOf(plan, SEED, done)).toBeUndefined();
    expect(done).toContain(name);
  });

  test.each(seeds(SCRIPTS))('in the random script %i', async seed => {
    expect(await firstProblemOf(drawPlan(seed), seed)).toBeUndefined();
  });
});

// The defects of replication need a cluster.
test.each<[string, keyof typeof PLANS]>([
  ['frame-not-awaited', 'appends'],
  ['fsync-left-out', 'appends'],
  ['names-not-synced', 'appends'],
  ['mark-left-out', 'appends'],
  ['replay-left-out', 'appends'],
  ['replay-not-synced', 'appends'],
  ['parts-reused-early', 'reuse'],
  ['needed-parts-freed', 'reuse'],
  ['truncation-not-fenced', 'truncation'],
  ['truncation-before-fence', 'truncation'],
  ['closed-segment-not-fenced', 'compaction'],
])('the mutant %s is caught around %s', async (name, plan) => {
  onTestFinished(journalMutants.find(each => each.name === name)!.apply());
  let problem: string | undefined;
  for (let seed = 1; seed <= 20 && problem === undefined; seed++)
    problem = await firstProblemOf(PLANS[plan], seed);
  expect(problem).toMatch(/is lost|was removed|corrupt|wrong checksum|does not know/);
});
