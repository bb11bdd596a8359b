import { ownCopy } from '../../../common/base/bytes/own-copy.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { countWhile } from '../../../common/base/collections/count-while.ts';
import type { OpenSegment } from '../layout/segment-store.ts';
import type { RemoteSegment } from '../remote-segment.ts';
import { CHUNK_BYTES } from './range-cache.ts';
import { type EntryTest, INDEX_ENTRY_BYTES, isPlausibleIndex, type SearchedKind } from './remote-indexes.ts';

const PAGE_ENTRIES = 1024;
const CHECKSUM_BYTES = 4;

/**
 * The first entry and the checksum of each page of a remote index, about 1/700 of its size. The store has at most one
 * checksum for a whole index, so one pass over the index verifies it and makes the outline. After that, a look-up
 * downloads one page, and the outline shows whether the page still has the verified bytes.
 */
export class IndexOutline {
  /** The content of an index that has only one page. It saves a second request. */
  readonly onlyPage: Buffer | undefined;
  private readonly entryBytes: number;
  private readonly indexBytes: number;
  /** One row for each page: `first entry | CRC-32C of the page`. */
  private readonly rows: Buffer;

  private constructor(entryBytes: number, indexBytes: number, rows: Buffer, onlyPage: Buffer | undefined) {
    this.entryBytes = entryBytes;
    this.indexBytes = indexBytes;
    this.rows = rows;
    this.onlyPage = onlyPage;
  }

  /** Resolves with `undefined` if the index cannot belong to `segment`. Rejects with `StoreError`. */
  static async read(
    open: OpenSegment,
    segment: RemoteSegment,
    kind: SearchedKind,
    pause: () => Promise<void>,
  ): Promise<IndexOutline | undefined> {
    const entryBytes = INDEX_ENTRY_BYTES[kind];
    const pageBytes = PAGE_ENTRIES * entryBytes;
    const rows: Buffer[] = [];
    let indexBytes = 0;
    let last: Buffer | undefined;
    for await (const piece of open.scanIndex(kind, CHUNK_BYTES - (CHUNK_BYTES % pageBytes))) {
      for (let at = 0; at < piece.length; at += pageBytes) {
        const page = piece.subarray(at, at + pageBytes);
        if (last !== undefined) {
          await pause();
          const seam = Buffer.concat([last.subarray(-entryBytes), page.subarray(0, entryBytes)]);
          if (!isPlausibleIndex(kind, seam, segment)) return undefined;
        }
        if (!isPlausibleIndex(kind, page, segment)) return undefined;
        const row = Buffer.concat([page], entryBytes + CHECKSUM_BYTES);
        row.writeUInt32BE(crc32c(page), entryBytes);
        rows.push(row);
        indexBytes += page.length;
        last = page;
      }
    }
    // A small result of `Buffer.concat` would keep a whole block of Node's pool alive.
    const joined = Buffer.alloc(rows.length * (entryBytes + CHECKSUM_BYTES));
    for (const [page, row] of rows.entries()) row.copy(joined, page * row.length);
    return new IndexOutline(entryBytes, indexBytes, joined, rows.length === 1 ? ownCopy(last!) : undefined);
  }

  /** The memory that the outline takes. */
  get byteLength(): number {
    return this.rows.length + (this.onlyPage?.length ?? 0);
  }

  get pages(): number {
    return this.rows.length / this.rowAt(1);
  }

  /** The page with the last entry that passes `isBefore`; the first page if no entry does. */
  find(isBefore: EntryTest): number {
    return Math.max(0, countWhile(this.pages, page => isBefore(this.rows, this.rowAt(page))) - 1);
  }

  /** Resolves with `undefined` if the page has changed since the outline was made. Rejects with `StoreError`. */
  async readPage(open: OpenSegment, kind: SearchedKind, page: number): Promise<Buffer | undefined> {
    const pageBytes = PAGE_ENTRIES * this.entryBytes;
    const bytes = Buffer.allocUnsafeSlow(Math.min(pageBytes, this.indexBytes - page * pageBytes));
    await open.readIndex(kind, bytes, page * pageBytes);
    return crc32c(bytes) === this.rows.readUInt32BE(this.rowAt(page) + this.entryBytes) ? bytes : undefined;
  }

  private rowAt(page: number): number {
    return page * (this.entryBytes + CHECKSUM_BYTES);
  }
}
