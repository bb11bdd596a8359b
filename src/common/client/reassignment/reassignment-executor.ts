import { sameList } from '../../base/collections/lists.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';
import { ElectionType, electLeaders } from '../admin/elections.ts';
import { moveReplicas } from '../admin/log-dirs.ts';
import { alterReassignments, listReassignments, reassign, targetOf } from '../admin/reassignments.ts';
import { listPartitions, type PartitionDescription } from '../admin/topics.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import {
  addedBy,
  movedWithin,
  type RateNote,
  restoreThrottles,
  throttleChanges,
  throttledAmong,
} from './move-throttles.ts';
import { logsOf, MoveWatch, type Stall, STALLED_MS } from './move-watch.ts';
import { type PlannedChange, type PlannedCluster, sumOf } from './placement.ts';
import { PlanError } from './plan-error.ts';
import {
  type DiskReading,
  ifAnswered,
  readDisks,
  type ReadOptions,
  readSettledCluster,
  reserveOf,
} from './settled-cluster.ts';

/** Limits on how fast partitions are moved. */
export interface MoveLimits {
  /** The most bytes a second that each broker sends, and receives, for the moves; 0 for no limit. */
  readonly throttle: number;
  /** The number of partitions that move at a time. */
  readonly concurrency: number;
}

export interface Progress {
  /** The number of partitions that have finished moving. */
  readonly done: number;
  readonly total: number;
  /** The bytes that the new replicas have so far. */
  readonly copiedBytes: number;
  readonly totalBytes: number;
}

export interface ExecutionOptions extends MoveLimits {
  onProgress(progress: Progress): void;
  /** Called with a sentence about a wait, or about a part of the plan that has not worked. */
  onNotice(text: string): void;
}

/** Whether a partition with these replicas counts as moved. */
type Goal = (replicas: readonly number[], change: PlannedChange) => boolean;

const AS_PLANNED: Goal = (replicas, { to }) => sameList(replicas, to);

const POLL_MS = 500;
/** The time between two searches for the causes of stalled moves. */
const DIAGNOSIS_MS = 2_000;
const SETTLE_MS = 15_000;
/** The number of moves that are throttled in advance. The lists of a topic have a limited length. */
const THROTTLED_AHEAD = 500;

/**
 * Runs a plan: moves a few partitions at a time, throttled, and waits for them. The cluster does the moving, so started
 * moves go on, throttled, if this process ends. A later executor resumes with {@link takeOver}.
 *
 * A move starts only from the replicas that its plan has seen. If a move is outdated, is refused or cannot end, the
 * executor gives it up, starts no further one, lets the others end, puts the throttles back, and rejects with a
 * {@link PlanError}.
 */
export class ReassignmentExecutor {
  private readonly client: ClusterClient;
  private readonly options: ExecutionOptions;
  private readonly watch = new MoveWatch();
  /** The moves that others have started. They are neither throttled nor cancelled. */
  private foreign: ReadonlySet<PlannedChange> = new Set();
  private readonly reported = new Set<PlannedChange>();
  /** The notes about the rates that this executor has changed, and not yet restored. */
  private readonly notes: RateNote[] = [];
  /** Whether the marks of earlier commands have been removed from all topics. */
  private hasSweptTopics = false;
  private failure: PlanError | undefined;
  private endedMs = 0;
  private diagnosedMs = 0;

  constructor(client: ClusterClient, options: ExecutionOptions) {
    this.client = client;
    this.options = options;
  }

  /** Moves the partitions, and elects their preferred leaders. Resolves with whether these all lead. */
  async execute(plan: readonly PlannedChange[], goal = AS_PLANNED): Promise<boolean> {
    // A change that keeps the replicas and their directories needs only an election.
    const moves = plan.filter(({ from, to, directories }) => !sameList(from, to) || directories.length > 0);
    await this.run(plan, moves);
    return await this.settle(plan, goal);
  }

  /** Reads the cluster for a new plan, once no partition is moving. It also waits for moves that begin meanwhile. */
  async readAfterMoves(options?: ReadOptions): Promise<PlannedCluster> {
    for (;;) {
      await this.takeOver();
      try {
        return await readSettledCluster(this.client, options);
      } catch (error) {
        if (!(error instanceof PlanError) || error.obstacle.kind !== 'already-moving') throw error;
      }
    }
  }

