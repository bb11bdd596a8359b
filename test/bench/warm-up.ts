import { availableParallelism } from 'node:os';
import { type Scale, say, type WarmCase, type WarmRound } from './bench-case.ts';
import type { WarmBrokers } from './warm-brokers.ts';

/** A round of the warm-up counts as a rise if it is this much better than all before it. */
const RISE = 1.03;
/** The warm-up ends after this many rounds without a rise; after twice as many for brokers that have just started. */
const STEADY_ROUNDS = 2;
/** The least warm-up of brokers that have just started. */
const FIRST_WARM_UP_SECONDS = 10;
/** A JVM compiles for longer than V8, so all limits of its warm-up are this many times as long. */
const JVM_WARM_UP_FACTOR = 3;
/** CPU time has settled if its mean over this many rounds is not below its mean over as many rounds before them. */
const SETTLED_ROUNDS = 2;
/** Compilers take all CPU time that a load leaves, so a figure above this share of the machine is flat without being final. */
const BUSY_SHARE = 0.6;
const SETTLING_ROUNDS_MAX = 60;

const factorOf = ({ name }: WarmBrokers) => (name.startsWith('apache-kafka') ? JVM_WARM_UP_FACTOR : 1);

/** Runs rounds that are not counted, until the compilers of the brokers have done their work for the case. */
export async function warmUp(
  bench: WarmCase,
  brokers: WarmBrokers,
  round: WarmRound,
  scale: Scale,
): Promise<void> {
  await (bench.warmsUntilCpuSettles ? untilCpuSettles : untilSteady)(bench, brokers, round, scale);
}

/** Whether CPU times, in percent of a core and one for each round, have stopped falling over the last `2 * window` rounds. */
export function hasSettled(cpus: readonly number[], window: number, cores: number): boolean {
  const last = cpus.slice(-2 * window);
  if (last.length < 2 * window || last.some(cpu => cpu > BUSY_SHARE * 100 * cores)) return false;
  const sum = (values: number[]) => values.reduce((all, value) => all + value, 0);
  return sum(last.slice(0, window)) <= RISE * sum(last.slice(window));
}

async function untilCpuSettles(bench: WarmCase, brokers: WarmBrokers, round: WarmRound): Promise<void> {
  const [figure, { unit }] = Object.entries(bench.figures)[0]!;
  const cpus: number[] = [];
  const startedAt = performance.now();
  while (!hasSettled(cpus, SETTLED_ROUNDS * factorOf(brokers), availableParallelism())) {
    if (cpus.length === SETTLING_ROUNDS_MAX)
      throw new Error(
        `the CPU time of ${brokers.name} has not settled in ${cpus.length} rounds. Is the machine idle?`,
      );
    const cpu = (await round(Number.POSITIVE_INFINITY))[figure]!;
    cpus.push(cpu);
    const seconds = Math.round((performance.now() - startedAt) / 1000);
    say(`${bench.name}, warm-up of ${brokers.name}: ${cpu.toFixed(1)} ${unit} after ${seconds} s`);
  }
}

/** Repeats the round until the first figure of the case stops getting better. */
async function untilSteady(
  bench: WarmCase,
  brokers: WarmBrokers,
  round: WarmRound,
  scale: Scale,
): Promise<void> {
  const [figure, { better, unit }] = Object.entries(bench.figures)[0]!;
  const factor = factorOf(brokers);
  const isNew = brokers.secondsInRounds === 0;
  const leastSeconds = factor * (bench.warmUpSeconds ?? FIRST_WARM_UP_SECONDS) - brokers.secondsInRounds;
  const mostSeconds = Math.max(
    leastSeconds,
    bench.warmUpSeconds === undefined ? factor * scale.warmUpSecondsMax : 0,
  );
  const startedAt = performance.now();
  const seen: number[] = [];
  let best = 0;
  let steadyRounds = 0;
  for (let seconds = 0; seconds < mostSeconds;) {
    const value = (await round(mostSeconds - seconds))[figure]!;
    const score = better === 'more' ? value : 1 / value;
    seconds = (performance.now() - startedAt) / 1000;
    steadyRounds = score > best * RISE ? 0 : steadyRounds + 1;
    best = Math.max(best, score);
    seen.push(Number(value.toPrecision(3)));
    if (seconds >= leastSeconds && steadyRounds >= STEADY_ROUNDS * (isNew ? 2 : 1)) break;
  }
  if (seen.length > 0) say(`${bench.name}, warm-up of ${brokers.name}: ${seen.join(', ')} ${unit}`);
}
