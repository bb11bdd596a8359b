import { ByteReader } from '../../../../common/base/bytes/byte-reader.ts';
import { ZERO_UUID } from '../../../../common/base/uuid.ts';
import { metadataVersionSupports } from '../../../metadata/metadata-version.ts';
import { codecOf } from '../../../../common/protocol/codec.ts';
import type { Infer, Input, Message } from '../../../../common/protocol/schema.ts';
import {
  GroupMetadataKey,
  GroupMetadataValue,
  LegacyOffsetCommitKey,
  LegacyOffsetCommitValue,
  OffsetCommitKey,
  OffsetCommitValue,
} from '../../../../common/protocol/records/group-records.ts';
import * as stored from '../../../../common/protocol/records/group-records.ts';
import type { CoordinatorRecordSerde, SerializedRecord } from '../../runtime/coordinator-shard.ts';
import { decodeValue, encodeKey, encodeValue } from '../../../../common/protocol/coordinator-record-codec.ts';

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

/**
 * The messages for the key and the value of each record of consumer (KIP-848), share (KIP-932) and streams groups
 * (KIP-1071). All are written in version 0. Kafka 4.0 was the last to write `consumer-partitions`; since then it is only
 * removed.
 */
const MESSAGES = {
  'consumer-group': [stored.ConsumerGroupMetadataKey, stored.ConsumerGroupMetadataValue],
  'consumer-partitions': [
    stored.ConsumerGroupPartitionMetadataKey,
    stored.ConsumerGroupPartitionMetadataValue,
  ],
  'consumer-member': [stored.ConsumerGroupMemberMetadataKey, stored.ConsumerGroupMemberMetadataValue],
  'consumer-target': [
    stored.ConsumerGroupTargetAssignmentMetadataKey,
    stored.ConsumerGroupTargetAssignmentMetadataValue,
  ],
  'consumer-member-target': [
    stored.ConsumerGroupTargetAssignmentMemberKey,
    stored.ConsumerGroupTargetAssignmentMemberValue,
  ],
  'consumer-member-assignment': [
    stored.ConsumerGroupCurrentMemberAssignmentKey,
    stored.ConsumerGroupCurrentMemberAssignmentValue,
  ],
  'consumer-pattern': [stored.ConsumerGroupRegularExpressionKey, stored.ConsumerGroupRegularExpressionValue],
  'share-group': [stored.ShareGroupMetadataKey, stored.ShareGroupMetadataValue],
  'share-member': [stored.ShareGroupMemberMetadataKey, stored.ShareGroupMemberMetadataValue],
  'share-target': [
    stored.ShareGroupTargetAssignmentMetadataKey,
    stored.ShareGroupTargetAssignmentMetadataValue,
  ],
  'share-member-target': [
    stored.ShareGroupTargetAssignmentMemberKey,
    stored.ShareGroupTargetAssignmentMemberValue,
  ],
  'share-member-assignment': [
    stored.ShareGroupCurrentMemberAssignmentKey,
    stored.ShareGroupCurrentMemberAssignmentValue,
  ],
  'share-state-topics': [
    stored.ShareGroupStatePartitionMetadataKey,
    stored.ShareGroupStatePartitionMetadataValue,
  ],
  'streams-group': [stored.StreamsGroupMetadataKey, stored.StreamsGroupMetadataValue],
  'streams-topology': [stored.StreamsGroupTopologyKey, stored.StreamsGroupTopologyValue],
  'streams-member': [stored.StreamsGroupMemberMetadataKey, stored.StreamsGroupMemberMetadataValue],
  'streams-target': [
    stored.StreamsGroupTargetAssignmentMetadataKey,
    stored.StreamsGroupTargetAssignmentMetadataValue,
  ],
  'streams-member-target': [
    stored.StreamsGroupTargetAssignmentMemberKey,
    stored.StreamsGroupTargetAssignmentMemberValue,
  ],
  'streams-member-assignment': [
    stored.StreamsGroupCurrentMemberAssignmentKey,
    stored.StreamsGroupCurrentMemberAssignmentValue,
  ],
} as const;

type Messages = typeof MESSAGES;

/** The records of consumer, share and streams groups, which are immutable values in memory. */
export type ValueGroupRecord = {
  [Type in keyof Messages]: {
    readonly type: Type;
    readonly key: Infer<Messages[Type][0]>;
    /** Null for a tombstone. */
    readonly value: Infer<Messages[Type][1]> | null;
  };
}[keyof Messages];

/** The records of groups of one type. */
export type RecordOfType<Type extends string> = Extract<ValueGroupRecord, { type: `${Type}-${string}` }>;
export type ConsumerGroupRecord = RecordOfType<'consumer'>;
export type ShareGroupRecord = RecordOfType<'share'>;
export type StreamsGroupRecord = RecordOfType<'streams'>;

/** The records of `__consumer_offsets` that the group coordinator keeps. */
export type GroupRecord = OffsetCommitRecord | GroupMetadataRecord | ValueGroupRecord;

const FORMATS_BY_NUMBER = new Map(
  Object.entries<readonly [Message, Message]>(MESSAGES).map(([type, [key, value]]) => [
    key.apiKey,
    { type, key, value },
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
    const [key, value]: readonly [Message, Message] = MESSAGES[record.type];
    return {
      key: encodeKey(key, record.key as Input<Message>),
      value: record.value && encodeValue(value, 0, record.value as Input<Message>),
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
      const format = FORMATS_BY_NUMBER.get(type);
      if (format === undefined) return undefined;
      return {
        type: format.type,
        key: codecOf(format.key, 0).decode(keyReader),
        value: value && decodeValue(format.value, value),
      } as ValueGroupRecord;
    }
  }
}

const EMPTY_OFFSET = { leaderEpoch: -1, expireTimestamp: -1, topicId: ZERO_UUID };
