import { Kafka, logLevel, Partitioners, type Producer, type Transaction } from 'kafkajs';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import type { ClusterNode, ClusterProcess } from '../processes/cluster-process.ts';
import { createTopic, electPreferredLeaders, reassign } from '../processes/cluster-process-admin.ts';
import { lastValues, readTopic } from '../clients/kcat-records.ts';
import { readReplica } from '../logs/replicas.ts';

export const ABSENCE_TOPIC = 'absence';
/** Without this, a leader would keep tombstones and markers for an absent follower for an hour. */
export const SHORT_WAIT = { 'healing.resync.wait.ms': '1000' };
export const QUICK_CLEANER = {
  'log.cleaner.backoff.ms': '300',
  'log.cleaner.dedupe.buffer.size': `${4 * 1024 * 1024}`,
};
export const QUICK_COMPACTION = {
  'delete.retention.ms': '500',
  'segment.ms': '300',
  'min.cleanable.dirty.ratio': '0.001',
};
/** The last values of the keys at the end. */
export const RIGHT_ANSWER = { kept: 'v', committed: 'v', filler: 'x' };
const PATIENCE_MS = 120_000;

/**
 * A compacted partition whose replica is away while a key is deleted and a transaction is aborted, and until the other
 * replicas have compacted both away. kafkajs writes, and kcat reads.
 */
export class Absence {
  readonly kafka: Kafka;
  private readonly cluster: ClusterProcess;
  private readonly replicas: readonly ClusterNode[];
  private readonly plain: Producer;
  private readonly transactional: Producer;
  private transaction: Transaction | undefined;

  /** The last of `replicas` will be away. */
  constructor(cluster: ClusterProcess, replicas: readonly ClusterNode[]) {
    this.cluster = cluster;
    this.replicas = replicas;
    const retry = { retries: 60, maxRetryTime: 1_000 };
    this.kafka = new Kafka({
      brokers: cluster.bootstrap.split(','),
      logLevel: logLevel.NOTHING,
      connectionTimeout: 10_000,
      retry,
    });
    const options = { createPartitioner: Partitioners.DefaultPartitioner, retry };
    this.plain = this.kafka.producer(options);
    this.transactional = this.kafka.producer({
      ...options,
      transactionalId: ABSENCE_TOPIC,
      idempotent: true,
      transactionTimeout: PATIENCE_MS,
    });
  }

  /** Gives all replicas the key that will be deleted, and the record that will be aborted. */
  async begin(): Promise<void> {
    const assignments = [this.replicas.map(({ id }) => id)];
    const configs = { 'cleanup.policy': 'compact', ...QUICK_COMPACTION };
    await createTopic(this.cluster, { name: ABSENCE_TOPIC, partitions: 1, assignments, configs });
    await this.until('the replicas', () =>
      this.replicas.every(node => readReplica(node, `${ABSENCE_TOPIC}-0`) !== undefined),
    );
    await Promise.all([this.plain.connect(), this.transactional.connect()]);
    await put(this.plain, 'kept', 'v');
    await put(this.plain, 'deleted', 'v');
    this.transaction = await this.transactional.transaction();
    await put(this.transaction, 'aborted', 'v');
    await this.until('the copy of the open transaction', () =>
      keysOn(this.replicas.at(-1)!, ABSENCE_TOPIC).includes('aborted'),
    );
  }

  /** Call it while the replica is away. Returns when no other replica has the tombstone or the marker of the abort. */
  async deleteAndAbort(): Promise<void> {
    await put(this.plain, 'deleted', null);
    await this.transaction!.abort();
    const next = await this.transactional.transaction();
    await put(next, 'committed', 'v');
    await next.commit();
    const isCompacted = (node: ClusterNode) =>
      `${keysOn(node, ABSENCE_TOPIC).filter(key => key !== 'filler')}` === 'kept,committed,COMMIT';
    await this.until('the removal of the tombstone and the marker', async () => {
      await put(this.plain, 'filler', 'x');
      return this.replicas.slice(0, -1).every(isCompacted);
    });
  }

  /** Makes the replica that was away the leader of partition 0 of `topic`, once it is in sync. */
  async electReturned(topic = ABSENCE_TOPIC): Promise<void> {
    await this.cluster.waitUntilHealthy([topic]);
    await reassign(this.cluster, topic, new Map([[0, this.replicas.map(({ id }) => id).reverse()]]));
    const { id } = this.replicas.at(-1)!;
    await this.until(`node ${id} as the leader of ${topic}`, async () => {
      await electPreferredLeaders(this.cluster, topic);
      return (await this.cluster.metadata([topic])).topics[0]?.partitions[0]?.leaderId === id;
    });
  }

  /** The last value of each key, for a client with `read_committed`. */
  async read(): Promise<Record<string, string>> {
    return Object.fromEntries(lastValues(await readTopic(this.cluster.bootstrap, ABSENCE_TOPIC)));
  }

  async deleteTopic(): Promise<void> {
    const admin = this.kafka.admin();
    await admin.connect();
    await admin
      .deleteTopics({ topics: [ABSENCE_TOPIC], timeout: PATIENCE_MS })
      .finally(() => admin.disconnect());
  }

  async close(): Promise<void> {
    await Promise.all([this.plain.disconnect(), this.transactional.disconnect()]);
  }

  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await this.cluster.eventually(what, PATIENCE_MS, async () => (await condition()) || undefined);
  }
}

async function put(sender: Pick<Producer, 'send'>, key: string, value: string | null): Promise<void> {
  await sender.send({ topic: ABSENCE_TOPIC, messages: [{ key, value }] });
}

/** The keys in a node's files of partition 0, with `COMMIT` or `ABORT` for a marker. Throws during a swap of files. */
export function keysOn(node: ClusterNode, topic: string): string[] {
  return [...batchesOf(readReplica(node, `${topic}-0`)!.bytes)].flatMap(batch =>
    Array.from(batch.records(), ({ key }) => {
      if (!batch.isControlBatch) return String(key);
      return key!.readInt16BE(2) === 1 ? 'COMMIT' : 'ABORT';
    }),
  );
}
