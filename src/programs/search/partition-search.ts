import { add64, diff64, max64, min64, type Offset, sub64 } from '../../common/base/int64.ts';
import type { FetchedPartition, ReadRecord } from '../../common/client/consumer/fetched-records.ts';
import { FetchScan, keyId, type ScanContext } from './fetch-scan.ts';
import type { OffsetRange } from './search-cursor.ts';
import type { UnreadRange } from './search-events.ts';
import { memoryOf, type Problems, Tally } from './tally.ts';

const FETCH_BYTES_MIN = 16 * 1024;
const FETCH_BYTES_MAX = 1024 * 1024;
/** The size of a window. Each window reads the batch at its edge a second time. */
const WINDOW_BYTES = 8 * 1024 * 1024;
/** The factor by which fetches and windows grow: the first hits come soon, and a long search has few round trips. */
const GROWTH = 4;

export interface PartitionContext extends ScanContext {
  readonly isNewestFirst: boolean;
  /** The problems of the whole search. */
  readonly problems: Problems;
  /** The memory for the hits of one partition that wait for their turn. */
  readonly heldBytesMax: number;
  readonly firstWindowOffsets: number;
}

/**
 * The state of a search in one partition: the offsets that are left, and the hits that were not handed out yet.
 *
 * A log can only be read forward. For the newest first, it is read in windows from its end to its start, and the hits
 * of a window count when the whole window is read. A window with too many hits is dropped, and a smaller one is read.
 *
 *     from              windowFrom     position     to               range.to
 *      |  not read yet      |   in `window`  |       |   read already   |
 */
export class PartitionSearch {
  readonly topic: string;
  readonly partition: number;
  /** Why the rest of the partition is not read. */
  obstacle: string | undefined;
  /** The time up to which (newest first: down to which) the partition has been read; `undefined` at first. */
  reachedMs: number | undefined;
  heldBytes = 0;
  /** The end of the partition as far as it is known, for a search that follows. */
  knownEnd: Offset;
  private readonly context: PartitionContext;
  private readonly range: OffsetRange;
  private scannedOffsets = 0;
  private from: Offset;
  private to: Offset;
  private windowFrom: Offset = 0;
  private position: Offset;
  private window = new Tally();
  /** The next hit is the last element. */
  private held: ReadRecord[] = [];
  private newerKeys: Set<string> | undefined;
  private grownBytes = FETCH_BYTES_MIN;
  private bytesPerOffset = 0;
  private batchBytes = 0;

  /** `end` is the end of the partition when the search starts. */
  constructor(context: PartitionContext, range: OffsetRange, end: Offset) {
    this.context = context;
    this.topic = context.query.topic;
    this.partition = range.partition;
    this.range = range;
    this.knownEnd = end;
    this.from = range.from;
    this.position = range.from;
    // A resumed search for the latest records must see the keys again that it had passed.
    this.to = range.top ?? range.to;
    this.newerKeys = context.query.latestPerKey === true ? new Set() : undefined;
    if (context.isNewestFirst) this.startWindow(context.firstWindowOffsets);
  }

  /** Whether there is nothing more to fetch. */
  get isRead(): boolean {
    return this.from >= this.to || this.obstacle !== undefined;
  }

  get isAtKnownEnd(): boolean {
    return this.context.query.follows === true && this.position >= this.knownEnd;
  }

  get fetchOffset(): Offset {
    return this.position;
  }

  get fetchBytes(): number {
    const end = this.context.query.follows === true ? this.knownEnd : this.to;
    const expected = diff64(end, this.position) * this.bytesPerOffset * 1.1 + this.batchBytes;
    return Math.ceil(Math.max(FETCH_BYTES_MIN, this.batchBytes, Math.min(expected, this.grownBytes)));
  }

  get heldCount(): number {
    return this.held.length;
  }

  get keyCount(): number {
    return this.newerKeys?.size ?? 0;
  }

  get nextHit(): ReadRecord | undefined {
    return this.held.at(-1);
  }

  takeHit(): ReadRecord {
    const hit = this.held.pop()!;
    this.heldBytes -= memoryOf(hit);
    return hit;
  }

  /** The offsets whose hits were not handed out; `undefined` if there are none. */
  get remaining(): OffsetRange | undefined {
    const { partition, nextHit, range } = this;
    const { isNewestFirst, query } = this.context;
    const from = isNewestFirst ? this.from : (nextHit?.offset ?? this.from);
    const to = isNewestFirst && nextHit !== undefined ? add64(nextHit.offset, 1) : min64(this.to, range.to);
    const top = query.latestPerKey === true ? (range.top ?? range.to) : undefined;
    return from < to ? { partition, from, to, top } : undefined;
  }

