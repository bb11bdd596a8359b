import { join } from 'node:path';
import { backupRepairSource } from '../../../backup/backup-repair-source.ts';
import { BackupFolder, backupName, backupRootOf } from '../../../backup/format/backup-folder.ts';
import { hasBackupKey } from '../../../backup/format/backup-key.ts';
import { SegmentKeeper } from '../../../backup/segments/segment-keeper.ts';
import { SegmentOrigins } from '../../../backup/segments/segment-origins.ts';
import type { BackupStatus } from '../../../backup/backup-status.ts';
import { isStoreReadOnly } from '../../../backup/store-read-only.ts';
import type { TierConfig } from '../../../../common/config/tier/tier-config.ts';
import type { RemoteLog } from '../../../tiered/local/remote-log.ts';
import type { RepairSource } from '../../../healing/repair/repair-source.ts';
import type { UnifiedLog } from '../../../log/unified-log.ts';
import type { MetadataDelta } from '../../../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../../../metadata/loader/metadata-publisher.ts';
import { InternalTopic } from '../../../metadata/topic-name.ts';
import { Errors, KafkaError } from '../../../../common/protocol/errors.ts';
import { CATALOG_SNAPSHOT_FILE } from '../../../tiered/catalog/catalog-snapshot.ts';
import { TopicCatalog } from '../../../tiered/catalog/topic-catalog.ts';
import { openSegmentStore } from '../../../tiered/layout/open-segment-store.ts';
import type { SegmentStore } from '../../../tiered/layout/segment-store.ts';
import type { Lineage } from '../../../tiered/lineage.ts';
import { RemoteLogManager } from '../../../tiered/manager/remote-log-manager.ts';
import { StoreWatch } from '../../../tiered/manager/store-watch.ts';
import type { PartitionTierStatus, TierTotals, UnknownTopic } from '../../../tiered/manager/tier-status.ts';
import { OwnerRecords } from '../../../tiered/owner/owner-records.ts';
import { StoreOwnership } from '../../../tiered/owner/store-ownership.ts';
import { RemoteReader } from '../../../tiered/read/remote-reader.ts';
import { tierRepairSource } from '../../../tiered/read/tier-repair-source.ts';
import type { Permit } from '../../../tiered/store/read-only-guard.ts';
import { checkFolderOf } from '../../../tiered/store/store-check.ts';
import type { BrokerServices } from '../../services/broker-services.ts';
import { type BrokerBackup, createBackup } from './broker-backup.ts';
import { BrokerCatalogChannel } from '../../../tiered/catalog/broker-catalog-channel.ts';
import type { BrokerTier } from '../../services/broker-tier.ts';
import { closeStoreFolders } from '../../../tiered/layout/close-store-folders.ts';

export interface RunningTierOptions {
  /** Whether the controller has answered within the broker's session. */
  readonly hasSession: () => boolean;
  readonly incarnationId: string;
}

/**
 * Joins the parts of tiered storage for one broker. A broker without a tier never loads this module. The start of a
 * broker does not wait for the store, and its stop only for a few seconds. A broker whose store fails is still ready:
 * it serves its local records, and all brokers share the store, so none of them would serve better.
 */
export class RunningTier implements BrokerTier, MetadataPublisher {
  readonly name = 'tier';
  readonly store: SegmentStore;
  readonly catalog: TopicCatalog;
  readonly ownership: StoreOwnership;
  readonly incarnationId: string;
  private readonly services: BrokerServices;
  private readonly reader: RemoteReader;
  private readonly keeper: SegmentKeeper;
  private readonly manager: RemoteLogManager;
  private readonly storeWatch: StoreWatch;
  private readonly backupWriter: BrokerBackup;
  private readonly backupRoot: string;
  private readonly tierConfig: TierConfig;
  private hasClosedFolders = false;

