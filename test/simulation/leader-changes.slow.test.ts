import { describe, expect, test } from 'vitest';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import type { NodeOptions } from './world-options.ts';
import type { ClusterNode } from './sim-node.ts';
import { brokersAndController, testNode, testWorld } from './test-world.ts';
import { World } from './world.ts';
import { reassignmentRequest } from '../support/wire/reassignment-request.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const METADATA_LOG = '/disk1/__cluster_metadata-0';
const TOPIC = 'quick';
const WRITE_PERIOD_MS = 2;
const COMBINED = [1, 2, 3].map(id => testNode(id, { isBroker: true, isController: true }));

/** A partition with a producer that writes with acks=1 to every broker that takes itself for the leader. */
class Trial {
  readonly world: World;
  /** The offset and the leader epoch of each acknowledged record. */
  readonly acknowledged: { offset: number; epoch: number; sentMs: number; tookMs: number }[] = [];
  isWriting = true;

  private constructor(nodes: NodeOptions[], minInsyncReplicas: number, idleMs: number) {
    const sizes = { nodes, replicationFactor: 1, minInsyncReplicas, latencyMaxMs: 1, partialReads: 0 };
    const properties = new Map([
      ['min.insync.replicas', `${minInsyncReplicas}`],
      ['metadata.max.idle.interval.ms', `${idleMs}`],
    ]);
    this.world = new World(SEED, { ...testWorld(sizes, {}), properties });
    this.world.restartDelayMs = () => undefined;
  }

  static async start(
    nodes: NodeOptions[],
    brokerIds: number[],
    { minIsr = 2, idleMs = 500, ledByController = false } = {},
  ): Promise<Trial> {
    const trial = new Trial(nodes, minIsr, idleMs);
    const { world } = trial;
    for (const node of world.nodes) world.start(node);
    await trial.until(() => world.lack() === undefined);
    const first = brokerIds.filter(id => ledByController && id === world.activeController()!.id);
    const assignments = [{ partitionIndex: 0, brokerIds: [...new Set([...first, ...brokerIds])] }];
    const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    void trial.controller.createTopics({ topics: [topic], timeoutMs: 10_000, validateOnly: false });
    await trial.run(2_000);
    world.onPeriod(WRITE_PERIOD_MS, () => {
      for (const node of world.nodes) if (trial.isWriting && trial.on(node)?.isLeader) trial.write(node);
    });
    await trial.run(500);
    return trial;
  }

  get controller() {
    return this.world.activeController()!.server!.controllerServices!.controller;
  }

  get state() {
    return this.controller.image().topics.partition(TOPIC, 0)!;
  }

  on({ server }: ClusterNode) {
    return server?.services?.replicaManager.partition(TOPIC, 0);
  }

  async run(ms: number): Promise<void> {
    await this.world.scheduler.run(this.world.nowMs + ms, () => this.world.failure !== undefined);
    if (this.world.failure !== undefined) throw new Error(this.world.failure.message);
  }

  async until(isReached: () => boolean): Promise<void> {
    for (let ms = 0; !isReached(); ms += 10) {
      if (ms > 60_000) throw new Error(`not reached: ${isReached}`);
      await this.run(10);
    }
  }

  async reassign(replicas: number[]): Promise<void> {
    void this.controller.alterPartitionReassignments(
      reassignmentRequest(TOPIC, 0, replicas, { timeoutMs: 5_000 }),
    );
    await this.until(() => this.state.replicas.join() === replicas.join());
  }

  /** Pauses a node between two writes, when its followers have all its records. Requests queue up meanwhile. */
  async pause(node: ClusterNode, ms: number): Promise<void> {
    this.isWriting = false;
    await this.run(100);
    node.process.pause();
    this.isWriting = true;
    await this.run(ms);
    node.process.resume();
  }

  /** The number of acknowledged records that the leader lacks. It has those of an epoch up to that epoch's end. */
  async lost(): Promise<number> {
    await this.run(1_000);
    const log = this.on(this.world.node(this.state.leader))!.log!;
    return this.acknowledged.filter(({ offset, epoch }) => {
      const end = log.endOffsetForEpoch(epoch);
      return end?.leaderEpoch !== epoch || end.offset <= offset;
    }).length;
  }