  /** Clears the way for a new plan: waits for the moves in progress, and undoes the throttles of earlier commands. */
  async takeOver(): Promise<void> {
    const { client, options } = this;
    // The controller's automatic replacement gives way to this request, and so starts no move while the caller plans.
    await reassign(client, []);
    const ongoing = await movesInProgress(client);
    if (ongoing.length === 0) return await this.restore();
    options.onNotice(`Waiting for ${ongoing.length} partitions that are being moved already`);
    const own = await throttledAmong(client, ongoing);
    this.foreign = new Set(ongoing.filter(change => !own.includes(change)));
    if (options.throttle === 0) await this.restore();
    else await throttleChanges(client, own, options.throttle, this.notes, options.onNotice);
    for (const change of ongoing) this.watch.add(change, this.nowMs);
    await this.run(ongoing, []);
    await this.elect(own);
  }

  /** Undoes the throttles of an interrupted command whose moves have ended, even if no new plan follows. */
  async cleanUp(): Promise<void> {
    if ((await movesInProgress(this.client)).length === 0) await this.restore();
  }

  private get nowMs(): number {
    return this.client.runtime.clock.monotonicMs();
  }

  private async run(plan: readonly PlannedChange[], waiting: PlannedChange[]): Promise<void> {
    const { client, options, watch } = this;
    const totalBytes = sumOf(plan, ({ bytes }) => bytes);
    let throttled = new Set<PlannedChange>();
    while (watch.changes.length > 0 || (waiting.length > 0 && this.failure === undefined)) {
      const next =
        this.failure === undefined ? waiting.splice(0, options.concurrency - watch.changes.length) : [];
      try {
        if (options.throttle > 0 && next.some(change => !throttled.has(change))) {
          throttled = new Set([...watch.changes, ...next, ...waiting.slice(0, THROTTLED_AHEAD)]);
          await throttleChanges(client, [...throttled], options.throttle, this.notes, options.onNotice);
        }
        await this.start(next);
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        this.failure = error instanceof PlanError ? error : new PlanError({ kind: 'refused' }, error.message);
      }
      await client.pause(POLL_MS);
      await this.poll();
      if (this.failure !== undefined) continue;
      const open = [...waiting, ...watch.changes];
      const copiedBytes = totalBytes - sumOf(open, ({ bytes }) => bytes) + watch.copiedBytes;
      options.onProgress({ done: plan.length - open.length, total: plan.length, copiedBytes, totalBytes });
    }
    await this.restore(plan);
    const { failure } = this;
    this.failure = undefined;
    if (failure !== undefined) throw failure;
  }

  private async start(changes: readonly PlannedChange[]): Promise<void> {
    if (changes.length === 0) return;
    const { client } = this;
    await this.checkUnchanged(changes);
    // A request that fails may have started some of the moves, so all are watched.
    for (const change of changes) this.watch.add(change, this.nowMs);
    // A broker remembers the directory of a replica that it does not have yet.
    await this.moveWithin(changes, change => change.directories);
    const targets = changes
      .filter(({ from, to }) => !sameList(from, to))
      .map(({ topic, partition, from, to }) => ({ topic, partition, replicas: to, plannedFrom: from }));
    if (targets.length === 0) return;
    for (const refusal of (await alterReassignments(client, targets)).values()) {
      if (refusal.code === Errors.INVALID_UPDATE_VERSION)
        throw new PlanError({ kind: 'outdated' }, refusal.message);
      if (refusal.code !== Errors.UNKNOWN_TOPIC_OR_PARTITION) throw refusal;
    }
  }

  /** Apache Kafka ignores `plannedFrom`. This check leaves it only a moment for a conflict. */
  private async checkUnchanged(changes: readonly PlannedChange[]): Promise<void> {
    const { client } = this;
    const moving = new Set((await listReassignments(client)).map(nameOf));
    const { topics, brokers } = await client.metadata('describe topics', [
      ...new Set(changes.map(({ topic }) => topic)),
    ]);
    const changed = changes.find(change => {
      const now = topics
        .find(({ name }) => name === change.topic)
        ?.partitions.find(({ partitionIndex }) => partitionIndex === change.partition);
      return moving.has(nameOf(change)) || !sameList(now?.replicaNodes ?? change.from, change.from);
    });
    if (changed !== undefined)
      throw new PlanError(
        { kind: 'outdated' },
        `${nameOf(changed)} has been reassigned since the plan was made`,
      );
    const down = changes.flatMap(addedBy).find(id => !brokers.some(({ nodeId }) => nodeId === id));
    if (down !== undefined) throw new PlanError({ kind: 'outdated' }, `broker ${down} is not running`);
  }

