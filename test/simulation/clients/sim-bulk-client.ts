import { batchesOf } from '../../../src/common/record/record-batch.ts';
import type { World } from '../world.ts';
import type { KnownPartition } from './cluster-client.ts';
import { createTopic, fetchFrom, ifAnswered, leaderConnection, produceTo } from './plain-requests.ts';
import { ProtocolConnection } from './protocol-connection.ts';
import { SimWorker, type WorkerSettings } from './sim-worker.ts';

/** One partition with two replicas, and batches so large that brokers send them from their files. */
export const BULKY_TOPIC = 'bulky';
/** The batches that are written in a leader epoch, and again when its ISR has shrunk to the leader. */
export const BULK_BATCHES = 4;
const BATCHES_MAX = 40;
const FETCH_BYTES = 1_000_000;
const UNREAD_MS = 15_000;
const LOOK_MS = 100;

interface BulkSettings extends WorkerSettings {
  readonly world: World;
}

/**
 * Writes some large batches whenever the partition's leader or ISR has changed, and fetches them on a new connection. It
 * leaves the answer unread until its sender follows another leader. An answer that arrives whole must hold intact batches.
 */
export class SimBulkClient extends SimWorker<BulkSettings> {
  private batches = 0;
  private writtenFor = '';
  private readonly reads: Promise<void>[] = [];

  protected override get isDone(): boolean {
    return this.batches >= BATCHES_MAX;
  }

  protected override async work(): Promise<void> {
    const { cluster } = this;
    const { world } = this.settings;
    const [partition] = cluster.partitionsOf(BULKY_TOPIC);
    if (partition === undefined) {
      const configs = [{ name: 'min.insync.replicas', value: '1' }];
      return createTopic(cluster, {
        name: BULKY_TOPIC,
        numPartitions: 1,
        replicationFactor: 2,
        assignments: [],
        configs,
      });
    }
    const now = world.metadata()?.topics.partition(BULKY_TOPIC, 0);
    const state = `${now?.leader} ${now?.isr.length === 1}`;
    if (now === undefined || state === this.writtenFor) return;
    if (partition.leader !== now.leader) return cluster.forgetMetadata();
    const connection = await leaderConnection(cluster, partition);
    if (connection === undefined) return;
    const offsets: number[] = [];
    while (offsets.length < BULK_BATCHES) {
      const value = Buffer.alloc(cluster.random.between(20_000, 30_000), 97 + (this.batches % 26));
      const record = { value, timestamp: cluster.runtime.clock.wallMs(), acks: 1 };
      const offset = await produceTo(connection, [partition], record);
      if (offset === undefined) return cluster.forgetMetadata();
      this.batches++;
      offsets.push(Number(offset));
    }
    this.writtenFor = state;
    this.reads.push(this.readSlowly(connection, partition, offsets[0]!));
  }

  private async readSlowly({ address }: ProtocolConnection, partition: KnownPartition, fetchOffset: number) {
    const { runtime, options } = this.cluster;
    const { world } = this.settings;
    const { leader } = partition;
    const { requestTimeoutMs, onProtocolError } = options;
    const open = ProtocolConnection.open(runtime, address, this.name, requestTimeoutMs, onProtocolError);
    const connection = await ifAnswered(open);
    if (connection === undefined) return;
    connection.pause();
    const { sentPageBytes } = world.network;
    const answer = fetchFrom(connection, partition, {
      fetchOffset,
      maxBytes: FETCH_BYTES,
      timeoutMs: UNREAD_MS,
    });
    const isFollower = (): boolean => {
      const now = world.metadata()?.topics.partition(BULKY_TOPIC, 0);
      return now !== undefined && now.leader !== leader && now.isr.includes(leader);
    };
    while (!this.isStopping && !isFollower()) await this.cluster.sleep(LOOK_MS);
    connection.resume();
    const fetched = await answer;
    connection.destroy('it has its answer');
    if (world.network.sentPageBytes > sentPageBytes)
      world.sometimes('records were sent as pages of their file');
    if (isIntact(fetched?.records ?? Buffer.alloc(0))) return;
    const message = `the records from ${fetchOffset} on changed after ${address.host} had sent them`;
    world.violation({ invariant: 'rewritten-answer', message });
  }

  protected override async finish(): Promise<void> {
    await Promise.all(this.reads);
  }
}

function isIntact(records: Buffer): boolean {
  try {
    return [...batchesOf(records)].every(batch => batch.isValid());
  } catch {
    return false;
  }
}
