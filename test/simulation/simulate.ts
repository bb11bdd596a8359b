import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { mutants } from './mutants/index.ts';
import {
  applyMutant,
  runSeedOfKind,
  runTask,
  type SeedKind,
  type SeedReport,
  type SeedTask,
} from './simulate-worker.ts';
import { STABLE_NODE } from '../support/runner/stable-node.ts';

/*
 * npm run simulate -- --seeds 1..300      runs these seeds in two processes
 *                     --seed 17           replays one in this process, and prints its timeline
 *                     --minutes 10        runs new seeds for so long
 *                     --tiered            with any of these: clusters with tiered storage (tier/)
 *                     --backup            or clusters that are lost, and restored from their backup (backup/)
 *                     --mirror            or two clusters, of which one mirrors the other and is promoted (mirror/)
 *                     --replacement       or clusters that replace lost replicas by themselves (replacement/)
 *                     --routine           or clusters that meet routine events only, and must end up tidy (routine/)
 *                     --scale             measures the controller of a large cluster instead (scale/scale.ts)
 *                     --verify 10         runs every tenth seed twice, and compares the digests; 0 for none
 *                     --json              prints one line of JSON for each seed
 * See docs/contributors/SIMULATION.md.
 */

/** A seed that takes longer, in real ms, loops without virtual time passing. */
const SEED_LIMIT_MS = 180_000;
/** A process is replaced after so many seeds. */
const SEEDS_PER_WORKER = 100;

