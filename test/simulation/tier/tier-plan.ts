import { ConfigResourceType } from '../../../src/broker/metadata/config-resource.ts';
import { Errors, errorName } from '../../../src/common/protocol/errors.ts';
import { CREATE_TOPICS } from '../../../src/common/protocol/messages/19-create-topics.ts';
import { DELETE_TOPICS } from '../../../src/common/protocol/messages/20-delete-topics.ts';
import { INCREMENTAL_ALTER_CONFIGS } from '../../../src/common/protocol/messages/44-incremental-alter-configs.ts';
import { NO_BROKER } from '../clients/cluster-client.ts';
import { Unanswered } from '../clients/protocol-connection.ts';
import type { TopicPlan } from '../clients/sim-admin.ts';
import type { SharePlan } from '../clients/share-plan.ts';
import type { KeyedWriterSettings } from '../clients/sim-keyed-writer.ts';
import { SimWorker, type WorkerSettings } from '../clients/sim-worker.ts';
import type { Swarm } from '../clients/swarm.ts';
import type { TransactionPlan } from '../clients/transaction-plan.ts';
import type { SimRandom } from '../../support/runtime/sim-random.ts';
import type { WorldOptions } from '../world-options.ts';

/** The topic that loses its oldest records to `retention.bytes`. */
export const EXPIRING_TOPIC = 'expiring';
export const EXPIRING_BYTES = 6_000;
/** The topic that is deleted and created again, and whose tier is switched off and on. */
export const PASSING_TOPIC = 'passing';

const SET = 0;
const CALL_TIMEOUT_MS = 1_000;

/** Makes the topics of a seed tiered, and its clients fewer and slower. */
export class TierPlan {
  /** The writer of {@link EXPIRING_TOPIC} or {@link PASSING_TOPIC}. */
  readonly writer: KeyedWriterSettings;
  private readonly random: SimRandom;
  private readonly options: WorldOptions;

  constructor(random: SimRandom, options: WorldOptions) {
    this.random = random;
    this.options = options;
    const expires = random.chance(0.5);
    const configs = [
      { name: 'min.insync.replicas', value: String(options.minInsyncReplicas) },
      ...(expires ? [{ name: 'retention.bytes', value: String(EXPIRING_BYTES) }] : []),
    ];
    const plan = this.tiered(
      { topic: expires ? EXPIRING_TOPIC : PASSING_TOPIC, partitions: 1, configs },
      2_048,
    );
    this.writer = { plan, keys: 1_000, tombstones: 0, thinkMs: 100, valueBytes: 300, maxBatches: 30 };
  }

  tiered(plan: TopicPlan, segmentBytes = this.options.segmentBytes): TopicPlan {
    const { random } = this;
    const values = new Map(plan.configs.map(({ name, value }) => [name, value]));
    values.set('remote.storage.enable', 'true');
    values.set('internal.segment.bytes', String(segmentBytes));
    values.set('file.delete.delay.ms', String(random.pick([1, 100, 5_000])));
    values.set('unclean.leader.election.enable', String(this.options.uncleanElection));
    values.set('local.retention.bytes', String(random.pick([1, 1, 4_000])));
    if (random.chance(0.3)) values.set('local.retention.ms', String(random.pick([200, 1_000])));
    return { ...plan, configs: Array.from(values, ([name, value]) => ({ name, value })) };
  }

  swarm(swarm: Swarm): Swarm {
    const { random } = this;
    const [first] = swarm.dataTopics;
    const topics = [first!.topic];
    const writing = {
      topics,
      thinkMs: 80,
      retryBackoffMs: 100,
      valueBytes: 500,
      maxBatchRecords: 3,
      maxBatches: 45,
    };
    const [producer, consumer] = [swarm.producers[0]!, swarm.consumers[0]!];
    return {
      ...swarm,
      dataTopics: [this.tiered({ ...first!, partitions: random.between(1, 2) })],
      producers: [{ ...producer, ...writing }],
      consumers: [{ ...consumer, topics, fetchMaxWaitMs: random.pick([50, 500]), seeks: 0.05 }],
      shortLived: ['fleeting-1'],
      admins: 1,
      adminThinkMs: random.pick([250, 600]),
      reassigns: true,
      elects: true,
    };
  }

