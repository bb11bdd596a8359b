import type { Logger } from '../../common/base/logger.ts';
import type { KafkaConfig } from '../../common/config/kafka-config.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { Partition } from '../replication/partition/partition.ts';
import type { Runtime } from '../../common/runtime/runtime.ts';
import type { Lineage } from '../tiered/lineage.ts';
import type { ObjectStore } from '../tiered/store/object-store.ts';
import type { BackupFolder } from './format/backup-folder.ts';
import type { BackupKey } from './format/backup-key.ts';
import type { CleanerHolds } from './upload/cleaner-holds.ts';

export interface BackupWriterOptions {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly config: KafkaConfig;
  /** With the changes that were made while the broker runs. */
  currentConfig(): KafkaConfig;
  readonly key: BackupKey;
  readonly store: ObjectStore;
  /** The prefix of the keys of all backups. */
  readonly root: string;
  readonly holds: CleanerHolds;
  metadata(): MetadataImage;
  /** Whether the controller has answered within the session. Otherwise the metadata may be old. */
  hasSession(): boolean;
  /** Whether deletions in the store wait, because the broker has started in a new place. */
  isOnProbation(): boolean;
  partitions(): Iterable<Partition>;
  lineageOf(log: UnifiedLog): Lineage | undefined;
}

/** The surroundings that the rounds, the inspection and the sweep of one backup share. */
export interface BackupContext extends BackupWriterOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly folder: BackupFolder;
  /** Gives the event loop a turn if the backup has used it for long. */
  pause(): Promise<void>;
  /** False once the broker stops, the store is read-only, or the backup has another name. Ask before each write. */
  mayWrite(): boolean;
  /** Like {@link mayWrite}, and false during a probation too. Ask before each deletion. */
  mayDelete(): boolean;
}
