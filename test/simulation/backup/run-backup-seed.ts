import { uploadSizes } from '../../../src/broker/backup/upload/partition-uploader.ts';
import type { RunOptions, SeedResult } from '../run-seed.ts';
import { ClusterLife, switchOff } from './cluster-life.ts';
import { runClusterCommand } from './operator-command.ts';
import { type RestoredCluster, type RestoreOrder, tryRestore } from './restore-trial.ts';
import { SeedFailure } from '../stage.ts';
import { BackupStage } from './backup-stage.ts';
import { runSize } from '../../../src/programs/restore/topic/batch-runs.ts';
import { tryTopicRestore } from './topic-trial.ts';

/** Runs a seed in which clusters are lost and restored. */
export async function runBackupSeed(
  seed: number,
  run: Pick<RunOptions, 'onTrace'> = {},
): Promise<SeedResult> {
  const stage = new BackupStage(seed);
  const { options } = stage;
  const usualSizes = { ...uploadSizes };
  Object.assign(uploadSizes, { objectBytes: options.objectBytes, sealedMinBytes: options.objectBytes / 2 });
  const usualRunBytes = runSize.bytes;
  runSize.bytes = options.objectBytes / 4;
  const { topics, ...rest } = options;
  const heading = JSON.stringify({ ...rest, topics: topics.map(({ name }) => name) });
  try {
    return await stage.play(() => new Story(stage).play(), heading, run);
  } finally {
    Object.assign(uploadSizes, usualSizes);
    runSize.bytes = usualRunBytes;
  }
}

/**
 * The course of a backup seed. A cluster writes its backup under faults, and ends. One of three endings follows: the
 * newest state, two earlier ones and a listed point are restored, a store with corrupt objects is restored, or a restored cluster takes
 * the store over.
 */
class Story {
  private readonly stage: BackupStage;
  private isHarmed = false;

  constructor(stage: BackupStage) {
    this.stage = stage;
  }

  async play(): Promise<void> {
    const { stage } = this;
    const { random } = stage;
    const ending = random.pick(['restores', 'damage', 'take-over'] as const);
    const original = new ClusterLife(stage, 'A', stage.addCluster('A', random.pick([1, 2, 2, 3, 3])));
    original.start();
    await stage.pass(random.scaled(500, 3_000));
    original.disturb();
    const { safetyMs } = original.world.options;
    await stage.pass(0.6 * safetyMs);
    if (ending === 'damage' && random.chance(0.3)) this.harm();
    else if (random.chance(0.15)) await this.inspect({ of: original, nodesMax: 1 });
    await stage.pass(0.4 * safetyMs);
    await original.end(
      random.pick([
        'suddenly',
        'suddenly',
        'suddenly',
        'suddenly',
        'in calm',
        'at rest',
        'by a stop',
      ] as const),
    );
    if (ending === 'take-over') return this.takeOver(original);
    if (ending === 'damage') this.harm();
    await this.inspect({ of: original, nodesMax: random.pick([1, 1, 3]) });
    for (let count = ending === 'damage' ? 1 : 2; count > 0; count--)
      await this.inspect({ of: original, nodesMax: 1, untilMs: this.earlierTime(original) });
    if (ending === 'damage') return;
    await this.inspectListedPoint(original);
    const running = await tryRestore(stage, { of: original, nodesMax: 3, isHarmed: false });
    if (running !== undefined) await tryTopicRestore(stage, original, running);
  }

  /** A restored cluster takes the store over and goes on. In the end the backups of both clusters are restored. */
  private async takeOver(original: ClusterLife): Promise<void> {
    const { stage } = this;
    const { random } = stage;
    const takesOver = random.chance(0.5);
    const untilMs = random.chance(0.6) ? this.earlierTime(original) : undefined;
    const restored = await tryRestore(stage, {
      of: original,
      untilMs,
      nodesMax: random.pick([1, 1, 2]),
      takesOver,
      isHarmed: false,
    });
    if (restored === undefined) return;
    if (!takesOver) await this.runTakeOver(restored);
    stage.sometimes(`a store was taken over by ${takesOver ? 'the restore' : 'the command'}`);
    const heir = new ClusterLife(stage, restored.name, restored.world);
    heir.ledger.inherit(restored.reading, name =>
      stage.options.topics.some(each => each.name === name && each.isCompacted),
    );
    heir.world.phase = 'safety';
    heir.start();
    heir.disturb();
    const { safetyMs } = heir.world.options;
    await stage.pass(0.3 * safetyMs);
    // Killing all nodes may have cost the original committed records, if one of them had lost its disk just before.
    const returns = random.chance(0.5) && original.world.nodes.every(({ isTainted }) => !isTainted);
    if (returns) {
      stage.note('the original returns');
      stage.sometimes('the original returned after a take-over');
      original.start();
    }
    await stage.pass(0.5 * safetyMs);
    if (returns) await original.end('suddenly');
    await heir.end(random.pick(['suddenly', 'suddenly', 'at rest'] as const));
    await this.inspect({ of: heir, nodesMax: 1 });
    const mayHaveAged = heir.endedMs - heir.bornMs >= stage.options.historyMs;
    if (await this.inspect({ of: original, nodesMax: 1, mayHaveAged }))
      stage.sometimes('the original was restored after a take-over');
  }

