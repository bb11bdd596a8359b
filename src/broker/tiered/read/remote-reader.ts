import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import type { MemoryReference } from '../../../common/base/bytes/counted-memory.ts';
import { add64 } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import { SampledRate } from '../../../common/base/metrics/sampled-rate.ts';
import { Slots } from '../../../common/base/slots.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { IndexKind, OpenSegment, SegmentStore } from '../layout/segment-store.ts';
import type { RemoteSegment, TopicIdPartition } from '../remote-segment.ts';
import { StoreError } from '../store/object-store.ts';
import { DownloadCache } from './download-cache.ts';
import { IndexOutline } from './index-outline.ts';
import { CHUNK_BYTES, ENTRY_BYTES, RangeCache } from './range-cache.ts';
import { ReadHints } from './read-hints.ts';
import type { EntryTest, IndexPages, SearchedKind } from './remote-indexes.ts';

const OPEN_SEGMENTS_MAX = 2_000;
/** Each pass over an index holds a piece of 1 MiB. */
const INDEX_PASSES_MAX = 32;
const LOG_PERIOD_MS = 60_000;

export interface RemoteReaderOptions {
  readonly store: SegmentStore;
  readonly config: () => KafkaConfig;
}

export interface RemoteReadStats {
  /** Reads of records by clients, and their bytes. */
  readonly requests: number;
  readonly bytes: number;
  readonly errors: number;
  readonly running: number;
  readonly cacheBytes: number;
  /** The latest failure, until a download has succeeded. */
  readonly lastError: string | undefined;
  /** The time of the latest failure, on the monotonic clock. */
  readonly lastErrorMs: number | undefined;
}

/** Downloads and caches the records and indexes of remote segments for one broker. Methods reject with `StoreError`. */
export class RemoteReader implements IndexPages {
  readonly hints = new ReadHints();
  private readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  private readonly options: RemoteReaderOptions;
  private readonly segments: DownloadCache<OpenSegment>;
  private readonly indexes: DownloadCache<IndexOutline | Buffer | undefined>;
  private readonly indexPasses = new Slots(INDEX_PASSES_MAX);
  private readonly records: RangeCache;
  private readonly rate: SampledRate;
  private readonly counts = { requests: 0, bytes: 0, errors: 0, running: 0 };
  private lastError: string | undefined;
  private lastErrorMs: number | undefined;
  private isClosed = false;

