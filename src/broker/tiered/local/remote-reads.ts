import { memoryPool } from '../../../common/base/bytes/counted-memory.ts';
import type { Offset } from '../../../common/base/int64.ts';
import { Errors, errorCodeOf, KafkaError } from '../../../common/protocol/errors.ts';
import { storedBatch } from '../../../common/record/stored-batch.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import {
  type AbortedTransaction,
  type FetchDataInfo,
  type FetchSlice,
  LoadedSlice,
} from '../../log/read/fetch-data-info.ts';
import { cutAt } from '../../log/read/batch-cuts.ts';
import type { RemoteRead, RemoteRecordSource } from './remote-log.ts';
import type { UnifiedLog } from '../../log/unified-log.ts';

const MIB = 1024 * 1024;
const READ_BYTES_MAX = 16 * MIB;
/** The least that a read counts against the budget. It limits the number of reads. */
const READ_BYTES_MIN = 64 * 1024;
/** The size of a read for which there is no room. It would wait for ever beside smaller reads. */
const CROWDED_READ_BYTES = MIB;
/** A buffer of the pool is up to this many times as large as the bytes that it was taken for. */
const UNCOUNTED_FACTOR_MAX = 1.25;
/**
 * The bytes that may be on their way to one consumer, over all its partitions: its reads, and the downloads ahead of
 * them. With 50 ms for a request to the store, they give it up to 320 MB/s.
 */
const WINDOW_BYTES = 16 * MIB;
/** How long a finished read waits for its reader. */
const KEEP_MS = 60_000;
/** After this time, a finished read leaves its consumer's window, and a consumer without reads may evict it. */
const PROTECT_MS = 1_000;
/** After this time, any consumer may evict a finished read. */
const ABANDONED_MS = 10_000;
/** A failure is reported no sooner than this after the start of the read, because clients retry without a pause. */
const FAILURE_DELAY_MS = 400;
/** How long a reader waits after the quota or the memory has refused its read. */
const REFUSED_MS = 100;

/** No record is left from the offset of a read up to `continuesAt`. */
export interface RemoteGap {
  readonly continuesAt: Offset;
}

interface RemoteRecords {
  readonly slices: readonly LoadedSlice[];
  readonly abortedTransactions: readonly AbortedTransaction[] | undefined;
}

/** The reads that one connection has started. */
interface Consumer {
  readonly key: string | UnifiedLog;
  /** The number of its downloads, which is about the number of partitions that it reads at once. */
  downloads: number;
  /** The size of its downloads that are in its window. */
  bytes: number;
}

interface Download {
  readonly consumer: Consumer;
  /** True while the download runs, and then until it is served or {@link PROTECT_MS} have passed. */
  isInWindow: boolean;
  readonly log: UnifiedLog;
  readonly life: number;
  request: RemoteRead;
  /** Resolves when `outcome` is set. */
  ended: Promise<void>;
  outcome?: RemoteRecords | RemoteGap | { readonly error: unknown };
  bytes: number;
  /** Monotonic clock. Infinity while the download runs, and -Infinity when a reader has got all of it. */
  endedMs: number;
  /** The offset after the records that a reader got last, and their size. */
  served?: { readonly nextOffset: Offset; readonly bytes: number } | undefined;
  timer?: Timer;
}

/**
 * The reads of a broker from the tier. A reader never waits here: its first call starts a download and gets no records,
 * the log wakes it when the download has ended, and its next call gets the records or the error. A download belongs to
 * no request, so it also serves a client that has got an answer in between.
 */
