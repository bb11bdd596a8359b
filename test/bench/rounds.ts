import { tmpdir } from 'node:os';
import { temporaryFolder } from '../support/processes/broker-target.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { writeBack } from '../support/volume/write-back.ts';
import { LoopProbe } from '../support/loop-probe/loop-probe.ts';
import {
  type AnyBenchCase,
  type BenchCase,
  type Figures,
  type Scale,
  say,
  type WarmCase,
  type WarmRound,
} from './bench-case.ts';
import type { Contender } from './modes.ts';
import { profileOf } from './profile.ts';
import { stallsOf, withStallProbe } from './stalls.ts';
import { type Setup, WarmBrokers } from './warm-brokers.ts';
import { warmUp } from './warm-up.ts';

/** The figures of each round, by the name of the contender. */
export type RoundsByBroker = Record<string, Figures[]>;

/** Runs the rounds of cases. The brokers and the floor take turns, and the order changes from round to round. */
export class Rounds {
  /** Decides whether a warm case gets one more round of Odradek, for {@link profiles}. */
  needsProfile: ((bench: WarmCase, rounds: RoundsByBroker) => boolean) | undefined;
  /** Whether each warm case gets one more round of Odradek, whose stalls are printed. */
  listsStalls = false;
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

  async run(bench: AnyBenchCase, launches: readonly Contender[]): Promise<RoundsByBroker> {
    if ('prepare' in bench) return this.runWarm(bench, launches);
    await this.close();
    const roundOf = (launch: Contender) => async () => {
      await writeBack(tmpdir());
      return 'runPart' in bench
        ? bench.runPart(this.scale, launch.properties)
        : runOnNewBroker(launch, bench, this.scale);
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

  private async runWarm(bench: WarmCase, launches: readonly Contender[]): Promise<RoundsByBroker> {
    if (bench.setup !== this.setup) await this.close();
    this.setup = bench.setup;
    const closers: (() => unknown)[] = [];
    const atEnd = (close: () => unknown) => closers.push(close);
    let result: RoundsByBroker;
    try {
      const rounds: [string, WarmRound][] = [];
      const ours: [WarmBrokers, WarmRound][] = [];
      for (const launch of launches) {
        const brokers = await this.brokersOf(bench, launch);
        const round = counted(await bench.prepare(brokers, this.scale, atEnd), brokers);
        if (this.scale.name === 'full') await warmUp(bench, brokers, round, this.scale);
        rounds.push([launch.name, round]);
        if (launch.isOurs) ours.push([brokers, round]);
      }
      if (this.hasFloor && bench.prepareFloor)
        rounds.push(['floor', await bench.prepareFloor(this.scale, atEnd)]);
      result = await this.alternate(bench, rounds);
      // The targets judge the last of Odradek's modes.
      const judged = ours.at(-1);
      if (judged && this.needsProfile?.(bench, result)) this.profiles.set(bench, await profileOf(...judged));
      if (this.listsStalls)
        for (const [brokers, round] of ours) say(`${brokers.name}:\n${await stallsOf(brokers, round)}`);
    } finally {
      for (const close of closers) await close();
    }
    for (const brokers of this.warm.values()) await brokers.deleteTopics();
    return result;
  }

  private async brokersOf({ setup, odradekProperties }: WarmCase, launch: Contender): Promise<WarmBrokers> {
    const own = launch.isOurs ? odradekProperties : undefined;
    const key = JSON.stringify([launch.name, own]);
    const properties = { ...setup.properties, ...launch.properties, ...own };
    const probed = this.listsStalls && launch.isOurs ? withStallProbe(launch) : launch;
    if (!this.warm.has(key)) this.warm.set(key, await WarmBrokers.start(probed, { ...setup, properties }));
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

/** Adds the duration of each call of `round` to the brokers' time in rounds. */
function counted(round: WarmRound, brokers: WarmBrokers): WarmRound {
  return async warmUpSecondsLeft => {
    const startedAt = performance.now();
    const figures = await round(warmUpSecondsLeft);
    brokers.countRound((performance.now() - startedAt) / 1000);
    return figures;
  };
}

async function runOnNewBroker(launch: Contender, bench: BenchCase, scale: Scale): Promise<Figures> {
  const folder = temporaryFolder(`bench-${bench.name}`);
  const turns = launch.isOurs && bench.looksAtTurns ? new LoopProbe(folder.path) : undefined;
  const broker = await ClusterProcess.createSingle(turns?.watched(launch, false) ?? launch, {
    workDirectory: folder.path,
    properties: { ...bench.properties, ...launch.properties },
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
