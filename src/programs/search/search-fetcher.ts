import type { MemoryReference } from '../../common/base/bytes/counted-memory.ts';
import type { Offset } from '../../common/base/int64.ts';
import { type ClusterClient, RefusedError } from '../../common/client/cluster/cluster-client.ts';
import { fetchFrom, type PartitionAnswer } from '../../common/client/cluster/fetch.ts';
import { EARLIEST, listOffsets } from '../../common/client/cluster/list-offsets.ts';
import { TopicLeaders } from '../../common/client/cluster/topic-leaders.ts';
import { partitionKey } from '../../common/client/cluster/topic-partition.ts';
import { HeldBack } from '../../common/client/consumer/held-back.ts';
import { addressKey, type HostAndPort } from '../../common/client/connection/network-client.ts';
import { Errors, isRetriable, KafkaError } from '../../common/protocol/errors.ts';
import { Sleepers } from '../../common/runtime/waits.ts';
import type { PartitionSearch } from './partition-search.ts';
import type { SearchQuery } from './search-query.ts';

/** A leader prepares one response while the search reads the other. */
const REQUESTS_PER_LEADER = 2;
const REQUESTS_MAX = 16;
const REQUEST_BYTES = 2 * 1024 * 1024;
/** The records exist, so a leader uses this time only to read from remote storage. */
const FETCH_WAIT_MS = 500;
const RETRY_MS = 200;
/** The interval at which a search that follows asks for new records. It never holds a connection with a long poll. */
const POLL_MS = 250;
const NEW_PARTITIONS_MS = 5_000;
/** A partition is given up when so many attempts in a row have failed, over so long a time. */
const GIVE_UP_MS = 30_000;
const GIVE_UP_ATTEMPTS = 3;

interface Response {
  readonly leader: string;
  readonly partitions: readonly PartitionSearch[];
  /** The answers by partition, or the error of the request. */
  readonly answers: ReadonlyMap<number, PartitionAnswer> | { readonly error: unknown };
  /** The first offsets of the partitions that have answered OFFSET_OUT_OF_RANGE. */
  readonly logStarts: ReadonlyMap<number, Offset>;
  readonly frame: MemoryReference | undefined;
}

/** The failed attempts in a row of one partition. */
export interface Stall {
  readonly sinceMs: number;
  readonly attempts: number;
  readonly reason: string;
}

/**
 * Fetches for the partitions of a search from all leaders at once, and follows changes of leaders. A partition has one
 * request at a time and advances only by the records in its response, so a retry neither skips nor repeats a record.
 */
export class SearchFetcher {
  readBytes = 0;
  readonly stalls = new Map<PartitionSearch, Stall>();
  readonly heldBack: HeldBack;
  private readonly client: ClusterClient;
  private readonly query: SearchQuery;
  private readonly leaders: TopicLeaders;
  private readonly responses: Response[] = [];
  /** The requests that are under way or not processed, by leader. */
  private readonly requests = new Map<string, number>();
  private requestCount = 0;
  /** When each partition may be fetched again; infinite while it has a request. */
  private readonly dueMs = new Map<PartitionSearch, number>();
  /** Partitions that got nothing, and go first in their next request: only the first is sure to get a batch. */
  private readonly alone = new Set<PartitionSearch>();
  private refreshAtMs = Number.POSITIVE_INFINITY;
  private isRefreshing = false;
  private readonly idle: Sleepers;

  constructor(client: ClusterClient, query: SearchQuery) {
    this.client = client;
    this.idle = new Sleepers(client.runtime.timers);
    this.heldBack = new HeldBack(client.runtime.clock);
    this.query = query;
    this.leaders = new TopicLeaders(client, [query.topic]);
  }

  get partitionCount(): number {
    return this.leaders.partitions.length;
  }

  private get nowMs(): number {
    return this.client.runtime.clock.monotonicMs();
  }

  /** Must be awaited once before the first fetch. */
  async refresh(): Promise<void> {
    this.isRefreshing = true;
    this.refreshAtMs =
      this.query.follows === true ? this.nowMs + NEW_PARTITIONS_MS : Number.POSITIVE_INFINITY;
    // Without new leaders the fetches go on failing, and their errors are reported.
    await this.leaders.refresh().catch(() => {});
    this.isRefreshing = false;
  }

  /** Sends requests for `wanted`, as far as there is room. The most urgent partitions come first. */
  send(wanted: readonly PartitionSearch[]): void {
    const { nowMs } = this;
    if (nowMs >= this.refreshAtMs && !this.isRefreshing) void this.refresh();
    const { groups, leaderless } = this.leaders.group(
      wanted.filter(each => (this.dueMs.get(each) ?? 0) <= nowMs),
    );
    for (const each of leaderless) this.fail(each, this.leaders.noLeaderError(each).message);
    for (let round = 0; round < REQUESTS_PER_LEADER; round++) {
      for (const { leader, items } of groups) {
        const key = addressKey(leader);
        const open = this.requests.get(key) ?? 0;
        if (items.length === 0 || open >= REQUESTS_PER_LEADER || this.requestCount >= REQUESTS_MAX) continue;
        this.requests.set(key, open + 1);
        this.requestCount++;
        void this.fetch(leader, items.splice(0, this.countForRequest(items)));
      }
    }
  }

