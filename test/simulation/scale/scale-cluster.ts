import { silentLogger } from '../../../src/common/base/logger.ts';
import { randomUuid, type Uuid, ZERO_UUID } from '../../../src/common/base/uuid.ts';
import { loadKafkaConfig } from '../../../src/common/config/loader/config-loader.ts';
import { createHealer } from '../../../src/broker/healing/create-healer.ts';
import { QuorumController } from '../../../src/broker/controller/quorum-controller.ts';
import { defaultBootstrapRecords } from '../../../src/broker/metadata/records/bootstrap-metadata.ts';
import { SUPPORTED_FEATURES } from '../../../src/broker/metadata/features.ts';
import type { MetadataDelta } from '../../../src/broker/metadata/image/metadata-delta.ts';
import { MetadataLoader } from '../../../src/broker/metadata/loader/metadata-loader.ts';
import type { MetadataPublisher } from '../../../src/broker/metadata/loader/metadata-publisher.ts';
import { METADATA_VERSION_LATEST } from '../../../src/broker/metadata/metadata-version.ts';
import type { AlterPartitionRequest } from '../../../src/common/protocol/messages/56-alter-partition.ts';
import type { BrokerHeartbeatRequest } from '../../../src/common/protocol/messages/63-broker-heartbeat.ts';
import { ManualRuntime } from '../../support/runtime/manual-runtime.ts';
import { InstantQuorum } from './instant-quorum.ts';
import { Stopwatch } from './stopwatch.ts';

const HEARTBEAT_MS = 2_000;
const TICK_MS = 250;
const TICKS = HEARTBEAT_MS / TICK_MS;

interface Broker {
  readonly id: number;
  readonly host: string;
  readonly directory: Uuid;
  epoch: number;
  isUp: boolean;
}

type TopicAlterations = Map<Uuid, AlterPartitionRequest['topics'][number]['partitions']>;

/**
 * The active controller of a large cluster, with its images, its placement and its timers, on a virtual clock. Its
 * brokers are as much as a controller sees of them: they register, send heartbeats, stop in order, and leaders propose an
 * ISR for each partition whose replica is back. Replicas have no records, so they are in sync at once.
 */
export class ScaleCluster {
  readonly watch = new Stopwatch();
  readonly brokers: Broker[] = [];
  private readonly clock = new ManualRuntime();
  private readonly clusterId = this.uuid();
  private readonly loader: MetadataLoader;
  private readonly quorum: InstantQuorum;
  private readonly controller: QuorumController;
  /** What the controller does later in a turn of its own. */
  private readonly turns: (() => void)[] = [];
  /** By broker: the partitions whose ISR lacks it, as `topic id/partition`. */
  private readonly lacking = new Map<number, Set<string>>();
  private tick = 0;

  constructor(hosts: number, brokersPerHost: number) {
    const { watch, clock } = this;
    const after = clock.timers.after.bind(clock.timers);
    Object.assign(clock.timers, {
      soon: (callback: () => void) => this.turns.push(callback),
      after: (delayMs: number, callback: () => void) => after(delayMs, () => watch.run(callback)),
    });
    this.quorum = new InstantQuorum(0, batches => watch.run(() => this.loader.handleCommit(batches)));
    this.loader = new MetadataLoader(silentLogger, this.quorum);
    const settings = {
      'node.id': '0',
      'process.roles': 'controller',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '0@controller:9093',
      listeners: 'CONTROLLER://controller:9093',
      // Nothing of it is reached through a network.
      'broker.crash.detection.enable': 'false',
    };
    const { config } = loadKafkaConfig({
      file: undefined,
      overrides: Object.entries(settings),
      workingDirectory: '/',
      hostName: 'controller',
    });
    this.controller = new QuorumController(clock, silentLogger, this.quorum, this.loader, {
      config,
      createHealer,
      incarnationId: ZERO_UUID,
      clusterId: this.clusterId,
      bootstrapRecords: () => defaultBootstrapRecords(METADATA_VERSION_LATEST),
    });
    this.loader.addPublisher(this.controller);
    this.loader.addPublisher(this.leaders());
    for (let id = 1; id <= hosts * brokersPerHost; id++) {
      const host = `host-${Math.ceil(id / brokersPerHost)}`;
      this.brokers.push({ id, host, directory: this.uuid(), epoch: -1, isUp: false });
    }
  }

  get image() {
    return this.controller.image();
  }

  /** Records that the controller has written. */
  get recordCount(): number {
    return this.quorum.recordCount;
  }

  async start(): Promise<void> {
    this.watch.run(() => this.quorum.elect(this.loader));
    for (const broker of this.brokers) await this.register(broker);
    await this.until(() => this.brokers.every(({ id }) => this.image.cluster.isActive(id)));
  }

  async createTopics(names: readonly string[], partitions: number, replicationFactor: number): Promise<void> {
    const topics = names.map(name => ({
      name,
      numPartitions: partitions,
      replicationFactor,
      assignments: [],
      configs: [],
    }));
    const results = await this.watch.run(() =>
      this.controller.createTopics({ topics, timeoutMs: 60_000, validateOnly: false }),
    );
    const refused = results.find(({ errorCode }) => errorCode !== 0);
    if (refused !== undefined) throw new Error(`${refused.name}: ${refused.errorMessage}`);
  }

