import { SegmentOrigins } from '../../../../../src/broker/backup/segments/segment-origins.ts';
import type { Offset } from '../../../../../src/common/base/int64.ts';
import { MemoryLogger } from '../../../../../src/common/base/logger.ts';
import type { LogConfig } from '../../../../../src/common/config/topic/log-config.ts';
import { tierConfigOf } from '../../../../../src/common/config/tier/tier-config.ts';
import type { RemoteLog } from '../../../../../src/broker/tiered/local/remote-log.ts';
import { MetadataImage } from '../../../../../src/broker/metadata/image/metadata-image.ts';
import type { PartitionRegistration } from '../../../../../src/broker/metadata/image/partition-registration.ts';
import { batchesOf } from '../../../../../src/common/record/record-batch.ts';
import { openSegmentStore } from '../../../../../src/broker/tiered/layout/open-segment-store.ts';
import type { SegmentStore } from '../../../../../src/broker/tiered/layout/segment-store.ts';
import { RemoteLogManager } from '../../../../../src/broker/tiered/manager/remote-log-manager.ts';
import type { PartitionTierStatus } from '../../../../../src/broker/tiered/manager/tier-status.ts';
import { RemoteReader } from '../../../../../src/broker/tiered/read/remote-reader.ts';
import { type RemoteSegment, SegmentState } from '../../../../../src/broker/tiered/remote-segment.ts';
import { MemoryCatalog } from '../../../../support/tier/memory-catalog.ts';
import { MemoryStore } from '../../../../support/tier/memory-store.ts';
import { batchOf } from '../../log/log-fixture.ts';
import { TestCluster, TOPIC, TOPIC_ID } from '../../replication/replication-fixture.ts';

export const PARTITION = { topicId: TOPIC_ID, topic: TOPIC, partition: 0 };
export const ROUND_MS = 200;
/** The size of each batch that {@link TieredCluster.write} appends. A batch has one record. */
export const BATCH_BYTES = batchOf({ valueBytes: 100 }).length;

const LINES = `remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=${ROUND_MS}
remote.log.manager.task.retry.backoff.ms=100
remote.log.manager.task.retry.backoff.max.ms=1000
replica.fetch.backoff.ms=50
replica.fetch.wait.max.ms=100
`;

/** Brokers with real logs, replication, manager and reader on a virtual clock, over a store and a catalog in memory. */
export class TieredCluster extends TestCluster {
  readonly bucket = new MemoryStore(this.clock.timers);
  readonly catalog = new MemoryCatalog(() => this.clock.clock.wallMs());
  readonly lines = new MemoryLogger();
  readonly managers = new Map<number, RemoteLogManager>();
  readonly stores = new Map<number, SegmentStore>();
  isReadOnly = false;
  hasSession = true;
  isOnProbation = false;
  /** Only for the settings that a restore makes. */
  restoredImage = MetadataImage.EMPTY;
  clusterId = 'b2RyYWRlay10ZXN0LWNsdQ';
  private readonly closers = new Map<number, () => void>();

  /** The first of `brokerIds` leads. Without `partitions` the topic has one, on all brokers. */
  static async open(
    brokerIds: readonly number[],
    logConfig: Partial<LogConfig> = {},
    { lines = '', partitions = [{ replicas: brokerIds }] as Partial<PartitionRegistration>[] } = {},
  ): Promise<TieredCluster> {
    const copying = {
      remoteCopyDisable: false,
      remoteDeleteOnDisable: false,
      remoteCopyLagMs: 0,
      remoteCopyLagBytes: -1,
    };
    const cluster = new TieredCluster(brokerIds, {
      lines: LINES + (lines.includes('rsm.config.dir') ? '' : 'remote.log.storage.url=/tier\n') + lines,
      logConfig: {
        remoteStorageEnable: true,
        localRetentionMs: -1,
        localRetentionBytes: -1,
        ...copying,
        ...logConfig,
      },
    });
    cluster.remoteOf = log => {
      const owner = brokerIds.find(id => cluster.broker(id).logManager.getLog(log.topicPartition) === log);
      return cluster.managers.get(owner ?? -1)?.remoteOf(log) as RemoteLog;
    };
    await cluster.start(...partitions);
    for (const id of brokerIds) cluster.startManager(id);
    await cluster.run(50);
    return cluster;
  }

  /** All segments of the partition that the catalog has, in any state. */
  get segments(): readonly RemoteSegment[] {
    return this.catalog.of(PARTITION)!.segments;
  }

  /** The offsets of the finished segments, such as `0-9`. */
  get finished(): string[] {
    return this.segments
      .filter(({ state }) => state === SegmentState.COPY_FINISHED)
      .map(({ startOffset, endOffset }) => `${startOffset}-${endOffset}`);
  }

  /** The objects that belong to no segment of the catalog. */
  get orphans(): string[] {
    return this.bucket.keys().filter(key => !this.segments.some(({ id }) => key.includes(id)));
  }

