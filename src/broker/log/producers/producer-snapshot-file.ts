import { writeInt16BE, writeInt32BE } from '../../../common/base/bytes/big-endian.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { readInt64, writeInt64 } from '../../../common/base/int64.ts';
import { NO_SEQUENCE } from '../../../common/record/record.ts';
import type { DiskFile } from '../../../common/runtime/runtime.ts';
import type { LoopShare } from '../../../common/runtime/turn-budget.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import { type BatchMetadata, ProducerStateEntry } from './producer-state-entry.ts';

const VERSION = 1;
const HEADER_BYTES = 10;
const ENTRY_BYTES = 46;
const READ_BYTES = 128 * 1024;

/** A producer snapshot has a wrong checksum or version. The file is removed, and an older snapshot is used. */
export class CorruptSnapshotError extends Error {
  override readonly name = 'CorruptSnapshotError';
}

/** The files of one snapshot. */
export interface SnapshotContent {
  readonly snapshot: Buffer;
  /** Left out if no producer has more than one batch. */
  readonly lastBatches?: Buffer | undefined;
}

/**
 * `<offset>.snapshot`, the producers of a log as they were when it ended at that offset:
 *
 *     0 version int16 = 1
 *     2 crc uint32          CRC-32C of what follows
 *     6 count int32
 *     10 entries of 46 bytes:
 *        producerId int64 | epoch int16 | lastSequence int32 | lastOffset int64 | offsetDelta int32 |
 *        timestamp int64 | coordinatorEpoch int32 | currentTxnFirstOffset int64 (-1: none)
 *
 * It has only the last batch of each producer. `.producers-<offset>.deleted` has the same layout, and before each entry
 * one more for each older batch of that producer.
 */
export const ProducerSnapshotFile = {
  format(entries: Iterable<ProducerStateEntry>, count: number): Buffer {
    const bytes = Buffer.alloc(HEADER_BYTES + count * ENTRY_BYTES);
    let slot = 0;
    for (const entry of entries) writeEntry(bytes, slot++, entry);
    return withHeader(bytes, count);
  },

  contentOf(entries: readonly ProducerStateEntry[]): SnapshotContent {
    const steps = contentSteps(entries);
    for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value;
  },

  /** As `contentOf`, in as many turns as that takes. */
  async contentInTurns(entries: readonly ProducerStateEntry[], share: LoopShare): Promise<SnapshotContent> {
    let content!: SnapshotContent;
    function* steps(): Generator<void, void> {
      content = yield* contentSteps(entries);
    }
    await share.each(steps(), () => {});
    return content;
  },

  /** Reads a snapshot. Throws {@link CorruptSnapshotError}. */
  parse(bytes: Buffer): ProducerStateEntry[] {
    return Array.from({ length: checkedCount(bytes) }, (_, slot) => entryAt(bytes, slot));
  },

  /** Returns the number of entries. Throws {@link CorruptSnapshotError}. */
  check: checkedCount,

  /**
   * Returns the content of a snapshot, and passes its entries to `take` between the reads. Throws
   * {@link CorruptSnapshotError} at the end, and the entries must then be discarded.
   */
  *readSteps(file: DiskFile, take?: (entry: ProducerStateEntry) => void): ReadSteps<Buffer> {
    // On a slow disk the size is right only after a read, which waits for the deferred writes.
    const head = Buffer.allocUnsafe(HEADER_BYTES);
    let position = yield { file, target: head, length: head.length, position: 0 };
    const bytes = Buffer.concat([head], position < head.length ? position : file.sizeSync());
    const count = take === undefined || bytes.length < HEADER_BYTES ? 0 : bytes.readInt32BE(6);
    let older: BatchMetadata[] = [];
    let held: ProducerStateEntry | undefined;
    const hold = (next: ProducerStateEntry | undefined): void => {
      if (held?.lastBatch !== undefined && held.producerId === next?.producerId) older.push(held.lastBatch);
      else if (held !== undefined) {
        if (older.length > 0) [held.olderBatches, older] = [older, []];
        take!(held);
      }
      held = next;
    };
    for (let slot = 0; ; position += READ_BYTES) {
      const whole = Math.floor((Math.min(position, bytes.length) - HEADER_BYTES) / ENTRY_BYTES);
      for (; slot < Math.min(count, whole); slot++) hold(entryAt(bytes, slot));
      if (position >= bytes.length) break;
      const target = bytes.subarray(position, position + READ_BYTES);
      yield { file, target, length: target.length, position };
    }
    checkedCount(bytes);
    hold(undefined);
    return bytes;
  },
};