  /** The broker's process begins. It is let in at one of its next heartbeats. */
  async register(broker: Broker): Promise<void> {
    const { id, host, directory, epoch } = broker;
    const registration = {
      brokerId: id,
      clusterId: this.clusterId,
      incarnationId: this.uuid(),
      listeners: [{ name: 'PLAINTEXT', host, port: 9092 + id, securityProtocol: 0 }],
      features: [...SUPPORTED_FEATURES].map(([name, { min, max }]) => ({
        name,
        minSupportedVersion: min,
        maxSupportedVersion: max,
      })),
      rack: null,
      isMigratingZkBroker: false,
      logDirs: [directory],
      previousBrokerEpoch: epoch,
    };
    broker.epoch = Number(
      await this.finished(this.watch.run(() => this.controller.registerBroker(registration))),
    );
    broker.isUp = true;
    await this.beat(broker);
  }

  /** The broker stops in order: its leaderships go first. */
  async stop(broker: Broker): Promise<void> {
    let isAllowed = false;
    while (!isAllowed) {
      isAllowed = (await this.beat(broker, { wantShutDown: true })).shouldShutDown;
      if (!isAllowed) await this.passTick();
    }
    broker.isUp = false;
  }

  /** Time goes by until the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.passTick();
  }

  /** Whether the ISR of all partitions is complete. */
  get isWhole(): boolean {
    return this.lacking.size === 0;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += TICK_MS) await this.passTick();
  }

  /** A quarter of a second, with the heartbeats that come in it and what leaders propose. */
  private async passTick(): Promise<void> {
    this.tick++;
    const heartbeats = this.brokers
      .filter(({ id, isUp }) => isUp && id % TICKS === this.tick % TICKS)
      .map(broker => this.heartbeat(broker));
    await this.askAll(heartbeats, request => this.controller.processBrokerHeartbeat(request));
    this.clock.advance(TICK_MS);
    await this.drain();
    await this.askAll(this.proposals(), request => this.controller.alterPartition(request, 3));
  }

  private async askAll<T>(requests: readonly T[], ask: (request: T) => Promise<unknown>): Promise<void> {
    if (requests.length === 0) return;
    const answers = this.watch.runMany(() => requests.map(ask));
    await this.drain();
    await Promise.all(answers);
  }

  private beat(broker: Broker, change: Partial<BrokerHeartbeatRequest> = {}) {
    const request = { ...this.heartbeat(broker), ...change };
    return this.finished(this.watch.run(() => this.controller.processBrokerHeartbeat(request)));
  }

  private heartbeat(broker: Broker): BrokerHeartbeatRequest {
    return {
      brokerId: broker.id,
      brokerEpoch: broker.epoch,
      currentMetadataOffset: this.loader.image().highestOffset,
      wantFence: false,
      wantShutDown: false,
      offlineLogDirs: [],
      cordonedLogDirs: null,
    };
  }

  private async finished<T>(operation: Promise<T>): Promise<T> {
    if (this.turns.length > 0) await this.drain();
    return operation;
  }

  private async drain(): Promise<void> {
    for (let turn = this.turns.shift(); turn !== undefined; turn = this.turns.shift()) {
      this.watch.run(turn);
      // What it has written is committed before the next one.
      await new Promise(resolve => setImmediate(resolve));
    }
  }

  /** The part of all brokers that leads partitions: it sees who is missing in an ISR. */
  private leaders(): MetadataPublisher {
    const note = ({ topics }: MetadataDelta): void => {
      for (const [topicId, { partitionChanges }] of topics?.changedTopics ?? []) {
        for (const [id, { replicas, isr }] of partitionChanges) {
          const key = `${topicId}/${id}`;
          for (const replica of replicas) {
            const lacking = this.lacking.get(replica);
            if (!isr.includes(replica)) {
              if (lacking === undefined) this.lacking.set(replica, new Set([key]));
              else lacking.add(key);
            } else if (lacking?.delete(key) && lacking.size === 0) {
              this.lacking.delete(replica);
            }
          }
        }
      }
    };
    return { name: 'leaders', onMetadataUpdate: delta => this.watch.except(() => note(delta)) };
  }

  /** One request of each leader, for all partitions whose replicas are up and not in the ISR. */
  private proposals(): AlterPartitionRequest[] {
    const { cluster, topics } = this.image;
    const byLeader = new Map<number, TopicAlterations>();
    const seen = new Set<string>();
    for (const [brokerId, keys] of this.lacking) {
      if (!cluster.isActive(brokerId)) continue;
      for (const key of keys) {
        if (seen.has(key)) continue;
        seen.add(key);
        const [topicId, id] = key.split('/') as [Uuid, string];
        const partition = topics.partitionById(topicId, Number(id))!;
        if (!cluster.isActive(partition.leader)) continue;
        let alterations = byLeader.get(partition.leader);
        if (alterations === undefined) byLeader.set(partition.leader, (alterations = new Map()));
        let ofTopic = alterations.get(topicId);
        if (ofTopic === undefined) alterations.set(topicId, (ofTopic = []));
        ofTopic.push({
          partitionIndex: Number(id),
          leaderEpoch: partition.leaderEpoch,
          newIsr: [],
          newIsrWithEpochs: partition.replicas
            .filter(replica => cluster.isActive(replica))
            .map(replica => ({ brokerId: replica, brokerEpoch: cluster.broker(replica)!.epoch })),
          leaderRecoveryState: 0,
          partitionEpoch: partition.partitionEpoch,
        });
      }
    }
    return [...byLeader].map(([brokerId, alterations]) => ({
      brokerId,
      brokerEpoch: cluster.broker(brokerId)!.epoch,
      topics: [...alterations].map(([topicId, partitions]) => ({ topicId, topicName: '', partitions })),
    }));
  }

  private uuid(): Uuid {
    return randomUuid(size => this.clock.random.bytes(size));
  }
}
