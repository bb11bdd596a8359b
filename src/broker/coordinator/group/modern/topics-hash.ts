import { type Int64, toInt64 } from '../../../../common/base/int64.ts';
import { uuidToBytes } from '../../../../common/base/uuid.ts';
import { xxh3 } from '../../../../common/base/bytes/xxh3.ts';
import type { ClusterImage } from '../../../metadata/image/cluster-image.ts';
import type { MetadataImage } from '../../../metadata/image/metadata-image.ts';
import type { TopicImage } from '../../../metadata/image/topics-image.ts';
import type { Steps } from '../../runtime/coordinator-shard.ts';

/** The version of the hashed layout. A new version gives different hashes. */
const FORM = 0;

/**
 * Hashes of the topics that groups subscribe to, as Apache Kafka 4.1 and later keep them in the records of a group: a
 * group gets a new assignment when the hash changes. The hash of a topic is computed once for each of its versions.
 *
 *     topic: 0 int8 | id | name | partitions int32 | for each partition: its number int32, its racks
 *     rack:  length int32 | name
 *     group: the hashes of its topics that exist, in the order of their names
 *
 * Numbers are little-endian; names are in UTF-16 with their length behind them.
 */
export class TopicsHash {
  private hashes = new WeakMap<TopicImage, bigint>();
  private hashesOfLists = new WeakMap<readonly TopicImage[], Int64>();
  private cluster: ClusterImage | undefined;

  /** 0 if none of the topics exists. */
  of(topics: Iterable<string>, { topics: image, cluster }: MetadataImage): Int64 {
    this.follow(cluster);
    const found = [...topics].sort().flatMap(name => image.topic(name) ?? []);
    return combined(found.map(topic => this.ofTopic(topic, cluster)));
  }

  /** As {@link of}, in steps, for topics that are sorted by name. The result is cached for each array. */
  *ofList(topics: readonly TopicImage[], cluster: ClusterImage): Steps<Int64> {
    this.follow(cluster);
    const known = this.hashesOfLists.get(topics);
    if (known !== undefined) return known;
    const hashes: bigint[] = [];
    for (const topic of topics) {
      if (!this.hashes.has(topic)) yield;
      hashes.push(this.ofTopic(topic, cluster));
    }
    const hash = combined(hashes);
    this.hashesOfLists.set(topics, hash);
    return hash;
  }

  /** Forgets all hashes if the racks of brokers may have changed. */
  private follow(cluster: ClusterImage): void {
    if (cluster === this.cluster) return;
    this.hashes = new WeakMap();
    this.hashesOfLists = new WeakMap();
    this.cluster = cluster;
  }

  private ofTopic(topic: TopicImage, cluster: ClusterImage): bigint {
    let hash = this.hashes.get(topic);
    if (hash === undefined) this.hashes.set(topic, (hash = xxh3(topicBytes(topic, cluster))));
    return hash;
  }
}

function combined(hashes: readonly bigint[]): Int64 {
  if (hashes.length === 0) return 0;
  const bytes = Buffer.alloc(8 * hashes.length);
  for (const [i, hash] of hashes.entries()) bytes.writeBigUInt64LE(hash, 8 * i);
  return toInt64(BigInt.asIntN(64, xxh3(bytes)));
}

function topicBytes({ id, name, partitions }: TopicImage, cluster: ClusterImage): Buffer {
  const idBytes = uuidToBytes(id);
  const parts = [Buffer.from([FORM]), idBytes.subarray(0, 8).reverse(), idBytes.subarray(8).reverse()];
  parts.push(...text(name), int32(partitions.length));
  partitions.forEach(({ replicas }, partition) => {
    parts.push(int32(partition));
    const racks = replicas.flatMap(replica => cluster.brokers.get(replica)?.rack ?? []);
    for (const rack of racks.sort()) parts.push(int32(rack.length), ...text(rack));
  });
  return Buffer.concat(parts);
}

function text(value: string): Buffer[] {
  return [Buffer.from(value, 'utf16le'), int32(value.length)];
}

function int32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeInt32LE(value);
  return bytes;
}