  write(node: ClusterNode, onAnswer?: () => void): void {
    const { process, server } = node;
    const sentMs = this.world.nowMs;
    process.schedule(process.incarnation, 0, 'write', () => {
      const builder = new RecordBatchBuilder({});
      builder.append({ timestamp: 0, key: null, value: Buffer.from('value') });
      const entry = { topicPartition: { topic: TOPIC, partition: 0 }, records: builder.build() };
      const epoch = this.on(node)?.leaderEpoch ?? -1;
      server?.services?.replicaManager.appendRecords([entry], 1, 30_000, { origin: 'client' }, ([result]) => {
        const tookMs = this.world.nowMs - sentMs;
        if (result!.errorCode === 0)
          this.acknowledged.push({ offset: Number(result!.baseOffset), epoch, sentMs, tookMs });
        onAnswer?.();
      });
    });
  }
}

describe('records that are acknowledged with acks=1', { timeout: 120_000 }, () => {
  test.each([7_200, 8_000, 8_800, 9_400, 11_000])('survive a pause of their leader of %i ms', async ms => {
    const trial = await Trial.start(brokersAndController(3), [1, 2, 3]);
    await trial.pause(trial.world.node(1), ms);
    expect(await trial.lost()).toBe(0);
    if (ms > 9_000) expect(trial.state.leader).not.toBe(1);
  });

  test('are lost in a failover only if the leader had not sent them before its pause', async () => {
    const trial = await Trial.start(brokersAndController(3), [1, 2, 3]);
    const { world, acknowledged } = trial;
    const node = world.node(1);
    trial.isWriting = false;
    for (const id of [2, 3]) world.network.link(world.node(id).host, node.host).extraDelayMs = 10;
    await trial.run(1_000);
    const count = acknowledged.length + 2;
    trial.write(node);
    await trial.run(5);
    // The followers are between two fetches now.
    trial.write(node, () => node.process.pause());
    await trial.run(5);
    trial.isWriting = true;
    await trial.run(11_000);
    expect([trial.state.leader === 1, acknowledged.filter(({ epoch }) => epoch === 0).length]).toEqual([
      false,
      count,
    ]);
    node.process.resume();
    expect(await trial.lost()).toBe(1);
  });

  test.each([
    ['an observer of the quorum', brokersAndController(3), false],
    ['the active controller', COMBINED, true],
  ])('wait for no follower once %s knows the metadata after its pause', async (_, nodes, ledByController) => {
    const trial = await Trial.start(nodes, [1, 2, 3], { ledByController, idleMs: 0 });
    const { world, acknowledged } = trial;
    const node = world.node(trial.state.leader);
    trial.isWriting = false;
    await trial.run(100);
    node.process.pause();
    await trial.run(1_200);
    node.process.resume();
    await trial.run(4_000);
    expect(world.activeController() === node).toBe(ledByController);
    world.node(trial.state.replicas[2]!).process.pause();
    acknowledged.length = 0;
    trial.write(node);
    await trial.run(WRITE_PERIOD_MS);
    expect(acknowledged).toHaveLength(1);
  });

  test('are not taken after a pause by a former leader that gets no metadata', async () => {
    const trial = await Trial.start(brokersAndController(3), [1, 2, 3]);
    const { world } = trial;
    const node = world.node(1);
    // Each message gets a random part of this delay.
    world.network.link(world.node(4).host, node.host).extraDelayMs = 3_600_000;
    await trial.pause(node, 11_000);
    await trial.run(6_000);
    expect([trial.state.leader === 1, trial.on(node)!.isLeader]).toEqual([false, true]);
    expect(await trial.lost()).toBe(0);
  });

  test('survive a pause of a leader that is the active controller too', async () => {
    const trial = await Trial.start(COMBINED, [1, 2, 3], { ledByController: true });
    const node = trial.world.activeController()!;
    await trial.pause(node, 13_000);
    expect(trial.state.leader).not.toBe(node.id);
    expect(await trial.lost()).toBe(0);
  });

  test('are hardly ever lost in moves, elections and a controlled shutdown', async () => {
    const trial = await Trial.start(brokersAndController(4), [1, 2, 3]);
    const { world } = trial;
    // A broker learns of a commit one round trip after the record, which is longer than the replication of a record.
    for (const id of [1, 2, 3, 4])
      world.network.link(world.node(id).host, world.node(5).host).extraDelayMs = 10;
    for (let round = 0; round < 4; round++) {
      const { replicas } = trial.state;
      await trial.reassign([...replicas.slice(1), [1, 2, 3, 4].find(id => !replicas.includes(id))!]);
      await trial.run(500);
      const [first, ...others] = trial.state.replicas;
      await trial.reassign([...others, first!]);
      await trial.run(500);
      const topicPartitions = [{ topic: TOPIC, partitions: [0] }];
      void trial.controller.electLeaders({ electionType: 0, topicPartitions, timeoutMs: 5_000 });
      await trial.run(500);
    }
    trial.world.node(trial.state.leader).stop();
    // A change that follows another one within a round trip arrives committed, and costs the record in flight.
    // Without the guard, each of the nine changes of leader costs one or two.
    expect(await trial.lost()).toBeLessThanOrEqual(3);
    expect(new Set(trial.acknowledged.map(({ epoch }) => epoch)).size).toBeGreaterThanOrEqual(10);
  });

  test('are not taken by a former leader that waits for an fsync of its metadata log', async () => {
    const trial = await Trial.start(brokersAndController(3), [1, 2, 3]);
    const node = trial.world.node(1);
    trial.isWriting = false;
    Object.assign(node.disk.faults, { slowMs: 1_000, slowPath: METADATA_LOG });
    for (const replicas of [
      [1, 3, 2],
      [1, 2, 3],
      [1, 3, 2],
      [2, 3],
    ]) {
      await trial.reassign(replicas);
      await trial.run(300);
      expect(node.server!.metadata()!.topics.partition(TOPIC, 0)!.replicas).toEqual(replicas);
    }
  });

  test('do not wait for a follower while nothing changes', async () => {
    const trial = await Trial.start(brokersAndController(3), [1, 2, 3]);
    trial.world.node(2).process.pause();
    await trial.run(3_000);
    expect(trial.acknowledged.length).toBeGreaterThan(1_500);
    expect(Math.max(...trial.acknowledged.map(({ tookMs }) => tookMs))).toBeLessThan(WRITE_PERIOD_MS);
  });

  test.each([
    ['an only replica', [1], 0],
    ['a leader that reaches nobody', [1, 2, 3], 2_500],
  ])('are taken again after a pause by %s', async (_, replicas, delayMs) => {
    const trial = await Trial.start(brokersAndController(3), replicas);
    const { world } = trial;
    for (const id of [4, 3, 2]) world.kill(world.node(id));
    await trial.pause(world.node(1), 7_000);
    const sinceMs = world.nowMs + delayMs + 50;
    await trial.run(4_000);
    const later = trial.acknowledged.filter(({ sentMs }) => sentMs > sinceMs);
    expect(later.length).toBeGreaterThan(500);
    expect(Math.max(...later.map(({ tookMs }) => tookMs))).toBeLessThan(WRITE_PERIOD_MS);
  });
});

