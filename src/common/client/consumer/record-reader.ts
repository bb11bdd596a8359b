import type { Offset } from '../../base/int64.ts';
import { fetchFrom, type PartitionAnswer } from '../cluster/fetch.ts';
import { FetchSize } from '../cluster/fetch-size.ts';
import { addressKey, type HostAndPort } from '../connection/network-client.ts';
import { Errors, isRetriable, KafkaError } from '../../protocol/errors.ts';
import { type ClusterClient, RefusedError } from '../cluster/cluster-client.ts';
import { type ReadRecord, readFetched } from './fetched-records.ts';
import type { HeldBack } from './held-back.ts';
import { EARLIEST, type LATEST, type Position, positionsAt } from '../cluster/list-offsets.ts';
import { TopicLeaders } from '../cluster/topic-leaders.ts';
import { partitionKey } from '../cluster/topic-partition.ts';

export interface ReaderOptions {
  /** Leave out records of transactions that are open or aborted. */
  readonly onlyCommitted?: boolean;
  /** With `onlyCommitted`, it learns where open transactions hold records back. */
  readonly heldBack?: HeldBack;
  /** Where to continue if a position is out of range. Default: {@link EARLIEST}. */
  readonly reset?: typeof EARLIEST | typeof LATEST;
  /** Called when the reader continues at `to`, because the position `from` is out of range. */
  readonly onReset?: (from: Position, to: Offset) => void;
}

const PARTITION_BYTES = 1024 * 1024;
const ANSWER_BYTES = 8 * 1024 * 1024;

/** Fetches records from the leaders of partitions, and tracks the position in each partition. */
export class RecordReader {
  private readonly client: ClusterClient;
  private readonly options: ReaderOptions;
  private readonly leaders: TopicLeaders;
  private readonly positions: Map<string, Position>;
  /** By the `addressKey` of the leader. */
  private readonly sizes = new Map<string, FetchSize>();
  private isStale = true;

  constructor(client: ClusterClient, positions: readonly Position[], options: ReaderOptions = {}) {
    this.client = client;
    this.options = options;
    this.positions = new Map(positions.map(each => [partitionKey(each.topic, each.partition), each]));
    this.leaders = new TopicLeaders(client, [...new Set(positions.map(({ topic }) => topic))]);
  }

  /** The positions after the records that {@link poll} has returned. */
  get next(): readonly Position[] {
    return [...this.positions.values()];
  }

  /** Fetches the next records, in order within each partition. Waits up to `waitMs`. Rejects with `KafkaError`. */
  async poll(waitMs: number): Promise<ReadRecord[]> {
    if (this.isStale) await this.leaders.refresh();
    this.isStale = false;
    const { groups, leaderless } = this.leaders.group(this.next);
    if (leaderless.length > 0) this.isStale = true;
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
    const { clock } = this.client.runtime;
    const size = this.sizes.get(addressKey(leader)) ?? new FetchSize(() => ANSWER_BYTES);
    this.sizes.set(addressKey(leader), size);
    const [{ maxBytes }, begunMs] = [size, clock.monotonicMs()];
    let answers: PartitionAnswer[];
    try {
      answers = await fetchFrom(this.client, 'read records', leader, {
        positions,
        maxWaitMs: waitMs,
        maxBytes,
        partitionMaxBytes: PARTITION_BYTES,
        onlyCommitted: this.options.onlyCommitted,
      });
    } catch (error) {
      if (!(error instanceof KafkaError) || !isRetriable(error.code)) throw error;
      await this.client.pause(100);
      this.isStale = true;
      return [];
    }
    const bytes = answers.reduce((sum, each) => sum + each.bytes.length, 0);
    size.onAnswer(bytes, clock.monotonicMs() - begunMs);
    const found: ReadRecord[][] = [];
    for (const answer of answers) found.push(await this.take(answer));
    if (bytes >= maxBytes / 2) this.putLast(answers.filter(each => each.bytes.length > 0));
    return found.flat();
  }

  /** A broker fills its answer in the order of the request, so the partitions that had no room come first next time. */
  private putLast(answers: readonly PartitionAnswer[]): void {
    for (const { topic, partition } of answers) {
      const key = partitionKey(topic, partition);
      const position = this.positions.get(key)!;
      this.positions.delete(key);
      this.positions.set(key, position);
    }
  }

  private async take(answer: PartitionAnswer): Promise<ReadRecord[]> {
    const { topic, partition, errorCode } = answer;
    const key = partitionKey(topic, partition);
    const position = this.positions.get(key)!;
    if (errorCode === Errors.OFFSET_OUT_OF_RANGE) {
      const { reset = EARLIEST } = this.options;
      const [next] = await positionsAt(this.client, [{ topic, partition }], reset, this.options);
      this.positions.set(key, next!);
      this.options.onReset?.(position, next!.offset);
      return [];
    }
    if (errorCode !== Errors.NONE) {
      if (!isRetriable(errorCode)) throw new RefusedError(errorCode, `read ${key}`, undefined);
      this.isStale = true;
      return [];
    }
    const fetched = readFetched(answer, position.offset);
    this.positions.set(key, { ...position, offset: fetched.nextOffset });
    if (this.options.onlyCommitted === true) this.options.heldBack?.see(answer, fetched.nextOffset);
    return fetched.records;
  }
}
