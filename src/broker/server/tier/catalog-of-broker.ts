import { join } from 'node:path';
import { hasBackupKey } from '../../backup/format/backup-key.ts';
import { CATALOG_SNAPSHOT_FILE } from '../../tiered/catalog/catalog-snapshot.ts';
import { TopicCatalog } from '../../tiered/catalog/topic-catalog.ts';
import type { BrokerServices } from '../broker-services.ts';
import { BrokerCatalogChannel } from './broker-catalog-channel.ts';

/**
 * Makes the broker's catalog of remote segments, without I/O. Its `onMetadataUpdate` must get every delta, after the
 * replica manager. Its `close` must have ended before the replica manager stops.
 */
export function createSegmentCatalog(broker: BrokerServices): TopicCatalog {
  const { runtime, logger, nodeId, config } = broker;
  return new TopicCatalog(runtime, logger.child('tier-catalog'), {
    brokerId: nodeId,
    channel: new BrokerCatalogChannel(broker),
    snapshotPath: join(config.metadataLogDir, CATALOG_SNAPSHOT_FILE),
    timeoutMs: config.int('request.timeout.ms'),
    // The backup needs the catalog also in a cluster without tiered topics.
    isAlwaysNeeded: hasBackupKey(config),
  });
}