  private async runTakeOver({ name, world }: RestoredCluster): Promise<void> {
    const { stage } = this;
    const { process, runtime } = world.addMachine(`${name}/operator`);
    const [{ host, port }] = world.bootstrap() as [{ host: string; port: number }];
    const command = runClusterCommand(stage.store.attach(process, runtime), world, 'take-over', [
      `--bootstrap-server=${host}:${port}`,
    ]);
    const { refusal } = await stage.finish(command, () => 'the take-over has not ended', 600_000);
    if (refusal !== undefined) throw new SeedFailure([{ invariant: 'restore-refused', message: refusal }]);
  }

  private async inspectListedPoint(of: ClusterLife): Promise<void> {
    const { stage } = this;
    const { process, runtime } = of.world.addMachine(`${of.name}/operator`);
    const command = runClusterCommand(stage.store.attach(process, runtime), of.world, 'points', ['--json']);
    const { output, refusal } = await stage.finish(command, () => 'the points have not been listed');
    if (refusal?.includes('has no backup')) return;
    if (refusal !== undefined) throw new SeedFailure([{ invariant: 'restore-refused', message: refusal }]);
    const points: { until: string; oldestPartition: string }[] = JSON.parse(output).backups[0].points;
    if (points.length === 0) return;
    const { until, oldestPartition: listedTime } = stage.random.pick(points);
    await this.inspect({ of, nodesMax: 1, untilMs: Date.parse(until), listedTime });
  }

  /** Restores a copy, checks it and switches it off. Resolves with whether there was a backup to restore. */
  private async inspect(order: Omit<RestoreOrder, 'isHarmed'>): Promise<boolean> {
    const restored = await tryRestore(this.stage, { ...order, isHarmed: this.isHarmed });
    if (restored !== undefined) switchOff(restored.world);
    return restored !== undefined;
  }

  /** A time of a cluster that has ended, to which the history of its backup goes back. Often it selects a slow round. */
  private earlierTime({ bornMs, endedMs }: ClusterLife): number {
    const { random, options, store } = this.stage;
    const spanMs = Math.min(0.8 * (endedMs - bornMs), options.historyMs - 2 * options.skewMs);
    const rounds = store.keys().flatMap(key => {
      const [, broker, time] = /^(.*\/manifests\/\d+)-\d+-(\d+)$/.exec(key) ?? [];
      return Number(time) > endedMs - spanMs && Number(time) < endedMs
        ? { broker, timeMs: Number(time) }
        : [];
    });
    const lengthOf = ({ broker, timeMs }: (typeof rounds)[number]): number =>
      Math.min(
        endedMs,
        ...rounds.filter(each => each.broker === broker && each.timeMs > timeMs).map(each => each.timeMs),
      ) - timeMs;
    const slow = rounds.filter(round => lengthOf(round) > 1.5 * options.intervalMs);
    return slow.length > 0 && random.chance(0.6) ? random.pick(slow).timeMs : endedMs - random.below(spanMs);
  }

  /** Removes objects, cuts them short or changes a bit of them. Newer objects are more likely to be needed. */
  private harm(): void {
    const { stage } = this;
    const { random, store } = stage;
    for (let count = random.between(1, 3); count > 0; count--) {
      const kind = random.pick([
        /\/objects\//,
        /\/objects\//,
        /\/manifests\//,
        /\.(log|indexes|rsm-manifest)$/,
      ]);
      const keys = store.keys().filter(key => kind.test(key));
      if (keys.length === 0) continue;
      const key = random.pick(keys);
      const how = random.pick(['removed', 'cut short', 'corrupt'] as const);
      stage.note(`${key} is ${how}`);
      stage.sometimes(`an object was ${how}`);
      this.isHarmed = true;
      if (how === 'removed') store.remove(key);
      else {
        store.rewrite(key, content => {
          const at = random.below(content.length);
          return how === 'cut short'
            ? content.subarray(0, at)
            : content.fill(content[at]! ^ (1 << random.below(8)), at, at + 1);
        });
      }
    }
  }
}
