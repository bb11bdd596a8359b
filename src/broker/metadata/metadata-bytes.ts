import type { MetadataImage } from './image/metadata-image.ts';

/** The memory of a topic and of a partition on every node. */
export const TOPIC_BYTES = 2_000;
export const PARTITION_BYTES = 600;
/** The memory of a replica that has been written to, with its log and its first segments. */
export const REPLICA_BYTES = 16_000;

/** The memory that `image` takes on a node with `replicas`. */
export function metadataBytesOf({ topics, rowBytes }: MetadataImage, replicas: number): number {
  return (
    topics.size * TOPIC_BYTES + topics.partitionCount * PARTITION_BYTES + rowBytes + replicas * REPLICA_BYTES
  );
}