export class RemoteReads {
  private readonly runtime: Runtime;
  private readonly downloads = new Map<UnifiedLog, Set<Download>>();
  private readonly consumers = new Map<Consumer['key'], Consumer>();
  private readonly refused = new Set<UnifiedLog>();
  private refusal: { readonly timer: Timer; readonly ended: Promise<void> } | undefined;
  private bytes = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
    runtime.memory.tierReads.usedBytes = () => this.bytes;
  }

  /**
   * Returns the records of `request` if they are here, else a result with `pending`. Throws the error of a download.
   * The reads of a log that have no `connectionId` count as one consumer.
   */
  read(
    log: UnifiedLog,
    remote: RemoteRecordSource,
    request: RemoteRead,
    connectionId?: string,
  ): FetchDataInfo | RemoteGap {
    const download = this.find(log, request) ?? this.start(log, remote, request, connectionId ?? log);
    if (download?.outcome === undefined) {
      return { ...withoutRecords(request), pending: download?.ended ?? this.refuse(log) };
    }
    const { outcome } = download;
    if ('error' in outcome) {
      this.drop(download);
      throw outcome.error;
    }
    this.leaveWindow(download);
    return 'slices' in outcome ? serve(download, outcome, request) : outcome;
  }

  close(): void {
    this.refusal?.timer.cancel();
    for (const download of this.all()) this.drop(download);
  }

  private *all(): Iterable<Download> {
    for (const ofLog of this.downloads.values()) yield* ofLog;
  }

  /** Also drops the downloads of the log that its readers have passed. */
  private find(log: UnifiedLog, { startOffset, onlyCommitted }: RemoteRead): Download | undefined {
    let found: Download | undefined;
    for (const download of this.downloads.get(log) ?? []) {
      const isPassed = download.served?.nextOffset === startOffset;
      if (download.life !== log.life || (isPassed && !this.keepRest(download))) {
        this.drop(download);
        continue;
      }
      const { request } = download;
      if (request.startOffset === startOffset && request.onlyCommitted === onlyCommitted) found = download;
    }
    return found;
  }

  /** Cuts the served records off a download. Returns false if a reader has got all of them. */
  private keepRest(download: Download): boolean {
    const { nextOffset, bytes } = download.served!;
    const rest = recordsAfter(download.outcome as RemoteRecords, bytes);
    if (rest === undefined) return false;
    release(download);
    download.outcome = rest;
    download.request = { ...download.request, startOffset: nextOffset };
    download.served = undefined;
    return true;
  }

  private start(
    log: UnifiedLog,
    remote: RemoteRecordSource,
    wanted: RemoteRead,
    key: Consumer['key'],
  ): Download | undefined {
    const consumer = this.consumers.get(key) ?? { key, downloads: 0, bytes: 0 };
    if (consumer.bytes >= WINDOW_BYTES || !remote.mayRead) return undefined;
    const maxBytes = [READ_BYTES_MAX, CROWDED_READ_BYTES]
      .map(limit => Math.min(Math.max(1, wanted.maxBytes), limit))
      .find(each => this.makeRoom(Math.max(each, READ_BYTES_MIN), consumer));
    if (maxBytes === undefined) return undefined;
    const bytes = Math.max(maxBytes, READ_BYTES_MIN);
    const others = consumer.downloads++;
    const aheadBytesMax = Math.max(0, Math.floor((WINDOW_BYTES - others * bytes) / (others + 1)));
    const download: Download = {
      consumer,
      isInWindow: true,
      log,
      life: log.life,
      request: { ...wanted, maxBytes, minOneMessage: true, aheadBytesMax },
      ended: Promise.resolve(),
      bytes,
      endedMs: Number.POSITIVE_INFINITY,
    };
    this.bytes += bytes;
    consumer.bytes += bytes;
    this.consumers.set(key, consumer);
    this.downloads.set(log, (this.downloads.get(log) ?? new Set<Download>()).add(download));
    download.ended = this.run(download, remote);
    return download;
  }

  /** Evicts served downloads first. Slow consumers evict little of each other: it would be downloaded again. */
  private makeRoom(bytes: number, consumer: Consumer): boolean {
    const nowMs = this.runtime.clock.monotonicMs();
    const { limitBytes } = this.runtime.memory.tierReads;
    if (bytes > limitBytes) return false;
    for (const ageMs of [Number.POSITIVE_INFINITY, consumer.bytes === 0 ? PROTECT_MS : ABANDONED_MS]) {
      for (const download of this.all()) {
        if (this.bytes + bytes <= limitBytes) return true;
        if (nowMs - download.endedMs >= ageMs) this.drop(download);
      }
    }
    return this.bytes + bytes <= limitBytes;
  }

  private async run(download: Download, remote: RemoteRecordSource): Promise<void> {
    const { clock, timers } = this.runtime;
    const { log } = download;
    const startedMs = clock.monotonicMs();
    const continuesAt = log.localLogStartOffset;
    try {
      const data = await remote.read(download.request);
      if (data === undefined) this.end(download, { continuesAt }, 0);
      else if (data.sizeInBytes > 0) this.end(download, recordsOf(data), data.sizeInBytes);
      else
        throw new KafkaError(
          Errors.REPLICA_NOT_AVAILABLE,
          'the records are not committed on this replica yet',
        );
    } catch (cause) {
      this.resize(download, READ_BYTES_MIN);
      const leftMs = startedMs + FAILURE_DELAY_MS - clock.monotonicMs();
      if (leftMs > 0) await sleep(timers, Math.ceil(leftMs));
      // The log checks the range before each read. This error from the tier would make a consumer skip records.
      const isOutOfRange = errorCodeOf(cause) === Errors.OFFSET_OUT_OF_RANGE;
      const error = isOutOfRange ? new KafkaError(Errors.REPLICA_NOT_AVAILABLE, String(cause)) : cause;
      this.end(download, { error }, 0);
    }
    log.readers.listener?.onReadable?.();
  }

  private end(download: Download, outcome: NonNullable<Download['outcome']>, bytes: number): void {
    download.outcome = outcome;
    if (!this.has(download)) {
      release(download);
      return;
    }
    this.resize(download, Math.max(bytes, READ_BYTES_MIN));
    const { clock, timers } = this.runtime;
    download.endedMs = clock.monotonicMs();
    download.timer = timers.after(PROTECT_MS, () => {
      this.leaveWindow(download);
      download.timer = timers.after(KEEP_MS - PROTECT_MS, () => this.drop(download));
    });
  }

  private leaveWindow(download: Download): void {
    if (download.isInWindow) download.consumer.bytes -= download.bytes;
    download.isInWindow = false;
  }

  private has(download: Download): boolean {
    return this.downloads.get(download.log)?.has(download) === true;
  }

  private resize(download: Download, bytes: number): void {
    if (this.has(download)) this.bytes += bytes - download.bytes;
    if (download.isInWindow) download.consumer.bytes += bytes - download.bytes;
    download.bytes = bytes;
  }

  private drop(download: Download): void {
    const ofLog = this.downloads.get(download.log)!;
    ofLog.delete(download);
    if (ofLog.size === 0) this.downloads.delete(download.log);
    this.bytes -= download.bytes;
    this.leaveWindow(download);
    if (--download.consumer.downloads === 0) this.consumers.delete(download.consumer.key);
    download.timer?.cancel();
    release(download);
  }

  /** Resolves, and wakes the readers of `log`, when they may try again. */
  private refuse(log: UnifiedLog): Promise<void> {
    this.refused.add(log);
    if (this.refusal !== undefined) return this.refusal.ended;
    let timer!: Timer;
    const ended = new Promise<void>(resolve => {
      timer = this.runtime.timers.after(REFUSED_MS, () => {
        const logs = [...this.refused];
        this.refused.clear();
        this.refusal = undefined;
        for (const each of logs) each.readers.listener?.onReadable?.();
        resolve();
      });
    });
    this.refusal = { timer, ended };
    return ended;
  }
}

