import type { World } from '../world.ts';
import { createTopic, fetchFrom, leaderConnection, produceTo } from './plain-requests.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

/** One broker is the preferred leader of all its partitions. Partition 0 has one record, and the others are flooded. */
export const BUSY_TOPIC = 'busy';
const PARTITIONS = 9;
const IN_FLIGHT = 10;
const FLOODS_MAX = 400;
/**
 * The most slow writes that a broker may begin while a read waits there. A read takes a few turns in its lane, and
 * each turn comes after the operations that were waiting before it.
 */
const OVERTAKING_WRITES_MAX = 50;
const LOOK_MS = 50;
const READ_TIMEOUT_MS = 10_000;

interface BusySettings extends WorkerSettings {
  readonly world: World;
}

/** Writes as fast as it can to a broker while that broker's disk is slow. */
export class SimFlooder extends SimWorker<BusySettings> {
  private hasFirstRecord = false;
  private floods = 0;

  protected override async work(): Promise<void> {
    const { cluster } = this;
    const { world } = this.settings;
    const [idle, ...others] = cluster.partitionsOf(BUSY_TOPIC);
    if (idle === undefined) return this.create();
    const connection = await leaderConnection(cluster, idle);
    if (connection === undefined) return;
    const record = { value: Buffer.from(this.name), timestamp: cluster.runtime.clock.wallMs(), acks: 1 };
    this.hasFirstRecord ||= (await produceTo(connection, [idle], record)) !== undefined;
    if (!this.hasFirstRecord) cluster.forgetMetadata();
    if (idle.leader < 0) return;
    const { faults } = world.disk(idle.leader);
    const flood = async (): Promise<void> => {
      while (faults.slowWrites !== undefined && !connection.isClosed && this.floods++ < FLOODS_MAX) {
        if ((await produceTo(connection, others, record)) === undefined) return cluster.forgetMetadata();
      }
    };
    await Promise.all(Array.from({ length: IN_FLIGHT }, flood));
  }

  private create(): Promise<void> {
    const { nodes, options } = this.settings.world;
    const brokerIds = nodes.filter(node => node.isBroker).map(({ id }) => id);
    brokerIds.length = options.replicationFactor;
    const assignments = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }));
    const topic = { name: BUSY_TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    return createTopic(this.cluster, topic);
  }
}

/**
 * Reads the idle partition while its leader's disk is slow. A read's wait is counted in the writes that overtake it, not
 * in time, so that pauses and the network do not matter.
 */
export class SimColdReader extends SimWorker<BusySettings> {
  protected override async work(): Promise<void> {
    const { cluster } = this;
    const { world } = this.settings;
    const [idle] = cluster.partitionsOf(BUSY_TOPIC);
    if (idle === undefined || idle.leader < 0) return;
    const { leader } = idle;
    const disk = world.disk(leader);
    const { faults } = disk;
    const connection = faults.slowWrites !== undefined ? await leaderConnection(cluster, idle) : undefined;
    if (connection === undefined) return;
    const writes = (): number => disk.slowWriteCount;
    let before = writes();
    const look = (): void => {
      if (connection.pending === 0) return;
      if (!connection.isWaitingForBroker) before = writes();
      const count = writes() - before;
      if (count > 0) world.sometimes('a read waited for a busy disk');
      if (count > OVERTAKING_WRITES_MAX) {
        const message = `a fetch of ${BUSY_TOPIC}-0 still waits at broker ${leader} after ${count} later writes`;
        world.violation({ invariant: 'starved-read', message });
      }
      timer = cluster.runtime.timers.after(LOOK_MS, look);
    };
    let timer = cluster.runtime.timers.after(LOOK_MS, look);
    const limits = { fetchOffset: 0, maxBytes: 1_000, timeoutMs: READ_TIMEOUT_MS };
    if ((await fetchFrom(connection, idle, limits)) === undefined) cluster.forgetMetadata();
    timer.cancel();
  }
}
