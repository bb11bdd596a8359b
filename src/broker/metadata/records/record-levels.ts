import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { MetadataRecord, MetadataRecordType } from './metadata-record.ts';
import { metadataVersionOf } from '../metadata-version.ts';

/**
 * For each version of each record, from version 0 on: the first level of `metadata.version` at which every node reads
 * it. A node exits when it reads a record that it does not know, so no record is written below its level.
 */
export const RECORD_LEVELS: Readonly<Record<MetadataRecordType, readonly number[]>> = {
  RegisterBrokerRecord: [7, 7, 8, 17, 30],
  UnregisterBrokerRecord: [7],
  TopicRecord: [7],
  PartitionRecord: [7, 17, 23],
  ConfigRecord: [7],
  PartitionChangeRecord: [7, 17, 23],
  FenceBrokerRecord: [7],
  UnfenceBrokerRecord: [7],
  RemoveTopicRecord: [7],
  DelegationTokenRecord: [14],
  UserScramCredentialRecord: [11],
  FeatureLevelRecord: [7],
  ClientQuotaRecord: [7],
  ProducerIdsRecord: [7],
  BrokerRegistrationChangeRecord: [7, 7, 17, 30],
  AccessControlEntryRecord: [7],
  RemoveAccessControlEntryRecord: [7],
  NoOpRecord: [7],
  ZkMigrationStateRecord: [8],
  RemoveUserScramCredentialRecord: [11],
  BeginTransactionRecord: [13],
  EndTransactionRecord: [13],
  AbortTransactionRecord: [13],
  RemoveDelegationTokenRecord: [14],
  RegisterControllerRecord: [15],
  ClearElrRecord: [23],
  UnregisterControllerRecord: [33],
};

/** The newest version of a record that may be written at a level of `metadata.version`. */
export function recordVersionAt(type: MetadataRecordType, metadataVersion: number): number {
  return Math.max(
    0,
    RECORD_LEVELS[type].findLastIndex(level => level <= metadataVersion),
  );
}

/** Throws UNSUPPORTED_VERSION for a record that some node may not know at that level of `metadata.version`. */
export function checkRecordLevel({ type, version }: MetadataRecord, metadataVersion: number): void {
  const level = RECORD_LEVELS[type][version] ?? Number.POSITIVE_INFINITY;
  if (level <= metadataVersion) return;
  const remedy =
    metadataVersionOf(level) === undefined ? 'which this version does not support yet' : 'raise it first';
  const text = `this needs metadata.version ${level}, ${remedy}; the cluster is at ${metadataVersion} (${type})`;
  throw new KafkaError(Errors.UNSUPPORTED_VERSION, text);
}
