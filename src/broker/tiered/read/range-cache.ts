import { ALLOCATION_BYTES, VIEW_BYTES } from '../../../common/base/bytes/buffer-overhead.ts';
import { MemoryReference, memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import { countWhile } from '../../../common/base/collections/count-while.ts';
import { HEADER_SIZE_UP_TO_MAGIC } from '../../../common/record/record-batch.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { RemoteSegment } from '../remote-segment.ts';

const MIB = 1024 * 1024;
/** Larger reads are divided into requests of this size: the default of `max.partition.fetch.bytes`. */
export const CHUNK_BYTES = MIB;
/** The memory that an entry of a cache takes beside its content. */
export const ENTRY_BYTES = ALLOCATION_BYTES + VIEW_BYTES + 500;
/** The parts of the budget that may be kept for each purpose, for all readers together. */
const KEPT_SHARES = { ahead: 2 / 3, rest: 1 / 3 } as const;
const UNUSED_MS = 30_000;
/** The time between two looks for unused ranges. */
const SWEEP_MS = 5_000;

/** `ahead`: downloaded before a reader asks for it. `rest`: downloaded by a read, and left over by it. */
type Purpose = keyof typeof KEPT_SHARES;

/** The bytes of one download. */
interface Range {
  readonly id: RemoteSegment['id'];
  start: number;
  /** Exclusive. */
  readonly end: number;
  /** `undefined` until the download has succeeded, and after the release. */
  memory: MemoryReference | undefined;
  readonly loading: Promise<void>;
  /** The reads that have not got their bytes yet. */
  users: number;
  /** Set while a reader is expected to come for the bytes from the position `from` on. */
  kept: { readonly purpose: Purpose; readonly from: number } | undefined;
  /** Monotonic clock. */
  usedMs: number;
}

/** Fills `target` with the records of `segment` from `position` on. */
type Download = (segment: RemoteSegment, target: Buffer, position: number) => Promise<void>;

/**
 * The downloaded records of remote segments. A read downloads only the bytes that are missing, and readers of the same
 * bytes share one download. Bytes that are kept for a reader are never evicted, because they would be paid for twice:
 * if there is no room, no more are kept. A failure is not kept.
 */
export class RangeCache {
  /** The size of all ranges, also of running downloads. */
  bytes = 0;
  private readonly runtime: Pick<Runtime, 'clock' | 'timers'>;
  private readonly bytesMax: number;
  private readonly download: Download;
  /** The ranges of each segment by position. They do not overlap. */
  private readonly segments = new Map<RemoteSegment['id'], Range[]>();
  /** In the order of their last use. */
  private readonly ranges = new Set<Range>();
  private readonly keptBytes: Record<Purpose, number> = { ahead: 0, rest: 0 };
  private timer: Timer | undefined;

  constructor(runtime: Pick<Runtime, 'clock' | 'timers' | 'memory'>, download: Download) {
    this.runtime = runtime;
    this.download = download;
    this.bytesMax = runtime.memory.tierRecords.limitBytes;
    runtime.memory.tierRecords.usedBytes = () => this.bytes;
  }

  /** Whether the rest of a read that begins now can be kept. The other half of the room is for running reads. */
  get hasRoomForRest(): boolean {
    return this.keptBytes.rest < (this.bytesMax * KEPT_SHARES.rest) / 2;
  }

  /** Returns `length` bytes of a segment, which must lie within it. The caller releases them. */
  async read(segment: RemoteSegment, position: number, length: number): Promise<MemoryReference> {
    const end = position + length;
    const ranges: Range[] = [];
    for (let next = position; next < end; next = ranges.at(-1)!.end) {
      const range = this.at(segment, next) ?? this.start(segment, next, end - next);
      range.users++;
      this.touch(range, undefined);
      ranges.push(range);
    }
    try {
      await Promise.all(ranges.map(range => range.loading));
      const parts = ranges.map(({ memory, start }) =>
        memory!.bytes.subarray(Math.max(0, position - start), end - start),
      );
      return parts.length === 1 ? new MemoryReference(parts[0]!) : joined(parts, length);
    } finally {
      for (const range of ranges) {
        range.users--;
        this.releaseIfUnused(range);
      }
    }
  }

  /**
   * Keeps the range that has `position` for a reader that will continue there, if there is room. Without such a range,
   * it first starts a download of up to `missingBytes`. Returns the end of the range; `undefined` if nothing is kept.
   */
  keep(segment: RemoteSegment, position: number, purpose: Purpose, missingBytes = 0): number | undefined {
    const known = this.at(segment, position);
    // Another reader may be further behind in the same range.
    const from = Math.min(position, known?.kept?.from ?? position);
    const bytes = ENTRY_BYTES + (known === undefined ? missingBytes : known.end - from);
    const ownBytes = known?.kept?.purpose === purpose ? keptSizeOf(known) : 0;
    if (this.keptBytes[purpose] - ownBytes + bytes > this.bytesMax * KEPT_SHARES[purpose]) return undefined;
    if (known === undefined && missingBytes === 0) return undefined;
    const range = known ?? this.start(segment, position, missingBytes);
    this.touch(range, { purpose, from });
    return range.end;
  }

  /** Drops the ranges of the segments whose ids start with `prefix`. */
  forget(prefix: string): void {
    for (const range of this.ranges) if (range.id.startsWith(prefix)) this.drop(range);
  }

  private at({ id }: RemoteSegment, position: number): Range | undefined {
    const ranges = this.segments.get(id) ?? [];
    const range = ranges[slotOf(ranges, position)];
    return range !== undefined && range.start <= position ? range : undefined;
  }

  /** Starts the download of up to `bytes` at a position that no range has. */
  private start(segment: RemoteSegment, start: number, bytes: number): Range {
    const { id, sizeInBytes } = segment;
    const ranges = this.segments.get(id) ?? [];
    const slot = slotOf(ranges, start);
    // A read asks for the header of the batch after its end, which is not worth a request of its own.
    const length = bytes <= CHUNK_BYTES + HEADER_SIZE_UP_TO_MAGIC ? bytes : CHUNK_BYTES;
    const end = Math.min(start + length, ranges[slot]?.start ?? sizeInBytes);
    const memory = memoryPool.take(end - start);
    const loading = this.download(segment, memory.bytes, start).then(
      () => {
        range.memory = memory;
        this.releaseIfUnused(range);
      },
      (error: unknown) => {
        this.drop(range);
        throw error;
      },
    );
    // A download ahead has no caller. The next read meets its failure again.
    loading.catch(() => {});
    const range: Range = { id, start, end, memory: undefined, loading, users: 0, kept: undefined, usedMs: 0 };
    ranges.splice(slot, 0, range);
    this.segments.set(id, ranges);
    this.ranges.add(range);
    this.bytes += ENTRY_BYTES + end - start;
    this.timer ??= this.runtime.timers.after(SWEEP_MS, () => this.sweep());
    this.evict();
    return range;
  }

  private touch(range: Range, kept: Range['kept']): void {
    this.setKept(range, kept);
    range.usedMs = this.runtime.clock.monotonicMs();
    this.ranges.delete(range);
    this.ranges.add(range);
  }

  private setKept(range: Range, kept: Range['kept']): void {
    if (range.kept !== undefined) this.keptBytes[range.kept.purpose] -= keptSizeOf(range);
    range.kept = kept;
    if (kept !== undefined) this.keptBytes[kept.purpose] += keptSizeOf(range);
  }

  /** Frees the least recently used bytes that are kept for no reader. */
  private evict(): void {
    for (const range of this.ranges) {
      if (this.bytes <= this.bytesMax) return;
      const { memory, kept, start, end } = range;
      if (memory === undefined || range.users > 0) continue;
      if (kept === undefined) this.drop(range);
      else if (kept.from > start) {
        range.memory = joined([memory.bytes.subarray(kept.from - start)], end - kept.from);
        range.start = kept.from;
        this.bytes -= kept.from - start;
        memory.release();
      }
    }
  }

  private sweep(): void {
    this.timer = undefined;
    const nowMs = this.runtime.clock.monotonicMs();
    for (const range of this.ranges) {
      if (nowMs - range.usedMs <= UNUSED_MS) break;
      if (range.memory !== undefined) this.drop(range);
    }
    if (this.ranges.size > 0) this.timer = this.runtime.timers.after(SWEEP_MS, () => this.sweep());
  }

  private drop(range: Range): void {
    if (!this.ranges.delete(range)) return;
    const ranges = this.segments.get(range.id)!;
    ranges.splice(slotOf(ranges, range.start), 1);
    if (ranges.length === 0) this.segments.delete(range.id);
    this.setKept(range, undefined);
    this.bytes -= ENTRY_BYTES + range.end - range.start;
    this.releaseIfUnused(range);
    if (this.ranges.size > 0) return;
    this.timer?.cancel();
    this.timer = undefined;
  }

  private releaseIfUnused(range: Range): void {
    if (range.users > 0 || this.ranges.has(range)) return;
    range.memory?.release();
    range.memory = undefined;
  }
}

/** The slot of the first range that ends after `position`. */
function slotOf(ranges: readonly Range[], position: number): number {
  return countWhile(ranges.length, slot => ranges[slot]!.end <= position);
}

function keptSizeOf({ kept, end }: Range): number {
  return ENTRY_BYTES + end - kept!.from;
}

/** A copy of `parts`, which have `length` bytes together. */
function joined(parts: readonly Buffer[], length: number): MemoryReference {
  const whole = memoryPool.take(length);
  let at = 0;
  for (const part of parts) at += part.copy(whole.bytes, at);
  return whole;
}