function withHeader(bytes: Buffer, count: number): Buffer {
  bytes.writeInt16BE(VERSION, 0);
  bytes.writeInt32BE(count, 6);
  bytes.writeUInt32BE(crc32c(bytes, 6), 2);
  return bytes;
}

/** Formats both files. Each step covers one producer. */
function* contentSteps(entries: readonly ProducerStateEntry[]): Generator<void, SnapshotContent> {
  const snapshot = Buffer.alloc(HEADER_BYTES + entries.length * ENTRY_BYTES);
  let count = 0;
  for (const [slot, entry] of entries.entries()) {
    writeEntry(snapshot, slot, entry);
    count += 1 + entry.olderBatches.length;
    yield;
  }
  withHeader(snapshot, entries.length);
  if (count === entries.length) return { snapshot };
  const lastBatches = Buffer.alloc(HEADER_BYTES + count * ENTRY_BYTES);
  let slot = 0;
  for (const entry of entries) {
    for (const batch of entry.olderBatches) writeEntry(lastBatches, slot++, entry, batch);
    writeEntry(lastBatches, slot++, entry);
    yield;
  }
  return { snapshot, lastBatches: withHeader(lastBatches, count) };
}

function writeEntry(bytes: Buffer, slot: number, entry: ProducerStateEntry, older?: BatchMetadata): void {
  const at = HEADER_BYTES + slot * ENTRY_BYTES;
  const last = older ?? entry.lastBatch;
  writeInt64(bytes, at, entry.producerId);
  writeInt16BE(bytes, entry.producerEpoch, at + 8);
  writeInt32BE(bytes, last?.lastSequence ?? NO_SEQUENCE, at + 10);
  writeInt64(bytes, at + 14, last?.lastOffset ?? -1);
  writeInt32BE(bytes, last?.offsetDelta ?? 0, at + 22);
  writeInt64(bytes, at + 26, older?.timestamp ?? entry.lastTimestamp);
  writeInt32BE(bytes, entry.coordinatorEpoch, at + 34);
  writeInt64(bytes, at + 38, entry.currentTxnFirstOffset ?? -1);
}

function checkedCount(bytes: Buffer): number {
  if (bytes.length < HEADER_BYTES) throw new CorruptSnapshotError(`${bytes.length} bytes are too few`);
  const version = bytes.readInt16BE(0);
  if (version !== VERSION) throw new CorruptSnapshotError(`version ${version} is not known`);
  if (bytes.readUInt32BE(2) !== crc32c(bytes, 6)) throw new CorruptSnapshotError('the checksum is wrong');
  const count = bytes.readInt32BE(6);
  if (count < 0 || HEADER_BYTES + count * ENTRY_BYTES > bytes.length) {
    throw new CorruptSnapshotError(`${count} entries do not fit in ${bytes.length} bytes`);
  }
  return count;
}

function entryAt(bytes: Buffer, slot: number): ProducerStateEntry {
  const at = HEADER_BYTES + slot * ENTRY_BYTES;
  const epoch = bytes.readInt16BE(at + 8);
  const timestamp = readInt64(bytes, at + 26);
  const txnFirstOffset = readInt64(bytes, at + 38);
  const entry = new ProducerStateEntry(
    readInt64(bytes, at),
    epoch,
    bytes.readInt32BE(at + 34),
    timestamp,
    txnFirstOffset >= 0 ? txnFirstOffset : undefined,
  );
  const lastOffset = readInt64(bytes, at + 14);
  if (lastOffset >= 0) {
    const lastSequence = bytes.readInt32BE(at + 10);
    entry.addBatch(epoch, {
      lastSequence,
      lastOffset,
      offsetDelta: bytes.readInt32BE(at + 22),
      timestamp,
    });
  }
  return entry;
}
