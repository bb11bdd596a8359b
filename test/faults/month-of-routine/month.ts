import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { SimRandom } from '../../support/runtime/sim-random.ts';
import { Prometheus } from '../../support/metrics/prometheus.ts';
import { Applications } from './applications.ts';
import { type Day, drawMonth, type MachineEventName } from './calendar.ts';
import { CHORES } from './chores.ts';
import { judgeEndState } from './end-state.ts';
import { MACHINE_EVENTS, type MachineEvent, withoutSolo } from './machine-events.ts';
import type { Scene } from './scene.ts';
import { Fleet, type FleetOptions } from './fleet.ts';

/** The name that the shipped rules expect. */
const JOB = 'kafka';
/** In bytes a second. The logs are tiny, and a throttled move must take seconds. */
const THROTTLES = new Map([
  ['leader.replication.throttled.rate', '1000'],
  ['follower.replication.throttled.rate', '1000'],
  ['replica.alter.log.dirs.io.max.bytes.per.second', '50000'],
]);

/** One seed: a cluster lives through the days of its calendar, and is then judged. */
export class Month {
  /** The events with their times, which is also the file `timeline` in the fleet's folder. */
  readonly timeline: string[] = [];
  private readonly problems: string[] = [];
  private readonly seed: number;
  private readonly fleet: Fleet;
  private readonly applications: Applications;
  private prometheus: Prometheus | undefined;

  private constructor(seed: number, fleet: Fleet) {
    this.seed = seed;
    this.fleet = fleet;
    this.applications = new Applications(fleet);
  }

  static async create(
    seed: number,
    options: Pick<FleetOptions, 'folder' | 'release' | 'current'>,
  ): Promise<Month> {
    const random = new SimRandom(seed, 'fleet');
    const quorum = random.pick(['static', 'dynamic'] as const);
    return new Month(seed, await Fleet.create({ ...options, quorum, released: [random.between(1, 4)] }));
  }

  /** Returns whether all was well; the timeline ends with the problems. No process is left afterwards. */
  async live(): Promise<boolean> {
    const { fleet, applications, problems } = this;
    try {
      await this.begin();
      for (const [index, day] of drawMonth(this.seed).entries()) {
        await this.liveDay(day, `day ${index + 1}`);
        if (day.event === 'upgrade' && fleet.options.current !== undefined) await applications.startMirror();
      }
      this.note('the month is over');
      for await (const found of judgeEndState(fleet, applications, this.prometheus!)) problems.push(...found);
    } catch (error) {
      problems.push(error instanceof Error ? `${error.stack}` : `${error}`);
    }
    for (const { id, process } of fleet.cluster.nodes) {
      if (process.unexpectedExit !== undefined) problems.push(`node ${id} has ended: ${process.logTail()}`);
    }
    this.note(problems.length === 0 ? 'passed' : `failed:\n${problems.join('\n')}`);
    await Promise.all([fleet.close(), applications.abandon(), this.prometheus?.close()]);
    return problems.length === 0;
  }

  private async begin(): Promise<void> {
    const { fleet, applications } = this;
    const scene = this.sceneOf('begin');
    scene.note(`${fleet.options.quorum} quorum`);
    await Promise.all([...fleet.members].map(id => fleet.start(id)));
    const job = { name: JOB, intervalMs: 3_000, ports: this.metricsPorts };
    this.prometheus = await Prometheus.start(join(fleet.options.folder, 'prometheus'), [job]);
    await fleet.admin('the throttles', client => alterConfigs(client, ConfigType.broker, '', THROTTLES));
    await applications.start(scene.random.pick([...fleet.members]));
    await CHORES.createTopics(scene);
  }

  private async liveDay({ event, second, chores }: Day, day: string): Promise<void> {
    const victim = await this.victimOf(event, this.sceneOf(`${day} victim`));
    const strikes = [{ name: event, id: victim, afterMs: 0 }];
    if (second !== undefined) {
      const { random } = this.sceneOf(`${day} second`);
      const id = random.pick([...this.fleet.members].filter(each => each !== victim));
      strikes.push({ name: second, id, afterMs: random.below(3_000) });
    }
    // A crash of all replicas in sync is no routine, and rightly raises KafkaUncleanElection.
    const crashing = strikes.filter(({ name }) => 'crashes' in MACHINE_EVENTS[name]).map(({ id }) => id);
    if (crashing.length > 0) await this.untilInSyncBeside(crashing, 1);
    await Promise.all([
      ...strikes.map(({ name, id, afterMs }) => sleep(afterMs).then(() => this.strike(name, id, day))),
      this.doChores(chores, day),
    ]);
    this.prometheus!.setPorts(JOB, this.metricsPorts);
  }

  /** Chooses the node of an event, and waits until the event is within the fault model. */
  private async victimOf(name: MachineEventName, scene: Scene): Promise<number> {
    const { candidates, losesData }: MachineEvent = MACHINE_EVENTS[name];
    const ids = (await candidates?.(scene)) ?? [...this.fleet.members];
    if (!losesData) return scene.random.pick(ids);
    const dispensable = await withoutSolo(scene);
    const victim = scene.random.pick(ids.filter(id => dispensable.includes(id)));
    await this.untilInSyncBeside([victim], 2);
    return victim;
  }

  private untilInSyncBeside(victims: readonly number[], count: number): Promise<void> {
    return this.fleet.untilAll(
      `${count} replicas in sync beside the brokers ${victims}`,
      ({ topic, isr }) =>
        topic === this.applications.solo.name || isr.filter(id => !victims.includes(id)).length >= count,
    );
  }

  private async strike(name: MachineEventName, id: number, day: string): Promise<void> {
    const scene = this.sceneOf(`${day} ${name} of node ${id}`);
    scene.note('begins');
    await MACHINE_EVENTS[name].strike(scene, id);
    scene.note('ends');
  }

  private async doChores(chores: Day['chores'], day: string): Promise<void> {
    for (const [index, name] of chores.entries()) {
      const scene = this.sceneOf(`${day}.${index + 1} ${name}`);
      await sleep(scene.random.below(1_000));
      scene.note('begins');
      await CHORES[name](scene);
    }
  }

  private get metricsPorts(): number[] {
    return [...this.fleet.members].map(id => this.fleet.machines.get(id)!.metricsPort);
  }

  private sceneOf(name: string): Scene {
    const { fleet, applications, seed } = this;
    return {
      fleet,
      applications,
      random: new SimRandom(seed, name),
      note: text => this.note(`${name}: ${text}`),
      complain: problem => this.problems.push(`${name}: ${problem}`),
    };
  }

  private note(text: string): void {
    const { folder } = this.fleet.options;
    const line = `${new Date().toISOString().slice(11, 23)} ${text.replaceAll(`${folder}/`, '')}`;
    this.timeline.push(line);
    appendFileSync(join(folder, 'timeline'), `${line}\n`);
  }
}
