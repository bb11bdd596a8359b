import { INT64_MAX } from '../../common/base/int64.ts';
import type { ClusterClient } from '../../common/client/cluster/cluster-client.ts';
import type { RecordDecoder } from '../decoding/decoders.ts';
import type { Clock } from '../../common/runtime/runtime.ts';
import type { ScanContext } from './fetch-scan.ts';
import { mergeHits, rankOf } from './merge-hits.ts';
import { type PartitionContext, PartitionSearch } from './partition-search.ts';
import { cursorText } from './search-cursor.ts';
import type { SearchCounts, SearchEnd, SearchEvent, SearchProgress } from './search-events.ts';
import { SearchFetcher } from './search-fetcher.ts';
import { type SearchPlan, waitingNow } from './search-plan.ts';
import { isNewestFirst } from './search-query.ts';
import { Problems } from './tally.ts';

const PROGRESS_MS = 250;
/** The memory for hits that wait for their turn, shared among the partitions. Each may hold one hit of any size. */
const HELD_BYTES = 16 * 1024 * 1024;
/** With more than this, hits are handed out although other partitions may have earlier ones. */
const HELD_BYTES_MAX = 4 * HELD_BYTES;
/** How long a partition that cannot be read holds back the hits of the others. */
const STALL_PATIENCE_MS = 3_000;
/** How often a search that follows looks for delayed records, of which a Fetch response does not tell. */
const WAITING_LOOK_MS = 2_000;
const FIRST_WINDOW_OFFSETS_MAX = 256;
const KEYS_MAX = 2_000_000;

/** One search from its plan to its end. It works only while its events are asked for. */
export class SearchRun {
  private readonly client: ClusterClient;
  private readonly clock: Clock;
  private readonly context: PartitionContext;
  private readonly decoder: RecordDecoder;
  private readonly plan: SearchPlan;
  private readonly fetcher: SearchFetcher;
  private readonly partitions: PartitionSearch[];
  private readonly startedMs: number;
  private progressAtMs: number;
  private hits = 0;
  private waitingOffsets = 0;
  private waitingLookAtMs = 0;

  constructor(client: ClusterClient, context: ScanContext, decoder: RecordDecoder, plan: SearchPlan) {
    const { query } = context;
    const count = Math.max(1, plan.ranges.length);
    const heldBytesMax = HELD_BYTES / count;
    const share = Math.ceil((2 * (query.limit ?? Number.POSITIVE_INFINITY)) / count);
    this.client = client;
    this.clock = client.runtime.clock;
    this.context = {
      ...context,
      isNewestFirst: isNewestFirst(query),
      problems: new Problems(),
      heldBytesMax,
      firstWindowOffsets: Math.min(FIRST_WINDOW_OFFSETS_MAX, share, heldBytesMax / 2048),
    };
    this.decoder = decoder;
    this.plan = plan;
    this.fetcher = new SearchFetcher(client, query);
    this.partitions = plan.ranges.map(
      range => new PartitionSearch(this.context, range, plan.ends.get(range.partition) ?? range.from),
    );
    this.startedMs = this.clock.monotonicMs();
    this.progressAtMs = this.startedMs + PROGRESS_MS;
  }

  private get hitsWanted(): number {
    return (this.context.query.limit ?? Number.POSITIVE_INFINITY) - this.hits;
  }

  private get isStopped(): boolean {
    return this.hitsWanted === 0 || this.context.signal?.aborted === true;
  }

  /** Whether this part of the search, or an earlier one, has passed records that it could not read or check. */
  private get hasGaps(): boolean {
    const { unread, undecodable } = this.context.problems;
    return this.plan.hasEarlierGaps || unread.length > 0 || undecodable.count > 0;
  }

  private get isProgressDue(): boolean {
    return this.clock.monotonicMs() >= this.progressAtMs;
  }

  async *events(): AsyncGenerator<SearchEvent, void, undefined> {
    const { turns, isNewestFirst } = this.context;
    await this.fetcher.refresh();
    while (!this.isStopped) {
      const isLast = this.isAtEnd();
      const isCrowded = this.partitions.reduce((sum, each) => sum + each.heldBytes, 0) > HELD_BYTES_MAX;
      const isAwaited = (each: PartitionSearch): boolean => !isLast && !isCrowded && this.isAwaited(each);
      for (const record of mergeHits(this.partitions, isNewestFirst, isAwaited)) {
        this.hits++;
        yield { type: 'hit', record, ...(await this.decoder.decode(record)) };
        if (turns.isOver) await turns.next();
        if (this.isStopped) break;
        if (this.isProgressDue) yield this.progress();
      }
      if (isLast || this.isStopped) break;
      this.addNewPartitions();
      if (this.context.query.follows === true && this.clock.monotonicMs() >= this.waitingLookAtMs)
        void this.lookForWaiting();
      this.fetcher.send(this.wanted());
      await this.fetcher.receive(this.hitsWanted);
      this.limitKeys();
      if (this.isProgressDue) yield this.progress();
    }
    yield this.end();
  }

  /** A search that follows ends when it loses a partition: it would otherwise miss records without saying so. */
  private isAtEnd(): boolean {
    if (this.context.query.follows !== true) return this.partitions.every(each => each.isRead);
    return this.plan.unplanned.size > 0 || this.partitions.some(each => each.isRead);
  }

  private isAwaited(partition: PartitionSearch): boolean {
    return !partition.isRead && !partition.isAtKnownEnd && !this.isStuck(partition);
  }

