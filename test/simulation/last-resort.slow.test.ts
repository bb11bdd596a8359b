import { describe, expect, test } from 'vitest';
import { RecordBatchBuilder } from '../../src/common/record/record-batch-builder.ts';
import { History } from './checkers/history.ts';
import { Probe } from './checkers/probe.ts';
import { brokersAndController, testWorld } from './test-world.ts';
import { World } from './world.ts';

const SEED = Number(process.env['SEED'] ?? 7);
const PLACE = { topic: 'orders', partition: 0 };
const SEGMENT = '/disk1/orders-0/00000000000000000000.log';
const RECORDS = 20;

/** Three brokers have acknowledged {@link RECORDS} records, and are killed. The leader, broker 1, is the last one. */
class Outage {
  readonly world: World;

  private constructor(properties: Readonly<Record<string, string>>) {
    const sizes = { nodes: brokersAndController(3), replicationFactor: 3, minInsyncReplicas: 2 };
    const options = testWorld({ ...sizes, latencyMaxMs: 2, partialReads: 0 }, {});
    const own = { 'min.insync.replicas': '2', 'log.retention.ms': '-1', ...properties };
    this.world = new World(SEED, { ...options, properties: new Map(Object.entries(own)) });
    this.world.restartDelayMs = () => undefined;
    new Probe(this.world, new History(() => this.world.nowMs));
  }

  static async begin(
    properties: Readonly<Record<string, string>> = {},
    stopsCleanly = false,
  ): Promise<Outage> {
    const outage = new Outage(properties);
    const { world } = outage;
    for (const node of world.nodes) world.start(node);
    await outage.timeUntil(() => world.lack() === undefined);
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }];
    const topic = { name: PLACE.topic, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    const { controller } = world.activeController()!.server!.controllerServices!;
    void controller.createTopics({ topics: [topic], timeoutMs: 10_000, validateOnly: false });
    await outage.timeUntil(() => outage.ends.every(end => end === 0));
    for (let count = 0; count < RECORDS; count++) await outage.write();
    // The high watermarks are checkpointed meanwhile.
    await world.scheduler.run(world.nowMs + 6_000, () => false);
    for (const id of [3, 2, 1]) {
      const node = world.node(id);
      if (id === 1 && stopsCleanly)
        node.process.schedule(node.process.incarnation, 0, 'stop', () => node.stop());
      else world.kill(node);
      await outage.timeUntil(() => !node.process.isAlive && !outage.partition.isr.includes(id));
    }
    return outage;
  }

  get partition() {
    return this.world.metadata()!.topics.partition(PLACE.topic, 0)!;
  }

  get ends() {
    return [1, 2, 3].map(id => this.logOf(id)?.logEndOffset);
  }

  /** Broker 1 loses all that it has not synced. */
  losePower(): void {
    this.world.losePower(this.world.node(1));
  }

  /** The last batch of broker 1 is corrupt, so that its recovery cuts it. */
  corruptEnd(): void {
    const node = this.world.node(1);
    this.world.corrupt(node, SEGMENT, node.disk.contentOf(SEGMENT).length - 6, Buffer.from('spoilt'));
  }

  cutFile(): void {
    this.corruptEnd();
    const { storage } = this.world.node(1).disk;
    storage.replaceFileSync(SEGMENT, storage.readFileSync(SEGMENT).subarray(0, 1_000));
  }

  /** Starts the brokers. Returns the time until the partition has a leader, in ms. */
  restart(...ids: number[]): Promise<number> {
    for (const id of ids) this.world.start(this.world.node(id));
    return this.timeUntil(() => this.partition.leader >= 0);
  }

  async endsInSync(): Promise<unknown[]> {
    await this.timeUntil(() => this.partition.isr.length === 3);
    return this.ends;
  }

  private logOf(id: number) {
    return this.world.node(id).server?.services?.replicaManager.partition(PLACE.topic, 0)?.log;
  }

  private async write(): Promise<void> {
    const { process, server } = this.world.node(1);
    let errorCode: number | undefined;
    process.schedule(process.incarnation, 0, 'write', () => {
      const builder = new RecordBatchBuilder({});
      builder.append({ timestamp: 0, key: null, value: Buffer.from('value') });
      const entries = [{ topicPartition: PLACE, records: builder.build() }];
      server!.services!.replicaManager.appendRecords(entries, -1, 5_000, { origin: 'client' }, ([result]) => {
        errorCode = result!.errorCode;
      });
    });
    await this.timeUntil(() => errorCode !== undefined);
    expect(errorCode).toBe(0);
  }

  private async timeUntil(isReached: () => boolean): Promise<number> {
    const { world } = this;
    const sinceMs = world.nowMs;
    while (!isReached()) {
      await world.scheduler.run(world.nowMs + 50, () => false);
      const problem =
        world.failure?.message ?? (world.nowMs > sinceMs + 60_000 && `not reached: ${isReached}`);
      if (problem) throw new Error([problem, ...world.scheduler.trace.timeline(30)].join('\n'));
    }
    return world.nowMs - sinceMs;
  }
}

describe('after all brokers of a partition were killed', { timeout: 120_000 }, () => {
  test.each(['losePower', 'corruptEnd'] as const)(
    'no record is lost with the end of the last leader: %s',
    async fault => {
      const outage = await Outage.begin();
      outage[fault]();
      expect(await outage.restart(1, 2, 3)).toBeLessThan(2_000);
      expect(await outage.endsInSync()).toEqual([RECORDS, RECORDS, RECORDS]);
    },
  );

  test('no record is lost if the last leader was stopped cleanly, and its file was cut short', async () => {
    const outage = await Outage.begin({}, true);
    outage.cutFile();
    await outage.restart(1, 2, 3);
    expect(await outage.endsInSync()).toEqual([RECORDS, RECORDS, RECORDS]);
  });

  test('the last leader leads again if it has lost nothing, after 30 s if a replica stays away', async () => {
    const outage = await Outage.begin();
    expect(Math.round((await outage.restart(1, 2)) / 10_000)).toBe(3);
    expect(outage.partition.leader).toBe(1);
  });

  test('the records are lost with healing.election.enable=false', async () => {
    const outage = await Outage.begin({ 'healing.election.enable': 'false' });
    outage.corruptEnd();
    await expect(outage.restart(1, 2, 3).then(() => outage.endsInSync())).rejects.toThrow(
      'below the high watermark',
    );
  });
});
