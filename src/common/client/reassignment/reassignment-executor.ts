import { KafkaError } from '../../protocol/errors.ts';
import type { Runtime } from '../../runtime/runtime.ts';
import type { PlannedChange } from './reassignment-planner.ts';
import { PlanError } from './plan-error.ts';
import {
  applyThrottles,
  FOLLOWER_RATE,
  FOLLOWER_REPLICAS,
  LEADER_RATE,
  LEADER_REPLICAS,
} from '../admin/replication-throttles.ts';
import { type ConfigResource, type ConfigSetting, ConfigType, ownSettings } from '../admin/configs.ts';
import { replicaSizes } from '../admin/log-dirs.ts';
import { listReassignments, reassign, type Reassignment } from '../admin/reassignments.ts';
import { listPartitions } from '../admin/topics.ts';
import { ElectionType, electLeaders } from '../admin/elections.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { type BrokerDescription, describeCluster } from '../cluster/cluster-nodes.ts';
import { partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';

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
}

/** The options of operations that first wait for the reassignments in progress. */
export interface TakeOverOptions extends ExecutionOptions {
  /** Called before the wait, if reassignments are in progress. */
  onWaiting(ongoing: readonly Reassignment[]): void;
}

const POLL_MS = 500;
/** After this long without progress, the executor looks for the cause, and gives up if it finds one. */
const STALLED_MS = 30_000;
const SETTLE_MS = 15_000;
const RATES = [LEADER_RATE, FOLLOWER_RATE];
const REPLICAS = [LEADER_REPLICAS, FOLLOWER_REPLICAS];

/**
 * Runs a plan: reassigns a few partitions at a time, throttled, and waits for them. The cluster does the moving, so
 * started moves go on, throttled, if this process ends. A later executor resumes with {@link takeOver}.
 */
export class ReassignmentExecutor {
  private readonly client: ClusterClient;
  private readonly brokers: readonly BrokerDescription[];
  private readonly options: ExecutionOptions;
  private readonly throttles = new Map<string, ConfigSetting>();

  constructor(client: ClusterClient, brokers: readonly BrokerDescription[], options: ExecutionOptions) {
    this.client = client;
    this.brokers = brokers;
    this.options = options;
  }

  /**
   * Moves the partitions, removes the throttles and elects the preferred leaders. If it rejects, the throttles stay in
   * place for the moves in progress.
   */
  async execute(plan: readonly PlannedChange[]): Promise<void> {
    // A change that keeps the replica list needs only an election.
    const waiting = plan.filter(({ from, to }) => from.join() !== to.join());
    const moving = new Map<string, PlannedChange>();
    await this.throttle(plan);
    const progress = new ProgressWatch(this.client.runtime);
    while (waiting.length > 0 || moving.size > 0) {
      const next = waiting.splice(0, this.options.concurrency - moving.size);
      if (next.length > 0) {
        await reassign(
          this.client,
          next.map(({ topic, partition, to }) => ({ topic, partition, replicas: to })),
        );
        for (const change of next) moving.set(nameOf(change), change);
      }
      await this.client.pause(POLL_MS);
      const ongoing = new Set((await listReassignments(this.client)).map(nameOf));
      for (const name of moving.keys()) if (!ongoing.has(name)) moving.delete(name);
      const copied = await this.report(plan, waiting, moving);
      if (progress.isStalled(moving.size + waiting.length, copied)) await this.refuseToWait(moving);
    }
    await this.removeThrottles();
    await this.settle(plan);
  }

  /** Clears the way for a new plan: finishes the reassignments in progress, or else removes leftover throttles. */
  async takeOver(onWaiting: (ongoing: readonly Reassignment[]) => void): Promise<void> {
    const ongoing = await this.ongoing();
    if (ongoing.length === 0) return await this.removeThrottles();
    onWaiting(ongoing);
    await this.finishOngoing();
  }

