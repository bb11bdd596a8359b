import { ByteReader } from '../../../common/base/bytes/byte-reader.ts';
import { codecOf } from '../../../common/protocol/codec.ts';
import {
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateKey,
  ShareUpdateValue,
} from '../../../common/protocol/records/share-records.ts';
import type { CoordinatorRecordSerde, SerializedRecord } from '../runtime/coordinator-shard.ts';
import { decodeValue, encodeKey, encodeValue } from '../../../common/protocol/coordinator-record-codec.ts';

/** The whole state of a share partition; a null value removes it. */
export interface ShareSnapshotRecord {
  readonly type: 'snapshot';
  readonly key: ShareSnapshotKey;
  readonly value: ShareSnapshotValue | null;
}

/** A change to the state, which consists of the last snapshot and the updates after it. */
export interface ShareUpdateRecord {
  readonly type: 'update';
  readonly key: ShareUpdateKey;
  readonly value: ShareUpdateValue;
}

/** The records of `__share_group_state`. */
export type ShareRecord = ShareSnapshotRecord | ShareUpdateRecord;

const VALUE_VERSION = 0;

/**
 * The bytes of the records of `__share_group_state`:
 *
 *     key:   type int16 (0 snapshot, 1 update) | group id | topic id | partition
 *     value: version int16 (0) | fields, or null
 */
export const shareRecordSerde: CoordinatorRecordSerde<ShareRecord> = {
  serialize(record: ShareRecord): SerializedRecord {
    if (record.type === 'update') {
      return {
        key: encodeKey(ShareUpdateKey, record.key),
        value: encodeValue(ShareUpdateValue, VALUE_VERSION, record.value),
      };
    }
    return {
      key: encodeKey(ShareSnapshotKey, record.key),
      value: record.value && encodeValue(ShareSnapshotValue, VALUE_VERSION, record.value),
    };
  },

  deserialize(keyBytes: Buffer, value: Buffer | null): ShareRecord | undefined {
    const reader = new ByteReader(keyBytes);
    switch (reader.int16()) {
      case ShareSnapshotKey.apiKey: {
        const key = codecOf(ShareSnapshotKey, 0).decode(reader);
        return { type: 'snapshot', key, value: value && decodeValue(ShareSnapshotValue, value) };
      }
      case ShareUpdateKey.apiKey: {
        const key = codecOf(ShareUpdateKey, 0).decode(reader);
        // Updates have no tombstones: the snapshot's tombstone removes the state.
        return value === null
          ? undefined
          : { type: 'update', key, value: decodeValue(ShareUpdateValue, value) };
      }
      default:
        return undefined;
    }
  },
};