  /** `undefined` in most seeds. */
  sharing({ writer, admin, members }: SharePlan): SharePlan | undefined {
    if (!this.random.chance(0.4)) return undefined;
    const plan = this.tiered({ ...writer.plan, partitions: 1 }, 2_048);
    return {
      writer: { ...writer, plan, thinkMs: 20, valueBytes: 300, maxBatches: 20 },
      admin: { ...admin, partitionsMax: 1 },
      members: members.slice(0, 2).map(member => ({ ...member, thinkMs: 200, maxRecords: 50 })),
    };
  }

  transactions(plan: TransactionPlan): TransactionPlan {
    const producers = plan.producers.slice(0, 2);
    return {
      topic: this.tiered({ ...plan.topic, partitions: 1 }),
      producers: producers.map(each => ({
        ...each,
        thinkMs: 40,
        valueBytes: 500,
        maxTransactions: 12,
        offsets: 0,
      })),
      featureAdmin: undefined,
    };
  }
}

/** Deletes and creates {@link PASSING_TOPIC}, and switches its tier off and on. */
export class SimTierAdmin extends SimWorker<WorkerSettings & { plan: TopicPlan; replicationFactor: number }> {
  protected override async prepare(): Promise<void> {
    while (!this.isStopping && !(await this.call('is created', () => this.create())))
      await this.cluster.sleep(200);
  }

  protected override async work(): Promise<void> {
    const { cluster } = this;
    const deletes = cluster.random.chance(0.5);
    if (deletes) await this.call('is deleted', () => this.delete());
    else await this.call('is not tiered', () => this.setTiered(false));
    await cluster.sleep(cluster.random.scaled(10, 1_000));
    if (deletes) await this.call('is created', () => this.create());
    else await this.call('is tiered', () => this.setTiered(true));
  }

  /** Resolves with whether the call has had its effect. */
  private async call(what: string, ask: () => Promise<number>): Promise<boolean> {
    try {
      const code = await ask();
      this.history.record(this.name, { kind: 'note', text: `${PASSING_TOPIC} ${what}: ${errorName(code)}` });
      return code === Errors.NONE || code === Errors.TOPIC_ALREADY_EXISTS;
    } catch (error) {
      if (!(error instanceof Unanswered)) throw error;
      return false;
    } finally {
      this.cluster.forgetMetadata();
    }
  }

  private async delete(): Promise<number> {
    const body = {
      topics: [{ name: PASSING_TOPIC }],
      topicNames: [PASSING_TOPIC],
      timeoutMs: CALL_TIMEOUT_MS,
    };
    return (await this.cluster.ask(NO_BROKER, DELETE_TOPICS, () => body)).responses[0]!.errorCode;
  }

  private async create(): Promise<number> {
    const { plan, replicationFactor } = this.settings;
    const topic = {
      name: plan.topic,
      numPartitions: plan.partitions,
      replicationFactor,
      configs: plan.configs,
    };
    const body = { topics: [topic], timeoutMs: CALL_TIMEOUT_MS };
    return (await this.cluster.ask(NO_BROKER, CREATE_TOPICS, () => body)).topics[0]!.errorCode;
  }

  private async setTiered(isTiered: boolean): Promise<number> {
    const configs = [
      { name: 'remote.storage.enable', configOperation: SET, value: String(isTiered) },
      { name: 'remote.log.delete.on.disable', configOperation: SET, value: 'true' },
    ];
    const resources = [{ resourceType: ConfigResourceType.TOPIC, resourceName: PASSING_TOPIC, configs }];
    return (await this.cluster.ask(NO_BROKER, INCREMENTAL_ALTER_CONFIGS, () => ({ resources }))).responses[0]!
      .errorCode;
  }
}
