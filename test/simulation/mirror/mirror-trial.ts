import type { Int64 } from '../../../src/common/base/int64.ts';
import type { MirrorStatus } from '../../../src/common/client/admin/mirrors.ts';
import { failOn, topLevel } from '../../../src/common/client/cluster/cluster-client.ts';
import { fetchFrom } from '../../../src/common/client/cluster/fetch.ts';
import { commitOffsets, committedOffsets } from '../../../src/common/client/cluster/group-offsets.ts';
import { EARLIEST, offsetsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { Errors, KafkaError } from '../../../src/common/protocol/errors.ts';
import { PRODUCE } from '../../../src/common/protocol/messages/00-produce.ts';
import { FIND_COORDINATOR } from '../../../src/common/protocol/messages/10-find-coordinator.ts';
import { INIT_PRODUCER_ID } from '../../../src/common/protocol/messages/22-init-producer-id.ts';
import { END_TXN } from '../../../src/common/protocol/messages/26-end-txn.ts';
import type { CopyProgress, MirrorSelection } from '../../../src/common/protocol/mirror-structs.ts';
import { batchesOf } from '../../../src/common/record/record-batch.ts';
import { RecordBatchBuilder } from '../../../src/common/record/record-batch-builder.ts';
import { committedFilter } from '../../support/records/committed-filter.ts';
import { BROKER_PORT, type ClusterNode } from '../sim-node.ts';
import { brokersAndController, testNode, testWorld } from '../test-world.ts';
import type { World } from '../world.ts';
import { AnswerRewriter } from './answer-rewriter.ts';
import { EVERYTHING, Operator } from './mirror-operator.ts';
import { MirrorStage } from './mirror-stage.ts';

const LOOK_MS = 200;
const LIMIT_MS = 60_000;

export const TOPIC = 'orders';

/** An idle cluster must be cheap. */
const PROPERTIES = {
  'odradek.mirror.interval.ms': '500',
  'auto.create.topics.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'transactional.id.expiration.ms': '604800000',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': '10000',
  'broker.heartbeat.interval.ms': '1000',
  'broker.session.timeout.ms': '3000',
  'metadata.max.idle.interval.ms': '0',
  'log.cleaner.backoff.ms': '500',
  'replica.lag.time.max.ms': '3000',
  'replica.fetch.wait.max.ms': '500',
};

interface SiteOptions {
  /** More than one broker get a controller of their own. Default: one node with both roles. */
  readonly brokers?: number;
  readonly properties?: Readonly<Record<string, string>>;
}

interface Producer {
  readonly transactionalId: string | null;
  readonly producerId: Int64;
  readonly producerEpoch: number;
}

/** A cluster without random faults, in which a test decides what happens. Virtual time passes only in its methods. */
export class TrialSite {
  readonly world: World;
  readonly operator: Operator;
  /** Changes what this cluster hears from its source. */
  readonly source = new AnswerRewriter();
  readonly stage: MirrorStage;

  private constructor(stage: MirrorStage, { brokers = 1, properties }: SiteOptions, source?: World) {
    const name = 'ABC'[stage.worlds.length]!;
    const shape = {
      nodes:
        brokers === 1 ? [testNode(1, { isBroker: true, isController: true })] : brokersAndController(brokers),
      replicationFactor: brokers,
      minInsyncReplicas: Math.max(1, brokers - 1),
      transactionVersion: 2,
      latencyMaxMs: 1,
      partialReads: 0,
      systemBufferBytes: 256 * 1024,
    } as const;
    const own = {
      'default.replication.factor': shape.replicationFactor,
      'offsets.topic.replication.factor': shape.replicationFactor,
      'transaction.state.log.replication.factor': shape.replicationFactor,
      'min.insync.replicas': shape.minInsyncReplicas,
      'transaction.state.log.min.isr': shape.minInsyncReplicas,
      ...PROPERTIES,
      ...properties,
    };
    const options = { ...testWorld(shape, {}), properties: settingsOf(own) };
    const hosts = source?.nodes.map(({ host }) => host) ?? [];
    this.stage = stage;
    this.world = stage.addCluster(name, options, source, runtime => this.source.equip(runtime, hosts));
    this.operator = new Operator(stage, this.world, `${name}/operator`);
  }

  /** Starts a cluster with {@link TOPIC}, and one that can mirror it. */
  static async startBoth({
    partitions = 1,
    configs = {},
    source = {} as SiteOptions,
    target = {} as SiteOptions,
  } = {}) {
    const east = new TrialSite(new MirrorStage(1), source);
    const west = await east.addTarget(target);
    await east.finish(east.operator.createTopic({ name: TOPIC, partitions, configs }));
    return { east, west };
  }

  /** Starts a cluster that can mirror this one. */
  async addTarget(options: SiteOptions = {}): Promise<TrialSite> {
    const target = new TrialSite(this.stage, options, this.world);
    await this.stage.untilWhole(target.world);
    return target;
  }

  get client() {
    return this.operator.client;
  }

  finish<Value>(work: Promise<Value>): Promise<Value> {
    return this.stage.finish(work, () => `the operator waits: ${this.operator.obstacle}`, LIMIT_MS);
  }

  /** Repeats a request until the cluster takes it. */
  async must<Value>(work: () => Promise<Value>): Promise<Value> {
    return (await this.finish(this.operator.insist(async () => ({ value: await work() })))).value;
  }

  leaderOf(partition = 0, topic = TOPIC): ClusterNode {
    const leader = this.world.metadata()?.topics.partition(topic, partition)?.leader ?? -1;
    if (leader < 0) throw new KafkaError(Errors.LEADER_NOT_AVAILABLE, `${topic}-${partition} has no leader`);
    return this.world.node(leader);
  }

  /** Writes one batch. A value `a=1` has the key `a`. */
  async write(
    values: readonly string[],
    { topic = TOPIC, partition = 0, producer = undefined as Producer | undefined } = {},
  ) {
    const transactionalId = producer?.transactionalId ?? null;
    const builder = new RecordBatchBuilder(
      producer && { ...producer, baseSequence: 0, isTransactional: transactionalId !== null },
    );
    for (const value of values)
      builder.append({
        timestamp: this.stage.wallMs,
        key: Buffer.from(value.split('=')[0]!),
        value: Buffer.from(value),
      });
    const topicData = [{ name: topic, partitionData: [{ index: partition, records: builder.build() }] }];
    const body = { transactionalId, acks: -1, timeoutMs: 5_000, topicData };
    await this.must(async () => {
      const answer = await this.client.send('write', this.addressOf(partition, topic), PRODUCE, body, {
        maxVersion: 12,
      });
      failOn('write', answer.responses[0]!.partitionResponses[0]!);
    });
  }

  /** A producer that can write one batch to each partition. A transactional one needs a cluster of one broker. */
  producer(transactionalId: string | null = null): Promise<Producer> {
    return this.must(async () => {
      if (transactionalId !== null)
        await this.client.ask(
          'find',
          FIND_COORDINATOR,
          { keyType: 1, coordinatorKeys: [transactionalId] },
          topLevel,
        );
      const body = { transactionalId, transactionTimeoutMs: 600_000 };
      const { producerId, producerEpoch } = await this.client.ask('begin', INIT_PRODUCER_ID, body, topLevel);
      return { transactionalId, producerId, producerEpoch };
    });
  }

  async commitTransaction(producer: Producer): Promise<void> {
    const body = { ...producer, transactionalId: producer.transactionalId!, committed: true };
    await this.must(() => this.client.ask('commit', END_TXN, body, topLevel));
  }

  /** The committed records of a partition, from its start to its last stable offset. */
  records(partition = 0) {
    return this.must(async () => {
      const [address, where] = [this.addressOf(partition), { topic: TOPIC, partition }];
      const [, start] = (
        await offsetsAt(this.client, address, [{ ...where, timestamp: EARLIEST }], false)
      )[0]!;
      if (start instanceof KafkaError) throw start;
      const records = [];
      for (let position = start.offset; ;) {
        const query = {
          positions: [{ ...where, offset: position }],
          maxBytes: 1e6,
          onlyCommitted: true,
          maxWaitMs: 10,
        };
        const answer = (await fetchFrom(this.client, 'read', address, query))[0]!;
        failOn('read', answer);
        if (position >= answer.lastStableOffset) return records;
        const isVisible = committedFilter(answer.abortedTransactions);
        for (const batch of batchesOf(answer.bytes)) {
          for (const { offset, timestamp, key, value } of isVisible(batch) ? batch.records() : []) {
            const content = {
              timestamp,
              key: String(key),
              value: value && String(value),
              producerId: batch.producerId,
            };
            if (offset >= position) records.push({ offset, ...content });
          }
          position = batch.nextOffset;
        }
      }
    });
  }

  async values(partition = 0): Promise<(string | null)[]> {
    return (await this.records(partition)).map(({ value }) => value);
  }

  commit(group: string, offset: number, partition = 0, topic = TOPIC): Promise<void> {
    return this.must(() => commitOffsets(this.client, group, [{ topic, partition, offset }]));
  }

  async offsetsOf(group: string) {
    return [...(await this.must(() => committedOffsets(this.client, group))).values()];
  }

  /** Creates the mirror, and waits until it has copied everything. */
  async mirror(selection: Partial<MirrorSelection> = {}): Promise<void> {
    await this.finish(this.operator.createMirror({ ...EVERYTHING, ...selection }));
    await this.until(({ partitions }) => partitions.length > 0);
    await this.checkpoint();
  }

  alter(action: 'pause' | 'resume'): Promise<void> {
    return this.must(() => this.operator.alter(action));
  }

  promote(kind: 'planned' | 'forced'): Promise<MirrorStatus> {
    return this.finish(this.operator.promote(kind === 'forced'));
  }

  status(): Promise<MirrorStatus> {
    return this.must(() => this.operator.status());
  }

  /** Waits until the mirror's status meets `condition`, and returns it. */
  async until(condition: (status: MirrorStatus) => boolean): Promise<MirrorStatus> {
    for (const untilMs = this.stage.wallMs + LIMIT_MS; ; await this.stage.pass(LOOK_MS)) {
      const status = await this.status();
      if (condition(status)) return status;
      if (this.stage.wallMs > untilMs)
        throw new Error(`${condition} does not hold for ${JSON.stringify(status).slice(0, 3_000)}`);
    }
  }

  /** Waits until the first partition's state and reason match, as in `waiting: connecting`. */
  async untilCopyIs(pattern: RegExp): Promise<CopyProgress> {
    const { partitions } = await this.until(({ partitions: [first] }) =>
      pattern.test(`${first?.state}: ${first?.reason}`),
    );
    return partitions[0]!;
  }

  untilNoted(text: string): Promise<MirrorStatus> {
    return this.until(({ notes }) => notes.some(note => note.text.includes(text)));
  }

  /** Waits for a checkpoint that begins after the call. */
  checkpoint(): Promise<MirrorStatus> {
    const nowMs = this.stage.wallMs;
    return this.until(({ checkpointMs }) => checkpointMs > nowMs);
  }

  /** Kills a node, and starts it again after `meanwhile`. */
  async restart(node: ClusterNode, meanwhile?: () => unknown): Promise<void> {
    this.world.kill(node);
    await meanwhile?.();
    this.world.start(node);
    await this.stage.untilWhole(this.world);
  }

  private addressOf(partition: number, topic = TOPIC) {
    return { host: this.leaderOf(partition, topic).host, port: BROKER_PORT };
  }
}

function settingsOf(values: Readonly<Record<string, string | number>>): Map<string, string> {
  return new Map(Object.entries(values).map(([key, value]) => [key, String(value)]));
}
