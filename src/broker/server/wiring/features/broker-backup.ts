import { backupRootOf } from '../../../backup/format/backup-folder.ts';
import { backupKeyOf } from '../../../backup/format/backup-key.ts';
import type { BackupWriterOptions } from '../../../backup/backup-context.ts';
import { BackupWriter } from '../../../backup/backup-writer.ts';
import { CleanerHolds } from '../../../backup/upload/cleaner-holds.ts';
import type { TierConfig } from '../../../../common/config/tier/tier-config.ts';
import type { BrokerServices } from '../../services/broker-services.ts';
import type { BrokerTier } from '../../services/broker-tier.ts';

export type BrokerBackup = Pick<
  BackupWriter,
  'status' | 'start' | 'beginStop' | 'onMetadataUpdate' | 'stop' | 'close'
>;

/** Makes the backup of a broker, without I/O with the store. Throws `ToolError` if the key is unusable. */
export function createBackup(
  services: BrokerServices,
  tier: Pick<BrokerTier, 'store' | 'lineageOf'>,
  tierConfig: TierConfig,
  { hasSession, isOnProbation }: Pick<BackupWriterOptions, 'hasSession' | 'isOnProbation'>,
): BrokerBackup {
  const { runtime, config } = services;
  const logger = services.logger.child('backup');
  const key = backupKeyOf(runtime.disk, config);
  if (key === undefined) {
    return {
      status: { state: 'no-key', ageMs: 0, sizeInBytes: 0, problem: undefined, warnings: [], keptStates: 0 },
      start: () =>
        logger.info('the cluster cannot be restored from its store: set backup.key.file to back it up'),
      beginStop: () => {},
      onMetadataUpdate: () => {},
      stop: async () => {},
      close: () => {},
    };
  }
  const holds = new CleanerHolds(runtime.clock, config.int('backup.interval.ms'));
  services.logManager.holds.push(...holds.holds);
  return new BackupWriter(runtime, logger, {
    brokerId: services.nodeId,
    clusterId: services.clusterId,
    config,
    currentConfig: () => services.config,
    key,
    store: tier.store.objects,
    root: backupRootOf(tierConfig),
    holds,
    metadata: () => services.metadata(),
    hasSession,
    isOnProbation,
    partitions: () => services.replicaManager.partitions(),
    lineageOf: log => tier.lineageOf(log),
  });
}