/** States that a campaign of a few hundred seeds must have reached, or it tests less than it seems to. */
const WANTED = [
  'fault kill',
  'fault powerLoss',
  'fault lateBytes',
  'fault isolate',
  'fault wipe',
  'a leader of a partition changed',
  'the active controller changed',
  'an ISR shrank to one',
  'a partition began to catch up apart',
  'a partition left those that catch up',
  'a follower truncated',
  'a group had classic members',
  'a group had classic and consumer members',
  'a snapshot of the metadata was fetched',
  'died between two operations of the disk',
  'died in recovery',
  'a proposed ISR was held up',
  'a proposed ISR arrived twice',
  'a deposed leader was in sync again at once',
  'a follower ended after an acknowledgement',
  'all voters woke up at once',
  'a voter came back that was behind',
  'a voter ended after a vote',
  'something of an earlier life arrived in the next one',
  'a leader was cut off as soon as it led',
  'two voters ran for leader in one epoch',
  'a follower fetched from a corrupt log',
  'three replicas were corrupted',
  'a compacted log lost its corruption',
  'a repair got a corrupt copy',
  'corrupt replicas were killed repeatedly',
  'valid batches were set aside',
  'an ISR was proposed on top of an older state',
  'a replica was taken away',
  'a broker outlived a full disk',
  'a sick broker handed over',
  'a false alarm moved leaders',
  'a log was compacted',
  'a replica was copied anew',
  'a false alarm was raised about removals',
  'retention deleted records',
  'a broker started without its quorum',
  'a transaction was committed',
  'a transaction was ended by timeout',
  'a producer was fenced',
  'a coordinator moved with a prepared transaction',
  'a marker was sent again',
  'a marker of a replaced coordinator arrived',
  'an abandoned marker arrived in the same reign',
  'an abandoned marker arrived in a later reign',
  'a request arrived after its sender had closed',
  'a request arrived in a later reign of its receiver',
  'a coordinator was replaced without its knowledge',
  'a read waited for a busy disk',
  'records were sent as pages of their file',
  'a running leader lost committed records',
  'a node refused a connection of a crowd',
  'a late EndTxnRequest met a later transaction',
  'a late ProduceRequest met a later transaction',
  'a producer took up the new protocol',
  'a producer went back to the old protocol',
  'a commit of a former owner was refused',
  'a member went on from a committed offset',
  'a record of a share group came back',
  'a member of a share group was too late',
];
/** As {@link WANTED}, for tiered seeds. */
const WANTED_TIERED = [
  'fault kill',
  'fault powerLoss',
  'fault isolate',
  'fault diskFull',
  'fault wipe',
  'fault storeAway',
  'fault storeFlaky',
  'fault storeSlow',
  'died between two operations of the disk',
  'a leader of a partition changed',
  'a follower truncated',
  'a transaction was committed',
  'a segment was uploaded',
  'a tiered log was corrupted',
  'a copied segment left a disk',
  'records were read from the tier',
  'a follower started from the tier',
  'a log with a remote part was opened',
  'retention moved the start of a tiered log',
  'a remote segment was removed',
  'a log gave up its remote part',
  'a deleted partition was swept',
];
/** As {@link WANTED}, for backup seeds. */
const WANTED_BACKUP = [
  'fault kill',
  'fault storeAway',
  'fault slowUpload',
  'records were restored from a bucket',
  'records were restored from a directory',
  'an earlier state was restored',
  'a copy was restored beside its original',
  'several nodes were restored',
  'a restored cluster read remote segments',
  'a compacted log was restored',
  'a deleted topic was restored',
  'a topic was restored into a running cluster',
  'the restore of a topic was continued',
  'an offset of a group was restored',
  'a restore undid commits of version 1',
  'a restore undid commits of version 2',
  'a restore undid commits beside a compacted topic',
  'a restore was interrupted',
  'a listed point was restored',
  'uploads queued on a full link',
  'a restore stopped at a corrupt object',
  'a report named lost offsets',
  'a store was taken over by the restore',
  'a store was taken over by the command',
  'the original returned after a take-over',
  'the original was restored after a take-over',
  'a restored cluster was restored',
];
/** As {@link WANTED}, for mirror seeds. */
const WANTED_MIRROR = [
  'fault kill',
  'fault powerLoss',
  'fault linkCut',
  'fault linkSlow',
  'fault linkLate',
  'a copy of an old source lagged on a full link',
  'a copy of a new source lagged on a full link',
  'a mirror was paused',
  'a checkpoint left a partition out',
  'a copy was reassigned',
  'a copy followed the start of its source',
  'a copy got more partitions',
  'a source was tiered',
  'a copy was tiered',
  'a promotion was planned',
  'a promotion was forced',
  'a promotion met faults',
  'a failover lost records',
  'a failover aborted a transaction',
  'a group went on after a promotion',
];
/** As {@link WANTED}, for seeds with automatic replacement. */
const WANTED_REPLACEMENT = [
  'a lost replica was copied',
  'a replica was replaced on a false alarm',
  'a broker was filled',
  'a move was completed',
  'a move was cancelled',
  'a partition lost its leader during a move',
  'the controller changed during a move',
];
/** As {@link WANTED}, for routine seeds. */
const WANTED_ROUTINE = [
  'fault powerLoss',
  'fault wipe',
  'fault longAbsence',
  'a topic with records was deleted',
];
/** A campaign of `seeds` seeds or more, without a defect, fails if it has not reached all of `states`. */
const GOALS: Readonly<Record<SeedKind, { states: readonly string[]; seeds: number }>> = {
  plain: { states: WANTED, seeds: 300 },
  tiered: { states: WANTED_TIERED, seeds: 300 },
  backup: { states: WANTED_BACKUP, seeds: 60 },
  mirror: { states: WANTED_MIRROR, seeds: 100 },
  replacement: { states: WANTED_REPLACEMENT, seeds: 100 },
  routine: { states: WANTED_ROUTINE, seeds: 30 },
};

/** What a seed runs with. */
interface Variant {
  readonly mutant: string | undefined;
  readonly kind: SeedKind;
}

interface Options extends Variant {
  readonly seeds: readonly number[];
  /** Every so many seeds one runs twice; 0 for none. */
  readonly verify: number;
  readonly stopOnFailure: boolean;
  readonly json: boolean;
  readonly untilMs: number;
  readonly workers: number;
}

function write(line: string): void {
  process.stdout.write(`${line}\n`);
}

function commit(): string {
  try {
    const git = (...args: string[]): string =>
      execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
    return `${git('rev-parse', '--short', 'HEAD')}${git('status', '--porcelain') === '' ? '' : '+changes'}`;
  } catch {
    return 'unknown commit';
  }
}

function printFailure(report: SeedReport, { mutant, kind }: Variant): void {
  const { seed, violations, timeline } = report;
  write(`\nseed ${seed}@${commit()} FAILED`);
  for (const { invariant, message } of violations.slice(0, 5)) write(`  ${invariant}: ${message}`);
  for (const line of timeline) write(`  ${line}`);
  const flags = `${kind === 'plain' ? '' : ` --${kind}`}${mutant === undefined ? '' : ` --mutant ${mutant}`}`;
  write(`  replay: npm run simulate -- --seed ${seed}${flags}\n`);
}

