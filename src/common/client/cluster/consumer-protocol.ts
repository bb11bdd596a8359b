import { ByteReader } from '../../base/bytes/byte-reader.ts';
import { ByteWriter } from '../../base/bytes/byte-writer.ts';
import { codecOf } from '../../protocol/codec.ts';
import { ConsumerProtocolAssignment, ConsumerProtocolSubscription } from '../../protocol/records/data.ts';
import type { Infer, Input, Message } from '../../protocol/schema.ts';
import { byTopic, type TopicPartition } from './topic-partition.ts';

/* The subscriptions and assignments that the consumers of a classic group exchange through their coordinator. */

export function encodeSubscription(topics: readonly string[]): Buffer {
  return encode(ConsumerProtocolSubscription, { topics: [...topics] });
}

export function subscribedTopics(subscription: Buffer): readonly string[] {
  return decode(ConsumerProtocolSubscription, subscription).topics;
}

export function encodeAssignment(partitions: readonly TopicPartition[]): Buffer {
  return encode(ConsumerProtocolAssignment, {
    assignedPartitions: Array.from(byTopic(partitions), ([topic, own]) => ({
      topic,
      partitions: own.map(({ partition }) => partition),
    })),
  });
}

/** Decodes a member's assignment. A member without partitions may have an empty buffer. */
export function assignedPartitions(assignment: Buffer): TopicPartition[] {
  if (assignment.length === 0) return [];
  return decode(ConsumerProtocolAssignment, assignment).assignedPartitions.flatMap(({ topic, partitions }) =>
    partitions.map(partition => ({ topic, partition })),
  );
}

/** Writes the version as an int16, then the message. All clients can read version 0. */
function encode<M extends Message>(message: M, value: Input<M>): Buffer {
  const writer = new ByteWriter();
  writer.int16(0);
  codecOf(message, 0).encode(writer, value as never);
  return writer.concat();
}

function decode<M extends Message>(message: M, bytes: Buffer): Infer<M> {
  const reader = new ByteReader(bytes);
  const version = Math.min(Math.max(0, reader.int16()), message.maxVersion);
  return codecOf(message, version).decode(reader) as Infer<M>;
}
