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
} from '../read/fetch-data-info.ts';
import { cutAt } from '../read/batch-cuts.ts';
import type { RemoteRead, RemoteRecordSource } from '../remote-log.ts';

const MIB = 1024 * 1024;
/** The memory for all remote reads that are running or wait for their reader. */
const BYTES_MAX = 64 * MIB;
const READ_BYTES_MAX = 16 * MIB;
/** The least that a read counts against {@link BYTES_MAX}. It limits the number of reads. */
const READ_BYTES_MIN = 64 * 1024;
/** How long a finished read waits for its reader. */
const KEEP_MS = 10_000;
/** How long a finished read is safe from eviction, unless its reader has come. */
const PROTECT_MS = 1_000;
/** A failure is reported no sooner than this after the start of the read, because clients retry without a pause. */
const FAILURE_DELAY_MS = 400;
/** How long a reader waits after the quota or the memory has refused its read. */
const REFUSED_MS = 100;

/** A log whose remote part is read. */
export interface RemotelyReadLog {
  readonly life: number;
  readonly localLogStartOffset: Offset;
  /** Tells waiting readers to read again. */
  onRemoteReadEnded(): void;
}

/** No record is left from the offset of a read up to `continuesAt`. */
export interface RemoteGap {
  readonly continuesAt: Offset;
}

interface RemoteRecords {
  readonly slices: readonly LoadedSlice[];
  readonly abortedTransactions: readonly AbortedTransaction[] | undefined;
}

interface Download {
  readonly log: RemotelyReadLog;
  readonly life: number;
  readonly request: RemoteRead;
  /** Resolves when `outcome` is set. */
  ended: Promise<void>;
  outcome?: RemoteRecords | RemoteGap | { readonly error: unknown };
  bytes: number;
  /** Monotonic clock, ms. */
  evictableFromMs: number;
  /** The offset after the records that a reader got last. */
  servedUpTo?: Offset;
  timer?: Timer;
}

/**
 * The reads of a broker from the tier. A reader never waits here: its first call starts a download and gets no records,
 * the log wakes it when the download has ended, and its next call gets the records or the error. A download belongs to
 * no request, so it also serves a client that has got an answer in between.
 */
export class RemoteReads {
  private readonly runtime: Runtime;
  private readonly downloads = new Map<RemotelyReadLog, Set<Download>>();
  private readonly refused = new Set<RemotelyReadLog>();
  private refusal: { readonly timer: Timer; readonly ended: Promise<void> } | undefined;
  private bytes = 0;

  constructor(runtime: Runtime) {
    this.runtime = runtime;
  }

  /** Returns the records of `request` if they are here, else a result with `pending`. Throws the error of a download. */
  read(log: RemotelyReadLog, remote: RemoteRecordSource, request: RemoteRead): FetchDataInfo | RemoteGap {
    const download = this.find(log, request) ?? this.start(log, remote, request);
    if (download?.outcome === undefined) {
      return { ...withoutRecords(request), pending: download?.ended ?? this.refuse(log) };
    }
    const { outcome } = download;
    if ('error' in outcome) {
      this.drop(download);
      throw outcome.error;
    }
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
  private find(log: RemotelyReadLog, { startOffset, onlyCommitted }: RemoteRead): Download | undefined {
    let found: Download | undefined;
    for (const download of this.downloads.get(log) ?? []) {
      const { request } = download;
      if (download.life !== log.life || download.servedUpTo === startOffset) this.drop(download);
      else if (request.startOffset === startOffset && request.onlyCommitted === onlyCommitted)
        found = download;
    }
    return found;
  }

  private start(log: RemotelyReadLog, remote: RemoteRecordSource, wanted: RemoteRead): Download | undefined {
    const maxBytes = Math.min(Math.max(1, wanted.maxBytes), READ_BYTES_MAX);
    const bytes = Math.max(maxBytes, READ_BYTES_MIN);
    if (!remote.mayRead || !this.makeRoom(bytes)) return undefined;
    const download: Download = {
      log,
      life: log.life,
      request: { ...wanted, maxBytes, minOneMessage: true },
      ended: Promise.resolve(),
      bytes,
      evictableFromMs: Number.POSITIVE_INFINITY,
    };
    this.bytes += bytes;
    this.downloads.set(log, (this.downloads.get(log) ?? new Set<Download>()).add(download));
    download.ended = this.run(download, remote);
    return download;
  }

  private makeRoom(bytes: number): boolean {
    const nowMs = this.runtime.clock.monotonicMs();
    for (const download of this.all()) {
      if (this.bytes + bytes <= BYTES_MAX) break;
      if (download.evictableFromMs <= nowMs) this.drop(download);
    }
    return this.bytes + bytes <= BYTES_MAX;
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
    log.onRemoteReadEnded();
  }

  private end(download: Download, outcome: NonNullable<Download['outcome']>, bytes: number): void {
    download.outcome = outcome;
    if (!this.has(download)) {
      release(download);
      return;
    }
    this.resize(download, Math.max(bytes, READ_BYTES_MIN));
    download.evictableFromMs = this.runtime.clock.monotonicMs() + PROTECT_MS;
    download.timer = this.runtime.timers.after(KEEP_MS, () => this.drop(download));
  }

  private has(download: Download): boolean {
    return this.downloads.get(download.log)?.has(download) === true;
  }

  private resize(download: Download, bytes: number): void {
    if (this.has(download)) this.bytes += bytes - download.bytes;
    download.bytes = bytes;
  }

  private drop(download: Download): void {
    const ofLog = this.downloads.get(download.log)!;
    ofLog.delete(download);
    if (ofLog.size === 0) this.downloads.delete(download.log);
    this.bytes -= download.bytes;
    download.timer?.cancel();
    release(download);
  }

  /** Resolves, and wakes the readers of `log`, when they may try again. */
  private refuse(log: RemotelyReadLog): Promise<void> {
    this.refused.add(log);
    if (this.refusal !== undefined) return this.refusal.ended;
    let timer!: Timer;
    const ended = new Promise<void>(resolve => {
      timer = this.runtime.timers.after(REFUSED_MS, () => {
        const logs = [...this.refused];
        this.refused.clear();
        this.refusal = undefined;
        for (const each of logs) each.onRemoteReadEnded();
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
    fetchOffset: { offset: startOffset, segmentBaseOffset: startOffset, relativePositionInSegment: 0 },
    slices: [],
    sizeInBytes: 0,
    abortedTransactions: onlyCommitted ? [] : undefined,
  };
}

function recordsOf({ slices, abortedTransactions }: FetchDataInfo): RemoteRecords {
  const own = slices.map(slice => new LoadedSlice(slice.load() as Buffer));
  for (const slice of slices) slice.release();
  return { slices: own, abortedTransactions };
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
      download.servedUpTo = offsetAfter(bytes, end);
      download.evictableFromMs = Number.NEGATIVE_INFINITY;
    }
    if (end < bytes.length) break;
  }
  const { abortedTransactions } = records;
  return { ...withoutRecords(request), slices, sizeInBytes, abortedTransactions, isRemote: true };
}

/** The offset after the batch that ends at position `end`. */
function offsetAfter(records: Buffer, end: number): Offset {
  let batch = storedBatch(records, 0);
  while (batch.end < end) batch = storedBatch(records, batch.end);
  return batch.nextOffset;
}