  /** Does no I/O with the store or with other brokers. */
  constructor(
    services: BrokerServices,
    tierConfig: TierConfig,
    { hasSession, incarnationId }: RunningTierOptions,
  ) {
    const { runtime, logManager, clusterId, nodeId: brokerId } = services;
    const { keyPrefix } = tierConfig;
    const root = backupRootOf(tierConfig);
    const metadata = () => services.metadata();
    const logger = services.logger.child('tier');
    const config = () => services.config;
    const isReadOnly = () => this.isReadOnly || this.ownership.isFenced;
    const isOnProbation = () => this.ownership.probationLeftMs > 0;
    const directory = services.config.metadataLogDir;
    const catalog = new TopicCatalog(runtime, services.logger.child('tier-catalog'), {
      brokerId,
      channel: new BrokerCatalogChannel(services),
      snapshotPath: join(directory, CATALOG_SNAPSHOT_FILE),
      timeoutMs: config().int('request.timeout.ms'),
      // The backup needs the catalog also in a cluster without tiered topics.
      isAlwaysNeeded: hasBackupKey(config()),
    });
    // The check of the store and the records of the owner hold no data, and need no permit.
    const permit: Permit = async (change, key) => {
      if (!key.startsWith(checkFolderOf(keyPrefix))) await this.ownership.permit(change);
    };
    const broker = { catalog, directory };
    const store = openSegmentStore(runtime, tierConfig, {
      isReadOnly: () => this.isReadOnly,
      permit,
      broker,
    });
    const shared = { runtime, logger, config, store, isReadOnly, isOnProbation, clusterId, brokerId };
    this.ownership = new StoreOwnership({
      ...shared,
      records: new OwnerRecords(store.objects, keyPrefix),
      incarnationId,
      hasSession,
      directory,
      isReadOnly: () => this.isReadOnly,
      catalogId: () => metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA)?.id,
      registrations: () => metadata().cluster.brokers,
      *topicIds() {
        for (const { id } of metadata().topics.topics()) yield id;
        for (const { topicId } of catalog.partitions()) yield topicId;
      },
    });
    this.incarnationId = incarnationId;
    this.services = services;
    this.store = store;
    this.catalog = catalog;
    this.reader = new RemoteReader(runtime, logger, { store, config });
    this.storeWatch = new StoreWatch({ ...shared, keyPrefix });
    this.keeper = new SegmentKeeper({
      ...shared,
      config: services.config,
      catalog,
      keyPrefix,
      root,
      metadata,
    });
    const origins = new SegmentOrigins({
      clock: runtime.clock,
      objects: store.objects,
      keyPrefix,
      root,
      clusterId,
      metadata,
      pause: runtime.turns.background.pause,
    });
    this.manager = new RemoteLogManager({
      ...shared,
      store: this.keeper.store,
      directory,
      catalog,
      reader: this.reader,
      replicas: services.replicaManager,
      hasSession,
      readOrigins: partition => origins.of(partition),
      trustsCopies: () => this.ownership.trustsCopies,
      cleanUp: log => logManager.cleanupTieredLog(log),
    });
    this.backupRoot = root;
    this.tierConfig = tierConfig;
    this.backupWriter = createBackup(services, this, tierConfig, { hasSession, isOnProbation });
  }

  get backup(): BackupStatus {
    const { status } = this.backupWriter;
    const { problem } = this.keeper;
    return problem === undefined ? status : { ...status, warnings: [...status.warnings, problem] };
  }

  get totals(): TierTotals {
    return this.manager.totals;
  }

  get readerStats(): RemoteReader['stats'] {
    return this.reader.stats;
  }

  get storeProblem(): string | undefined {
    return this.storeWatch.problem;
  }

  get isReadOnly(): boolean {
    return isStoreReadOnly(this.services.metadata());
  }

  get unknownTopics(): readonly UnknownTopic[] {
    return this.manager.unknownTopics;
  }

  /** Whether a take-over has given the store to this cluster. Rejects with `KafkaError`. */
  isStoreClaimed(): Promise<boolean> {
    return this.ownership.isClaimed().catch(() => {
      throw new KafkaError(
        Errors.KAFKA_STORAGE_ERROR,
        'the broker cannot read its store: see odradek why tier',
      );
    });
  }

  statusOf(log: UnifiedLog): PartitionTierStatus | undefined {
    return this.manager.statusOf(log);
  }

  lineageOf(log: UnifiedLog): Lineage | undefined {
    return this.manager.remoteOf(log)?.soundLineage;
  }

  repairSourcesOf(log: UnifiedLog): RepairSource[] {
    const { runtime, clusterId } = this.services;
    const { topicId } = log;
    const lineage = this.manager.remoteOf(log)?.repairLineage;
    const copies = log.isTiered ? [tierRepairSource(this.reader, lineage)] : [];
    const catalog = this.services.metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA);
    // The backup in a store that this cluster does not own may be of another cluster with the same name.
    const hasBackup = this.backupWriter.status.state === 'on' && !this.ownership.isFenced;
    if (!hasBackup || catalog === undefined || topicId === undefined) return copies;
    const folder = new BackupFolder(this.store.objects, this.backupRoot, backupName(clusterId, catalog.id));
    const { partition } = log.topicPartition;
    return [...copies, backupRepairSource(folder, { topicId, partition }, runtime.turns.background.pause)];
  }

  remoteOf(log: UnifiedLog): RemoteLog | undefined {
    return this.manager.remoteOf(log);
  }

  /** Must run after the replica manager has taken its roles from the same delta. */
  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    this.catalog.onMetadataUpdate(delta, image);
    this.manager.onMetadataUpdate(delta, image);
    this.ownership.onMetadataUpdate();
    this.storeWatch.onMetadataUpdate();
    if (!this.hasClosedFolders && !this.isReadOnly) {
      this.hasClosedFolders = true;
      void closeStoreFolders(this.services.runtime.disk, this.tierConfig);
    }
    this.backupWriter.onMetadataUpdate(delta.topics);
  }

  /** Call it when the controller has unfenced the broker. */
  start(): void {
    this.catalog.start();
    this.ownership.start();
    this.storeWatch.start();
    this.manager.start();
    this.keeper.start();
    this.backupWriter.start();
  }

  /** Call it before the controlled shutdown. */
  beginStop(): void {
    this.backupWriter.beginStop();
  }

  /** The stop then makes no last backup, whose manifest would bear the broker id of another process. */
  onRegistrationLost(): void {
    this.backupWriter.close();
  }

  /** Call it when the broker takes no more records. It must have ended before the replica manager stops. */
  async stop(): Promise<void> {
    await this.backupWriter.stop();
    this.manager.close();
    this.keeper.close();
    this.storeWatch.close();
    this.reader.close();
    this.ownership.close();
    this.store.objects.close();
    await this.catalog.close();
  }
}
