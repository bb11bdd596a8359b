import type { Offset } from '../../base/int64.ts';
import type { HostAndPort } from '../connection/network-client.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { FetchRequest, FetchResponse } from '../../protocol/messages/01-fetch.ts';
import { type ClusterClient, RefusedError } from '../cluster/cluster-client.ts';
import { type ReadRecord, readFetched } from './fetched-records.ts';
import { EARLIEST, LATEST, listOffsets } from '../cluster/list-offsets.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { byTopic, partitionKey, type TopicPartition } from '../cluster/topic-partition.ts';

/** Where a partition is read from next. */
export interface Position extends TopicPartition {
  readonly offset: Offset;
}

export interface ReaderOptions {
  /** Leave out records of transactions that are open or aborted. */
  readonly onlyCommitted?: boolean;
  /** Where to go on if the records at a position are gone. Default: {@link EARLIEST}. */
  readonly reset?: typeof EARLIEST | typeof LATEST;
}

const PARTITION_BYTES = 1024 * 1024;
const ANSWER_BYTES = 8 * 1024 * 1024;
const LAST_VERSION_WITH_NAMES = 12;

/** Reads partitions from positions on. */
export class RecordReader {
  private readonly client: ClusterClient;
  private readonly options: ReaderOptions;
  private readonly leaders: TopicLeaders;
  private readonly positions: Map<string, Position>;
  private isStale = true;

  constructor(client: ClusterClient, positions: readonly Position[], options: ReaderOptions = {}) {
    this.client = client;
    this.options = options;
    this.positions = new Map(positions.map(each => [partitionKey(each.topic, each.partition), each]));
    this.leaders = new TopicLeaders(client, [...new Set(positions.map(({ topic }) => topic))]);
  }

  /** Where each partition is read from next, after what {@link poll} has returned. */
  get next(): readonly Position[] {
    return [...this.positions.values()];
  }

  /** The next records, by partition in order; none if none come in `waitMs`. Rejects with `KafkaError`. */
  async poll(waitMs: number): Promise<ReadRecord[]> {
    if (this.isStale) await this.leaders.refresh();
    this.isStale = false;
    const { groups, homeless } = this.leaders.group(this.next);
    if (homeless.length > 0) this.isStale = true;
    if (groups.length === 0) {
      await this.client.pause(waitMs);
      return [];
    }
    const answers = await Promise.all(groups.map(({ leader, items }) => this.fetch(leader, items, waitMs)));
    return answers.flat();
  }

  private async fetch(
    leader: HostAndPort,
    positions: readonly Position[],
    waitMs: number,
  ): Promise<ReadRecord[]> {
    let answer: FetchResponse;
    try {
      answer = await this.client.send(
        'read records',
        leader,
        { request: FetchRequest, response: FetchResponse },
        {
          maxWaitMs: waitMs,
          minBytes: 1,
          maxBytes: ANSWER_BYTES,
          isolationLevel: this.options.onlyCommitted === true ? 1 : 0,
          topics: Array.from(byTopic(positions), ([topic, partitions]) => ({
            topic,
            partitions: partitions.map(({ partition, offset }) => ({
              partition,
              fetchOffset: offset,
              partitionMaxBytes: PARTITION_BYTES,
            })),
          })),
          forgottenTopicsData: [],
        },
        { minVersion: 4, maxVersion: LAST_VERSION_WITH_NAMES },
      );
    } catch (error) {
      if (!(error instanceof KafkaError) || !isRetriable(error.code)) throw error;
      await this.client.pause(100);
      this.isStale = true;
      return [];
    }
    const found: ReadRecord[] = [];
    for (const { topic, partitions } of answer.responses) {
      for (const each of partitions) found.push(...(await this.take(topic, each)));
    }
    return found;
  }

  private async take(
    topic: string,
    answer: FetchResponse['responses'][number]['partitions'][number],
  ): Promise<ReadRecord[]> {
    const { partitionIndex: partition, errorCode, records, abortedTransactions } = answer;
    const key = partitionKey(topic, partition);
    const position = this.positions.get(key)!;
    if (errorCode === Errors.OFFSET_OUT_OF_RANGE) {
      const [next] = await positionsAt(this.client, [{ topic, partition }], this.options.reset ?? EARLIEST);
      this.positions.set(key, next!);
      return [];
    }
    if (errorCode !== Errors.NONE) {
      if (!isRetriable(errorCode)) throw new RefusedError(errorCode, `read ${key}`, undefined);
      this.isStale = true;
      return [];
    }
    const bytes = records ?? Buffer.alloc(0);
    const fetched = readFetched({ topic, partition, bytes, abortedTransactions }, position.offset);
    this.positions.set(key, { ...position, offset: fetched.nextOffset });
    return fetched.records;
  }
}

/**
 * The positions of partitions at a time: of the first record from then on, or the end if there is none. `timestamp` may
 * be {@link EARLIEST} or {@link LATEST}.
 */
export async function positionsAt(
  client: ClusterClient,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<Position[]> {
  const found = await listOffsets(
    client,
    partitions.map(each => ({ ...each, timestamp })),
  );
  const positions = partitions.map(each => {
    const answer = found.get(partitionKey(each.topic, each.partition))!;
    if (answer instanceof KafkaError) throw answer;
    return { ...each, offset: answer.offset };
  });
  const past = positions.filter(({ offset }) => offset === -1);
  if (past.length === 0 || timestamp === LATEST) return positions;
  const ends = await positionsAt(client, past, LATEST);
  return [...positions.filter(({ offset }) => offset !== -1), ...ends];
}
