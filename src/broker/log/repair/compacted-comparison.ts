import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { max64, type Offset, type ProducerId } from '../../../common/base/int64.ts';
import { ControlRecordType, controlRecordTypeId } from '../../../common/record/control-records.ts';
import type { RecordBatch } from '../../../common/record/record-batch.ts';
import { storedBatch } from '../../../common/record/stored-batch.ts';
import { CleanedTransactions, NO_TRANSACTIONS, withAborted } from '../cleaner/cleaned-transactions.ts';
import type { Damage } from '../damage/log-damage.ts';
import type { LogSegment } from '../segment/log-segment.ts';
import { runInTurns } from '../segment/read-steps.ts';
import type { UnifiedLog } from '../unified-log.ts';
import type { CheckedCopy } from './checked-copy.ts';
import { RepairRefusedError } from './copy-source.ts';
import { soundSteps } from './local-bytes.ts';

const CHUNK_BYTES = 256 * 1024;
const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;
/** The memory for keys in doubt. Each counts with {@link KEY_OVERHEAD_BYTES} beside its length. */
const KEY_BYTES_MAX = 128 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 64;

interface KeyedRecord {
  readonly offset: Offset;
  readonly key: string;
  readonly isTombstone: boolean;
}

/**
 * Decides whether a compacted log gives the same answers with a patch from a replica that is compacted to another
 * degree. It follows the patched log from its start, and reads the source only where the two can differ.
 *
 * | the patched log would have                                        | because                            |
 * |-------------------------------------------------------------------|------------------------------------|
 * | a key's last value before the patch, which the source has removed | the patch lacks its tombstone      |
 * | a key's last value in the patch, and the source has a later one   | the log has removed its tombstone  |
 * | records of a transaction without their marker                     | one of them has removed it         |
 * | markers that do not agree with the transaction index              | one of them has removed an abort   |
 *
 * Each of these refuses the patch. Other records that only one side has are superseded in the patched log.
 */
export class CompactedComparison {
  private readonly log: UnifiedLog;
  private readonly damage: Damage;
  private readonly source: CheckedCopy;
  private readonly pause: () => Promise<void>;
  /** Keys whose last value so far is obsolete at the source, with the offset of the record that shows it. */
  private readonly obsolete = new Map<string, Offset>();
  /** Keys whose last value so far is in the patch. */
  private readonly patched = new Set<string>();
  private keyBytes = 0;
  /** The transactions with records before the end of the patch and no marker so far. */
  private readonly open = new Map<ProducerId, { readonly offset: Offset; readonly isAborted: boolean }>();
  private transactions = new CleanedTransactions(NO_TRANSACTIONS);

  constructor(log: UnifiedLog, damage: Damage, source: CheckedCopy, pause: () => Promise<void>) {
    this.log = log;
    this.damage = damage;
    this.source = source;
    this.pause = pause;
  }

  /** `isWhole`: the source has removed no record from `patch`. Rejects with `RepairRefusedError`. */
  async run(patch: readonly RecordBatch[], isWhole: boolean): Promise<void> {
    const { log, damage } = this;
    const { lastStableOffset } = log;
    const others = log.damage.all.filter(
      each => each.endOffset > max64(each.firstOffset, log.logStartOffset),
    );
    // Damage that a start has found is missing from the transaction index.
    if (others.some(each => each.foundBy === 'start') || (!isWhole && others[0] !== damage))
      throw new RepairRefusedError('it is compacted otherwise, and this log has too little left to compare');
    const aborted = await this.log.collectAbortedTxns(this.log.logStartOffset, this.log.logEndOffset);
    this.transactions = new CleanedTransactions(withAborted(NO_TRANSACTIONS, aborted));
    const markers = new Set(
      patch.filter(each => each.isControlBatch && each.count > 0).map(each => each.baseOffset),
    );
    for (const { lastOffset } of aborted) {
      if (lastOffset >= damage.firstOffset && lastOffset < damage.endOffset && !markers.has(lastOffset))
        throw refusal(`lacks the marker at offset ${lastOffset}`);
    }
    for await (const batch of this.localBatches('before')) await this.takeEarlier(batch, isWhole);
    for (const batch of patch) {
      for (const { key, isTombstone } of this.take(batch, lastStableOffset)) {
        if (!isTombstone) this.patched.add(this.counted(key));
      }
      await this.pause();
    }
    await this.compareLater(lastStableOffset);
    for (const offset of this.obsolete.values())
      throw refusal(`would bring back a deleted key: see offset ${offset}`);
    for (const { offset } of this.open.values())
      if (offset < lastStableOffset)
        throw refusal(`would leave the records at offset ${offset} without a marker`);
  }

  private async takeEarlier(batch: RecordBatch, isWhole: boolean): Promise<void> {
    const records = this.take(batch, this.log.lastStableOffset).filter(({ isTombstone }) => !isTombstone);
    if (isWhole || records.length === 0) return;
    const theirs = new Set<Offset>();
    for (let next = records[0]!.offset; next <= batch.lastOffset; ) {
      const other = await this.source.at(next);
      if (other.baseOffset > batch.lastOffset) break;
      for (const { offset } of recordsOf(other)) theirs.add(offset);
      next = other.nextOffset;
    }
    const lastOfKeys = new Map(recordsOf(batch).map(({ key, offset }) => [key, offset]));
    for (const { key, offset } of records)
      if (!theirs.has(offset) && lastOfKeys.get(key) === offset) this.obsolete.set(this.counted(key), offset);
  }

