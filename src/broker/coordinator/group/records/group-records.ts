import { ByteReader } from '../../../../common/base/bytes/byte-reader.ts';
import { ZERO_UUID } from '../../../../common/base/uuid.ts';
import { metadataVersionSupports } from '../../../metadata/metadata-version.ts';
import { codecOf } from '../../../../common/protocol/codec.ts';
import type { Input, Message } from '../../../../common/protocol/schema.ts';
import {
  ConsumerGroupCurrentMemberAssignmentKey,
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataKey,
  ConsumerGroupMemberMetadataValue,
  ConsumerGroupMetadataKey,
  ConsumerGroupMetadataValue,
  ConsumerGroupPartitionMetadataKey,
  ConsumerGroupPartitionMetadataValue,
  ConsumerGroupRegularExpressionKey,
  ConsumerGroupRegularExpressionValue,
  ConsumerGroupTargetAssignmentMemberKey,
  ConsumerGroupTargetAssignmentMemberValue,
  ConsumerGroupTargetAssignmentMetadataKey,
  ConsumerGroupTargetAssignmentMetadataValue,
  GroupMetadataKey,
  GroupMetadataValue,
  LegacyOffsetCommitKey,
  LegacyOffsetCommitValue,
  OffsetCommitKey,
  OffsetCommitValue,
} from '../../../../common/protocol/records/group-records.ts';
import type { CoordinatorRecordSerde, SerializedRecord } from '../../runtime/coordinator-shard.ts';
import { decodeValue, encodeKey, encodeValue } from '../../../../common/protocol/coordinator-record-codec.ts';
import { SHARE_GROUP_MESSAGES, type ShareGroupRecord } from './share-group-records.ts';
import { STREAMS_GROUP_MESSAGES, type StreamsGroupRecord } from './streams-group-records.ts';
import type { RecordOf } from './record-of.ts';

/** A committed offset; a null value removes it. */
export interface OffsetCommitRecord {
  readonly type: 'offset-commit';
  readonly key: OffsetCommitKey;
  readonly value: OffsetCommitValue | null;
}

/** A classic group with its members; a null value removes it. */
export interface GroupMetadataRecord {
  readonly type: 'group-metadata';
  readonly key: GroupMetadataKey;
  readonly value: GroupMetadataValue | null;
}

/** The records of groups of the consumer protocol (KIP-848). */
export type ConsumerGroupRecord =
  | RecordOf<'consumer-group', ConsumerGroupMetadataKey, ConsumerGroupMetadataValue>
  | RecordOf<'consumer-member', ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue>
  | RecordOf<
      'consumer-target',
      ConsumerGroupTargetAssignmentMetadataKey,
      ConsumerGroupTargetAssignmentMetadataValue
    >
  | RecordOf<
      'consumer-member-target',
      ConsumerGroupTargetAssignmentMemberKey,
      ConsumerGroupTargetAssignmentMemberValue
    >
  | RecordOf<
      'consumer-member-assignment',
      ConsumerGroupCurrentMemberAssignmentKey,
      ConsumerGroupCurrentMemberAssignmentValue
    >
  | RecordOf<'consumer-pattern', ConsumerGroupRegularExpressionKey, ConsumerGroupRegularExpressionValue>
  | RecordOf<'consumer-partitions', ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue>;

/** The records of `__consumer_offsets` that the group coordinator keeps. */
export type GroupRecord = OffsetCommitRecord | GroupMetadataRecord | ValueGroupRecord;

/** The records of consumer, share and streams groups, which are immutable values in memory. */
export type ValueGroupRecord = ConsumerGroupRecord | ShareGroupRecord | StreamsGroupRecord;

/**
 * All are written in version 0. Kafka 4.0 was the last to write `consumer-partitions`; since then it is only removed.
 */
const CONSUMER_GROUP_MESSAGES: Readonly<
  Record<ConsumerGroupRecord['type'], { readonly key: Message; readonly value: Message }>
> = {
  'consumer-group': { key: ConsumerGroupMetadataKey, value: ConsumerGroupMetadataValue },
  'consumer-partitions': {
    key: ConsumerGroupPartitionMetadataKey,
    value: ConsumerGroupPartitionMetadataValue,
  },
  'consumer-member': { key: ConsumerGroupMemberMetadataKey, value: ConsumerGroupMemberMetadataValue },
  'consumer-target': {
    key: ConsumerGroupTargetAssignmentMetadataKey,
    value: ConsumerGroupTargetAssignmentMetadataValue,
  },
  'consumer-member-target': {
    key: ConsumerGroupTargetAssignmentMemberKey,
    value: ConsumerGroupTargetAssignmentMemberValue,
  },
  'consumer-member-assignment': {
    key: ConsumerGroupCurrentMemberAssignmentKey,
    value: ConsumerGroupCurrentMemberAssignmentValue,
  },
  'consumer-pattern': {
    key: ConsumerGroupRegularExpressionKey,
    value: ConsumerGroupRegularExpressionValue,
  },
};

