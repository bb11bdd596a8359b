import { readdirSync, renameSync } from 'node:fs';
import { expect } from 'vitest';
import { MemoryLogger, silentLogger } from '../../../src/common/base/logger.ts';
import { alterConfigs, ConfigType } from '../../../src/common/client/admin/configs.ts';
import { awaitPropagation } from '../../../src/common/client/admin/metadata-propagation.ts';
import { describeTopicTier, type PartitionTier } from '../../../src/common/client/admin/tier.ts';
import { createTopics, describeTopics } from '../../../src/common/client/admin/topics.ts';
import { ClusterClient } from '../../../src/common/client/cluster/cluster-client.ts';
import { EARLIEST, LATEST, positionsAt } from '../../../src/common/client/cluster/list-offsets.ts';
import { RecordReader } from '../../../src/common/client/consumer/record-reader.ts';
import { RecordProducer } from '../../../src/common/client/producer/record-producer.ts';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/cluster/create-cluster.ts';
import { NodeRuntime } from '../../../src/common/runtime/node/node-runtime.ts';

type Configs = Readonly<Record<string, string | number | boolean | null>>;

const EARLIEST_LOCAL = -4;
const READ_TIMEOUT_MS = 60_000;

/** The texts `from` up to `to`, which is exclusive. */
export function numbers(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, i) => String(from + i));
}

/** A cluster of `createCluster({ tiered: true })` with a client. Its topics have one partition. */
export class TieredCluster {
  readonly nodes: Cluster;
  readonly logger: MemoryLogger;
  readonly client: ClusterClient;

  private constructor(nodes: Cluster, logger: MemoryLogger) {
    this.nodes = nodes;
    this.logger = logger;
    this.client = new ClusterClient(new NodeRuntime(), silentLogger, nodes.brokers);
  }

  static async start(options: ClusterOptions = {}): Promise<TieredCluster> {
    const logger = new MemoryLogger();
    return new TieredCluster(await createCluster({ tiered: true, logger, ...options }), logger);
  }

  close(): Promise<void> {
    this.client.close();
    return this.nodes.close();
  }

  /** Creates a tiered topic whose records leave the disks at once. */
  async create(name: string, replicas: readonly number[], configs: Configs = {}): Promise<void> {
    const all = { 'remote.storage.enable': true, 'local.retention.ms': 1, 'retention.ms': -1, ...configs };
    const texts = new Map(Object.entries(all).map(([key, value]) => [key, String(value)]));
    await createTopics(this.client, [{ name, assignment: [replicas], configs: texts }]);
    await awaitPropagation(this.client);
  }

  async configure(name: string, configs: Configs, type: ConfigType = ConfigType.topic): Promise<void> {
    const changes = new Map(
      Object.entries(configs).map(([key, value]) => [key, value === null ? null : String(value)]),
    );
    await alterConfigs(this.client, type, name, changes);
    await awaitPropagation(this.client);
  }

  /** Writes one batch. Each value is padded with spaces to `bytes`. */
  async write(
    topic: string,
    texts: readonly string[],
    { timestamp = Date.now(), bytes = 0 } = {},
  ): Promise<void> {
    const records = texts.map(text => ({
      timestamp,
      key: null,
      value: Buffer.from(text.padEnd(bytes)),
      partition: 0,
    }));
    await new RecordProducer(this.client, topic).send(records);
  }

  async offsetAt(topic: string, timestamp: number): Promise<number> {
    return Number((await positionsAt(this.client, [{ topic, partition: 0 }], timestamp))[0]!.offset);
  }

  /** Resolves when the leader has none of the records written so far on its disk. */
  async untilRemote(topic: string): Promise<void> {
    const end = await this.offsetAt(topic, LATEST);
    await expect
      .poll(() => this.offsetAt(topic, EARLIEST_LOCAL), { message: `local start of ${topic}` })
      .toBe(end);
  }

  /** The values from `from`, or from the log start, up to the end. */
  async read(topic: string, { from = -1, onlyCommitted = false } = {}): Promise<string[]> {
    const end = await this.offsetAt(topic, LATEST);
    const offset = from < 0 ? await this.offsetAt(topic, EARLIEST) : from;
    const reader = new RecordReader(this.client, [{ topic, partition: 0, offset }], { onlyCommitted });
    const texts: string[] = [];
    const deadline = performance.now() + READ_TIMEOUT_MS;
    while (reader.next[0]!.offset < end) {
      if (performance.now() > deadline)
        throw new Error(`${topic} is stuck at offset ${reader.next[0]!.offset}`);
      for (const { value } of await reader.poll(100)) texts.push(String(value).trimEnd());
    }
    return texts;
  }

  async tierOf(topic: string): Promise<PartitionTier> {
    const [state] = await describeTopics(this.client, [topic]);
    return (await describeTopicTier(this.client, state!))[0]!;
  }

  /** The paths of the files that the store has for all topics of this name. */
  objectsOf(topic: string): string[] {
    try {
      const paths = readdirSync(this.nodes.tierDirectory!, { recursive: true, withFileTypes: true });
      return paths
        .filter(entry => entry.isFile())
        .map(entry => `${entry.parentPath}/${entry.name}`.slice(this.nodes.tierDirectory!.length + 1))
        .filter(path => path.startsWith(`${topic}-`))
        .sort();
    } catch (error) {
      // A broker has removed a folder during the walk.
      if ((error as NodeJS.ErrnoException).path === this.nodes.tierDirectory) throw error;
      return this.objectsOf(topic);
    }
  }

  /** Takes the store away, and returns a function that brings it back. */
  takeStoreAway(): () => void {
    const directory = this.nodes.tierDirectory!;
    renameSync(directory, `${directory}.away`);
    return () => renameSync(`${directory}.away`, directory);
  }
}
