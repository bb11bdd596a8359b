import { add64, type Offset } from '../../../src/common/base/int64.ts';
import type { Uuid } from '../../../src/common/base/uuid.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { DELETE_RECORDS } from '../../../src/common/protocol/messages/21-delete-records.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { tracer } from '../../support/logs/leftovers.ts';
import { HOUSEHOLD_TOPIC } from '../checkers/compaction.ts';
import { type KnownPartition, NO_BROKER } from '../clients/cluster-client.ts';
import { createTopic, ifAnswered, TIMEOUT_MS } from '../clients/plain-requests.ts';
import { SimWorker, type WorkerSettings } from '../clients/sim-worker.ts';

export interface HousekeeperSettings extends WorkerSettings {
  /** The ids of all brokers, whether they run or not. */
  readonly brokers: readonly number[];
}

/** Is created and deleted over and over. */
export const VISITING_TOPIC = 'visiting';
/** Loses its oldest records to DeleteRecords. Each record has a segment of its own. */
export const TRIMMED_TOPIC = 'trimmed';
export const HOUSEKEEPER_TOPICS = [HOUSEHOLD_TOPIC, VISITING_TOPIC, TRIMMED_TOPIC];
const SEGMENT_BYTES = 600;

/**
 * Writes tracers into three topics, and deletes keys of the first, the second as a whole, and records of the third. It
 * also moves them, and changes their replication factor and a cleanup policy. In the end all three are quiet.
 */
export class SimHousekeeper extends SimWorker<HousekeeperSettings> {
  /** The tracers of the keys whose tombstones were acknowledged, and of the records that DeleteRecords has confirmed. */
  private readonly deleted = new Set<string>();
  /** The tracer in the records of each topic that had the name {@link VISITING_TOPIC}. */
  private readonly visitors = new Map<Uuid, string>();
  /** Only acknowledged keys are deleted: a write without an answer could arrive after the tombstone. */
  private readonly keys: string[] = [];
  private readonly untrimmed: { readonly offset: Offset; readonly tracer: string }[] = [];
  private keyCount = 0;

  /** The tracers that must leave every disk and the store. `topics` has the ids of the topics that exist. */
  deletedTracers(topics: ReadonlySet<Uuid>): Set<string> {
    const gone = [...this.visitors].filter(([id]) => topics.size > 0 && !topics.has(id));
    return new Set([...this.deleted, ...gone.map(([, tracer]) => tracer)]);
  }

  protected override async prepare(): Promise<void> {
    while ([HOUSEHOLD_TOPIC, TRIMMED_TOPIC].some(name => this.cluster.partitionsOf(name).length === 0)) {
      await this.create(TRIMMED_TOPIC, 1, { 'internal.segment.bytes': `${SEGMENT_BYTES}` });
      await this.create(HOUSEHOLD_TOPIC, 1, {
        'cleanup.policy': 'compact',
        'internal.segment.bytes': `${SEGMENT_BYTES}`,
        'min.cleanable.dirty.ratio': '0',
        'max.compaction.lag.ms': '2000',
        'delete.retention.ms': '200',
      });
      await this.cluster.sleep(100);
      await this.cluster.freshMetadata();
    }
  }

  protected override async work(): Promise<void> {
    const { random } = this.cluster;
    const dice = random.below(24);
    if (dice >= 21) await this.addRecord();
    else if (dice === 20) await this.trim();
    else if (dice < 6) await this.addKey();
    else if (dice < 10) await this.deleteKey();
    else if (dice < 14) await this.visit();
    else if (dice < 15) await this.endVisit();
    else if (dice < 19) await this.move();
    else await this.setPolicy(random.pick(['delete', 'compact', 'compact', 'compact,delete']));
  }

  /** Compaction needs the policy, and no further record. A request that was given up may arrive until then. */
  protected override async finish(): Promise<void> {
    await this.cluster.sleep(TIMEOUT_MS);
    while (!(await this.setPolicy('compact'))) await this.cluster.sleep(500);
  }

  private async addKey(): Promise<void> {
    const key = tracer(`key ${this.keyCount++}`);
    if (await this.write(this.cluster.partitionsOf(HOUSEHOLD_TOPIC)[0], key, 'value')) this.keys.push(key);
  }

  private async deleteKey(): Promise<void> {
    const [key] = this.keys.splice(this.cluster.random.below(this.keys.length), 1);
    if (key !== undefined && (await this.write(this.cluster.partitionsOf(HOUSEHOLD_TOPIC)[0], key, null)))
      this.deleted.add(key);
  }

