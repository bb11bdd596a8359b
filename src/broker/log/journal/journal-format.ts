import { continueCrc32c, crc32c } from '../../../common/base/bytes/crc32c.ts';
import { type Offset, readInt64, writeInt64 } from '../../../common/base/int64.ts';

/*
 * A journal is a sequence of frames, each of which was written by one synchronous write:
 *
 *     frame   journal id (8) | CRC-32C of the rest | length of entries | sequence int64 | first needed int64 | entries
 *     entry   token (8) | confirmed end offset int64 | segment's base offset int64 | position | length | batches
 *
 * Fields without a size have four bytes. The journal id is random, so no client can put a frame into a record. An entry
 * without batches is a *mark*: the segment files have the records.
 */

export const FRAME_HEADER_BYTES = 32;
export const ENTRY_HEADER_BYTES = 32;
/** The size of a journal id and of a token. */
export const ID_BYTES = 8;

const CRC_POSITION = 8;
const LENGTH_POSITION = 12;
const SEQUENCE_POSITION = 16;
const FIRST_NEEDED_POSITION = 24;

/** Consecutive batches, and their place in a segment's .log. */
export interface JournaledBatches {
  readonly baseOffset: Offset;
  readonly position: number;
  readonly chunks: readonly Buffer[];
}

export interface JournalEntry extends JournaledBatches {
  /** In hexadecimal digits. */
  readonly token: string;
  /** The log's records below this offset are durable when the entry is. */
  readonly endOffset: Offset;
}

export interface FrameNumbers {
  /** Counts the frames of a journal, from 0. */
  readonly sequence: number;
  /** The segment files have the batches of all frames below this sequence. */
  readonly firstNeeded: number;
}

export interface JournalFrame extends FrameNumbers {
  readonly entries: Buffer;
}

/** Writes an entry at `start`, and returns its end. `target` must have room for it. */
export function writeEntry(
  target: Buffer,
  start: number,
  token: Buffer,
  endOffset: Offset,
  { baseOffset, position, chunks }: JournaledBatches,
): number {
  let end = start + ENTRY_HEADER_BYTES;
  for (const chunk of chunks) {
    target.set(chunk, end);
    end += chunk.length;
  }
  target.set(token, start);
  writeInt64(target, start + 8, endOffset);
  writeInt64(target, start + 16, baseOffset);
  target.writeUInt32BE(position, start + 24);
  target.writeUInt32BE(end - start - ENTRY_HEADER_BYTES, start + 28);
  return end;
}

export function* entriesOf({ entries }: JournalFrame): Generator<JournalEntry> {
  for (let start = 0; start < entries.length;) {
    const end = start + ENTRY_HEADER_BYTES + entries.readUInt32BE(start + 28);
    const batches = entries.subarray(start + ENTRY_HEADER_BYTES, end);
    yield {
      token: entries.toString('hex', start, start + ID_BYTES),
      endOffset: readInt64(entries, start + 8),
      baseOffset: readInt64(entries, start + 16),
      position: entries.readUInt32BE(start + 24),
      chunks: batches.length === 0 ? [] : [batches],
    };
    start = end;
  }
}

export function frameHeader(journalId: Buffer, { sequence, firstNeeded, entries }: JournalFrame): Buffer {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
  header.set(journalId);
  header.writeUInt32BE(entries.length, LENGTH_POSITION);
  writeInt64(header, SEQUENCE_POSITION, sequence);
  writeInt64(header, FIRST_NEEDED_POSITION, firstNeeded);
  header.writeUInt32BE(continueCrc32c(crc32c(header, LENGTH_POSITION), entries), CRC_POSITION);
  return header;
}

/** Finds all valid frames in the content of a part, also behind bad bytes and from an earlier use of the part. */
export function* framesIn(part: Buffer, journalId: Buffer): Generator<JournalFrame> {
  for (let start = part.indexOf(journalId); start >= 0 && start + FRAME_HEADER_BYTES <= part.length;) {
    const end = start + FRAME_HEADER_BYTES + part.readUInt32BE(start + LENGTH_POSITION);
    const isValid =
      end <= part.length &&
      crc32c(part, start + LENGTH_POSITION, end) === part.readUInt32BE(start + CRC_POSITION);
    if (isValid) {
      yield {
        sequence: Number(readInt64(part, start + SEQUENCE_POSITION)),
        firstNeeded: Number(readInt64(part, start + FIRST_NEEDED_POSITION)),
        entries: part.subarray(start + FRAME_HEADER_BYTES, end),
      };
    }
    start = part.indexOf(journalId, isValid ? end : start + 1);
  }
}