  /** Throttles the reassignments in progress, and waits for them. */
  async finishOngoing(): Promise<void> {
    const plan = (await this.ongoing()).map(({ topic, partition, replicas, adding, removing }) => ({
      topic,
      partition,
      from: replicas.filter(id => !adding.includes(id)),
      to: replicas.filter(id => !removing.includes(id)),
      bytes: 0,
    }));
    await this.throttle(plan);
    const moving = new Map(plan.map(change => [nameOf(change), change]));
    const progress = new ProgressWatch(this.client.runtime);
    for (;;) {
      const ongoing = new Set((await listReassignments(this.client)).map(nameOf));
      for (const name of moving.keys()) if (!ongoing.has(name)) moving.delete(name);
      if (moving.size === 0) break;
      await this.report(plan, [], moving);
      if (progress.isStalled(moving.size, await this.copiedOf(moving))) await this.refuseToWait(moving);
      await this.client.pause(POLL_MS);
    }
    await this.removeThrottles();
    await this.settle(plan);
  }

  /**
   * Lists the reassignments in progress, after an empty request for more. The controller's automatic replacement gives
   * way to that request, and so starts no move while the caller plans.
   */
  private async ongoing(): Promise<Reassignment[]> {
    await reassign(this.client, []);
    return await listReassignments(this.client);
  }

  /** Removes all replication throttles, including throttles that other clients have set. */
  private async removeThrottles(): Promise<void> {
    const topics = [...new Set((await listPartitions(this.client)).map(({ topic }) => topic))];
    const named = topics.map((name): ConfigResource => ({ type: ConfigType.topic, name }));
    const found = named.length === 0 ? [] : await ownSettings(this.client, named, REPLICAS);
    for (const broker of this.brokers) found.push(...(await this.ratesOf(broker)));
    // Include this executor's own throttles: a broker may not report a very recent change yet.
    const set = new Map(this.throttles);
    for (const change of found) set.set(settingOf(change), change);
    const there = Array.from(set.values(), each => ({ ...each, value: null })).filter(
      ({ type, name }) => type === ConfigType.broker || topics.includes(name),
    );
    if (there.length > 0) await applyThrottles(this.client, there);
    this.throttles.clear();
  }

  /** The throttle rates that are set on a broker. If the broker does not answer, both are assumed to be set. */
  private async ratesOf(broker: BrokerDescription): Promise<ConfigSetting[]> {
    const own: ConfigResource = { type: ConfigType.broker, name: String(broker.id) };
    try {
      if (!broker.fenced) return await ownSettings(this.client, [own], RATES, broker);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
    }
    return RATES.map(key => ({ ...own, key, value: null }));
  }

