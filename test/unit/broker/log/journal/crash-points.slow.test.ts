import { expect, test } from 'vitest';
import { journalMutants } from '../../../../support/journal-mutants.ts';
import type { CrashMode, MemoryDisk } from '../../../../support/memory-disk.ts';
import { seeds } from '../../../../support/seed.ts';
import { SimRandom } from '../../../../support/sim-random.ts';
import { type CrashPoint, CrashScript, problemsAtStart } from './crash-script.ts';

const SCRIPTS = Number(process.env['SCRIPTS'] ?? 3);
const STEPS = 120;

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
  const onPoint = (disk: MemoryDisk): void => {
    if (random.below(++count) === 0) second = disk.fork();
  };
  const problems = await problemsAtStart(first, point, { onPoint });
  const again = crashed(
    random.chance(0.7) ? (second ?? first) : first,
    random.pick<CrashMode>(['lose', random.next]),
  );
  if (problems.length === 0)
    problems.push(...(await problemsAtStart(again, point)).map(each => `second start: ${each}`));
  return problems[0] && `${typeof mode === 'string' ? mode : 'torn'} before ${point.before}: ${problems[0]}`;
}

/** Crashes at every point of the script with this seed. */
async function firstProblemOf(seed: number, done = new Set<string>()): Promise<string | undefined> {
  const script = await CrashScript.run(seed, STEPS);
  for (const step of script.done) done.add(step);
  if (script.complaints.length > 0) return script.complaints[0];
  const random = new SimRandom(seed);
  for (const point of script.points) {
    const problem = await problemAt(point, random);
    if (problem !== undefined) return `seed ${seed}, ${problem}`;
  }
  return undefined;
}

test('no crash loses a confirmed record or revives a removed one, also if the start crashes (S4, S16)', async () => {
  const done = new Set<string>();
  for (const seed of seeds(SCRIPTS)) expect(await firstProblemOf(seed, done)).toBeUndefined();
  const steps = ['truncation', 'emptying', 'deletion', 'move', 'retention', 'compaction'];
  expect(steps.filter(step => !done.has(step))).toEqual([]);
}, 900_000);

// The defects of replication need a cluster.
test.each(journalMutants.filter(({ name }) => !/^(leader|follower)-/.test(name)))(
  'the mutant $name is caught',
  async mutant => {
    const undo = mutant.apply();
    try {
      let problem: string | undefined;
      for (let seed = 1; seed <= 12 && problem === undefined; seed++) problem = await firstProblemOf(seed);
      expect(problem).toMatch(/is lost|was removed|corrupt|wrong checksum/);
    } finally {
      undo();
    }
  },
);
