import { BackupFolder, backupName } from '../../../../src/broker/backup/format/backup-folder.ts';
import { entryKey } from '../../../../src/broker/backup/format/backup-format.ts';
import { BackupKey } from '../../../../src/broker/backup/format/backup-key.ts';
import { BackupWriter } from '../../../../src/broker/backup/backup-writer.ts';
import { CleanerHolds } from '../../../../src/broker/backup/upload/cleaner-holds.ts';
import { type Logger, silentLogger } from '../../../../src/common/base/logger.ts';
import type { UnifiedLog } from '../../../../src/broker/log/unified-log.ts';
import type { MetadataImage } from '../../../../src/broker/metadata/image/metadata-image.ts';
import {
  type MetadataRecord,
  metadataRecord,
} from '../../../../src/broker/metadata/records/metadata-record.ts';
import { batchesOf } from '../../../../src/common/record/record-batch.ts';
import { storedBatchesOf } from '../../../../src/common/record/stored-batch.ts';
import type { Partition } from '../../../../src/broker/replication/partition/partition.ts';
import { brokerConfig } from '../../../support/config/broker-config.ts';
import { localLogOf } from '../../../support/logs/local-log-of.ts';
import { ManualRuntime } from '../../../support/runtime/manual-runtime.ts';
import { MemoryStore } from '../../../support/tier/memory-store.ts';
import { batchOf, LOG_CONFIG, openManager } from '../log/log-fixture.ts';
import { imageOf, TOPIC_ID, TOPIC_RECORD } from './backup-samples.ts';

const CATALOG_ID = 'Y2F0YWxvZy1jYXRhbG9nLQ';
export const CATALOG = metadataRecord('TopicRecord', { name: '__remote_log_metadata', topicId: CATALOG_ID });
/** Holds four records of 1,000 bytes. */
const SEGMENT_BYTES = 4_400;

/** A replica of a partition of `orders`, whose role the test sets. */
export class Replica {
  readonly topicId = TOPIC_ID;
  readonly log: UnifiedLog;
  readonly topicPartition: UnifiedLog['topicPartition'];
  isLeader = false;
  leaderEpoch = -1;
  leaderEpochStartOffset: UnifiedLog['logEndOffset'] | undefined;

  private readonly runtime: ManualRuntime;

  constructor(runtime: ManualRuntime, log: UnifiedLog) {
    this.runtime = runtime;
    this.log = log;
    this.topicPartition = log.topicPartition;
  }

  lead(epoch: number): this {
    this.isLeader = true;
    this.leaderEpoch = epoch;
    this.leaderEpochStartOffset = this.log.logEndOffset;
    localLogOf(this.log).assignEpochStartOffset(epoch, this.log.logEndOffset);
    return this;
  }

  /** Fetches the committed records in [`from`, `to`) as a follower. */
  copy({ log }: Replica, from: number, to = Number(log.logEndOffset)): this {
    const bytes = this.runtime.disk.contentOf(log.segments.first!.log.path);
    let start = 0;
    for (const { baseOffset, end } of storedBatchesOf(bytes)) {
      if (baseOffset >= from && baseOffset < to)
        this.log.appendAsFollower(Buffer.from(bytes.subarray(start, end)));
      start = end;
    }
    return this.write([]);
  }

  /** Commits one record for each text. */
  write(texts: readonly string[], valueBytes = 10): this {
    for (const text of texts) this.log.appendAsLeader(batchOf({ text, valueBytes }), this.leaderEpoch);
    this.runtime.turn();
    this.log.updateHighWatermark(this.log.logEndOffset);
    return this;
  }
}

export interface BrokerOptions {
  readonly properties?: string;
  readonly key?: string;
}

/** Writers of the backup with real logs, on one clock and with one bucket. */
export class BackupSite {
  readonly runtime = new ManualRuntime();
  readonly store = new MemoryStore(this.runtime.timers);
  readonly folder = new BackupFolder(this.store, '', backupName('c', CATALOG_ID));
  /** The warnings of all brokers, each with its fields. */
  readonly logged: string[] = [];
  /** The `error` fields of the errors that all brokers have logged. */
  readonly errors: unknown[] = [];
  image: MetadataImage = imageOf([CATALOG, TOPIC_RECORD]);
  private disks = 0;

  setMetadata(...records: MetadataRecord[]): void {
    this.image = imageOf([CATALOG, TOPIC_RECORD, ...records]);
  }

  /** An empty replica on a disk of its own. */
  async replica(partition = 0): Promise<Replica> {
    const config = { ...LOG_CONFIG, segmentBytes: SEGMENT_BYTES };
    const manager = await openManager(this.runtime, config, { logDirs: [`/disk${this.disks++}`] });
    return new Replica(this.runtime, manager.getOrCreateLog({ topic: 'orders', partition }));
  }

  start(brokerId: number, replicas: Replica[], { properties = '', key = 'k' }: BrokerOptions = {}) {
    const { runtime, store } = this;
    const broker = { config: brokerConfig(properties), hasSession: true };
    const warn: Logger['warn'] = (text, fields) =>
      this.logged.push(`${text} ${JSON.stringify(fields ?? {})}`);
    const error: Logger['error'] = (_, fields) => this.errors.push(fields?.['error']);
    const writer = new BackupWriter(runtime, Object.assign(Object.create(silentLogger), { warn, error }), {
      brokerId,
      clusterId: 'c',
      config: broker.config,
      currentConfig: () => broker.config,
      key: new BackupKey(key.repeat(32)),
      store,
      root: '',
      holds: new CleanerHolds(runtime.clock, 30_000),
      metadata: () => this.image,
      hasSession: () => broker.hasSession,
      isOnProbation: () => false,
      partitions: () => replicas as unknown as Partition[],
      lineageOf: () => undefined,
    });
    writer.start();
    return Object.assign(broker, { writer });
  }

  async pass(seconds: number, stepSeconds = 5): Promise<void> {
    for (let passed = 0; passed < seconds; passed += stepSeconds) {
      await this.runtime.pass(0);
      await this.runtime.pass(stepSeconds * 1_000);
    }
  }

  /** The bytes of the objects that are no manifests. */
  get storedBytes(): number {
    const keys = this.store.keys(this.folder.objectKey(''));
    return keys.reduce((sum, key) => sum + this.store.objects.get(key)!.length, 0);
  }

  /** The entry that a restore takes, read without the faults of the store. */
  async entry(partition = 0, untilMs?: number) {
    const store = this.store.connect();
    store.fault = () => ({});
    const { entries } = await new BackupFolder(store, '', this.folder.name).survey(undefined, untilMs);
    return entries.get(entryKey({ topicId: TOPIC_ID, partition }));
  }

  /** The texts of the records that a restore gets. Throws if an object is missing. */
  async restored(partition = 0, untilMs?: number): Promise<string[]> {
    const { pieces = [] } = (await this.entry(partition, untilMs)) ?? {};
    return pieces.flatMap(({ object, position, sizeInBytes }) => {
      const bytes = this.store.objects
        .get(this.folder.objectKey(object))!
        .subarray(position, position + sizeInBytes);
      const records = [...batchesOf(bytes)].flatMap(batch => [...batch.records()]);
      return records.map(({ value }) => value!.toString('latin1', 0, 10).replace(/\.+$/, ''));
    });
  }
}

export function numbered(count: number, prefix = ''): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index}`);
}
