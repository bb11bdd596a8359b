import { tmpdir } from 'node:os';
import { LoopProbe } from '../stress/loop-watch.ts';
import { type BrokerLaunch, BrokerProcess } from '../support/broker-process.ts';
import { temporaryFolder } from '../support/broker-target.ts';
import { ClusterProcess, combinedNodes } from '../support/cluster-process.ts';
import { javaLiveBytes, LiveMemory } from '../support/live-memory.ts';
import type {
  AnyBenchCase,
  BenchCase,
  ClusterBenchCase,
  Figures,
  Scale,
  WarmCase,
  WarmRound,
} from './bench-case.ts';
import { Floor } from './floor.ts';
import { type LoadTarget, type Setup, WarmBrokers, writeBack } from './warm-brokers.ts';

/** The figures of each round, by the name of the broker. */
export type RoundsByBroker = Record<string, Figures[]>;

/** A round of the warm-up counts as a rise if it is this much better than all before it. */
const RISE = 1.03;
/** The warm-up ends after this many rounds without a rise; after twice as many for brokers that have just started. */
const STEADY_ROUNDS = 2;
/** The least warm-up of brokers that have just started, and the most of any. */
const FIRST_WARM_UP_SECONDS = 20;
const WARM_UP_SECONDS_MAX = 120;

export function say(text: string): void {
  process.stderr.write(`${text}\n`);
}

/** Runs the rounds of cases. The brokers and the floor take turns, and the order changes from round to round. */
export class Rounds {
  private readonly launches: readonly BrokerLaunch[];
  private readonly scale: Scale;
  private readonly count: number;
  private readonly hasFloor: boolean;
  private setup: Setup | undefined;
  /** One for each launch. While one has its round, the other is idle. */
  private warm: WarmBrokers[] = [];

  constructor(launches: readonly BrokerLaunch[], scale: Scale, count: number, hasFloor: boolean) {
    this.launches = launches;
    this.scale = scale;
    this.count = count;
    this.hasFloor = hasFloor;
  }

  async run(bench: AnyBenchCase): Promise<RoundsByBroker> {
    if ('prepare' in bench) return this.runWarm(bench);
    await this.close();
    const launches = this.launches.filter(({ name }) => name === 'odradek' || !('runPart' in bench));
    const roundOf = (launch: BrokerLaunch) => async () => {
      await writeBack(tmpdir());
      if ('runPart' in bench) return bench.runPart(this.scale);
      return 'run' in bench
        ? runOnNewBroker(launch, bench, this.scale)
        : runOnNewCluster(launch, bench, this.scale);
    };
    return this.alternate(
      bench,
      launches.map(launch => [launch.name, roundOf(launch)]),
    );
  }

  /** Ends the warm brokers. */
  async close(): Promise<void> {
    this.setup = undefined;
    await Promise.all(this.warm.splice(0).map(brokers => brokers.dispose()));
  }

  private async runWarm(bench: WarmCase): Promise<RoundsByBroker> {
    if (bench.setup !== this.setup) {
      await this.close();
      for (const launch of this.launches) this.warm.push(await WarmBrokers.start(launch, bench.setup));
      this.setup = bench.setup;
    }
    const closers: (() => unknown)[] = [];
    let result: RoundsByBroker;
    try {
      const rounds: [string, WarmRound][] = [];
      const enter = async (target: LoadTarget, round: WarmRound): Promise<void> => {
        if (this.scale.name === 'full') await warmUp(bench, target, round);
        rounds.push([target.name, round]);
      };
      for (const brokers of this.warm)
        await enter(brokers, await bench.prepare(brokers, this.scale, close => closers.push(close)));
      if (this.hasFloor && bench.prepareFloor !== undefined) {
        const floor = new Floor();
        closers.push(() => floor.deleteTopics());
        await enter(floor, await bench.prepareFloor(floor, this.scale));
      }
      result = await this.alternate(bench, rounds);
    } finally {
      for (const close of closers) await close();
    }
    for (const brokers of this.warm) await brokers.deleteTopics();
    return result;
  }

  private async alternate(
    bench: AnyBenchCase,
    rounds: readonly [string, WarmRound][],
  ): Promise<RoundsByBroker> {
    const result: RoundsByBroker = Object.fromEntries(rounds.map(([name]) => [name, []]));
    for (let turn = 0; turn < this.count; turn++) {
      const first = turn % rounds.length;
      for (const [name, round] of [...rounds.slice(first), ...rounds.slice(0, first)]) {
        say(`${bench.name}, round ${turn + 1} of ${this.count}: ${name}`);
        result[name]!.push(await round());
      }
    }
    return result;
  }
}

/** Repeats the round until the first figure of the case stops getting better. */
async function warmUp(bench: WarmCase, brokers: LoadTarget, round: WarmRound): Promise<void> {
  const [figure, { better, unit }] = Object.entries(bench.figures)[0]!;
  const leastSeconds = bench.warmUpSeconds ?? (brokers.isWarm ? 0 : FIRST_WARM_UP_SECONDS);
  const startedAt = performance.now();
  const seen: number[] = [];
  let best = 0;
  let steadyRounds = 0;
  for (let seconds = 0; seconds < (bench.warmUpSecondsMax ?? WARM_UP_SECONDS_MAX); ) {
    const value = (await round())[figure]!;
    const score = better === 'more' ? value : 1 / value;
    seconds = (performance.now() - startedAt) / 1000;
    steadyRounds = score > best * RISE ? 0 : steadyRounds + 1;
    best = Math.max(best, score);
    seen.push(Number(value.toPrecision(3)));
    if (seconds >= leastSeconds && steadyRounds >= STEADY_ROUNDS * (brokers.isWarm ? 1 : 2)) break;
  }
  brokers.isWarm = true;
  say(`${bench.name}, warm-up of ${brokers.name}: ${seen.join(', ')} ${unit}`);
}

async function runOnNewBroker(launch: BrokerLaunch, bench: BenchCase, scale: Scale): Promise<Figures> {
  const folder = temporaryFolder(`bench-${bench.name}`);
  const memory = launch.name === 'odradek' ? new LiveMemory(folder.path) : undefined;
  const probed = bench.looksAtLiveMemory ? (memory?.watched(launch) ?? launch) : launch;
  const turns = launch.name === 'odradek' && bench.looksAtTurns ? new LoopProbe(folder.path) : undefined;
  const broker = await BrokerProcess.create(turns?.watched(launch, false) ?? probed, {
    workDirectory: folder.path,
    properties: bench.properties ?? {},
  });
  const liveBytes = (): Promise<number> => memory?.bytesOf(broker.pid) ?? javaLiveBytes(broker.pid);
  const longestTurnOf = async (load: () => Promise<unknown>): Promise<number> =>
    turns ? (await turns.measure(broker, load)).longestStallMs : load().then(() => Number.NaN);
  try {
    const startMs = await broker.start();
    return await bench.run({ broker, liveBytes, longestTurnOf, scale, workDirectory: folder.path, startMs });
  } finally {
    await broker.kill();
    folder.remove();
  }
}

async function runOnNewCluster(
  launch: BrokerLaunch,
  bench: ClusterBenchCase,
  scale: Scale,
): Promise<Figures> {
  const folder = temporaryFolder(`bench-${bench.name}`);
  const cluster = await ClusterProcess.create({
    workDirectory: folder.path,
    nodes: combinedNodes(launch),
    properties: bench.properties ?? {},
  });
  try {
    const startMs = await cluster.start();
    return await bench.runOnCluster({ cluster, scale, workDirectory: folder.path, startMs });
  } finally {
    await cluster.dispose();
    folder.remove();
  }
}
