import { tmpdir } from 'node:os';
import { LoopProbe } from '../faults/overload/loop-watch.ts';
import { type BrokerLaunch, BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import type { AnyBenchCase, BenchCase, Figures, Scale, WarmCase, WarmRound } from './bench-case.ts';
import { type Setup, WarmBrokers, writeBack } from './warm-brokers.ts';

/** The figures of each round, by the name of the broker. */
export type RoundsByBroker = Record<string, Figures[]>;

/** A round of the warm-up counts as a rise if it is this much better than all before it. */
const RISE = 1.03;
/** The warm-up ends after this many rounds without a rise; after twice as many for brokers that have just started. */
const STEADY_ROUNDS = 2;
/** The least warm-up of brokers that have just started. */
const FIRST_WARM_UP_SECONDS = 10;
/** A JVM compiles for longer than V8, so all limits of its warm-up are this many times as long. */
const JVM_WARM_UP_FACTOR = 3;

export function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Runs the rounds of cases. The brokers and the floor take turns, and the order changes from round to round. */
export class Rounds {
  /** Decides whether a warm case gets one more round of Odradek, for {@link profiles}. */
  needsProfile: ((bench: WarmCase, rounds: RoundsByBroker) => boolean) | undefined;
  readonly profiles = new Map<AnyBenchCase, string | undefined>();
  private readonly scale: Scale;
  private readonly count: number;
  private readonly hasFloor: boolean;
  private setup: Setup | undefined;
  /** By the name of the launch and its own settings. While one has its round, the others are idle. */
  private readonly warm = new Map<string, WarmBrokers>();

  constructor(scale: Scale, count: number, hasFloor: boolean) {
    this.scale = scale;
    this.count = count;
    this.hasFloor = hasFloor;
  }

  countOf(bench: AnyBenchCase): number {
    return bench.isSustained ? Math.ceil(this.count / 3) : this.count;
  }

  async run(bench: AnyBenchCase, launches: readonly BrokerLaunch[]): Promise<RoundsByBroker> {
    if ('prepare' in bench) return this.runWarm(bench, launches);
    await this.close();
    const roundOf = (launch: BrokerLaunch) => async () => {
      await writeBack(tmpdir());
      return 'runPart' in bench ? bench.runPart(this.scale) : runOnNewBroker(launch, bench, this.scale);
    };
    return this.alternate(
      bench,
      launches.map(launch => [launch.name, roundOf(launch)]),
    );
  }

  /** Ends the warm brokers. */
  async close(): Promise<void> {
    this.setup = undefined;
    await Promise.all([...this.warm.values()].map(brokers => brokers.dispose()));
    this.warm.clear();
  }

  private async runWarm(bench: WarmCase, launches: readonly BrokerLaunch[]): Promise<RoundsByBroker> {
    if (bench.setup !== this.setup) await this.close();
    this.setup = bench.setup;
    const closers: (() => unknown)[] = [];
    const atEnd = (close: () => unknown) => closers.push(close);
    let result: RoundsByBroker;
    try {
      const rounds: [string, WarmRound][] = [];
      let profile: (() => Promise<string | undefined>) | undefined;
      for (const launch of launches) {
        const brokers = await this.brokersOf(bench, launch);
        const round = await bench.prepare(brokers, this.scale, atEnd);
        if (this.scale.name === 'full') await warmUp(bench, brokers, round, this.scale);
        rounds.push([launch.name, round]);
        if (launch.name === 'odradek') profile = () => brokers.profileOf(round);
      }
      if (this.hasFloor && bench.prepareFloor)
        rounds.push(['floor', await bench.prepareFloor(this.scale, atEnd)]);
      result = await this.alternate(bench, rounds);
      if (this.needsProfile?.(bench, result)) this.profiles.set(bench, await profile?.());
    } finally {
      for (const close of closers) await close();
    }
    for (const brokers of this.warm.values()) await brokers.deleteTopics();
    return result;
  }

  private async brokersOf(
    { setup, odradekProperties }: WarmCase,
    launch: BrokerLaunch,
  ): Promise<WarmBrokers> {
    const own = launch.name === 'odradek' ? odradekProperties : undefined;
    const key = JSON.stringify([launch.name, own]);
    const properties = { ...setup.properties, ...own };
    if (!this.warm.has(key)) this.warm.set(key, await WarmBrokers.start(launch, { ...setup, properties }));
    return this.warm.get(key)!;
  }

  private async alternate(
    bench: AnyBenchCase,
    rounds: readonly [string, WarmRound][],
  ): Promise<RoundsByBroker> {
    const result: RoundsByBroker = Object.fromEntries(rounds.map(([name]) => [name, []]));
    for (let turn = 0; turn < this.countOf(bench); turn++) {
      const first = turn % rounds.length;
      for (const [name, round] of [...rounds.slice(first), ...rounds.slice(0, first)]) {
        say(`${bench.name}, round ${turn + 1} of ${this.countOf(bench)}: ${name}`);
        result[name]!.push(await round());
      }
    }
    return result;
  }
}

/** Repeats the round until the first figure of the case stops getting better. */
async function warmUp(bench: WarmCase, brokers: WarmBrokers, round: WarmRound, scale: Scale): Promise<void> {
  const [figure, { better, unit }] = Object.entries(bench.figures)[0]!;
  const factor = brokers.name.startsWith('apache-kafka') ? JVM_WARM_UP_FACTOR : 1;
  const leastSeconds = factor * (bench.warmUpSeconds ?? (brokers.isWarm ? 0 : FIRST_WARM_UP_SECONDS));
  const mostSeconds = Math.max(
    leastSeconds,
    bench.warmUpSeconds === undefined ? factor * scale.warmUpSecondsMax : 0,
  );
  const startedAt = performance.now();
  const seen: number[] = [];
  let best = 0;
  let steadyRounds = 0;
  for (let seconds = 0; seconds < mostSeconds; ) {
    const value = (await round(mostSeconds - seconds))[figure]!;
    const score = better === 'more' ? value : 1 / value;
    seconds = (performance.now() - startedAt) / 1000;
    steadyRounds = score > best * RISE ? 0 : steadyRounds + 1;
    best = Math.max(best, score);
    seen.push(Number(value.toPrecision(3)));
    if (seconds >= leastSeconds && steadyRounds >= STEADY_ROUNDS * (brokers.isWarm ? 1 : 2)) break;
  }
  brokers.isWarm = true;
  if (seen.length > 0) say(`${bench.name}, warm-up of ${brokers.name}: ${seen.join(', ')} ${unit}`);
}

async function runOnNewBroker(launch: BrokerLaunch, bench: BenchCase, scale: Scale): Promise<Figures> {
  const folder = temporaryFolder(`bench-${bench.name}`);
  const turns = launch.name === 'odradek' && bench.looksAtTurns ? new LoopProbe(folder.path) : undefined;
  const broker = await BrokerProcess.create(turns?.watched(launch, false) ?? launch, {
    workDirectory: folder.path,
    properties: bench.properties ?? {},
  });
  const longestTurnOf = async (load: () => Promise<unknown>): Promise<number> =>
    turns ? (await turns.measure(broker, load)).longestStallMs : load().then(() => Number.NaN);
  try {
    const startMs = await broker.start();
    return await bench.run({ broker, longestTurnOf, scale, startMs });
  } finally {
    await broker.kill();
    folder.remove();
  }
}
