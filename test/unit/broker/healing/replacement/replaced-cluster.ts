import { OWN_NODE_FEATURE } from '../../../../../src/broker/metadata/features.ts';
import { CauseJournal } from '../../../../../src/common/base/cause-journal.ts';
import type { Uuid } from '../../../../../src/common/base/uuid.ts';
import { ControllerHarness, heartbeat } from '../../controller/support/controller-harness.ts';
import { epochOf, partitionOf, withReplicas } from '../../controller/support/topics.ts';
import { reassignmentRequest } from '../../../../support/wire/reassignment-request.ts';

export const DELAY_MS = 60_000;
const ROUND_MS = 2_000;

interface BrokerPlace {
  readonly rack?: string;
  readonly host?: string;
}

/** A controller with replacement switched on, and brokers that only send heartbeats and AlterPartition. */
export class ReplacedCluster {
  readonly journal = new CauseJournal(() => 0);
  readonly harness: ControllerHarness;
  /** By broker id. Default: 50. */
  readonly freePercent = new Map<number, number>();
  readonly cordoned = new Set<number>();
  private readonly running = new Set<number>();

  private constructor() {
    const config = { 'healing.replacement.enable': 'true', 'healing.replacement.delay.ms': `${DELAY_MS}` };
    this.harness = new ControllerHarness({ config, healing: this.journal.healing });
    this.harness.quorum.elect(1);
  }

  /** The brokers have the ids 1, 2 and so on. The topic `t` has a partition for each list of `replicas`. */
  static async start(
    brokers: number | readonly BrokerPlace[],
    replicas: readonly (readonly number[])[],
    configs: Readonly<Record<string, string>> = {},
  ): Promise<ReplacedCluster> {
    const cluster = new ReplacedCluster();
    const places = typeof brokers === 'number' ? Array.from({ length: brokers }, () => ({})) : brokers;
    for (const [index, place] of places.entries()) await cluster.join(index + 1, place);
    // A new topic has one replication factor, so further replicas are added afterwards.
    const factor = Math.min(...replicas.map(({ length }) => length));
    await withReplicas(
      cluster.harness,
      't',
      replicas.map(ids => ids.slice(0, factor)),
      configs,
    );
    for (const [id, ids] of replicas.entries()) if (ids.length > factor) await cluster.reassign(id, [...ids]);
    await cluster.catchUp();
    await cluster.pass(ROUND_MS);
    return cluster;
  }

  /** Starts a broker, after a clean stop if it has run before. */
  async join(id: number, { rack, host = `host${id}` }: BrokerPlace = {}): Promise<void> {
    const { harness } = this;
    const own = { name: OWN_NODE_FEATURE, minSupportedVersion: 0, maxSupportedVersion: 0 };
    await harness.join(id, {
      rack: rack ?? null,
      listeners: [{ name: 'PLAINTEXT', host, port: 9092, securityProtocol: 0 }],
      features: [...harness.registration(id).features, own],
      previousBrokerEpoch: harness.controller.image().cluster.broker(id)?.epoch ?? -1,
    });
    this.running.add(id);
  }

  /** Fences the brokers at once, in their order. */
  async lose(...ids: number[]): Promise<void> {
    for (const id of ids) {
      this.running.delete(id);
      await this.harness.controller.processBrokerHeartbeat(
        heartbeat(id, epochOf(this.harness, id), { wantFence: true }),
      );
    }
  }

  async pass(ms: number): Promise<void> {
    const { harness } = this;
    for (let passed = 0; passed < ms; passed += ROUND_MS) {
      for (const id of this.running) {
        const cordonedLogDirs: Uuid[] = this.cordoned.has(id) ? [harness.directoryOf(id)] : [];
        harness.controller.healer.takeFreeSpace(id, epochOf(harness, id), this.freePercent.get(id) ?? 50);
        await harness.controller.processBrokerHeartbeat(
          heartbeat(id, epochOf(harness, id), { cordonedLogDirs }),
        );
      }
      await harness.clock.advance(ROUND_MS);
    }
  }

  /** Lets the delay pass, and a round more. */
  passDelay(): Promise<void> {
    return this.pass(DELAY_MS + 2 * ROUND_MS);
  }

  /** The leaders take these brokers into the ISRs; by default all that run. */
  async catchUp(ids: Iterable<number> = this.running): Promise<void> {
    const { harness } = this;
    const ready = new Set(ids);
    const topic = harness.controller.image().topics.topic('t')!;
    for (const [
      partitionIndex,
      { replicas, isr, leader, leaderEpoch, partitionEpoch },
    ] of topic.partitions.entries()) {
      const newIsr = replicas.filter(id => isr.includes(id) || ready.has(id));
      if (leader < 0 || newIsr.length === isr.length) continue;
      const partition = {
        partitionIndex,
        leaderEpoch,
        partitionEpoch,
        newIsr,
        newIsrWithEpochs: [],
        leaderRecoveryState: 0,
      };
      const topics = [{ topicId: topic.id, topicName: '', partitions: [partition] }];
      await harness.controller.alterPartition(
        { brokerId: leader, brokerEpoch: epochOf(harness, leader), topics },
        2,
      );
    }
  }

  /** Runs for three delays with replicas that catch up at once. */
  async runToRest(): Promise<void> {
    for (let passed = 0; passed < 3 * DELAY_MS; passed += ROUND_MS) {
      await this.catchUp();
      await this.pass(ROUND_MS);
    }
  }

  /** An operator's request. `null` cancels. */
  async reassign(partitionIndex: number, replicas: number[] | null): Promise<void> {
    await this.harness.controller.alterPartitionReassignments(
      reassignmentRequest('t', partitionIndex, replicas),
    );
  }

  /** Sets a key of one broker, or of all with the name ''. */
  async configure(resourceName: string, name: string, value: string): Promise<void> {
    const resources = [{ resourceType: 4, resourceName, configs: [{ name, configOperation: 0, value }] }];
    const [result] = await this.harness.controller.incrementalAlterConfigs({
      resources,
      validateOnly: false,
    });
    if (result!.errorMessage !== null) throw new Error(result!.errorMessage);
  }

  partition(id = 0) {
    return partitionOf(this.harness, 't', id);
  }

  get replicas(): (readonly number[])[] {
    return this.harness.controller
      .image()
      .topics.topic('t')!
      .partitions.map(({ replicas }) => replicas);
  }

  /** The open healing, as `state: message`. */
  get open(): string[] {
    return this.journal.healing.open().map(({ state, message }) => `${state}: ${message}`);
  }

  /** All dynamic values of single brokers and of topics, as `name key`. */
  get marks(): string[] {
    return [...this.harness.controller.image().configs.resources.values()]
      .filter(({ resource }) => resource.name !== '')
      .flatMap(({ resource, values }) => Array.from(values.keys(), key => `${resource.name} ${key}`))
      .filter(mark => mark !== 't min.insync.replicas');
  }

  countOn(brokerId: number): number {
    return this.replicas.filter(replicas => replicas.includes(brokerId)).length;
  }
}