  private async moveWithin(
    changes: readonly PlannedChange[],
    placesOf: (change: PlannedChange) => readonly { broker: number; to: string }[],
  ): Promise<void> {
    const places = changes.flatMap(change =>
      placesOf(change).map(({ broker, to }) => ({
        broker,
        topic: change.topic,
        partition: change.partition,
        directory: to,
      })),
    );
    if (places.length === 0) return;
    const byBroker = Map.groupBy(places, ({ broker }) => broker);
    for (const broker of (await describeCluster(this.client)).brokers)
      if (byBroker.has(broker.id)) await moveReplicas(this.client, broker, byBroker.get(broker.id)!);
  }

  private async poll(): Promise<void> {
    const { client, watch } = this;
    const { changes } = watch;
    const targets = new Map((await listReassignments(client)).map(each => [nameOf(each), targetOf(each)]));
    const { brokers } = await describeCluster(client);
    const involved = new Set(changes.flatMap(({ from, to }) => [...from, ...to]));
    const disks = await readDisks(
      client,
      brokers.filter(({ id }) => involved.has(id)),
      changes,
    );
    for (const change of changes) {
      // A reassignment with another target is another client's, and this executor must not cancel it.
      if (sameList(targets.get(nameOf(change)) ?? [], change.to) || !this.hasLeftDirectories(change, disks))
        continue;
      watch.remove(change);
      this.endedMs = this.nowMs;
    }
    watch.read(disks, this.nowMs);
    if (watch.suspects(this.nowMs).length > 0 && this.nowMs - this.diagnosedMs >= DIAGNOSIS_MS)
      await this.diagnose(brokers);
  }

  /** Whether the moves of a partition between directories have ended. One that has ended elsewhere is a failure. */
  private hasLeftDirectories(change: PlannedChange, disks: DiskReading): boolean {
    return movedWithin(change).every(({ broker, to }) => {
      const logs = logsOf(disks, broker, change);
      if (!disks.has(broker) || logs.some(({ isFuture }) => isFuture)) return false;
      if (logs.some(({ directory }) => directory.path !== to) && !this.foreign.has(change)) {
        const text = `the move of ${nameOf(change)} to ${to} of broker ${broker} was cancelled, or that disk has failed`;
        this.failure ??= new PlanError({ kind: 'overridden' }, text);
      }
      return true;
    });
  }

  private async diagnose(brokers: readonly BrokerDescription[]): Promise<void> {
    const { client, watch, options } = this;
    const partitions = await this.partitionsByName();
    const targets = new Set(watch.suspects(this.nowMs).flatMap(({ to }) => to));
    const running = brokers.filter(({ fenced }) => !fenced);
    const reserves = new Map<number, number>();
    for (const broker of running)
      if (targets.has(broker.id)) reserves.set(broker.id, await reserveOf(client, broker));
    const leaderless = new Set([...partitions.values()].filter(({ leader }) => leader < 0).map(nameOf));
    this.diagnosedMs = this.nowMs;
    const circumstances = { running: new Set(running.map(({ id }) => id)), leaderless, reserves };
    const stalls = watch.stalls(circumstances, this.nowMs, this.endedMs);
    for (const { change, text } of stalls) {
      if (!this.reported.has(change)) options.onNotice(`No progress for ${STALLED_MS / 1000} s: ${text}`);
      this.reported.add(change);
    }
    for (const stall of stalls)
      if (stall.isFinal) await this.giveUp(stall, partitions.get(nameOf(stall.change)));
  }

  private async giveUp({ change, cause, text }: Stall, now: PartitionDescription | undefined): Promise<void> {
    const { topic, partition, from, to } = change;
    // Without an old replica in sync, a cancellation would be an unclean election.
    let isCancelled = !this.foreign.has(change) && from.some(id => now?.isr.includes(id));
    if (isCancelled) {
      if (!sameList(from, to))
        isCancelled =
          (await alterReassignments(this.client, [{ topic, partition, replicas: null }])).size === 0;
      const back = () => movedWithin(change).map(each => ({ broker: each.broker, to: each.from! }));
      isCancelled &&= (await ifAnswered(this.moveWithin([change], back).then(() => true))) === true;
    }
    this.watch.remove(change);
    if (this.failure?.obstacle.kind === 'stalled' && (isCancelled || !this.failure.obstacle.isCancelled))
      return;
    this.failure = new PlanError({ kind: 'stalled', cause, isCancelled }, `a move cannot end: ${text}`);
  }

