import type { BackupStatus } from '../../backup/backup-status.ts';
import type { RepairSource } from '../../healing/repair/repair-source.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';
import type { SegmentCatalog } from '../../tiered/catalog/segment-catalog.ts';
import type { SegmentStore } from '../../tiered/layout/segment-store.ts';
import type { Lineage } from '../../tiered/lineage.ts';
import type { PartitionTierStatus, TierTotals, UnknownTopic } from '../../tiered/manager/tier-status.ts';
import type { StoreOwnership } from '../../tiered/owner/store-ownership.ts';
import type { RemoteReader } from '../../tiered/read/remote-reader.ts';

/** The tiered storage of a running broker, for request handlers, metrics and the backup. */
export interface BrokerTier {
  readonly store: SegmentStore;
  readonly catalog: SegmentCatalog;
  readonly backup: BackupStatus;
  readonly totals: TierTotals;
  readonly readerStats: RemoteReader['stats'];
  /** Why the check of the store has failed, as a sentence for the operator; `undefined` if it has not failed. */
  readonly storeProblem: string | undefined;
  /** Whether the broker writes and deletes nothing in the store, because its cluster was restored from there. */
  readonly isReadOnly: boolean;
  readonly ownership: Pick<StoreOwnership, 'problem' | 'chain' | 'isWatching' | 'probationLeftMs'>;
  /** The id of this process. */
  readonly incarnationId: string;
  /** For leaders and followers. `undefined` if the topic is not tiered and has no remote segments. */
  statusOf(log: UnifiedLog): PartitionTierStatus | undefined;
  /** The finished remote segments that agree with a replica; `undefined` until the broker has read them. */
  lineageOf(log: UnifiedLog): Lineage | undefined;
  /** The tier and the backup, as far as they can have records for the repair of a replica. */
  repairSourcesOf(log: UnifiedLog): RepairSource[];
  /** As of the last round of the manager. */
  readonly unknownTopics: readonly UnknownTopic[];
}
