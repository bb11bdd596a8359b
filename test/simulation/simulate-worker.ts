import { mutants } from './mutants/index.ts';
import { type RunOptions, runSeed, type SeedResult } from './run-seed.ts';

/** The kinds of seeds. One number gives another run in each kind. */
export type SeedKind = 'plain' | 'tiered' | 'backup' | 'mirror' | 'replacement' | 'routine';

/** One seed to run. */
export interface SeedTask {
  readonly seed: number;
  /** Run it twice and compare the digests. */
  readonly verify: boolean;
  readonly kind: SeedKind;
}

/** What becomes of it; plain data. */
export interface SeedReport {
  readonly seed: number;
  readonly digest: string;
  readonly violations: readonly { readonly invariant: string; readonly message: string }[];
  readonly timeline: readonly string[];
  readonly reached: readonly (readonly [name: string, count: number])[];
  readonly events: number;
  readonly virtualMs: number;
  /** Of the processor, ms. */
  readonly ms: number;
}

export async function runSeedOfKind(
  seed: number,
  kind: SeedKind,
  options: Pick<RunOptions, 'onTrace'> = {},
): Promise<SeedResult> {
  if (kind === 'backup') return (await import('./backup/run-backup-seed.ts')).runBackupSeed(seed, options);
  if (kind === 'mirror') return (await import('./mirror/run-mirror-seed.ts')).runMirrorSeed(seed, options);
  return runSeed(seed, {
    ...options,
    tiered: kind === 'tiered',
    replacement: kind === 'replacement',
    routine: kind === 'routine',
  });
}

/** Runs a seed, and once more if it is to be verified. */
export async function runTask({ seed, verify, kind }: SeedTask): Promise<SeedReport> {
  const before = process.cpuUsage();
  const result = await runSeedOfKind(seed, kind);
  const { user, system } = process.cpuUsage(before);
  const ms = (user + system) / 1000;
  const violations = [...result.violations];
  if (verify) {
    const again = await runSeedOfKind(seed, kind);
    if (again.digest !== result.digest) {
      const message = `the second run has another digest: ${result.digest} and ${again.digest}`;
      violations.push({ invariant: 'determinism', message });
    }
  }
  return {
    seed,
    digest: result.digest,
    violations,
    timeline: violations.length === 0 ? [] : result.timeline,
    reached: [...result.reached],
    events: result.events,
    virtualMs: result.virtualMs,
    ms,
  };
}

/** The changes that make the production code wrong on purpose. */
export function applyMutant(name: string): void {
  const mutant = mutants.get(name);
  if (mutant === undefined)
    throw new Error(`no mutant '${name}'; there are ${[...mutants.keys()].join(', ')}`);
  mutant.apply();
}

// As a worker of the runner: the mutant, if any, is its argument.
if (process.send !== undefined) {
  const [, , mutant] = process.argv;
  if (mutant !== undefined) applyMutant(mutant);
  process.on('message', (task: SeedTask) => {
    void runTask(task).then(report => process.send!(report));
  });
}