  constructor(runtime: Runtime, logger: Logger, options: RemoteReaderOptions) {
    const { config } = options;
    const unusedMsMax = (): number => config().long('remote.log.index.file.cache.ttl.ms');
    this.runtime = runtime;
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), LOG_PERIOD_MS);
    this.options = options;
    this.segments = new DownloadCache(runtime, {
      bytesMax: () => OPEN_SEGMENTS_MAX,
      unusedMsMax,
      sizeOf: () => 1,
    });
    this.indexes = new DownloadCache(runtime, {
      bytesMax: () =>
        Math.min(
          runtime.memory.tierIndexes.limitBytes,
          config().long('remote.log.index.file.cache.total.size.bytes'),
        ),
      unusedMsMax,
      sizeOf: index => ENTRY_BYTES + (index?.byteLength ?? 0),
    });
    runtime.memory.tierIndexes.usedBytes = () => this.indexes.bytes;
    this.records = new RangeCache(runtime, async (segment, target, position) => {
      await this.withOpen(segment, open => open.read(target, position));
      this.lastError = undefined;
    });
    this.rate = new SampledRate(
      {
        samples: config().int('remote.log.manager.fetch.quota.window.num'),
        sampleMs: config().int('remote.log.manager.fetch.quota.window.size.seconds') * 1_000,
      },
      'elapsed',
    );
  }

  get stats(): RemoteReadStats {
    const { lastError, lastErrorMs } = this;
    return { ...this.counts, cacheBytes: this.records.bytes + this.indexes.bytes, lastError, lastErrorMs };
  }

  /** See `RemoteLog.mayRead`. */
  get mayRead(): boolean {
    const config = this.options.config();
    if (this.counts.running >= config.int('remote.log.reader.max.pending.tasks')) return false;
    const bound = config.long('remote.log.manager.fetch.max.bytes.per.second');
    return this.rate.measure(this.runtime.clock.monotonicMs()) <= bound;
  }

  /** See {@link RangeCache.hasRoomForRest}. */
  get hasRoomForRest(): boolean {
    return this.records.hasRoomForRest;
  }

  /** Lets other work run. A search calls it between two reads, because cached records come without a wait. */
  pause(): Promise<void> {
    return this.runtime.turns.answers.pause();
  }

  /** Counts the records that a client has got, also for the quota. */
  countRead(bytes: number): void {
    this.counts.requests++;
    this.counts.bytes += bytes;
    this.rate.record(bytes, this.runtime.clock.monotonicMs());
  }

  /** Runs one read of `partition`. Logs a `StoreError`, and turns it into KAFKA_STORAGE_ERROR. */
  async run<Result>({ topic, partition }: TopicIdPartition, read: () => Promise<Result>): Promise<Result> {
    this.counts.running++;
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      this.counts.errors++;
      this.lastError = error.message;
      this.lastErrorMs = this.runtime.clock.monotonicMs();
      // An absent store fails all partitions alike. Each corrupt or missing object is worth a line of its own.
      const isOfObject = error.failure === 'corrupt' || error.failure === 'not-found';
      const key = isOfObject ? `${error.failure} ${topic}-${partition}` : error.failure;
      const fields = { topic, partition, reason: error.message };
      if (!this.isClosed)
        this.logger.warn(key, 'records cannot be read from the tier: clients retry', fields);
      throw new KafkaError(Errors.KAFKA_STORAGE_ERROR, error.message);
    } finally {
      this.counts.running--;
    }
  }

  /** Returns `length` bytes of the records of a segment, which must lie within it. The caller releases them. */
  bytesOf(segment: RemoteSegment, position: number, length: number): Promise<MemoryReference> {
    return this.records.read(segment, position, length);
  }

  /** Keeps the bytes from `position` to `end`, which a read has downloaded and not served, for the next read. */
  keepRest(segment: RemoteSegment, position: number, end: number): void {
    for (let from = position; from < end;) from = this.records.keep(segment, from, 'rest') ?? end;
  }

  /**
   * Starts the downloads of up to `bytes` after `position` of the segment at `slot` of `chain`, and goes on in the
   * segments that follow it without an overlap.
   */
  readAhead(chain: readonly RemoteSegment[], slot: number, position: number, bytes: number): void {
    if (this.isClosed || bytes === 0) return;
    const { records } = this;
    const partBytes = Math.min(CHUNK_BYTES, bytes);
    // A small segment counts as a whole part, which limits the number of requests.
    let parts = Math.floor(bytes / partBytes);
    let segment = chain[slot]!;
    let from: number | undefined = records.keep(segment, position, 'ahead') ?? position;
    for (let next = slot + 1; parts > 0 && from !== undefined; parts--) {
      if (from < segment.sizeInBytes) from = records.keep(segment, from, 'ahead', partBytes);
      else if (chain[next]?.startOffset !== add64(segment.endOffset, 1)) return;
      else {
        segment = chain[next++]!;
        from = segment.sizeInBytes === 0 ? 0 : records.keep(segment, 0, 'ahead', partBytes);
      }
    }
  }

  /** The producer snapshot or the leader epochs of a segment; `undefined` if it was stored without them. */
  index(segment: RemoteSegment, kind: Exclude<IndexKind, SearchedKind>): Promise<Buffer | undefined> {
    return this.indexes.get(`${segment.id} ${kind}`, async () =>
      alone(await this.withOpen(segment, open => open.index(kind))),
    );
  }

  async *pagesFrom(segment: RemoteSegment, kind: SearchedKind, isBefore: EntryTest): AsyncIterable<Buffer> {
    const { pause } = this.runtime.turns.answers;
    const cached = <Part extends IndexOutline | Buffer>(
      name: string | number,
      read: (open: OpenSegment) => Promise<Part | undefined>,
    ): Promise<Part> =>
      this.indexes.get(`${segment.id} ${kind} ${name}`, async () => {
        const part = await this.withOpen(segment, read);
        if (part === undefined) throw await this.corrupt(segment, `its index of ${kind} does not fit it`);
        return alone(part);
      });
    const outline = await cached('outline', open =>
      this.indexPasses.run(() => IndexOutline.read(open, segment, kind, pause)),
    );
    const first = outline.find(isBefore);
    for (let page = first; page < outline.pages; page++) {
      if (page > first) await pause();
      yield outline.onlyPage ?? (await cached(page, open => outline.readPage(open, kind, page)));
    }
  }

  /**
   * Returns the error that names a corrupt segment, and forgets the segment, so that the next read downloads it again.
   */
  async corrupt(segment: RemoteSegment, problem: string): Promise<StoreError> {
    const { name } = await this.open(segment);
    this.forget(segment);
    const { startOffset, endOffset } = segment;
    return new StoreError(
      'corrupt',
      `${name}, with the offsets ${startOffset} to ${endOffset}, is corrupt and is not served: ${problem}. ` +
        `Put back a good copy of its objects, or let consumers continue at offset ${add64(endOffset, 1)}`,
    );
  }

  forget({ id }: Pick<RemoteSegment, 'id'>): void {
    for (const cache of [this.segments, this.indexes, this.records]) cache.forget(id);
  }

  close(): void {
    this.isClosed = true;
    this.forget({ id: '' });
  }

  /** After a failure the segment is opened anew: its manifest may have been corrupted on the way. */
  private async withOpen<Result>(
    segment: RemoteSegment,
    use: (open: OpenSegment) => Promise<Result>,
  ): Promise<Result> {
    const open = await this.open(segment);
    return use(open).catch((error: unknown) => {
      this.segments.forget(segment.id);
      throw error;
    });
  }

  private open(segment: RemoteSegment): Promise<OpenSegment> {
    if (this.isClosed) return Promise.reject(new StoreError('unavailable', 'the broker is stopping'));
    return this.segments.get(segment.id, () => this.options.store.open(segment));
  }
}

/** Copies a download that shares its memory, because the cache counts only its length. */
function alone<Part>(part: Part): Part {
  return Buffer.isBuffer(part) && part.buffer.byteLength > 2 * part.length ? (ownCopy(part) as Part) : part;
}