describe('a leader is confirmed for a read', { timeout: 120_000 }, () => {
  const TWO_SERVERS = [
    testNode(1, { isBroker: true, isController: true }),
    testNode(2, { isBroker: true, isController: false }),
  ];

  async function confirm(trial: Trial, node: ClusterNode): Promise<boolean> {
    let isConfirmed: boolean | undefined;
    node.process.schedule(node.process.incarnation, 0, 'confirm', () => {
      node.server!.services!.leadership.confirm(trial.on(node)!).then(
        () => (isConfirmed = true),
        () => (isConfirmed = false),
      );
    });
    await trial.until(() => isConfirmed !== undefined);
    return isConfirmed!;
  }

  test.each([
    ['stop', 1],
    ['stop', 2],
    ['kill', 1],
    ['pause', 2],
  ] as const)(
    'after a %s of the other server, which has the controller, with min.insync.replicas=%i',
    async (event, minIsr) => {
      const trial = await Trial.start(TWO_SERVERS, [2, 1], { minIsr });
      const first = trial.world.node(1);
      trial.isWriting = false;
      if (event === 'stop') first.stop();
      else if (event === 'kill') trial.world.kill(first);
      else first.process.pause();
      await trial.run(15_000);
      expect(await confirm(trial, trial.world.node(2))).toBe(true);
    },
  );

  test('without a record in the metadata log', async () => {
    const trial = await Trial.start(brokersAndController(2), [1, 2], { idleMs: 0 });
    trial.isWriting = false;
    trial.world.node(2).stop();
    await trial.run(2_000);
    const offset = trial.controller.image().highestOffset;
    for (let read = 0; read < 5; read++) expect(await confirm(trial, trial.world.node(1))).toBe(true);
    expect(trial.controller.image().highestOffset).toBe(offset);
  });

  test('by no controller that the other voters may have replaced', async () => {
    const trial = await Trial.start(COMBINED, [1, 2, 3], { ledByController: true, idleMs: 0 });
    const node = trial.world.activeController()!;
    const others = trial.world.nodes.filter(each => each !== node);
    trial.isWriting = false;
    await trial.run(1_000);
    for (const other of others) other.process.pause();
    await trial.run(1_800);
    expect(await confirm(trial, node)).toBe(false);
  });
});
