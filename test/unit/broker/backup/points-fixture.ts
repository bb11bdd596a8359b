import { BackupFolder, backupName } from '../../../../src/broker/backup/format/backup-folder.ts';
import {
  encodeManifest,
  type Manifest,
  type PartitionEntry,
} from '../../../../src/broker/backup/format/backup-format.ts';
import { BackupSweeper } from '../../../../src/broker/backup/sweep/backup-sweeper.ts';
import { SegmentKeeper } from '../../../../src/broker/backup/segments/segment-keeper.ts';
import { silentLogger } from '../../../../src/common/base/logger.ts';
import type { KafkaConfig } from '../../../../src/common/config/kafka-config.ts';
import type { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../src/broker/metadata/records/metadata-record.ts';
import { AivenLayout } from '../../../../src/broker/tiered/layout/aiven-layout.ts';
import { type RemoteSegment, SegmentState } from '../../../../src/broker/tiered/remote-segment.ts';
import { TurnBudget } from '../../../../src/common/runtime/turn-budget.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { MemoryCatalog } from '../../../support/tier/memory-catalog.ts';
import { MemoryStore } from '../../../support/tier/memory-store.ts';
import { segmentOf } from '../../../support/tier/catalog-fixture.ts';
import { entry, imageOf, ledBy, manifest, noPause, piece, TOPIC_ID, TOPIC_RECORD } from './backup-samples.ts';
import { MemoryBudget } from '../../../../src/common/runtime/memory-budget.ts';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const ROOT = 'odradek/backup/';
export const ORDERS = { topicId: TOPIC_ID, topic: 'orders', partition: 0 };
export const ORDERS_RECORDS = [TOPIC_RECORD, ledBy(1)];
export const SECRET = 'k'.repeat(32);
const KEY = `backup.key=${SECRET}\nremote.log.storage.system.enable=true\nremote.log.storage.url=/tier\n`;

/** A store and a clock. The wall clock can jump. */
export class World {
  readonly store = new MemoryStore();
  readonly segments = new AivenLayout(this.store, '', 1024);
  private readonly manual = new ManualRuntime();
  jumpMs = 0;
  private readonly timers = { ...this.manual.timers, soon: (work: () => void) => queueMicrotask(work) };
  readonly runtime = {
    ...this.manual,
    timers: this.timers,
    memory: new MemoryBudget(),
    turns: new TurnBudget({ clock: this.manual.clock, timers: this.timers }),
    clock: { ...this.manual.clock, wallMs: () => this.manual.clock.wallMs() + this.jumpMs },
  };

  get nowMs(): number {
    return this.runtime.clock.wallMs();
  }

  /** No timer runs. */
  wait(ms: number): void {
    this.manual.nowMs += ms;
  }

  has({ id }: RemoteSegment): boolean {
    return this.store.keys('orders-').some(key => key.includes(id));
  }
}

export interface ClusterOptions {
  readonly clusterId?: string;
  readonly catalogId?: string;
  readonly lines?: string;
  readonly hasKey?: boolean;
  readonly records?: readonly MetadataRecord[];
}

/** The sweeps of broker 1 of a cluster, over manifests that the test publishes. */
export class SweptCluster {
  readonly catalog = new MemoryCatalog();
  readonly folder: BackupFolder;
  records: readonly MetadataRecord[];
  metadataOffset = 10;
  isOnProbation = false;
  sweeper!: BackupSweeper;
  keeper!: SegmentKeeper;
  private readonly world: World;
  private readonly clusterId: string;
  private readonly catalogId: string;
  private config: KafkaConfig;
  private readonly rounds = new Map<number, number>();

  constructor(world: World, options: ClusterOptions = {}) {
    const { clusterId = 'first', catalogId = 'Y2F0YWxvZy1jYXRhbG9nLQ', lines = '', hasKey = true } = options;
    this.world = world;
    this.clusterId = clusterId;
    this.catalogId = catalogId;
    this.records = options.records ?? ORDERS_RECORDS;
    this.config = brokerConfig((hasKey ? KEY : '') + lines);
    this.folder = new BackupFolder(world.store, ROOT, backupName(clusterId, catalogId));
    this.restart();
  }

  get image(): MetadataImage {
    const catalog = metadataRecord('TopicRecord', { name: '__remote_log_metadata', topicId: this.catalogId });
    return imageOf([catalog, ...this.records], this.metadataOffset);
  }

  /** The names of the keys in the folder that begin with `part`. */
  names(part = ''): string[] {
    const prefix = `${ROOT}${this.folder.name}/${part}`;
    return this.world.store.keys(prefix).map(key => key.slice(prefix.length));
  }

  restart(config = this.config): void {
    const { runtime, store, segments } = this.world;
    const { clusterId, catalog } = this;
    const shared = { runtime, logger: silentLogger, brokerId: 1, config, metadata: () => this.image };
    const folder = new BackupFolder(store, ROOT, this.folder.name);
    this.config = config;
    this.sweeper = new BackupSweeper({
      ...shared,
      folder,
      pause: noPause,
      mayWrite: () => true,
      mayDelete: () => !this.isOnProbation,
    });
    const place = { store: segments, keyPrefix: '', root: ROOT };
    this.keeper = new SegmentKeeper({
      ...shared,
      ...place,
      clusterId,
      catalog,
      isReadOnly: () => false,
      isOnProbation: () => this.isOnProbation,
    });
  }

  /** Writes the next manifest of a broker. `new` in `objects` stands for an object of this round. */
  async publish(
    brokerId: number,
    objects: readonly string[] | undefined = ['new'],
    more: Partial<PartitionEntry> = {},
    head: Partial<Manifest> = {},
  ): Promise<string[]> {
    const { store, nowMs: capturedMs } = this.world;
    const round = (this.rounds.get(brokerId) ?? 0) + 1;
    this.rounds.set(brokerId, round);
    const names = objects.map((name, slot) => (name === 'new' ? `${brokerId}-${round}-${slot}` : name));
    const metadataObject = `${brokerId}-1-9`;
    for (const name of [...names, metadataObject])
      if (name.startsWith(`${brokerId}-${round}-`))
        await store.put(this.folder.objectKey(name), Buffer.alloc(100));
    const pieces = names.map((object, slot) => piece(slot, slot + 1, { object }));
    const segmentIds = this.catalog.of(ORDERS)!.segments.map(({ id }) => id);
    const entries = this.records.includes(TOPIC_RECORD)
      ? [entry(pieces, { capturedMs, segmentIds, ...more })]
      : [];
    const content = manifest(entries, {
      capturedMs,
      metadataObject,
      metadataOffset: ++this.metadataOffset,
      ...head,
    });
    const key = this.folder.manifestKey(`${brokerId}-${round}-${capturedMs}`);
    await store.put(key, await encodeManifest(content, noPause));
    return names;
  }

  async sweep(): Promise<void> {
    await this.sweeper.run();
    await this.keeper.sweep();
  }

  /** Lets `ms` pass. After each step, `each` runs and the broker sweeps. */
  async run(
    ms: number,
    stepMs = 5 * MINUTE,
    each: () => Promise<unknown> = () => this.publish(1),
  ): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      this.world.wait(stepMs);
      await each();
      await this.sweep();
    }
  }

  async tier(number: number): Promise<RemoteSegment> {
    const segment = segmentOf(ORDERS, number, { sizeInBytes: 8, state: SegmentState.COPY_FINISHED });
    const empty = Buffer.alloc(0);
    const indexes = {
      offsets: empty,
      times: empty,
      producerSnapshot: empty,
      leaderEpochs: empty,
      transactions: undefined,
    };
    await this.world.segments.write(segment, { sizeInBytes: 8, read: async () => {} }, indexes);
    this.catalog.addFinished(segment);
    return segment;
  }

  /** Deletes a segment as the leader does. */
  async expire(segment: RemoteSegment): Promise<void> {
    await this.catalog.update(ORDERS, [segment.id], SegmentState.DELETE_STARTED);
    await this.keeper.store.remove(segment);
    await this.catalog.update(ORDERS, [segment.id], SegmentState.DELETE_FINISHED);
  }
}

export function registered(brokerId: number): MetadataRecord {
  const broker = {
    brokerId,
    incarnationId: TOPIC_ID,
    brokerEpoch: 1,
    endPoints: [],
    features: [],
    rack: null,
  };
  const state = { fenced: true, inControlledShutdown: false, isMigratingZkBroker: false, logDirs: [] };
  return metadataRecord('RegisterBrokerRecord', { ...broker, ...state, cordonedLogDirs: null });
}
