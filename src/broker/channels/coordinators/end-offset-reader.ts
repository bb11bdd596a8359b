import type { EndOffset } from '../../coordinator/group/share/share-group-service.ts';
import { ListOffsetsTimestamp } from '../../log/read/log-offset-lookup.ts';
import { type TopicPartition, topicPartitionKey } from '../../log/format/topic-partition.ts';
import { Errors, errorCodeOf } from '../../../common/protocol/errors.ts';
import { LIST_OFFSETS, type ListOffsetsResponse } from '../../../common/protocol/messages/02-list-offsets.ts';
import { CONSUMER } from '../../replication/fetch/fetch-params.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { LeaderChannel } from '../leader/leader-channel.ts';
import { partitionsByTopic } from '../leader/partitions-by-topic.ts';

/** The first version that answers with one offset, not with the offsets of segments. */
const ONE_OFFSET_MIN_VERSION = 1;

const { EARLIEST, LATEST } = ListOffsetsTimestamp;
type End = typeof EARLIEST | typeof LATEST;

/** Asks the leaders of partitions, on this broker and on others, for either end of what consumers can read. */
export class EndOffsetReader {
  private readonly channel: LeaderChannel;
  private readonly replicaManager: ReplicaManager;

  constructor(channel: LeaderChannel, replicaManager: ReplicaManager) {
    this.channel = channel;
    this.replicaManager = replicaManager;
  }

  /**
   * Returns the end of each partition, or an error code, in the order of `partitions`. `onEnd` gets each of them as
   * soon as its leader has answered.
   */
  read(
    partitions: readonly TopicPartition[],
    onEnd?: (partition: TopicPartition, end: EndOffset) => void,
  ): Promise<EndOffset[]> {
    return this.readAll(LATEST, partitions, onEnd);
  }

  /** As {@link read}, for the log start offsets. */
  readStarts(partitions: readonly TopicPartition[]): Promise<EndOffset[]> {
    return this.readAll(EARLIEST, partitions);
  }

  private async readAll(
    end: End,
    partitions: readonly TopicPartition[],
    onEnd?: (partition: TopicPartition, end: EndOffset) => void,
  ): Promise<EndOffset[]> {
    const byLeader = Map.groupBy(partitions, each => this.channel.leaderOf(each));
    const ends = new Map<TopicPartition, EndOffset>();
    await Promise.all(
      Array.from(byLeader, async ([leader, own]) => {
        const found = await this.ask(leader, end, own).catch(error =>
          own.map(() => failed(errorCodeOf(error))),
        );
        for (const [index, each] of own.entries()) {
          ends.set(each, found[index]!);
          onEnd?.(each, found[index]!);
        }
      }),
    );
    return partitions.map(each => ends.get(each)!);
  }

  close(): void {
    this.channel.close();
  }

  private ask(leader: number, end: End, partitions: readonly TopicPartition[]): Promise<EndOffset[]> {
    const topics = partitionsByTopic(partitions, (name, indexes) => ({
      name,
      partitions: indexes.map(partitionIndex => ({ partitionIndex, timestamp: end })),
    }));
    return this.channel.send(leader, {
      partitions,
      api: LIST_OFFSETS,
      minVersion: ONE_OFFSET_MIN_VERSION,
      body: { replicaId: CONSUMER, topics },
      ifLate: 'harmless',
      read: answer => endsIn(answer, partitions),
      here: () => Promise.all(partitions.map(each => this.readHere(end, each))),
    });
  }

  private async readHere(end: End, partition: TopicPartition): Promise<EndOffset> {
    try {
      const log = this.replicaManager.partitionOrThrow(partition).leaderLog();
      if (end === EARLIEST) return { errorCode: Errors.NONE, offset: log.logStartOffset };
      if (log.readers.readLimit !== undefined) await log.readers.readLimit.refresh();
      return { errorCode: Errors.NONE, offset: log.upperBound('highWatermark') };
    } catch (error) {
      return failed(errorCodeOf(error));
    }
  }
}

function failed(errorCode: number): EndOffset {
  return { errorCode, offset: -1 };
}

function endsIn({ topics }: ListOffsetsResponse, asked: readonly TopicPartition[]): EndOffset[] {
  const ends = new Map<string, EndOffset>();
  for (const { name, partitions } of topics) {
    for (const { partitionIndex, errorCode, offset } of partitions)
      ends.set(topicPartitionKey({ topic: name, partition: partitionIndex }), { errorCode, offset });
  }
  return asked.map(each => ends.get(topicPartitionKey(each)) ?? failed(Errors.UNKNOWN_SERVER_ERROR));
}