const VALUE_GROUP_MESSAGES = {
  ...CONSUMER_GROUP_MESSAGES,
  ...SHARE_GROUP_MESSAGES,
  ...STREAMS_GROUP_MESSAGES,
};

const VALUE_GROUP_TYPES: ReadonlyMap<number, ValueGroupRecord['type']> = new Map(
  Object.entries(VALUE_GROUP_MESSAGES).map(([type, { key }]) => [
    key.apiKey!,
    type as ValueGroupRecord['type'],
  ]),
);

/** The version that Apache Kafka writes, from 2.3 to 4.4. */
const GROUP_METADATA_VALUE_VERSION = 3;
const OFFSET_COMMIT_VALUE_VERSION = 4;
/** For clusters in which a broker may not know version 4. It has no topic id. */
const INFLEXIBLE_OFFSET_COMMIT_VALUE_VERSION = 3;
/** The only version with an expiry time. It is used if an OffsetCommit v2-v4 asks for a retention time. */
const EXPIRING_OFFSET_COMMIT_VALUE_VERSION = 1;

/**
 *     key:   type int16 (0, 1: committed offset; 2: classic group; 3 to 8, 16: consumer group; 10 to 15: share
 *            group; 17, 19 to 23: streams group) | fields
 *     value: version int16 | fields, or null
 *
 * Other types, which a later version has written, are skipped. Values are written in a version that every broker at
 * the level `metadataVersion` of `metadata.version` can read.
 */
export function groupRecordSerde(metadataVersion: () => number): CoordinatorRecordSerde<GroupRecord> {
  return { serialize: record => serialize(record, metadataVersion()), deserialize: deserializeGroupRecord };
}

function serialize(record: GroupRecord, metadataVersion: number): SerializedRecord {
  if (record.type === 'group-metadata') {
    return {
      key: encodeKey(GroupMetadataKey, record.key),
      value: record.value && encodeValue(GroupMetadataValue, GROUP_METADATA_VALUE_VERSION, record.value),
    };
  }
  if (record.type !== 'offset-commit') {
    const messages = VALUE_GROUP_MESSAGES[record.type];
    return {
      key: encodeKey(messages.key, record.key as Input<Message>),
      value: record.value && encodeValue(messages.value, 0, record.value as Input<Message>),
    };
  }
  const { key, value } = record;
  return {
    key: encodeKey(OffsetCommitKey, key),
    value: value && encodeValue(OffsetCommitValue, offsetVersion(value, metadataVersion), value),
  };
}

function offsetVersion({ expireTimestamp }: OffsetCommitValue, metadataVersion: number): number {
  if (expireTimestamp !== -1) return EXPIRING_OFFSET_COMMIT_VALUE_VERSION;
  return metadataVersionSupports.flexibleOffsets(metadataVersion)
    ? OFFSET_COMMIT_VALUE_VERSION
    : INFLEXIBLE_OFFSET_COMMIT_VALUE_VERSION;
}

export function deserializeGroupRecord(key: Buffer, value: Buffer | null): GroupRecord | undefined {
  const keyReader = new ByteReader(key);
  const type = keyReader.int16();
  switch (type) {
    case LegacyOffsetCommitKey.apiKey: {
      const legacy = value && decodeValue(LegacyOffsetCommitValue, value);
      return {
        type: 'offset-commit',
        key: codecOf(OffsetCommitKey, 0).decode(keyReader),
        value: legacy && { ...EMPTY_OFFSET, ...legacy },
      };
    }
    case OffsetCommitKey.apiKey:
      return {
        type: 'offset-commit',
        key: codecOf(OffsetCommitKey, 0).decode(keyReader),
        value: value && decodeValue(OffsetCommitValue, value),
      };
    case GroupMetadataKey.apiKey:
      return {
        type: 'group-metadata',
        key: codecOf(GroupMetadataKey, 0).decode(keyReader),
        value: value && decodeValue(GroupMetadataValue, value),
      };
    default: {
      const valueType = VALUE_GROUP_TYPES.get(type);
      if (valueType === undefined) return undefined;
      const messages = VALUE_GROUP_MESSAGES[valueType];
      return {
        type: valueType,
        key: codecOf(messages.key, 0).decode(keyReader),
        value: value && decodeValue(messages.value, value),
      } as ValueGroupRecord;
    }
  }
}

const EMPTY_OFFSET = { leaderEpoch: -1, expireTimestamp: -1, topicId: ZERO_UUID };
