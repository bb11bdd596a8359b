import type { LimitedLogger } from '../../common/base/logger.ts';
import { Errors, KafkaError } from '../../common/protocol/errors.ts';
import type { LastingPart } from '../../common/runtime/memory-part.ts';
import { ConfigResourceType } from '../metadata/config-resource.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import { rowBytesOf } from '../metadata/image/row-bytes.ts';
import { metadataBytesOf, PARTITION_BYTES, REPLICA_BYTES, TOPIC_BYTES } from '../metadata/metadata-bytes.ts';
import type { MetadataRecord } from '../metadata/records/metadata-record.ts';
import type { ControllerResult } from './controller-result.ts';
import type { PartitionIndex } from './partitions/partition-index.ts';

/** Configurations of topics and brokers may pass a limit by this factor, because operators need them to free memory. */
const SETTINGS_FACTOR = 1.1;

/** Adds records to an operation. Throws POLICY_VIOLATION if a node has no memory for them and for the earlier ones. */
export type AdmitRecords = (records: readonly MetadataRecord[]) => void;

interface Growth {
  /** On every node. */
  bytes: number;
  /** By broker. */
  readonly replicas: Map<number, number>;
}

/**
 * Refuses metadata that would not fit into the budget `metadata` of this controller or of a broker. Brokers tell their
 * limits in their heartbeats. Deletions, and changes that take no more memory, are never refused.
 */
export class MetadataRoom {
  private readonly nodeId: number;
  private readonly own: LastingPart;
  private readonly index: PartitionIndex;
  private readonly logger: LimitedLogger;
  private readonly limits = new Map<number, number>();

  constructor(nodeId: number, own: LastingPart, index: PartitionIndex, logger: LimitedLogger) {
    this.nodeId = nodeId;
    this.own = own;
    this.index = index;
    this.logger = logger;
  }

  /** `limitBytes` is -1 from Apache Kafka and earlier releases. */
  takeLimit({ cluster }: MetadataImage, brokerId: number, limitBytes: number): void {
    for (const id of this.limits.keys()) if (!cluster.brokers.has(id)) this.limits.delete(id);
    if (limitBytes >= 0 && cluster.brokers.has(brokerId)) this.limits.set(brokerId, limitBytes);
    else this.limits.delete(brokerId);
  }

  /** Returns `result` if its records fit. */
  admitted<T>(image: MetadataImage, result: ControllerResult<T>): ControllerResult<T> {
    this.begin(image)(result.records);
    return result;
  }

  begin(image: MetadataImage): AdmitRecords {
    const admitted: Growth = { bytes: 0, replicas: new Map() };
    return records => {
      const { bytes, replicas } = growthOf(image, records);
      const factor = records.every(isSetting) ? SETTINGS_FACTOR : 1;
      const lookup = this.index.at(image.topics);
      for (const [id, limitBytes] of new Map(this.limits).set(this.nodeId, this.own.limitBytes)) {
        // A broker that is down must not stop the cluster with its last limit.
        if (id !== this.nodeId && image.cluster.brokers.get(id)?.fenced !== false) continue;
        const addedBytes = bytes + (replicas.get(id) ?? 0) * REPLICA_BYTES;
        const count = lookup.replicaCount(id) + (admitted.replicas.get(id) ?? 0);
        const usedBytes = metadataBytesOf(image, count) + admitted.bytes;
        if (addedBytes > 0 && usedBytes + addedBytes > limitBytes * factor)
          throw this.refusal(id, { usedBytes, addedBytes, limitBytes });
      }
      admitted.bytes += bytes;
      for (const [id, count] of replicas) admitted.replicas.set(id, count + (admitted.replicas.get(id) ?? 0));
    };
  }

  private refusal(
    node: number,
    figures: Record<'usedBytes' | 'addedBytes' | 'limitBytes', number>,
  ): KafkaError {
    const { usedBytes, addedBytes, limitBytes } = figures;
    this.own.refusals++;
    this.logger.warn('memory', 'a node has no memory for more metadata: see odradek why memory', {
      node,
      ...figures,
    });
    const kib = (bytes: number): number => Math.ceil(Math.max(0, bytes) / 1024);
    return new KafkaError(
      Errors.POLICY_VIOLATION,
      `the change needs ${kib(addedBytes)} KiB of memory on node ${node}, which has ${kib(limitBytes - usedBytes)} KiB ` +
        'left for metadata: delete what is unused, or give the node more memory',
    );
  }
}

function isSetting(record: MetadataRecord): boolean {
  if (record.type !== 'ConfigRecord') return false;
  const { resourceType } = record.data;
  return resourceType === ConfigResourceType.TOPIC || resourceType === ConfigResourceType.BROKER;
}

function growthOf(image: MetadataImage, records: readonly MetadataRecord[]): Growth {
  const growth: Growth = { bytes: 0, replicas: new Map() };
  for (const record of records) {
    growth.bytes += bytesOf(image, record);
    for (const id of newReplicasOf(image, record))
      growth.replicas.set(id, (growth.replicas.get(id) ?? 0) + 1);
  }
  return growth;
}

function newReplicasOf({ topics }: MetadataImage, { type, data }: MetadataRecord): readonly number[] {
  if (type === 'PartitionRecord') return data.replicas;
  if (type !== 'PartitionChangeRecord' || !data.replicas) return [];
  const present = topics.partitionById(data.topicId, data.partitionId)?.replicas ?? [];
  return data.replicas.filter(id => !present.includes(id));
}

function bytesOf(image: MetadataImage, { type, data }: MetadataRecord): number {
  switch (type) {
    case 'TopicRecord':
      return TOPIC_BYTES;
    case 'PartitionRecord':
      return PARTITION_BYTES;
    case 'ConfigRecord': {
      const present = image.configs.values(data.resourceType, data.resourceName).get(data.name);
      return (data.value?.length ?? -1) > (present?.length ?? -1) ? rowBytesOf(data) : 0;
    }
    case 'ClientQuotaRecord':
      return data.remove || image.clientQuotas.quotas(data.entity)?.has(data.key) ? 0 : rowBytesOf(data);
    case 'UserScramCredentialRecord':
      return Math.max(0, rowBytesOf(data) - rowBytesOf(image.scram.credential(data.mechanism, data.name)));
    case 'AccessControlEntryRecord':
    case 'DelegationTokenRecord':
      return rowBytesOf(data);
    default:
      return 0;
  }
}
