import { isStoreReadOnly } from '../../backup/store-read-only.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { SegmentCatalog } from '../../tiered/catalog/segment-catalog.ts';
import type { OwnerRecords } from '../../tiered/owner/owner-records.ts';
import { StoreOwnership } from '../../tiered/owner/store-ownership.ts';
import type { BrokerServices } from '../broker-services.ts';

export interface OwnershipOptions {
  readonly records: OwnerRecords;
  readonly catalog: SegmentCatalog;
  readonly incarnationId: string;
  readonly hasSession: () => boolean;
}

/** Makes the broker's view of the store's owner, without I/O with the store. */
export function createOwnership(
  services: BrokerServices,
  { catalog, ...options }: OwnershipOptions,
): StoreOwnership {
  return new StoreOwnership({
    ...options,
    runtime: services.runtime,
    logger: services.logger.child('tier'),
    config: () => services.config,
    directory: services.config.metadataLogDir,
    clusterId: services.clusterId,
    brokerId: services.nodeId,
    isReadOnly: () => isStoreReadOnly(services.metadata()),
    catalogId: () => services.metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA)?.id,
    incarnationOf: brokerId => services.metadata().cluster.broker(brokerId)?.incarnationId,
    *topicIds() {
      for (const { id } of services.metadata().topics.topics()) yield id;
      for (const { topicId } of catalog.partitions()) yield topicId;
    },
  });
}