  /** The offsets that were read, without those that {@link remaining} has again because of their hits. */
  get readOffsets(): number {
    const { nextHit } = this;
    if (nextHit === undefined) return this.scannedOffsets;
    const again = this.context.isNewestFirst
      ? diff64(nextHit.offset, this.to) + 1
      : diff64(this.from, nextHit.offset);
    return Math.max(0, this.scannedOffsets - again);
  }

  unreadRange(reason: string): UnreadRange {
    const end = this.context.query.follows === true ? this.knownEnd : min64(this.to, this.range.to);
    return {
      partition: this.partition,
      fromOffset: this.from,
      toOffset: max64(this.from, sub64(end, 1)),
      reason,
    };
  }

  giveUp(reason: string): void {
    this.obstacle = reason;
    this.window = new Tally();
    this.newerKeys = undefined;
  }

  /** Skips the offsets before `logStart`, which were deleted. */
  startAt(logStart: Offset): void {
    const from = min64(logStart, this.to);
    const reason = 'the records were deleted after the search had started';
    const toOffset = sub64(from, 1);
    this.context.problems.unread.push({ partition: this.partition, fromOffset: this.from, toOffset, reason });
    this.from = from;
    this.position = from;
    if (this.context.isNewestFirst) this.startWindow(diff64(this.to, from));
  }

  /** Checks the records of a response for {@link fetchOffset}. Resolves to false if the response had none. */
  async take(fetched: FetchedPartition, hitsWanted: number): Promise<boolean> {
    const { isNewestFirst, heldBytesMax } = this.context;
    const { position } = this;
    const scan = new FetchScan(this.context, fetched, {
      from: position,
      to: this.to,
      tally: this.window,
      hitsMax: isNewestFirst ? Number.POSITIVE_INFINITY : hitsWanted,
      bytesMax: heldBytesMax,
      newerKeys: this.newerKeys,
    });
    await scan.run();
    if (scan.batchOffsets > 0) {
      this.bytesPerOffset = scan.batchBytes / scan.batchOffsets;
      this.batchBytes = scan.largestBatchBytes;
      const grown = scan.isFull ? scan.batchBytes : this.grownBytes * GROWTH;
      this.grownBytes = Math.min(FETCH_BYTES_MAX, grown);
    }
    this.position = scan.next;
    if (!isNewestFirst) this.endRun();
    else if (scan.isFull)
      this.startWindow(diff64(scan.next, this.window.hits[0]?.offset ?? this.windowFrom) / 2);
    else if (scan.next >= this.to) this.endWindow();
    if (scan.obstacle !== undefined) this.giveUp(scan.obstacle);
    return scan.next > position || scan.isFull || scan.obstacle !== undefined;
  }

  private endRun(): void {
    this.scannedOffsets += diff64(this.position, this.from);
    this.from = this.position;
    this.reachedMs = this.window.lastMs ?? this.reachedMs;
    this.hold(this.window.hits.reverse());
    this.window = new Tally();
  }

  private startWindow(offsets: number): void {
    const size = Math.max(1, Math.floor(Math.min(offsets, Number.MAX_SAFE_INTEGER)));
    this.windowFrom = max64(this.from, sub64(this.to, size));
    this.position = this.windowFrom;
    this.window = new Tally();
  }

  private endWindow(): void {
    const { hits, keys, bytes, firstMs } = this.window;
    const offsets = diff64(this.to, this.windowFrom);
    const isWanted = ({ key, offset }: ReadRecord): boolean =>
      offset < this.range.to && keys.get(keyId(key!)) === offset;
    this.hold(this.newerKeys === undefined ? hits : hits.filter(isWanted));
    for (const id of keys.keys()) this.newerKeys!.add(id);
    this.scannedOffsets += Math.max(0, diff64(min64(this.to, this.range.to), this.windowFrom));
    this.to = this.windowFrom;
    this.reachedMs = firstMs ?? this.reachedMs;
    if (this.isRead) this.newerKeys = undefined;
    const growth = Math.min(GROWTH, this.context.heldBytesMax / 2 / Math.max(1, bytes));
    this.startWindow(Math.min(offsets * growth, WINDOW_BYTES / this.bytesPerOffset));
  }

  /** `hits` come after the hits that wait already, and have their next one last. */
  private hold(hits: ReadRecord[]): void {
    this.context.problems.add(this.window.problems);
    if (hits.length === 0) return;
    for (const hit of hits) this.heldBytes += memoryOf(hit);
    this.held = hits.concat(this.held);
  }
}