  /** Undoes the throttles. The first call reads the settings of all topics, and later calls only the topics of `plan`. */
  private async restore(plan: readonly PlannedChange[] = []): Promise<void> {
    const topics = this.hasSweptTopics ? [...new Set(plan.map(({ topic }) => topic))] : undefined;
    const failed = await restoreThrottles(this.client, this.notes.splice(0), topics);
    this.hasSweptTopics = true;
    for (const id of failed)
      this.options.onNotice(
        `Broker ${id} keeps the throttle rates of the moves until it runs, and this is run again.`,
      );
  }

  private async partitionsByName(): Promise<Map<string, PartitionDescription>> {
    return new Map((await listPartitions(this.client)).map(each => [nameOf(each), each]));
  }

  /** Waits until the metadata shows the whole plan, and elects the preferred leaders. */
  private async settle(plan: readonly PlannedChange[], goal: Goal): Promise<boolean> {
    for (const retry = new RetryTimer(this.client.runtime, SETTLE_MS, POLL_MS); ; await retry.pause()) {
      const now = await this.partitionsByName();
      const wrong = plan.flatMap(change => {
        const replicas = now.get(nameOf(change))?.replicas ?? change.to;
        if (goal(replicas, change)) return [];
        return [`${nameOf(change)}: replicas ${replicas.join(', ')} instead of ${change.to.join(', ')}`];
      });
      if (wrong.length === 0) return await this.elect(plan);
      if (!retry.isExpired) continue;
      throw new PlanError(
        { kind: 'overridden' },
        `somebody else has moved partitions meanwhile, or has cancelled the move:\n${wrong.join('\n')}`,
      );
    }
  }

  /** Resolves with whether all preferred leaders lead. One that is drained, unhealthy or not in sync is refused. */
  private async elect(plan: readonly PlannedChange[]): Promise<boolean> {
    const refused = new Set<string>();
    for (const retry = new RetryTimer(this.client.runtime, SETTLE_MS, POLL_MS); ; await retry.pause()) {
      const now = await this.partitionsByName();
      const others = plan
        .flatMap(change => now.get(nameOf(change)) ?? [])
        .filter(each => each.leader !== each.replicas[0]);
      if (others.length === 0) return true;
      const due = others.filter(each => !refused.has(nameOf(each)));
      if (due.length === 0 || retry.isExpired) {
        const ids = [...new Set(others.map(({ replicas }) => replicas[0]))].join(', ');
        this.options.onNotice(
          `${others.length} partitions keep their present leader, because their first replica, on broker ${ids}, is ` +
            'drained, unhealthy or not in sync. It takes over with a later preferred election.',
        );
        return false;
      }
      for (const each of await electLeaders(this.client, ElectionType.PREFERRED, due))
        if (each.error?.code === Errors.PREFERRED_LEADER_NOT_AVAILABLE) refused.add(nameOf(each));
    }
  }
}

/** The partitions that are moving between brokers, or between the log directories of one. */
export async function movesInProgress(client: ClusterClient): Promise<PlannedChange[]> {
  const disks = await readDisks(client, (await describeCluster(client)).brokers);
  const changes: PlannedChange[] = (await listReassignments(client)).map(each => ({
    ...{ topic: each.topic, partition: each.partition, directories: [], bytes: 0 },
    from: each.replicas.filter(id => !each.adding.includes(id)),
    to: targetOf(each),
  }));
  for (const [broker, directories] of disks) {
    for (const { path: to, replicas } of directories) {
      for (const { topic, partition } of replicas.filter(({ isFuture }) => isFuture)) {
        const from = logsOf(disks, broker, { topic, partition }).find(({ isFuture }) => !isFuture)?.directory
          .path;
        if (from === undefined || from === to) continue;
        changes.push({
          topic,
          partition,
          from: [broker],
          to: [broker],
          directories: [{ broker, from, to }],
          bytes: 0,
        });
      }
    }
  }
  return changes;
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition);
}
