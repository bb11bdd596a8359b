import { mirrorsOf } from '../../../src/broker/metadata/mirrors.ts';
import type { MirrorStatus } from '../../../src/common/client/admin/mirrors.ts';
import type { Reading } from '../backup/ledger.ts';
import { ClusterReader } from '../backup/read-cluster.ts';
import { Faults } from '../faults.ts';
import type { RunOptions, SeedResult } from '../run-seed.ts';
import type { Violation } from '../simulation-types.ts';
import { SeedFailure } from '../stage.ts';
import type { World } from '../world.ts';
import { AnswerRewriter } from './answer-rewriter.ts';
import { checkCopies } from './copy-checker.ts';
import { HoldUp } from './hold-up.ts';
import { LagChecker } from './lag-checker.ts';
import { LinkFaults } from './link-faults.ts';
import { Applications, GROUPS, PROCESSOR } from './mirror-clients.ts';
import { EVERYTHING, Operator } from './mirror-operator.ts';
import { drawMirrorOptions, EVENTS_TOPIC, LATE_TOPIC, type MirrorOptions } from './mirror-options.ts';
import { MIRROR, MirrorStage } from './mirror-stage.ts';
import { omitUnservedPartitions } from './omitting-leaders.ts';
import { PromotionChecker } from './promotion-checker.ts';

const LOOK_MS = 20;
/** The time for the markers of the last transactions, and for the last metadata. */
const SETTLE_MS = 500;
const LOCAL_WRITES_MS = 1_200;
const PARTITIONS_MAX = 4;
const BACKLOG_MS = 3_000;
/** Without faults, a checkpoint goes on in half of this time. */
const HOLD_UP_MAX_MS = 30_000;

/** Runs a seed in which one cluster mirrors another, and is promoted. */
export async function runMirrorSeed(
  seed: number,
  run: Pick<RunOptions, 'onTrace'> = {},
): Promise<SeedResult> {
  const stage = new MirrorStage(seed);
  const options = drawMirrorOptions(stage.random.fork('options'));
  const { source, target, topics, ...rest } = options;
  const undo = options.isSourceOld ? omitUnservedPartitions() : undefined;
  return stage.play(() => new Story(stage, options).play(), JSON.stringify(rest), run).finally(undo);
}

/**
 * The course of a mirror seed. Cluster B copies cluster A under faults and the chores of two operators. Then B is
 * promoted and compared with the ledger, takes writes of its own, and is compared again.
 */
class Story {
  private readonly stage: MirrorStage;
  private readonly options: MirrorOptions;
  private readonly source: World;
  private readonly target: World;
  private readonly east: Operator;
  private readonly west: Operator;
  private readonly applications: Applications;
  private readonly lags: LagChecker;
  private readonly link: LinkFaults;
  private readonly holdUp: HoldUp;
  private readonly faults: readonly Faults[];
  /** The high watermarks that the copies have reached, by `<topic>-<partition>`. */
  private readonly copiedEnds = new Map<string, number>();
  private chores: Promise<unknown> = Promise.resolve();
  private isCreating = false;
  private isPromoting = false;
  private readings = 0;

  constructor(stage: MirrorStage, options: MirrorOptions) {
    this.stage = stage;
    this.options = options;
    this.source = stage.addCluster('A', options.source);
    const answers = new AnswerRewriter();
    const hosts = options.holdUp === 'nothing' ? [] : this.source.nodes.map(({ host }) => host);
    this.target = stage.addCluster('B', options.target, this.source, runtime =>
      answers.equip(runtime, hosts),
    );
    this.east = new Operator(stage, this.source, 'A/operator');
    this.west = new Operator(stage, this.target, 'B/operator');
    this.applications = new Applications(stage, 'A', this.source, options);
    this.holdUp = new HoldUp(stage, this.source, answers, this.applications.ledger, options);
    this.lags = new LagChecker(this.source, this.applications.ledger);
    this.link = new LinkFaults(this.source, this.target);
    this.faults = [new Faults(this.source), new Faults(this.target)];
    this.target.onPeriod(LOOK_MS, () => this.watchCopies());
  }

