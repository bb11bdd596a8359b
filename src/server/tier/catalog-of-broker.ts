import { join } from 'node:path';
import type { NetworkClient } from '../../client/connection/network-client.ts';
import { CATALOG_SNAPSHOT_FILE } from '../../tiered/catalog/catalog-snapshot.ts';
import { TopicCatalog } from '../../tiered/catalog/topic-catalog.ts';
import { BrokerCatalogChannel, type CatalogBroker } from './broker-catalog-channel.ts';

export interface SegmentCatalogOptions {
  /** Makes a client for the inter-broker listeners. The catalog closes its clients. */
  readonly newClient: (purpose: string, maxFrameBytes: number) => NetworkClient;
  /** The backup needs the catalog also in a cluster without tiered topics. */
  readonly hasBackup: boolean;
}

/**
 * Makes the broker's catalog of remote segments, without I/O. Its `onMetadataUpdate` must get every delta, after the
 * replica manager. Its `close` must have ended before the replica manager stops.
 */
export function createSegmentCatalog(broker: CatalogBroker, options: SegmentCatalogOptions): TopicCatalog {
  const { runtime, logger, nodeId, config } = broker;
  return new TopicCatalog(runtime, logger.child('tier-catalog'), {
    brokerId: nodeId,
    channel: new BrokerCatalogChannel(broker, options.newClient),
    snapshotPath: join(config.metadataLogDir, CATALOG_SNAPSHOT_FILE),
    timeoutMs: config.int('request.timeout.ms'),
    isAlwaysNeeded: options.hasBackup,
  });
}
