import { Backoff } from '../../../common/base/backoff.ts';
import { LimitedLogger } from '../../../common/base/logger.ts';
import { partitionKey } from '../../../common/client/cluster/topic-partition.ts';
import { Errors, errorName, KafkaError } from '../../../common/protocol/errors.ts';
import type { CopyProgress, MirrorNote, MirrorTopicId } from '../../../common/protocol/mirror-structs.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { checkpointOf, isPromoting, type Mirror, mirrorsOf } from '../../metadata/mirrors.ts';
import { type MirrorBroker, ROUNDS_PER_SETTINGS, updateMirror } from '../shared/mirror-broker.ts';
import { note, reasonOf } from '../shared/notes.ts';
import { literalNames } from '../shared/selection.ts';
import { SourceCluster } from '../source/source-cluster.ts';
import { readGroups } from '../source/source-groups.ts';
import { Checkpoint, originalsOf } from './checkpoint.ts';
import { MirrorPeers } from './mirror-peers.ts';
import { advancePromotions, obstacleOf, runningGroups, surplusOf, unknownSurplus } from './promotion.ts';
import { TopicSync } from './topic-sync.ts';

/** The pauses between two looks at the progress of a checkpoint. */
const LOOKS = new Backoff(50, 1_000);
/** The longest wait for a checkpoint in one round. */
const WAIT_MS = 5_000;
const PROMOTION_LOOK_MS = 200;
/** The ends of the source must stand still for this long before a planned promotion. */
const QUIET_MS = 2_000;
const LOG_PERIOD_MS = 60_000;

/** The topics of a planned promotion, and its obstacles. */
export interface PromotionVerdict {
  readonly topics: readonly MirrorTopicId[];
  readonly notes: readonly MirrorNote[];
}

/**
 * The work for a mirror that one broker does: topics, settings and ACLs, checkpoints, and the end of promotions. It
 * keeps nothing that its successor would need.
 */
export class MirrorCoordinator {
  private readonly broker: MirrorBroker;
  private readonly name: string;
  private readonly source: SourceCluster;
  private readonly peers: MirrorPeers;
  private readonly topics: TopicSync;
  private readonly logger: LimitedLogger;
  private readonly ended = new AbortController();
  /** Each step replaces its own findings. */
  private readonly findings = new Map<
    'source' | 'groups' | 'commits' | 'waits' | 'surplus',
    readonly MirrorNote[]
  >();
  private knownGroups: readonly string[] = [];
  private pending: Checkpoint | undefined;
  private rounds = 0;
  /** The last of the rounds, which run one after the other. */
  private queue: Promise<unknown> = Promise.resolve();

  constructor(broker: MirrorBroker, mirror: Mirror, ownProgress: () => readonly CopyProgress[]) {
    this.broker = broker;
    this.name = mirror.name;
    this.source = new SourceCluster(broker, mirror.name, mirror.sourceClusterId);
    this.peers = new MirrorPeers(broker, ownProgress);
    this.topics = new TopicSync(broker, this.source);
    this.logger = new LimitedLogger(broker.logger, () => broker.runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    void this.follow();
    void this.watchPromotions();
  }

  get notes(): MirrorNote[] {
    const { state } = this.mirror;
    if (state === 'copying') return [...[...this.findings.values()].flat(), ...this.topics.notes];
    // The offsets of these groups were not copied up to the promotion.
    const groups = [...(this.findings.get('groups') ?? []), ...(this.findings.get('commits') ?? [])];
    const lasting = groups.filter(({ group }) => group !== '').map(each => ({ ...each, level: 'warning' }));
    const unknown = (this.findings.get('source') ?? []).map(({ text }) => unknownSurplus(text));
    return state === 'paused' ? [] : [...(this.findings.get('surplus') ?? []), ...unknown, ...lasting];
  }

  close(): void {
    this.ended.abort();
    this.source.close();
    this.peers.close();
  }

  /** Takes a last checkpoint for the promotion of `names`, or of all topics. */
  checkPromotion(names: readonly string[] | null): Promise<PromotionVerdict> {
    return this.inTurn(async () => {
      try {
        return await this.judge(names);
      } catch (error) {
        this.source.disconnect();
        return { topics: [], notes: [note('problem', reasonOf(error, this.broker.logger))] };
      }
    });
  }

  /** Throws NOT_COORDINATOR after {@link close}. */
  private get mirror(): Mirror {
    if (this.ended.signal.aborted)
      throw new KafkaError(Errors.NOT_COORDINATOR, 'another broker coordinates the mirror now');
    return mirrorsOf(this.broker.metadata().configs).get(this.name)!;
  }

  private inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.queue.then(step);
    this.queue = result.catch(() => {});
    return result;
  }