/** A process that runs one seed at a time. */
class Worker {
  private readonly mutant: string | undefined;
  private child: ChildProcess | undefined;
  private seeds = 0;

  constructor(mutant: string | undefined) {
    this.mutant = mutant;
  }

  run(task: SeedTask): Promise<SeedReport> {
    if (this.seeds++ % SEEDS_PER_WORKER === 0) this.stop();
    const path = fileURLToPath(new URL('./simulate-worker.ts', import.meta.url));
    this.child ??= fork(path, this.mutant === undefined ? [] : [this.mutant], {
      execArgv: ['--max-old-space-size=1500', '--max-semi-space-size=64', ...STABLE_NODE.execArgv],
    });
    const { child } = this;
    return new Promise(resolve => {
      const finish = (report: SeedReport): void => {
        clearTimeout(timer);
        child.removeAllListeners();
        resolve(report);
      };
      const fail = (message: string): void => {
        this.stop();
        const violations = [{ invariant: 'X9', message }];
        finish({
          ...task,
          digest: '',
          violations,
          timeline: [],
          reached: [],
          events: 0,
          virtualMs: 0,
          ms: 0,
        });
      };
      const timer = setTimeout(() => fail('the seed did not end in real time'), SEED_LIMIT_MS);
      child.once('message', finish);
      child.send(task);
      child.once('exit', code => fail(`the process of the seed ended with code ${code}`));
    });
  }

  stop(): void {
    this.child?.removeAllListeners();
    this.child?.kill('SIGKILL');
    this.child = undefined;
  }
}

/** Runs the seeds; gives how many failed. */
async function campaign(options: Options): Promise<number> {
  const { seeds, verify, mutant, kind, stopOnFailure, json, untilMs } = options;
  const beganMs = performance.now();
  const reached = new Map<string, number>();
  const reports: SeedReport[] = [];
  const failures: SeedReport[] = [];
  const queue = seeds.values();
  const work = async (): Promise<void> => {
    const worker = new Worker(mutant);
    for (const seed of queue) {
      if (performance.now() - beganMs > untilMs || (stopOnFailure && failures.length > 0)) break;
      const report = await worker.run({ seed, kind, verify: verify > 0 && seed % verify === 0 });
      reports.push(report);
      for (const [name, count] of report.reached) reached.set(name, (reached.get(name) ?? 0) + count);
      if (report.violations.length > 0) failures.push(report);
      if (json) {
        const { digest, violations, ms, events } = report;
        write(
          JSON.stringify({
            seed,
            ok: violations.length === 0,
            digest,
            ms: Math.round(ms),
            events,
            violations,
          }),
        );
      } else if (report.violations.length > 0) {
        printFailure(report, options);
      } else if (reports.length % 50 === 0) {
        write(`${reports.length} seeds, ${failures.length} failed`);
      }
    }
    worker.stop();
  };
  await Promise.all(Array.from({ length: options.workers }, work));
  if (json) return failures.length;

  const seconds = (performance.now() - beganMs) / 1000;
  const total = (pick: (report: SeedReport) => number): number =>
    reports.reduce((sum, report) => sum + pick(report), 0);
  write(
    `reached: ${[...reached]
      .sort()
      .map(([name, count]) => `${name} ${count}`)
      .join(', ')}`,
  );
  const missed = GOALS[kind].states.filter(name => !reached.has(name));
  for (const name of missed) write(`NEVER REACHED: ${name}`);
  write(
    `${reports.length} seeds in ${seconds.toFixed(0)} s (${(total(({ ms }) => ms) / reports.length).toFixed(0)} ms ` +
      `each, ${(total(({ virtualMs }) => virtualMs) / 60_000).toFixed(0)} virtual minutes, ` +
      `${total(({ events }) => events)} events), digests of one in ${verify} compared`,
  );
  const names = failures.map(({ seed, violations }) => `${seed} ${violations[0]!.invariant}`);
  write(failures.length === 0 ? 'no seed failed' : `${failures.length} failed: ${names.join(', ')}`);
  // What the summary of .ci/run counts.
  write(`Tests  ${failures.length} failed | ${reports.length - failures.length} passed (${reports.length})`);
  if (missed.length === 0 || mutant !== undefined || reports.length < GOALS[kind].seeds)
    return failures.length;
  write(
    `${missed.length} states that this campaign is for were never reached: it has tested less than it should`,
  );
  return failures.length + missed.length;
}