  async play(): Promise<void> {
    const { stage, options, source, target, applications } = this;
    await this.copy();
    const report = await this.promote();
    await stage.finish(this.holdUp.end(), () => 'the hanging transaction has not ended');
    await stage.finish(applications.stop(), () => 'the writers of the source have not finished');
    target.network.heal();
    const original = await this.read(source);
    const promotion = {
      isPlanned: options.promotion === 'planned',
      report,
      ledger: applications.ledger,
      original,
    };
    const promoted = new PromotionChecker(promotion, await this.read(target));
    promoted.checkRecords();
    promoted.checkGroups();
    this.failOn(promoted.violations);
    for (const state of promoted.reached) stage.sometimes(state);

    const local = new Applications(stage, 'B', target, options);
    await stage.pass(LOCAL_WRITES_MS);
    const isWritten = (): boolean => local.ledger.writes.some(({ toldMs }) => toldMs < Infinity);
    await stage.pass(30_000, () => report.topics.length === 0 || isWritten());
    if (report.topics.length > 0 && !isWritten())
      this.failOn([{ invariant: 'liveness', message: 'the promoted topics take no writes' }]);
    await stage.finish(local.stop(), () => 'the writers of the target have not finished');
    if (local.ledger.writes.some(({ commit, toldMs }) => commit?.group === PROCESSOR && toldMs < Infinity))
      stage.sometimes('a group went on after a promotion');
    const written = new PromotionChecker(promotion, await this.read(target));
    written.checkRecords(local.ledger);
    this.failOn([...written.violations, ...checkCopies(source, target, report)]);
    this.noteCopies();
  }

  /** Creates the topics and the mirror, and lets it copy under faults. */
  private async copy(): Promise<void> {
    const { stage, options, east, west, target } = this;
    const { random } = stage;
    const early = options.topics.filter(({ name }) => name !== LATE_TOPIC);
    await stage.finish(Promise.all(early.map(draft => east.createTopic(draft))), () => east.obstacle);
    const chores = [this.repeat(east, () => this.sourceChore())];
    await stage.pass(random.scaled(100, 2_500));
    const localSettings = Object.entries(options.localSettings).map(([name, value]) => ({
      name,
      value: String(value),
    }));
    this.isCreating = true;
    await stage.finish(west.createMirror({ ...EVERYTHING, localSettings }), () => west.obstacle);
    stage.note('the mirror is created');
    if (options.holdUp !== 'nothing') await this.holdOnePartition();
    chores.push(this.repeat(west, () => this.targetChore()));
    this.link.limit(options.bytesPerMs);
    for (const each of [...this.faults, this.link]) each.start();
    const lateMs = random.next() * options.copyingMs;
    await stage.pass(lateMs);
    chores.push(east.createTopic(options.topics.find(({ name }) => name === LATE_TOPIC)!));
    this.chores = Promise.all(chores).catch(error => target.uncaught('an operator', error));
    await stage.pass(options.copyingMs - lateMs);
  }

  /** Lets checkpoints go on without a partition before the faults begin. The partition may return amid them. */
  private async holdOnePartition(): Promise<void> {
    const { stage, options, target, holdUp } = this;
    const { random } = stage;
    const hasGoneOn = (): boolean => {
      const image = target.metadata();
      const copies = (image && mirrorsOf(image.configs).get(MIRROR)?.copies.values()) ?? [];
      return [...copies].some(({ leftOut }) => leftOut !== undefined);
    };
    await stage.pass(random.scaled(10, 4_000));
    holdUp.begin();
    await stage.pass(HOLD_UP_MAX_MS, hasGoneOn);
    if (hasGoneOn()) stage.sometimes('a checkpoint left a partition out');
    if (random.chance(0.4))
      target.scheduler.after(random.next() * options.copyingMs, 'end of hold-up', () => void holdUp.end());
  }

  private async promote(): Promise<MirrorStatus> {
    const { stage, options, west, link } = this;
    const isForced = options.promotion === 'forced';
    const isCut = isForced && stage.random.chance(0.7);
    this.isPromoting = true;
    if (isCut) link.cut();
    // The operator of a planned promotion stops the applications first.
    const promoting = Promise.all(isForced ? [] : [this.applications.stop(), this.holdUp.end()]).then(() => {
      stage.note(`a ${options.promotion} promotion begins`);
      return west.promote(isForced);
    });
    promoting.catch(() => {});
    await stage.pass(options.overlapMs);
    if (options.overlapMs > 0) stage.sometimes('a promotion met faults');
    link.stop();
    for (const faults of this.faults) faults.heal();
    for (const world of stage.worlds) world.phase = 'liveness';
    if (isCut) link.cut();
    const report = await stage.finish(promoting, () => `the promotion waits: ${west.obstacle}`);
    stage.note(
      `promoted: ${JSON.stringify(report.topics.map(({ name, ends }) => [name, ends.map(end => `${end.stableOffset}/${end.endOffset}`)]))}`,
    );
    stage.sometimes(`a promotion was ${options.promotion}`);
    await stage.finish(this.chores, () => `the chores have not ended: ${this.east.obstacle}`);
    return report;
  }

  private async repeat(operator: Operator, chore: () => Promise<void>): Promise<void> {
    for (;;) {
      await operator.client.pause(this.stage.random.scaled(200, 2_500));
      if (this.isPromoting) return;
      await operator.attempt(chore);
    }
  }