  private pause(ms: number): Promise<void> {
    return sleep(this.broker.runtime.timers, ms, this.ended.signal);
  }

  private async follow(): Promise<void> {
    const { broker } = this;
    const { clock } = broker.runtime;
    while (!this.ended.signal.aborted) {
      const begunMs = clock.monotonicMs();
      let intervalMs = broker.config().int('odradek.mirror.interval.ms');
      try {
        const isComplete = await this.inTurn(() => this.round(false));
        this.findings.delete('source');
        // The first checkpoint of a topic ends its first copy, and must begin after its creation.
        const { mirror } = this;
        if (
          isComplete &&
          [...mirror.copies.values()].some(
            copy => !isPromoting(mirror, copy) && checkpointOf(mirror, copy) < 0,
          )
        )
          intervalMs = 0;
      } catch (error) {
        this.source.disconnect();
        this.findings.set('source', [note('problem', reasonOf(error, broker.logger))]);
      }
      if (this.ended.signal.aborted) return;
      const problem = this.notes.find(({ level }) => level === 'problem');
      if (problem !== undefined)
        this.logger.warn('problem', "a mirror has a problem: see 'odradek mirror status'", {
          mirror: this.name,
          topic: problem.topic,
          group: problem.group,
          reason: problem.text,
        });
      await this.pause(Math.max(LOOKS.delayMs(0), begunMs + intervalMs - clock.monotonicMs()));
    }
  }

  private async watchPromotions(): Promise<void> {
    while (!this.ended.signal.aborted) {
      await advancePromotions(this.broker, this.peers, this.mirror).catch(error =>
        reasonOf(error, this.broker.logger),
      );
      await this.pause(PROMOTION_LOOK_MS);
    }
  }

  /** Returns the checkpoint if the round has completed one. Rejects with `KafkaError`. */
  private async round(isLast: boolean): Promise<Checkpoint | undefined> {
    const { source, findings } = this;
    if (this.mirror.state !== 'copying') this.pending = undefined;
    if (this.mirror.state === 'paused') return void source.disconnect();
    if (this.mirror.state === 'copying' && (isLast || this.pending === undefined))
      await this.beginCheckpoint(isLast);
    const view = await source.describeAll([
      ...this.mirror.copies.keys(),
      ...this.mirror.promotions.keys(),
      ...literalNames(this.mirror.selection.topics),
    ]);
    findings.set('surplus', await surplusOf(source, view, this.mirror));
    if (this.mirror.state !== 'copying') return undefined;
    const isThorough = isLast || this.rounds % ROUNDS_PER_SETTINGS === 0;
    const copied = await this.topics.run(this.mirror, view, isThorough);
    this.rounds++;
    const checkpoint = this.pending;
    if (checkpoint === undefined) return undefined;
    await checkpoint.mark(source, view, this.mirror, copied, this.broker.metadata());
    const progress = await this.awaitMarks(checkpoint);
    if (progress === undefined) return undefined;
    this.pending = undefined;
    return (await this.commit(checkpoint, progress)) ? checkpoint : undefined;
  }

  /** Topics and settings are copied even while the groups cannot be read. */
  private async beginCheckpoint(requireStable: boolean): Promise<void> {
    const timeMs = this.broker.runtime.clock.wallMs();
    this.pending = undefined;
    try {
      const { groups, notes } = await readGroups(
        this.source,
        this.mirror.selection,
        this.knownGroups,
        requireStable,
      );
      this.knownGroups = [...groups.map(({ id }) => id), ...notes.map(({ group }) => group)];
      this.findings.set('groups', notes);
      this.pending = new Checkpoint(timeMs, groups);
    } catch (error) {
      this.findings.set('waits', [
        note('warning', `the groups cannot be read: ${reasonOf(error, this.broker.logger)}`),
      ]);
      this.source.disconnect();
    }
  }