  private isStuck(partition: PartitionSearch): boolean {
    const stall = this.fetcher.stalls.get(partition);
    return stall !== undefined && this.clock.monotonicMs() - stall.sinceMs > STALL_PATIENCE_MS;
  }

  /** The partitions to fetch for. The partition that is furthest behind holds back the hits, and comes first. */
  private wanted(): PartitionSearch[] {
    const { heldBytesMax, isNewestFirst } = this.context;
    return this.partitions
      .filter(each => !each.isRead && each.heldBytes < heldBytesMax / 2 && each.heldCount < this.hitsWanted)
      .sort(
        (a, b) =>
          Number(a.heldCount > 0) - Number(b.heldCount > 0) ||
          rankOf(a.reachedMs, isNewestFirst) - rankOf(b.reachedMs, isNewestFirst),
      );
  }

  private addNewPartitions(): void {
    const { follows = false, partitions = [], onlyKeyPartition = false } = this.context.query;
    if (!follows || partitions.length > 0 || onlyKeyPartition) return;
    for (let partition = this.partitions.length; partition < this.fetcher.partitionCount; partition++) {
      this.partitions.push(new PartitionSearch(this.context, { partition, from: 0, to: INT64_MAX }, 0));
    }
  }

  private async lookForWaiting(): Promise<void> {
    this.waitingLookAtMs = Number.POSITIVE_INFINITY;
    const partitions = this.partitions.map(({ partition }) => partition);
    // If the brokers do not answer, the fetches fail too, and their errors are reported.
    this.waitingOffsets = await waitingNow(this.client, this.context.query, partitions).catch(() => 0);
    this.waitingLookAtMs = this.clock.monotonicMs() + WAITING_LOOK_MS;
  }

  private limitKeys(): void {
    if (this.partitions.reduce((sum, each) => sum + each.keyCount, 0) <= KEYS_MAX) return;
    const largest = this.partitions.reduce((a, b) => (b.keyCount > a.keyCount ? b : a));
    largest.giveUp(
      `the search has met more than ${KEYS_MAX} keys: search fewer partitions at a time, or one key`,
    );
  }

  private counts(): SearchCounts {
    const { undecodable, inapplicable } = this.context.problems;
    const readOffsets = this.partitions.reduce((sum, each) => sum + each.readOffsets, 0);
    return {
      totalOffsets: Math.max(this.plan.start.totalOffsets, readOffsets),
      readOffsets,
      readBytes: this.fetcher.readBytes,
      hits: this.hits,
      undecodable: undecodable.count,
      inapplicable: inapplicable.count,
      firstUndecodable: undecodable.first,
      firstInapplicable: inapplicable.first,
      elapsedMs: Math.round(this.clock.monotonicMs() - this.startedMs),
    };
  }

  private cursor(): string {
    const ranges = this.partitions.flatMap(each => each.remaining ?? []);
    const { owner, unplanned, query, start } = this.plan;
    const { fromTimeMs, toTimeMs } = query;
    return cursorText(owner, {
      ranges,
      unplanned: [...unplanned.keys()],
      fromTimeMs,
      toTimeMs,
      hasGaps: this.hasGaps,
      unstableOffsets: start.unstableOffsets,
      waitingOffsets: start.waitingOffsets,
    });
  }

  private progress(): SearchProgress {
    // The cursor of many partitions is long, so it comes less often.
    this.progressAtMs = this.clock.monotonicMs() + Math.max(PROGRESS_MS, this.partitions.length / 5);
    const unstableOffsets = this.fetcher.heldBack.partitions.reduce((sum, each) => sum + each.heldOffsets, 0);
    const stalled = [...this.fetcher.stalls]
      .filter(([each]) => !each.isRead && this.isStuck(each))
      .map(([{ partition }, { reason }]) => ({ partition, reason }));
    const unread = [...this.context.problems.unread];
    return {
      type: 'progress',
      ...this.counts(),
      cursor: this.cursor(),
      unstableOffsets,
      waitingOffsets: this.waitingOffsets,
      unread,
      stalled,
    };
  }

  private end(): SearchEnd {
    const { problems, query } = this.context;
    const unread = [
      ...problems.unread,
      ...Array.from(this.plan.unplanned, ([partition, reason]) => ({
        partition,
        fromOffset: 0,
        toOffset: -1,
        reason,
      })),
      ...this.partitions.flatMap(each => {
        const reason = each.obstacle ?? (each.isRead ? undefined : this.fetcher.stalls.get(each)?.reason);
        return reason === undefined ? [] : [each.unreadRange(reason)];
      }),
    ].sort((a, b) => a.partition - b.partition || (a.fromOffset < b.fromOffset ? -1 : 1));
    const hasMore =
      query.follows === true || this.partitions.some(each => !each.isRead || each.heldCount > 0);
    const { unstableOffsets, waitingOffsets } = this.plan.start;
    const isWhole = unread.length === 0 && !this.hasGaps && unstableOffsets + waitingOffsets === 0;
    const isResumable =
      this.plan.unplanned.size > 0 || this.partitions.some(each => each.remaining !== undefined);
    return {
      type: 'end',
      outcome: this.isStopped && hasMore ? 'stopped' : isWhole ? 'complete' : 'incomplete',
      ...this.counts(),
      unread,
      hasEarlierGaps: this.plan.hasEarlierGaps,
      unstableOffsets,
      waitingOffsets,
      cursor: isResumable ? this.cursor() : undefined,
    };
  }
}