  /** Follows the log behind the patch, until nothing is in doubt. */
  private async compareLater(lastStableOffset: Offset): Promise<void> {
    const { log, damage } = this;
    let next = damage.endOffset;
    const { logEndOffset } = log;
    for await (const batch of this.localBatches('behind')) {
      if (this.obsolete.size + this.patched.size + this.open.size === 0 || next >= logEndOffset) return;
      const isThinned = batch.count <= batch.lastOffsetDelta;
      await this.takeRemoved(next, isThinned ? batch.nextOffset : batch.baseOffset, batch);
      this.take(batch, lastStableOffset);
      next = batch.nextOffset;
    }
    await this.takeRemoved(next, logEndOffset, undefined);
  }

  /** Looks at the records that the source has in [`from`, `to`), of which the log has only those of `own`. */
  private async takeRemoved(from: Offset, to: Offset, own: RecordBatch | undefined): Promise<void> {
    let kept: Set<Offset> | undefined;
    for (let next = from; next < to && this.patched.size + this.open.size > 0; ) {
      const batch = await this.source.at(next);
      if (batch.baseOffset >= to) return;
      next = batch.nextOffset;
      kept ??= new Set(own === undefined ? [] : recordsOf(own).map(({ offset }) => offset));
      for (const { key, offset } of recordsOf(batch)) {
        if (kept.has(offset)) continue;
        if (!batch.isControlBatch && this.patched.has(key)) this.obsolete.set(key, offset);
        if (batch.isControlBatch && this.open.has(batch.producerId))
          throw refusal(`would bring back records whose marker at offset ${offset} is gone`);
      }
      await this.pause();
    }
  }

  /** Takes the next batch of the patched log. Returns its records, unless they are aborted or markers. */
  private take(batch: RecordBatch, lastStableOffset: Offset): KeyedRecord[] {
    const { producerId, baseOffset } = batch;
    const open = this.open.get(producerId);
    if (batch.isControlBatch) {
      this.transactions.onControlBatch(batch);
      const [marker] = batch.records();
      if (marker === undefined) return [];
      if (
        open !== undefined &&
        open.isAborted !== (controlRecordTypeId(marker.key) === ControlRecordType.ABORT)
      )
        throw refusal(`would change the outcome of the transaction at offset ${open.offset}`);
      this.open.delete(producerId);
      return [];
    }
    const isAborted = this.transactions.onDataBatch(batch);
    if (batch.isTransactional) {
      if (open !== undefined && open.isAborted !== isAborted)
        throw refusal(`would change the outcome of the transaction at offset ${open.offset}`);
      if (open === undefined && baseOffset < this.damage.endOffset)
        this.open.set(producerId, { offset: baseOffset, isAborted });
    }
    if (isAborted) return [];
    const records = recordsOf(batch).filter(({ offset }) => offset >= this.log.logStartOffset);
    // A record that may still be aborted or truncated supersedes nothing.
    if (baseOffset >= lastStableOffset) return records;
    for (const { key, offset } of records) {
      if ((this.obsolete.get(key) ?? offset) > offset) continue;
      if (this.obsolete.delete(key)) this.keyBytes -= key.length + KEY_OVERHEAD_BYTES;
      this.patched.delete(key);
    }
    return records;
  }

  private counted(key: string): string {
    this.keyBytes += key.length + KEY_OVERHEAD_BYTES;
    if (this.keyBytes > KEY_BYTES_MAX) throw refusal('differs in too many keys');
    return key;
  }

  /** The sound batches of the log on one side of the damage. */
  private async *localBatches(side: 'before' | 'behind'): AsyncGenerator<RecordBatch> {
    const { log, damage } = this;
    const all = [...log.segments.all];
    const slot = all.indexOf(damage.segment);
    for (const segment of side === 'before' ? all.slice(0, slot + 1) : all.slice(slot)) {
      const isDamaged = segment === damage.segment;
      const from = isDamaged && side === 'behind' ? damage.endPosition : 0;
      yield* this.batchesOf(
        segment,
        from,
        isDamaged && side === 'before' ? damage.position : segment.writtenBytes,
      );
    }
  }

  private async *batchesOf(segment: LogSegment, from: number, to: number): AsyncGenerator<RecordBatch> {
    for (let position = from; position < to; ) {
      if (segment.deleted) throw new RepairRefusedError('this log was compacted or shortened meanwhile');
      const batches: RecordBatch[] = [];
      let bytes = 0;
      const steps = soundSteps(this.log, segment, [position, to], batch => {
        batches.push(storedBatch(Buffer.from(batch.bytes), 0));
        bytes += batch.sizeInBytes;
        return bytes < CHUNK_BYTES;
      });
      position = await runInTurns(steps, 0);
      for (const batch of batches) {
        await this.pause();
        yield batch;
      }
    }
  }
}

function refusal(outcome: string): RepairRefusedError {
  return new RepairRefusedError(`it is compacted otherwise, and its copy ${outcome}`);
}

/** The records with a key. Compaction removes all others. */
function recordsOf(batch: RecordBatch): KeyedRecord[] {
  const records: KeyedRecord[] = [];
  try {
    for (const { offset, key, value } of batch.records(DECOMPRESSED_BYTES_MAX))
      if (key !== null) records.push({ offset, key: key.toString('latin1'), isTombstone: value === null });
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw new RepairRefusedError(
      `the records at offset ${batch.baseOffset} cannot be compared: ${error.message}`,
    );
  }
  return records;
}
