import type { Uuid } from '../../../src/common/base/uuid.ts';
import { Errors } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { ALTER_PARTITION_REASSIGNMENTS } from '../../../src/common/protocol/messages/45-alter-partition-reassignments.ts';
import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { tracer } from '../../support/leftovers.ts';
import { HOUSEHOLD_TOPIC } from '../checkers/compaction.ts';
import { type KnownPartition, NO_BROKER } from '../clients/cluster-client.ts';
import { createTopic, ifAnswered, TIMEOUT_MS } from '../clients/plain-requests.ts';
import { SimWorker, type WorkerSettings } from '../clients/sim-worker.ts';

export interface HousekeeperSettings extends WorkerSettings {
  /** The ids of all brokers, whether they run or not. */
  readonly brokers: readonly number[];
  /** Whether a disk has one of these tracers. */
  isOnDisk(tracers: ReadonlySet<string>): boolean;
}

/** Is created and deleted over and over. */
export const VISITING_TOPIC = 'visiting';
const SEGMENT_BYTES = 600;
/** The longest time for which the last writes go on. */
const COMPACTION_MS = 30_000;

/**
 * Writes tracers into two topics, and deletes their keys and one of the topics. It also moves both, and changes their
 * replication factor and the cleanup policy.
 */
export class SimHousekeeper extends SimWorker<HousekeeperSettings> {
  /** The tracers of the keys whose tombstones were acknowledged. */
  readonly deletedKeys = new Set<string>();
  /** The tracer in the records of each topic that had the name {@link VISITING_TOPIC}. */
  readonly visitors = new Map<Uuid, string>();
  /** Only acknowledged keys are deleted: a write without an answer could arrive after the tombstone. */
  private readonly keys: string[] = [];
  private keyCount = 0;

  protected override async prepare(): Promise<void> {
    while (this.cluster.partitionsOf(HOUSEHOLD_TOPIC).length === 0) {
      await this.create(HOUSEHOLD_TOPIC, 1, {
        'cleanup.policy': 'compact',
        'internal.segment.bytes': `${SEGMENT_BYTES}`,
        'min.cleanable.dirty.ratio': '0',
        'delete.retention.ms': '200',
      });
      await this.cluster.sleep(100);
      await this.cluster.freshMetadata();
    }
  }

  protected override async work(): Promise<void> {
    const { random } = this.cluster;
    const dice = random.below(20);
    if (dice < 6) await this.addKey();
    else if (dice < 10) await this.deleteKey();
    else if (dice < 14) await this.visit();
    else if (dice < 15) await this.endVisit();
    else if (dice < 19) await this.move();
    else await this.setPolicy(random.pick(['delete', 'compact', 'compact', 'compact,delete']));
  }

  /** Lets compaction go on: it needs the policy, and further records that roll the segment with the last tombstone. */
  protected override async finish(): Promise<void> {
    const { cluster, settings } = this;
    const deadlineMs = cluster.nowMs() + COMPACTION_MS;
    while (cluster.nowMs() < deadlineMs && settings.isOnDisk(this.deletedKeys)) {
      await cluster.freshMetadata();
      await this.setPolicy('compact');
      await this.write(cluster.partitionsOf(HOUSEHOLD_TOPIC)[0], 'filler', 'x'.repeat(SEGMENT_BYTES / 2));
      await cluster.sleep(500);
    }
  }

  private async addKey(): Promise<void> {
    const key = tracer(`key ${this.keyCount++}`);
    if (await this.write(this.cluster.partitionsOf(HOUSEHOLD_TOPIC)[0], key, 'value')) this.keys.push(key);
  }

  private async deleteKey(): Promise<void> {
    const [key] = this.keys.splice(this.cluster.random.below(this.keys.length), 1);
    if (key !== undefined && (await this.write(this.cluster.partitionsOf(HOUSEHOLD_TOPIC)[0], key, null)))
      this.deletedKeys.add(key);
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
    const { topic, index } = random.pick(
      [HOUSEHOLD_TOPIC, VISITING_TOPIC].flatMap(name => cluster.partitionsOf(name)),
    );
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

  private async setPolicy(value: string): Promise<void> {
    const configs = [{ name: 'cleanup.policy', configOperation: 0, value }];
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: HOUSEHOLD_TOPIC, configs }];
    await ifAnswered(this.cluster.ask(NO_BROKER, INCREMENTAL_ALTER_CONFIGS, () => ({ resources })));
  }

  private create(name: string, numPartitions: number, settings: Record<string, string>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
    return createTopic(this.cluster, { name, numPartitions, replicationFactor: 3, assignments: [], configs });
  }

  /** Returns whether the record was acknowledged. The request names the topic by its id. */
  private async write(
    partition: KnownPartition | undefined,
    key: string,
    value: string | null,
  ): Promise<boolean> {
    const { cluster } = this;
    if (partition === undefined || partition.leader < 0) return false;
    const builder = new RecordBatchBuilder({});
    const timestamp = cluster.runtime.clock.wallMs();
    builder.append({ timestamp, key: Buffer.from(key), value: value === null ? null : Buffer.from(value) });
    const partitionData = [{ index: partition.index, records: builder.build() }];
    const body = { acks: -1, timeoutMs: 500, topicData: [{ topicId: partition.topicId, partitionData }] };
    const answer = await ifAnswered(cluster.ask(partition.leader, PRODUCE, () => body));
    if (answer?.responses[0]?.partitionResponses[0]?.errorCode === Errors.NONE) return true;
    cluster.forgetMetadata();
    return false;
  }
}
