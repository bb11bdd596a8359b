import type { HostAndPort, NetworkClient } from '../../client/connection/network-client.ts';
import { askEndOffsets } from '../../client/cluster/end-offsets.ts';
import type { EndOffset } from '../../coordinator/group/share/share-group-service.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/topic-partition.ts';
import type { MetadataImage } from '../../metadata/metadata-image.ts';
import { Errors, errorCodeOf } from '../../protocol/errors.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';

export interface EndOffsetReaderOptions {
  readonly nodeId: number;
  readonly metadata: () => MetadataImage;
  readonly replicaManager: ReplicaManager;
  /** Returns the address of another broker's inter-broker listener; `undefined` if it is unknown. */
  readonly addressOf: (brokerId: number) => HostAndPort | undefined;
  /** The connections to other brokers. They must not be used for anything else. */
  readonly client: NetworkClient;
  readonly requestTimeoutMs: () => number;
}

/** Asks the leaders of partitions, on this broker and on others, for the offset that consumers can read up to. */
export class EndOffsetReader {
  private readonly options: EndOffsetReaderOptions;

  constructor(options: EndOffsetReaderOptions) {
    this.options = options;
  }

  /** The end of each partition, or an error code, in the order of `partitions`. */
  async read(partitions: readonly TopicPartition[]): Promise<EndOffset[]> {
    const { nodeId, metadata } = this.options;
    const byLeader = new Map<number, TopicPartition[]>();
    for (const each of partitions) {
      const leader = metadata().topics.partition(each.topic, each.partition)?.leader ?? -1;
      const others = byLeader.get(leader);
      if (others === undefined) byLeader.set(leader, [each]);
      else others.push(each);
    }
    const ends = new Map<string, EndOffset>();
    await Promise.all(
      Array.from(byLeader, async ([leader, own]) => {
        const found = leader === nodeId ? own.map(each => this.readHere(each)) : await this.ask(leader, own);
        for (const [index, each] of own.entries()) ends.set(topicPartitionKey(each), found[index]!);
      }),
    );
    return partitions.map(each => ends.get(topicPartitionKey(each))!);
  }

  close(): void {
    this.options.client.close();
  }

  private readHere(partition: TopicPartition): EndOffset {
    try {
      const { highWatermark } = this.options.replicaManager.partitionOrThrow(partition).leaderLog();
      return { errorCode: Errors.NONE, offset: highWatermark };
    } catch (error) {
      return { errorCode: errorCodeOf(error), offset: -1 };
    }
  }

  /** In the order of `partitions`. */
  private async ask(leader: number, partitions: readonly TopicPartition[]): Promise<EndOffset[]> {
    const { addressOf, client, requestTimeoutMs } = this.options;
    const address = addressOf(leader);
    const failed = (errorCode: number) => partitions.map(() => ({ errorCode, offset: -1 }));
    if (address === undefined) return failed(Errors.LEADER_NOT_AVAILABLE);
    try {
      return await askEndOffsets(client, address, partitions, requestTimeoutMs());
    } catch (error) {
      return failed(errorCodeOf(error));
    }
  }
}