  private async addRecord(): Promise<void> {
    const value = tracer(`record ${this.keyCount++}`);
    const written = await this.write(
      this.cluster.partitionsOf(TRIMMED_TOPIC)[0],
      'key',
      value.padEnd(SEGMENT_BYTES / 2),
    );
    if (written !== undefined) this.untrimmed.push({ offset: written.offset, tracer: value });
  }

  private async trim(): Promise<void> {
    const { cluster, untrimmed } = this;
    const [partition] = cluster.partitionsOf(TRIMMED_TOPIC);
    if (untrimmed.length === 0 || partition === undefined || partition.leader < 0) return;
    const count = cluster.random.between(1, untrimmed.length);
    const partitions = [{ partitionIndex: 0, offset: add64(untrimmed[count - 1]!.offset, 1) }];
    const body = { topics: [{ name: TRIMMED_TOPIC, partitions }], timeoutMs: 500 };
    const answer = await ifAnswered(cluster.ask(partition.leader, DELETE_RECORDS, () => body));
    if (answer?.topics[0]?.partitions[0]?.errorCode !== Errors.NONE) return;
    for (const { tracer } of untrimmed.splice(0, count)) this.deleted.add(tracer);
  }

  private async visit(): Promise<void> {
    const partition = this.cluster.random.pick(this.cluster.partitionsOf(VISITING_TOPIC)) as
      | KnownPartition
      | undefined;
    if (partition !== undefined) {
      const value = tracer(`topic ${partition.topicId}`);
      this.visitors.set(partition.topicId, value);
      if (await this.write(partition, 'key', value)) return;
    }
    await this.create(VISITING_TOPIC, 2, {});
  }

  private async endVisit(): Promise<void> {
    const body = { topics: [{ name: VISITING_TOPIC }], topicNames: [VISITING_TOPIC], timeoutMs: TIMEOUT_MS };
    await ifAnswered(this.cluster.ask(NO_BROKER, DELETE_TOPICS, () => body));
  }

  private async move(): Promise<void> {
    const { cluster, settings } = this;
    const { random } = cluster;
    const { topic, index } = random.pick(HOUSEKEEPER_TOPICS.flatMap(name => cluster.partitionsOf(name)));
    const left = [...settings.brokers];
    const factor = left.length > 3 && random.chance(0.2) ? 4 : 3;
    const replicas = Array.from({ length: factor }, () => left.splice(random.below(left.length), 1)[0]!);
    const partitions = [{ partitionIndex: index, replicas: random.chance(0.15) ? null : replicas }];
    await ifAnswered(
      cluster.ask(NO_BROKER, ALTER_PARTITION_REASSIGNMENTS, () => ({
        timeoutMs: TIMEOUT_MS,
        topics: [{ name: topic, partitions }],
      })),
    );
  }

  private async setPolicy(value: string): Promise<boolean> {
    const configs = [{ name: 'cleanup.policy', configOperation: 0, value }];
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: HOUSEHOLD_TOPIC, configs }];
    const answer = await ifAnswered(
      this.cluster.ask(NO_BROKER, INCREMENTAL_ALTER_CONFIGS, () => ({ resources })),
    );
    return answer?.responses[0]?.errorCode === Errors.NONE;
  }

  private create(name: string, numPartitions: number, settings: Record<string, string>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
    return createTopic(this.cluster, { name, numPartitions, replicationFactor: 3, assignments: [], configs });
  }

  /** Returns `undefined` unless the record was acknowledged. The request names the topic by its id. */
  private async write(
    partition: KnownPartition | undefined,
    key: string,
    value: string | null,
  ): Promise<{ readonly offset: Offset } | undefined> {
    const { cluster } = this;
    if (partition === undefined || partition.leader < 0) return undefined;
    const builder = new RecordBatchBuilder({});
    const timestamp = cluster.runtime.clock.wallMs();
    builder.append({ timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) });
    const partitionData = [{ index: partition.index, records: builder.build() }];
    const body = { acks: -1, timeoutMs: 500, topicData: [{ topicId: partition.topicId, partitionData }] };
    const answer = await ifAnswered(cluster.ask(partition.leader, PRODUCE, () => body));
    const result = answer?.responses[0]?.partitionResponses[0];
    if (result?.errorCode === Errors.NONE) return { offset: result.baseOffset };
    cluster.forgetMetadata();
    return undefined;
  }
}
