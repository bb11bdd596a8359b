import type { Offset, ProducerId } from '../../../common/base/int64.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { drawSecret, type HashSecret } from '../../log/cleaner/key-hash.ts';
import type { ScanPlace } from '../../log/segment/batch-reader.ts';
import type { LogEnvironment } from '../../log/state/log-environment.ts';
import { type CopySource, CorruptCopyError } from '../repair/copy-source.ts';
import { segmentFiles } from './batch-samples.ts';
import { DIGEST_TASK, type DigestInput, type Digests, digestsIn, type RecordDigest } from './digest-task.ts';
import { MissingRecords } from './missing-records.ts';

const BYTES_PER_MS = 50_000;
/** The keys of missing records in memory. More of them take further passes. */
const KEYS_MAX = 250_000;

export interface ComparedLogs {
  /** The directory of the removed replica, and the end of its records that count. */
  readonly path: string;
  readonly end: Offset;
  /** Reads the remaining replica. */
  readonly read: CopySource['read'];
  /** Whether the topic's policy includes compaction now. */
  readonly isCompacted: boolean;
  readonly signal: AbortSignal;
  readonly keysMax?: number;
}

/**
 * Compares two replicas record by record. Each is compacted at its own times, and without a manifest only the keys tell
 * a gap of compaction from a lost segment.
 */
export class RecordComparison {
  private readonly environment: LogEnvironment;
  private readonly logs: ComparedLogs;
  private readonly secret: HashSecret;
  /** The producers whose open transaction has records in the remaining replica, which therefore needs its marker. */
  private readonly undecided = new Set<ProducerId>();

  constructor(environment: LogEnvironment, logs: ComparedLogs) {
    this.environment = environment;
    this.logs = logs;
    this.secret = drawSecret(environment.runtime.random);
  }

  /**
   * Whether the remaining replica has all records from `start` on that compaction keeps. Rejects if a read fails, and
   * with `CorruptCopyError` at a bad range of either replica, which may hide any record or marker.
   */
  async agreesFrom(start: Offset): Promise<boolean> {
    let from: Offset | undefined = start;
    while (from !== undefined && from < this.logs.end) from = await this.pass(start, from);
    return from !== undefined;
  }

  /** Resolves with the offset up to which the replicas agree; `undefined` if they do not. */
  private async pass(start: Offset, from: Offset): Promise<Offset | undefined> {
    const { isCompacted, keysMax = KEYS_MAX } = this.logs;
    const { background } = this.environment.runtime.turns;
    const missing = new MissingRecords(isCompacted);
    const [ours, theirs] = [this.ownRecords(from), this.otherRecords(from)];
    let [own, other] = [(await ours.next()).value, (await theirs.next()).value];
    let { end } = this.logs;
    for (const isOver = background.begin(); missing.size > 0 || (own && own.offset < end); ) {
      const record = own && !(other && other.offset < own.offset) ? own : other;
      if (!record) return (await this.areExpired(missing, start)) ? end : undefined;
      const twin = other?.offset === record.offset ? other : undefined;
      if (twin && (twin.key !== record.key || twin.value !== record.value)) return undefined;
      if (missing.size >= keysMax && record.offset < end) end = record.offset;
      if (record.offset < end && this.isLostMarker(record, !twin)) return undefined;
      missing.take(record, !twin && record.offset < end);
      if (record === own) own = (await ours.next()).value;
      if (twin) other = (await theirs.next()).value;
      if (isOver()) await background.next();
    }
    return end;
  }

  /** Call it once for each record, in order. */
  private isLostMarker({ producerId, isControl }: RecordDigest, isMissing: boolean): boolean {
    if (producerId === undefined) return false;
    if (isControl) return this.undecided.delete(producerId) && isMissing;
    if (!isMissing) this.undecided.add(producerId);
    return false;
  }

  /** Compaction removes a tombstone only after all values that it deletes. */
  private async areExpired(missing: MissingRecords, start: Offset): Promise<boolean> {
    if (!missing.areTombstones) return false;
    const { background } = this.environment.runtime.turns;
    const isOver = background.begin();
    for await (const record of this.otherRecords(start)) {
      if (record.offset >= this.logs.end) break;
      if (missing.replace(record)) return false;
      if (isOver()) await background.next();
    }
    return true;
  }

  private async *ownRecords(start: Offset): AsyncGenerator<RecordDigest, undefined> {
    const { path, end } = this.logs;
    for (const file of await segmentFiles(this.environment.disk, path, start, end)) {
      for (let from: ScanPlace = { position: 0, offset: file.baseOffset }; ; ) {
        const digests = await this.digest(file, from);
        const { position, offset, fault } = digests.next;
        if (fault && offset < end) throw new CorruptCopyError(`${file.path}: ${fault.evidence}`);
        if (position === from.position) break;
        from = { position, offset };
        for (const each of digestsIn(digests)) if (each.offset >= start && each.offset < end) yield each;
      }
    }
  }

  /** Goes on to the high watermark, because later records may have replaced the missing ones. */
  private async *otherRecords(start: Offset): AsyncGenerator<RecordDigest, undefined> {
    const { read, signal } = this.logs;
    for (let offset = start, end = this.logs.end; offset < end; ) {
      const { records, highWatermark = 0 } = await read(offset);
      // A view would send the whole memory behind it to the worker.
      const digests = await this.digest(new Uint8Array(records), { position: 0, offset });
      if (digests.next.offset <= offset) throw new Error(`it sends no records at offset ${offset}`);
      // A record that may still be truncated must not explain a missing one.
      if (highWatermark < this.logs.end) throw new Error(`it has not committed offset ${highWatermark} yet`);
      end = highWatermark;
      for (const each of digestsIn(digests)) if (each.offset >= offset && each.offset < end) yield each;
      offset = digests.next.offset;
      if (records.length >= BYTES_PER_MS)
        await sleep(this.environment.runtime.timers, Math.ceil(records.length / BYTES_PER_MS), signal);
    }
  }

  private digest(source: DigestInput['source'], from: ScanPlace): Promise<Digests> {
    this.logs.signal.throwIfAborted();
    const input: DigestInput = { secret: this.secret, source, from };
    return this.environment.runtime.executor.run(DIGEST_TASK, input) as Promise<Digests>;
  }
}