  private async sourceChore(): Promise<void> {
    const { east, source, stage } = this;
    const { random } = stage;
    const { ledger } = this.applications;
    const events = source.metadata()?.topics.topic(EVENTS_TOPIC);
    const chore = random.pick(['move', 'move', 'trim', 'trim', 'grow'] as const);
    if (events === undefined || chore === 'move') return void (await east.moveSomething());
    const count = events.partitions.length;
    if (chore === 'grow') return count < PARTITIONS_MAX ? east.grow(EVENTS_TOPIC, count + 1) : undefined;
    const partition = random.below(count);
    // A source that deletes records before they are copied stops the copy, with good reason.
    const limit = this.isCreating
      ? (this.copiedEnds.get(`${EVENTS_TOPIC}-${partition}`) ?? 0)
      : ledger.endOf(events.id, partition);
    const offset = random.chance(0.3) ? limit : random.below(limit);
    if (offset === 0) return;
    ledger
      .topic(EVENTS_TOPIC, events.id, false, stage.wallMs)
      .trims.push({ partition, offset, sentMs: stage.wallMs });
    await east.trim(EVENTS_TOPIC, partition, offset);
  }

  private async targetChore(): Promise<void> {
    const { stage, west } = this;
    if (stage.random.chance(0.8)) {
      const topic = await west.moveSomething();
      if (topic !== undefined && !topic.startsWith('__')) stage.sometimes('a copy was reassigned');
      return;
    }
    await west.alter('pause');
    stage.sometimes('a mirror was paused');
    await west.client.pause(stage.random.scaled(50, 2_000));
    await west.attempt(() => west.alter('resume'));
  }

  /**
   * Every lag must be true. Nothing in these seeds is a reason to stop a partition, not even for a moment: a checkpoint
   * would leave it out.
   */
  private watchCopies(): void {
    const { stage, target, copiedEnds, options, lags } = this;
    lags.watchLeaders(stage.wallMs);
    for (const { isUp, server, process } of target.nodes) {
      const [mirror] = (isUp ? server?.services?.mirrors.describe(MIRROR, true) : undefined) ?? [];
      for (const progress of mirror?.partitions ?? []) {
        const { topic, partition, state, reason, endOffset, lagMs, isFirstCopy } = progress;
        const name = `${topic}-${partition}`;
        copiedEnds.set(name, Math.max(copiedEnds.get(name) ?? 0, Number(endOffset)));
        if (state === 'stopped')
          target.violation({
            invariant: 'false-stop',
            message: `${process.name} has stopped ${name}: ${reason}`,
          });
        if (isFirstCopy || lagMs < 0) continue;
        // A new leader has all committed records, but its high watermark may not show them yet.
        const { logEndOffset } = server!.services!.replicaManager.partition(topic, partition)!.log!;
        const violation = lags.check({
          topic,
          partition,
          completeMs: stage.wallMs - Number(lagMs),
          endOffset: Math.max(copiedEnds.get(name)!, Number(logEndOffset)),
        });
        if (violation !== undefined) target.violation(violation);
        if (options.bytesPerMs !== undefined && state === 'copying' && lagMs > BACKLOG_MS)
          stage.sometimes(
            `a copy of ${options.isSourceOld ? 'an old' : 'a new'} source lagged on a full link`,
          );
      }
    }
  }

  /** Waits until the cluster is whole, and reads it. That does not end while a transaction is open. */
  private async read(world: World): Promise<Reading> {
    const { stage, options } = this;
    await stage.untilWhole(world);
    await stage.pass(SETTLE_MS);
    const client = stage.client(
      world,
      `reader-${++this.readings}`,
      options.topics.map(({ name }) => name),
    );
    const reader = new ClusterReader(client, [], []);
    const reading = await stage.finish(
      reader.read(GROUPS),
      () => `a reader waits for ${[...reader.waits].join('; ')}`,
      30_000,
    );
    client.close();
    await stage.untilWhole(world);
    return reading;
  }

  private noteCopies(): void {
    const { stage, source, target, options } = this;
    const logs = target.nodes.flatMap(({ server }) => [...(server?.services?.logManager.allLogs ?? [])]);
    const events = logs.filter(({ topicPartition }) => topicPartition.topic === EVENTS_TOPIC);
    const drafted = options.topics.find(({ name }) => name === EVENTS_TOPIC)!.partitions;
    const states = {
      'a copy followed the start of its source': events.some(log => log.logStartOffset > 0),
      'a copy got more partitions': events.some(log => log.topicPartition.partition >= drafted),
      'a source was tiered': source.options.isTiered,
      'a copy was tiered': target.options.isTiered,
    };
    for (const [state, holds] of Object.entries(states)) if (holds) stage.sometimes(state);
  }

  private failOn(violations: readonly Violation[]): void {
    if (violations.length > 0) throw new SeedFailure(violations);
  }
}