  status(id: number): PartitionTierStatus {
    return this.managers.get(id)!.statusOf(this.broker(id).log)!;
  }

  startManager(id: number): RemoteLogManager {
    const { disk, logManager, replicaManager } = this.broker(id);
    const runtime = { ...this.clock, disk, objectStore: () => this.bucket.connect() };
    const isReadOnly = () => this.isReadOnly;
    const config = () => this.config;
    const store = openSegmentStore(runtime, tierConfigOf(this.config)!, { isReadOnly });
    const reader = new RemoteReader(runtime, this.lines, { store, config });
    const origins = new SegmentOrigins({
      ...{ clock: runtime.clock, objects: store.objects, keyPrefix: '', root: 'odradek/backup/' },
      clusterId: this.clusterId,
      metadata: () => this.restoredImage,
      pause: async () => {},
    });
    const manager = new RemoteLogManager({
      ...{ runtime, store, reader, config, isReadOnly, logger: this.lines, catalog: this.catalog },
      brokerId: id,
      clusterId: this.clusterId,
      directory: '/data',
      replicas: replicaManager,
      hasSession: () => this.hasSession,
      isOnProbation: () => this.isOnProbation,
      readOrigins: partition => origins.of(partition),
      cleanUp: log => logManager.cleanupTieredLog(log),
    });
    this.managers.set(id, manager);
    this.stores.set(id, store);
    this.closers.set(id, () => {
      manager.close();
      reader.close();
      store.objects.close();
    });
    manager.start();
    return manager;
  }

  /** The manager ends without a trace in the store, as in a process that is killed. */
  stopManager(id: number): void {
    this.closers.get(id)!();
    this.managers.delete(id);
  }

  async kill(id: number): Promise<void> {
    this.stopManager(id);
    await this.broker(id).crash();
  }

  async restart(id: number): Promise<void> {
    await this.broker(id).start();
    await this.publish();
    this.startManager(id);
  }

  configure(changes: Partial<LogConfig>, brokerIds: Iterable<number> = this.managers.keys()): void {
    this.logConfig = { ...this.logConfig, ...changes };
    for (const id of brokerIds) this.broker(id).logManager.updateTopicConfig(TOPIC, this.logConfig);
  }

  /** Appends `count` records on `leader`. The text of each is `mark` and its offset. */
  async write(
    leader: number,
    count: number,
    { mark = 'r', timestamp = this.clock.clock.wallMs() } = {},
  ): Promise<void> {
    const broker = this.broker(leader);
    for (let i = 0; i < count; i++) {
      broker.append(batchOf({ text: `${mark}${broker.log.stagedEndOffset}`, valueBytes: 100, timestamp }), 1);
    }
    await this.clock.settle();
  }

  /** Writes `count` segments of ten records, which all of `rolling` close at the same offsets. */
  async writeSegments(count: number, [leader, ...followers]: readonly number[] = [1]): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.write(leader!, 10);
      for (const id of [leader!, ...followers]) this.broker(id).log.roll();
    }
  }

  rounds(count: number): Promise<void> {
    return this.run(count * ROUND_MS);
  }

  /** One fetch of a consumer. */
  async fetchAt(
    id: number,
    fetchOffset: Offset,
  ): Promise<{ errorCode: number; texts: string[]; next: Offset }> {
    const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }];
    const request = {
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: 1_000_000,
      topics: [{ topicId: TOPIC_ID, partitions }],
    };
    let isAnswered = false;
    const asked = this.broker(id)
      .fetch(request)
      .finally(() => {
        isAnswered = true;
      });
    await this.clock.settle();
    while (!isAnswered) await this.run(50);
    const { errorCode, records } = (await asked)!.responses[0]!.partitions[0]!;
    const batches = [...batchesOf(Buffer.isBuffer(records) ? records : Buffer.alloc(0))];
    const texts = batches
      .flatMap(batch => [...batch.records()])
      .filter(({ offset }) => offset >= fetchOffset)
      .map(({ value }) => value!.toString().replace(/\.+$/, ''));
    return { errorCode, texts, next: batches.at(-1)?.nextOffset ?? fetchOffset };
  }

  /** The texts that a consumer gets from the log start up to the high watermark. */
  async consume(id: number): Promise<string[]> {
    const { log } = this.broker(id);
    const all: string[] = [];
    let offset = log.logStartOffset;
    for (let fetches = 0; offset < log.highWatermark; fetches++) {
      const { errorCode, texts, next } = await this.fetchAt(id, offset);
      if (errorCode !== 0 || fetches > 200)
        throw new Error(`the fetch at ${offset} ends with error ${errorCode}`);
      all.push(...texts);
      offset = next;
    }
    return all;
  }
}

/** The texts of the records from `from` up to `to`, which is exclusive. */
export function texts(from: number, to: number, mark = 'r'): string[] {
  return Array.from({ length: to - from }, (_, i) => `${mark}${from + i}`);
}