  /** Hands one response to its partitions. Without one, it waits for one for a short time. */
  async receive(hitsWanted: number): Promise<void> {
    const response = this.responses.shift();
    if (response === undefined) return this.idle.sleep(RETRY_MS / 2);
    const { leader, partitions, answers, logStarts, frame } = response;
    for (const each of partitions) {
      this.dueMs.delete(each);
      if (each.isRead) continue;
      if ('error' in answers) this.refused(each, answers.error);
      else await this.take(each, answers.get(each.partition), logStarts.get(each.partition), hitsWanted);
    }
    frame?.release();
    this.requests.set(leader, this.requests.get(leader)! - 1);
    this.requestCount--;
  }

  private countForRequest(items: readonly PartitionSearch[]): number {
    let bytes = 0;
    const count = items.findIndex((each, at) => {
      // Most partitions at their end have nothing to send, so they need little room.
      bytes += each.isAtKnownEnd ? 1024 : each.fetchBytes;
      return at > 0 && (bytes > REQUEST_BYTES || this.alone.has(each));
    });
    return count < 0 ? items.length : count;
  }

  private async fetch(leader: HostAndPort, partitions: readonly PartitionSearch[]): Promise<void> {
    const { topic, onlyCommitted = true } = this.query;
    for (const each of partitions) this.dueMs.set(each, Number.POSITIVE_INFINITY);
    let frame: MemoryReference | undefined;
    let answers: Response['answers'];
    let logStarts: Response['logStarts'] = new Map();
    try {
      const query = {
        positions: partitions.map(({ partition, fetchOffset, fetchBytes }) => ({
          topic,
          partition,
          offset: fetchOffset,
          maxBytes: fetchBytes,
        })),
        maxWaitMs: partitions.some(each => each.isAtKnownEnd) ? 0 : FETCH_WAIT_MS,
        maxBytes: REQUEST_BYTES,
        onlyCommitted,
      };
      const found = await fetchFrom(this.client, 'read records', leader, query, {
        onFrame: received => {
          frame = received;
        },
      });
      answers = new Map(found.map(each => [each.partition, each]));
      logStarts = await this.logStartsOf(found.filter(each => each.errorCode === Errors.OFFSET_OUT_OF_RANGE));
    } catch (error) {
      answers = { error };
    }
    this.responses.push({ leader: addressKey(leader), partitions, answers, logStarts, frame });
    this.idle.wakeAll();
  }

  private async logStartsOf(answers: readonly PartitionAnswer[]): Promise<Map<number, Offset>> {
    if (answers.length === 0) return new Map();
    const { topic } = this.query;
    const queries = answers.map(({ partition }) => ({ topic, partition, timestamp: EARLIEST }));
    const found = await listOffsets(this.client, queries, { waitMs: 0 });
    return new Map(
      queries.flatMap(({ partition }) => {
        const start = found.get(partitionKey(topic, partition));
        return start === undefined || start instanceof KafkaError ? [] : [[partition, start.offset]];
      }),
    );
  }

  private async take(
    search: PartitionSearch,
    answer: PartitionAnswer | undefined,
    logStart: Offset | undefined,
    hitsWanted: number,
  ): Promise<void> {
    const { topic, partition, fetchOffset } = search;
    const what = `read ${partitionKey(topic, partition)}`;
    if (logStart !== undefined && logStart > fetchOffset) return search.startAt(logStart);
    if (answer !== undefined && answer.errorCode !== Errors.NONE) {
      return this.refused(search, new RefusedError(answer.errorCode, what, undefined));
    }
    const bytes = answer?.bytes ?? Buffer.alloc(0);
    const abortedTransactions = answer?.abortedTransactions ?? null;
    this.readBytes += bytes.length;
    const { onlyCommitted = true, follows = false } = this.query;
    const end = onlyCommitted ? answer?.lastStableOffset : answer?.highWatermark;
    search.knownEnd = end ?? search.knownEnd;
    const hasAdvanced = await search.take({ topic, partition, bytes, abortedTransactions }, hitsWanted);
    if (onlyCommitted && follows && answer !== undefined) this.heldBack.see(answer, search.fetchOffset);
    if (hasAdvanced || search.isAtKnownEnd) {
      this.stalls.delete(search);
      this.alone.delete(search);
      if (search.isAtKnownEnd) this.dueMs.set(search, this.nowMs + POLL_MS);
    } else if (this.alone.has(search))
      this.fail(search, `the leader sends no records from offset ${fetchOffset} on`);
    else this.alone.add(search);
  }

  private refused(search: PartitionSearch, error: unknown): void {
    if (!(error instanceof KafkaError) || error.code === Errors.TOPIC_AUTHORIZATION_FAILED) throw error;
    // A new leader may lag for a moment, and brokers answer a failure of remote storage as an unknown error.
    const mayPass = error.code === Errors.OFFSET_OUT_OF_RANGE || error.code === Errors.UNKNOWN_SERVER_ERROR;
    if (mayPass || isRetriable(error.code)) this.fail(search, error.message);
    else search.giveUp(error.message);
  }

  private fail(search: PartitionSearch, reason: string): void {
    const { nowMs } = this;
    const { sinceMs = nowMs, attempts = 0 } = this.stalls.get(search) ?? {};
    this.stalls.set(search, { sinceMs, attempts: attempts + 1, reason });
    this.dueMs.set(search, nowMs + RETRY_MS);
    this.refreshAtMs = Math.min(this.refreshAtMs, nowMs + RETRY_MS / 2);
    if (attempts + 1 >= GIVE_UP_ATTEMPTS && nowMs - sinceMs >= GIVE_UP_MS) search.giveUp(reason);
  }
}