/** The result of a read below the local start offset that returns no records. */
export function withoutRecords({ startOffset, onlyCommitted }: RemoteRead): FetchDataInfo {
  return {
    fetchOffset: { offset: startOffset, segmentBaseOffset: startOffset },
    slices: [],
    sizeInBytes: 0,
    abortedTransactions: onlyCommitted ? [] : undefined,
  };
}

function recordsOf({ slices, abortedTransactions }: FetchDataInfo): RemoteRecords {
  const own = slices.map(slice => ownSliceOf(slice.load() as Buffer));
  for (const slice of slices) slice.release();
  return { slices: own, abortedTransactions };
}

/** Copies a small part of a large buffer, because the memory that a download holds is counted by its records. */
function ownSliceOf(bytes: Buffer): LoadedSlice {
  if (bytes.buffer.byteLength <= Math.max(bytes.length, READ_BYTES_MIN) * UNCOUNTED_FACTOR_MAX)
    return new LoadedSlice(bytes);
  const copy = memoryPool.take(bytes.length);
  bytes.copy(copy.bytes);
  const slice = new LoadedSlice(copy.bytes);
  copy.release();
  return slice;
}

function release({ outcome }: Download): void {
  if (outcome !== undefined && 'slices' in outcome) for (const slice of outcome.slices) slice.release();
}

/** Returns the batches that fit into the limits of `request`, in slices that belong to the caller. */
function serve(download: Download, records: RemoteRecords, request: RemoteRead): FetchDataInfo {
  const { maxBytes, maxOffset, minOneMessage } = request;
  const slices: FetchSlice[] = [];
  let sizeInBytes = 0;
  for (const slice of records.slices) {
    const bytes = slice.load();
    const end = cutAt(bytes, 0, maxBytes - sizeInBytes, maxOffset, minOneMessage && sizeInBytes === 0);
    if (end > 0) {
      slices.push(new LoadedSlice(bytes.subarray(0, end)));
      sizeInBytes += end;
      download.served = { nextOffset: offsetAfter(bytes, end), bytes: sizeInBytes };
    }
    if (end < bytes.length) break;
    if (slice === records.slices.at(-1)) download.endedMs = Number.NEGATIVE_INFINITY;
  }
  const { abortedTransactions } = records;
  return { ...withoutRecords(request), slices, sizeInBytes, abortedTransactions, isRemote: true };
}

/** The records after the first `servedBytes`, in new slices; `undefined` if there are none. */
function recordsAfter(records: RemoteRecords, servedBytes: number): RemoteRecords | undefined {
  const slices: LoadedSlice[] = [];
  let { abortedTransactions } = records;
  let left = servedBytes;
  for (const slice of records.slices) {
    const bytes = slice.load();
    const end = Math.min(left, bytes.length);
    left -= end;
    if (end < bytes.length) slices.push(new LoadedSlice(bytes.subarray(end)));
    // A consumer that is told of a transaction whose marker it has passed would skip the producer's next one.
    for (let position = 0; position < end && abortedTransactions?.length;) {
      const batch = storedBatch(bytes, position);
      position = batch.end;
      if (!batch.isControlBatch) continue;
      abortedTransactions = abortedTransactions.filter(
        ({ producerId, firstOffset }) => producerId !== batch.producerId || firstOffset > batch.baseOffset,
      );
    }
  }
  return slices.length === 0 ? undefined : { slices, abortedTransactions };
}

/** The offset after the batch that ends at position `end`. */
function offsetAfter(records: Buffer, end: number): Offset {
  let batch = storedBatch(records, 0);
  while (batch.end < end) batch = storedBatch(records, batch.end);
  return batch.nextOffset;
}