  private async awaitMarks(checkpoint: Checkpoint): Promise<Map<string, CopyProgress> | undefined> {
    const { clock } = this.broker.runtime;
    const untilMs = clock.monotonicMs() + WAIT_MS;
    for (let looks = 0; this.mirror.state === 'copying'; looks++) {
      const progress = await this.peers.progress(this.mirror);
      const awaited = checkpoint.awaited(progress);
      if (awaited.length === 0 || clock.monotonicMs() >= untilMs) {
        this.findings.set('waits', awaited);
        return awaited.length === 0 ? progress : undefined;
      }
      await this.pause(LOOKS.delayMs(looks));
    }
    return undefined;
  }

  /** Returns whether all groups have their offsets. Only then is the time of the checkpoint stored. */
  private async commit(
    checkpoint: Checkpoint,
    progress: ReadonlyMap<string, CopyProgress>,
  ): Promise<boolean> {
    const groups = await checkpoint.offsets(progress, this.broker.runtime.turns.background);
    const results = [...(await this.peers.commit(this.mirror, groups))];
    const notes = results.flatMap(([group, { errorCode, behindIn }]) => {
      if (errorCode !== Errors.NONE)
        return [note('warning', `its offsets were refused: ${errorName(errorCode)}`, { group })];
      const text = `the group was used in this cluster, so it keeps its offsets, which are behind the source's. To get those, delete the group here`;
      return behindIn.map(topic => note('warning', text, { group, topic }));
    });
    this.findings.set('commits', notes);
    if (results.some(([, { errorCode }]) => errorCode !== Errors.NONE)) return false;
    await updateMirror(this.broker, this.mirror, { isCheckpoint: true, timeMs: checkpoint.timeMs });
    return true;
  }

  private async judge(names: readonly string[] | null): Promise<PromotionVerdict> {
    const { broker, source } = this;
    const { clock } = broker.runtime;
    if (this.mirror.state !== 'copying')
      throw new KafkaError(
        Errors.INVALID_REQUEST,
        "the mirror is not copying. If it is paused, run 'odradek mirror resume'",
      );
    const chosen = (): string[] =>
      [...this.mirror.copies].flatMap(([name, copy]) =>
        isPromoting(this.mirror, copy) || names?.includes(name) === false ? [] : [name],
      );
    // Records that wait for their delay would be lost too.
    const readEnds = async () => {
      const originals = originalsOf(this.mirror, await source.describe(chosen(), 'all'), chosen());
      return { originals, offsets: await source.offsets(originals, { ignoresDelay: true }) };
    };
    const before = await readEnds();
    const begunMs = clock.monotonicMs();
    const checkpoint = await this.round(true);
    await this.pause(begunMs + QUIET_MS - clock.monotonicMs());
    const after = await readEnds();
    const progress = await this.peers.progress(this.mirror);
    const elapsedMs = clock.monotonicMs() - begunMs;
    const topics = chosen().map(name => broker.metadata().topics.topic(name)!);
    const isChosen = new Set(topics.map(({ name }) => name));
    const concerns = ({ topic }: MirrorNote): boolean =>
      names === null || topic === '' || isChosen.has(topic);
    const of = (step: Parameters<typeof this.findings.get>[0]) => this.findings.get(step) ?? [];
    const notes = [
      ...this.topics.notes.filter(({ level }) => level === 'problem'),
      ...of('groups'),
      ...of('commits'),
    ]
      .filter(concerns)
      .concat(of('waits'));
    if (checkpoint === undefined && notes.length === 0)
      notes.push(note('problem', 'the last checkpoint is not complete'));
    const counts = new Map(after.originals.map(({ name, leaders }) => [name, leaders.length]));
    for (const { name: topic, partitions } of topics) {
      for (let partition = 0; partition < Math.max(partitions.length, counts.get(topic) ?? 0); partition++) {
        const key = partitionKey(topic, partition);
        const ends = { before: before.offsets.get(key), after: after.offsets.get(key), elapsedMs };
        const obstacle = obstacleOf(progress.get(key), ends);
        if (obstacle !== undefined)
          notes.push(note('problem', `partition ${partition}: ${obstacle}`, { topic }));
      }
    }
    if (checkpoint !== undefined)
      notes.push(...(await runningGroups(broker, source, this.mirror, checkpoint.groups, isChosen)));
    return {
      topics: topics.map(({ name, id }) => ({ name, topicId: id })),
      notes: notes.map(each => ({ ...each, level: 'problem' })),
    };
  }
}