/** Runs one seed here and prints all of it. With `twice`, says where a second run goes another way. */
async function replay(
  seed: number,
  { mutant, kind }: Variant,
  twice: boolean,
  trace: boolean,
): Promise<number> {
  if (mutant !== undefined) applyMutant(mutant);
  if (twice || trace) {
    const first: string[] = [];
    const second: string[] = [];
    await runSeedOfKind(seed, kind, { onTrace: item => (trace ? write(item) : first.push(item)) });
    if (!twice) return 0;
    await runSeedOfKind(seed, kind, { onTrace: item => second.push(item) });
    const at = first.findIndex((item, index) => item !== second[index]);
    write(at < 0 ? `equal: ${first.length} items` : `the runs part at item ${at} of ${first.length}`);
    if (at >= 0) {
      for (const item of first.slice(Math.max(0, at - 5), at)) write(`  both   ${item}`);
      for (const item of first.slice(at, at + 3)) write(`  first  ${item}`);
      for (const item of second.slice(at, at + 3)) write(`  second ${item}`);
    }
    return at < 0 ? 0 : 1;
  }
  const report = await runTask({ seed, kind, verify: false });
  const { digest, events, virtualMs, ms } = report;
  if (report.violations.length > 0) printFailure(report, { mutant, kind });
  write(
    `seed ${seed}: digest ${digest}, ${events} events, ${Math.round(virtualMs)} virtual ms, ${Math.round(ms)} ms`,
  );
  write(`reached: ${report.reached.map(([name, count]) => `${name} ${count}`).join(', ')}`);
  return report.violations.length === 0 ? 0 : 1;
}

/** `300`, `5..20` or `3,8,9`. */
function parseSeeds(text: string): number[] {
  const [, low, high] = /^(\d+)\.\.(\d+)$/.exec(text) ?? [];
  if (low !== undefined)
    return Array.from({ length: Number(high) - Number(low) + 1 }, (_, index) => Number(low) + index);
  if (text.includes(',')) return text.split(',').map(Number);
  return Array.from({ length: Number(text) }, (_, index) => index + 1);
}

async function main(): Promise<number> {
  if (process.argv.includes('--scale')) {
    const { runScale } = await import('./scale/scale.ts');
    return runScale(process.argv.slice(2));
  }
  const { values } = parseArgs({
    options: {
      seed: { type: 'string' },
      seeds: { type: 'string' },
      minutes: { type: 'string' },
      verify: { type: 'string', default: '10' },
      mutant: { type: 'string' },
      'stop-on-failure': { type: 'boolean', default: false },
      tiered: { type: 'boolean', default: false },
      backup: { type: 'boolean', default: false },
      mirror: { type: 'boolean', default: false },
      replacement: { type: 'boolean', default: false },
      routine: { type: 'boolean', default: false },
      workers: { type: 'string', default: '2' },
      json: { type: 'boolean', default: false },
      twice: { type: 'boolean', default: false },
      trace: { type: 'boolean', default: false },
      'must-fail': { type: 'boolean', default: false },
    },
  });
  const { mutant } = values;
  const asked = (['backup', 'mirror', 'replacement', 'routine', 'tiered'] as const).find(
    kind => values[kind],
  );
  const variant: Variant = { mutant, kind: asked ?? mutants.get(mutant ?? '')?.needs ?? 'plain' };
  if (values.seed !== undefined) return replay(Number(values.seed), variant, values.twice, values.trace);
  const minutes = values.minutes === undefined ? undefined : Number(values.minutes);
  const first = Math.floor(Math.random() * 1e9);
  const failed = await campaign({
    seeds:
      minutes === undefined || values.seeds !== undefined
        ? parseSeeds(values.seeds ?? '300')
        : Array.from({ length: 1e6 }, (_, index) => first + index),
    verify: Number(values.verify),
    ...variant,
    stopOnFailure: values['stop-on-failure'],
    json: values.json,
    workers: Number(values.workers),
    untilMs: minutes === undefined ? Number.POSITIVE_INFINITY : minutes * 60_000,
  });
  if (!values['must-fail']) return failed === 0 ? 0 : 1;
  write(failed > 0 ? 'the mutant was found' : 'the mutant was NOT found: the simulator does not see it');
  return failed > 0 ? 0 : 1;
}

process.exitCode = await main();
