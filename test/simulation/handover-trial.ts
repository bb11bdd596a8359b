import type { PartitionRegistration } from '../../src/broker/metadata/image/partition-registration.ts';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import type { ClusterNode } from './sim-node.ts';
import { testNode, testWorld } from './test-world.ts';
import type { NodeOptions } from './world-options.ts';
import { World } from './world.ts';

const TOPIC = 'watched';
const WRITE_PERIOD_MS = 100;
const LOOK_MS = 50;

export interface LeaderChange {
  readonly atMs: number;
  readonly partition: number;
  readonly to: number;
}

interface TrialLayout {
  readonly nodes: readonly NodeOptions[];
  /** The replicas of each partition. */
  readonly assignments: readonly number[][];
}

/** Each node leads one partition. */
export const THREE_NODES: TrialLayout = {
  nodes: [1, 2, 3].map(id => testNode(id, { isBroker: true, isController: true })),
  assignments: [0, 1, 2].map(index => [0, 1, 2].map(step => ((index + step) % 3) + 1)),
};

/**
 * Nodes with the default timeouts and no faults of their own. A record is written to each partition of a topic with
 * acks=all ten times a second.
 */
export class HandoverTrial {
  readonly world: World;
  readonly leaderChanges: LeaderChange[] = [];
  /** The smallest ISR that any partition has had. */
  smallestIsr = 3;
  /** By partition: when the last write began that was acknowledged. */
  private readonly acknowledgedMs: number[];

  private constructor(
    seed: number,
    properties: Readonly<Record<string, string>>,
    { nodes, assignments }: TrialLayout,
  ) {
    this.acknowledgedMs = assignments.map(() => 0);
    const sizes = { nodes, replicationFactor: 3, minInsyncReplicas: 2, latencyMaxMs: 2, partialReads: 0 };
    const own = { 'min.insync.replicas': '2', 'leader.imbalance.check.interval.seconds': '1', ...properties };
    this.world = new World(seed, { ...testWorld(sizes, {}), properties: new Map(Object.entries(own)) });
  }

  static async start(
    seed: number,
    properties: Readonly<Record<string, string>> = {},
    layout = THREE_NODES,
  ): Promise<HandoverTrial> {
    const trial = new HandoverTrial(seed, properties, layout);
    const { world } = trial;
    for (const node of world.nodes) world.start(node);
    await trial.timeUntil(() => world.lack() === undefined);
    const assignments = layout.assignments.map((brokerIds, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }));
    const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    void trial.controller.createTopics({ topics: [topic], timeoutMs: 10_000, validateOnly: false });
    await trial.timeUntil(() => trial.partitions.length > 0);
    trial.watch();
    await trial.run(2_500);
    return trial;
  }

  get controller() {
    return this.world.activeController()!.server!.controllerServices!.controller;
  }

  /** As the newest metadata of any node has them. */
  get partitions(): readonly PartitionRegistration[] {
    const images = this.world.nodes.flatMap(({ server }) => server?.metadata() ?? []);
    const newest = images.reduce((one, other) => (other.highestOffset > one.highestOffset ? other : one));
    return newest.topics.topic(TOPIC)?.partitions ?? [];
  }

  leads({ id }: ClusterNode): boolean {
    return this.partitions.some(({ leader }) => leader === id);
  }

  /** Whether every partition has acknowledged a write that began after `sinceMs`. */
  hasServedSince(sinceMs: number): boolean {
    return this.acknowledgedMs.every(ms => ms > sinceMs);
  }

  async run(ms: number): Promise<void> {
    await this.world.scheduler.run(this.world.nowMs + ms, () => this.world.failure !== undefined);
    if (this.world.failure !== undefined) throw new Error(this.world.failure.message);
  }

  /** Returns the time until `isReached`, in ms. Throws after a minute. */
  async timeUntil(isReached: () => boolean): Promise<number> {
    const sinceMs = this.world.nowMs;
    while (!isReached()) {
      if (this.world.nowMs > sinceMs + 60_000) {
        throw new Error(`not reached: ${isReached}\n${this.world.scheduler.trace.timeline(30).join('\n')}`);
      }
      await this.run(LOOK_MS);
    }
    return this.world.nowMs - sinceMs;
  }

  private watch(): void {
    const { world } = this;
    let leaders = this.partitions.map(({ leader }) => leader);
    world.onPeriod(WRITE_PERIOD_MS, () => {
      for (const [partition, { leader, isr }] of this.partitions.entries()) {
        if (leader !== leaders[partition])
          this.leaderChanges.push({ atMs: world.nowMs, partition, to: leader });
        this.smallestIsr = Math.min(this.smallestIsr, isr.length);
        if (leader >= 0) this.write(world.node(leader), partition);
      }
      leaders = this.partitions.map(({ leader }) => leader);
    });
  }

  private write({ process, server }: ClusterNode, partition: number): void {
    const { nowMs } = this.world;
    process.schedule(process.incarnation, 0, 'write', () => {
      const builder = new RecordBatchBuilder({});
      builder.append({ timestamp: 0, key: null, value: Buffer.from('value') });
      const entry = { topicPartition: { topic: TOPIC, partition }, records: builder.build() };
      server?.services?.replicaManager.appendRecords([entry], -1, 2_000, { origin: 'client' }, ([result]) => {
        if (result!.errorCode === 0) this.acknowledgedMs[partition] = nowMs;
      });
    });
  }
}
