import { ByteReader, MalformedError } from '../../../../common/base/bytes/byte-reader.ts';
import { ByteWriter } from '../../../../common/base/bytes/byte-writer.ts';
import { codecOf } from '../../../../common/protocol/codec.ts';
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../../../common/protocol/records/data.ts';
import type { Infer, Message } from '../../../../common/protocol/schema.ts';

/**
 * Returns the topics in the JoinGroup metadata of consumers. All versions of ConsumerProtocolSubscription begin with
 * `version int16 | topics []string`. Returns `undefined` if a subscription cannot be read: a client may use the
 * protocol type `consumer` with its own format.
 */
export function subscribedTopicsOf(subscriptions: readonly Buffer[]): ReadonlySet<string> | undefined {
  const topics = new Set<string>();
  // The bytes of the last list of topics that was read. Most members have the same list.
  let known: Buffer | undefined;
  try {
    for (const subscription of subscriptions) {
      if (known?.equals(subscription.subarray(0, known.length)) === true) continue;
      const reader = new ByteReader(subscription);
      if (reader.int16() < 0) return undefined;
      const count = reader.int32();
      if (count < 0 || count * 2 > reader.remaining) return undefined;
      for (let i = 0; i < count; i++) topics.add(reader.utf8(reader.int16()));
      known = subscription.subarray(0, subscription.length - reader.remaining);
    }
  } catch {
    return undefined;
  }
  return topics;
}

/**
 * Returns the partitions in the SyncGroup assignments of consumers, by topic. All versions of
 * ConsumerProtocolAssignment begin with `version int16 | assigned partitions [](topic string, partitions []int32)`. An
 * assignment may be empty. Returns `undefined` if one cannot be read.
 */
export function assignedPartitionsOf(
  assignments: readonly Buffer[],
): ReadonlyMap<string, ReadonlySet<number>> | undefined {
  const assigned = new Map<string, Set<number>>();
  try {
    for (const assignment of assignments) {
      if (assignment.length === 0) continue;
      const reader = new ByteReader(assignment);
      if (reader.int16() < 0) return undefined;
      const topics = reader.int32();
      if (topics < 0 || topics * 6 > reader.remaining) return undefined;
      for (let i = 0; i < topics; i++) {
        const topic = reader.utf8(reader.int16());
        const partitions = assigned.get(topic) ?? new Set();
        const count = reader.int32();
        if (count < 0 || count * 4 > reader.remaining) return undefined;
        for (let j = 0; j < count; j++) partitions.add(reader.int32());
        assigned.set(topic, partitions);
      }
    }
  } catch {
    return undefined;
  }
  return assigned;
}

/** Decodes a consumer's JoinGroup metadata. Throws `MalformedError`. */
export function decodeSubscription(metadata: Buffer): ConsumerProtocolSubscription {
  return decode(ConsumerProtocolSubscription, metadata);
}

/** Decodes a consumer's SyncGroup assignment. An empty buffer has no partitions. Throws `MalformedError`. */
export function decodeAssignment(assignment: Buffer): ConsumerProtocolAssignment {
  return assignment.length === 0
    ? { assignedPartitions: [], userData: null }
    : decode(ConsumerProtocolAssignment, assignment);
}

/** Encodes an assignment in the version of the consumer's `subscription`. */
export function encodeAssignment(
  assignedPartitions: ConsumerProtocolAssignment['assignedPartitions'],
  subscription: Buffer,
): Buffer {
  const version = versionOf(ConsumerProtocolAssignment, new ByteReader(subscription));
  const writer = new ByteWriter();
  writer.int16(version);
  codecOf(ConsumerProtocolAssignment, version).encode(writer, { assignedPartitions, userData: null });
  return writer.concat();
}

function decode<M extends Message>(message: M, bytes: Buffer): Infer<M> {
  const reader = new ByteReader(bytes);
  return codecOf(message, versionOf(message, reader)).decode(reader);
}

/** Reads the version. A newer one is read as the latest known version, because it only appends fields. */
function versionOf(message: Message, reader: ByteReader): number {
  const version = reader.int16();
  if (version < message.minVersion)
    throw new MalformedError(`version ${version} of ${message.name} is not known`);
  return Math.min(version, message.maxVersion);
}