  /** Throws {@link PlanError} if a move lacks a leader, or waits for a broker that is down. */
  private async refuseToWait(moving: ReadonlyMap<string, PlannedChange>): Promise<void> {
    const { brokers } = await describeCluster(this.client);
    const running = new Set(brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
    const problems = (await listPartitions(this.client)).flatMap(each => {
      const change = moving.get(nameOf(each));
      if (change === undefined) return [];
      if (each.leader < 0) return [`${nameOf(each)} has no leader to copy from`];
      const down = change.to.filter(id => !running.has(id));
      return down.length === 0 ? [] : [`${nameOf(each)} waits for broker ${down.join(', ')}`];
    });
    if (problems.length === 0) return;
    throw new PlanError(
      { kind: 'stalled' },
      `nothing has moved for ${STALLED_MS / 1000} s: ${problems.join('; ')}`,
    );
  }

  /**
   * Elects the preferred leaders, and waits until the metadata shows the whole plan. If a preferred replica does not
   * get in sync in time, its partition keeps its current leader.
   */
  private async settle(plan: readonly PlannedChange[]): Promise<void> {
    const retry = new RetryTimer(this.client.runtime, SETTLE_MS, POLL_MS);
    for (;;) {
      const now = new Map((await listPartitions(this.client)).map(each => [nameOf(each), each]));
      const moved = plan.every(change => {
        const found = now.get(nameOf(change));
        return found === undefined || found.replicas.join() === change.to.join();
      });
      const others = plan.filter(change => {
        const found = now.get(nameOf(change));
        return found !== undefined && found.leader !== change.to[0];
      });
      if ((moved && others.length === 0) || retry.isExpired) return;
      if (others.length > 0) await electLeaders(this.client, ElectionType.PREFERRED, others);
      await retry.pause();
    }
  }

  private async report(
    plan: readonly PlannedChange[],
    waiting: readonly PlannedChange[],
    moving: ReadonlyMap<string, PlannedChange>,
  ): Promise<number> {
    const open = new Set([...waiting.map(nameOf), ...moving.keys()]);
    const totalBytes = plan.reduce((sum, { bytes }) => sum + bytes, 0);
    let copiedBytes = 0;
    for (const change of plan) if (!open.has(nameOf(change))) copiedBytes += change.bytes;
    if (totalBytes > 0) copiedBytes += await this.copiedOf(moving);
    this.options.onProgress({ done: plan.length - open.size, total: plan.length, copiedBytes, totalBytes });
    return copiedBytes;
  }

  /** The bytes that the new replicas of `moving` have so far. */
  private async copiedOf(moving: ReadonlyMap<string, PlannedChange>): Promise<number> {
    let copied = 0;
    const added = (id: number): PlannedChange[] =>
      [...moving.values()].filter(({ from, to }) => to.includes(id) && !from.includes(id));
    for (const broker of this.brokers) {
      if (broker.fenced) continue;
      const changes = added(broker.id);
      if (changes.length === 0) continue;
      const sizes = await this.sizesOf(broker);
      for (const change of changes) copied += sizes.get(nameOf(change)) ?? 0;
    }
    return copied;
  }

  /** Sizes serve only to report progress, so a broker that does not answer is ignored. */
  private async sizesOf(broker: BrokerDescription): Promise<ReadonlyMap<string, number>> {
    try {
      return await replicaSizes(this.client, broker);
    } catch (error) {
      if (error instanceof KafkaError) return new Map();
      throw error;
    }
  }

  /** Sets throttles as Apache Kafka does: a rate on each broker, and a list of throttled replicas on each topic. */
  private async throttle(plan: readonly PlannedChange[]): Promise<void> {
    const { throttle } = this.options;
    const copying = plan.filter(({ from, to }) => to.some(id => !from.includes(id)));
    if (throttle === 0 || copying.length === 0) return;
    const changes: ConfigSetting[] = this.brokers.flatMap(({ id }) =>
      RATES.map(
        (key): ConfigSetting => ({ type: ConfigType.broker, name: String(id), key, value: String(throttle) }),
      ),
    );
    for (const topic of new Set(copying.map(each => each.topic))) {
      const own = copying.filter(each => each.topic === topic);
      const sources = own.flatMap(({ partition, from }) => from.map(id => `${partition}:${id}`));
      const targets = own.flatMap(({ partition, from, to }) =>
        to.filter(id => !from.includes(id)).map(id => `${partition}:${id}`),
      );
      changes.push({ type: ConfigType.topic, name: topic, key: LEADER_REPLICAS, value: sources.join(',') });
      changes.push({ type: ConfigType.topic, name: topic, key: FOLLOWER_REPLICAS, value: targets.join(',') });
    }
    for (const change of changes) this.throttles.set(settingOf(change), change);
    await applyThrottles(this.client, changes);
  }
}

/** Detects that the moves have made no progress for {@link STALLED_MS}. */
class ProgressWatch {
  private readonly runtime: Runtime;
  private seen = '';
  private sinceMs = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  isStalled(left: number, copiedBytes: number): boolean {
    const now = this.runtime.clock.monotonicMs();
    const state = `${left} ${copiedBytes}`;
    if (state !== this.seen) {
      this.seen = state;
      this.sinceMs = now;
    }
    return now - this.sinceMs >= STALLED_MS;
  }
}

function settingOf({ type, name, key }: ConfigSetting): string {
  return `${type} ${name} ${key}`;
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionKey(topic, partition);
}
