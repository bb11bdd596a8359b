import { FeatureName } from '../../metadata/features.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { type MetadataRecord, metadataRecord } from '../../metadata/records/metadata-record.ts';
import { metadataVersionSupports } from '../../metadata/metadata-version.ts';
import { MIN_ISR } from '../configs/default-min-isr.ts';

export interface ActivationState {
  readonly image: MetadataImage;
  /** Whether the log ends in a transaction that its leader did not finish. */
  readonly inTransaction: boolean;
  /** Reads the bootstrap records that formatting wrote, for an empty log. */
  readonly bootstrapRecords: () => readonly MetadataRecord[];
  /** See `firstMinIsr`. */
  readonly minInsyncReplicas: string;
}

/**
 * The batch that a controller writes when it becomes active. It aborts an open transaction and gives an empty log its
 * bootstrap records. With eligible leader replicas it also records `min.insync.replicas`, because all controllers must
 * use the same value.
 */
export function activationRecords(state: ActivationState): MetadataRecord[] {
  const records: MetadataRecord[] = [];
  if (state.inTransaction) {
    records.push(
      metadataRecord('AbortTransactionRecord', { reason: 'the controller that began it is gone' }),
    );
  }
  if (state.image.features.finalizedVersions.size > 0) return records;
  const bootstrapRecords = state.bootstrapRecords();
  const level = levelIn(bootstrapRecords, FeatureName.METADATA_VERSION);
  const inTransaction = metadataVersionSupports.transactions(level);
  if (inTransaction) records.push(metadataRecord('BeginTransactionRecord', { name: 'Bootstrap records' }));
  records.push(...bootstrapRecords);
  if (levelIn(bootstrapRecords, FeatureName.ELIGIBLE_LEADER_REPLICAS_VERSION) > 0) {
    records.push(
      metadataRecord('ConfigRecord', {
        resourceType: ConfigResourceType.BROKER,
        resourceName: '',
        name: MIN_ISR,
        value: state.minInsyncReplicas,
      }),
    );
  }
  if (inTransaction) records.push(metadataRecord('EndTransactionRecord', {}));
  return records;
}

function levelIn(records: readonly MetadataRecord[], feature: string): number {
  for (const record of records) {
    if (record.type === 'FeatureLevelRecord' && record.data.name === feature) return record.data.featureLevel;
  }
  return 0;
}
