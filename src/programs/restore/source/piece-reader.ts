import { isCorruption } from '../../../broker/backup/format/backup-folder.ts';
import { OBJECT_MAX_BYTES, type Piece, SEALED } from '../../../broker/backup/format/backup-format.ts';
import { MalformedError } from '../../../common/base/bytes/byte-reader.ts';
import { crc32c } from '../../../common/base/bytes/crc32c.ts';
import { add64 } from '../../../common/base/int64.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import type { RestoreSource } from './restore-source.ts';

/** The number of shared objects in memory. Each has at most about 12 MiB. */
const CACHED_OBJECTS = 40;

/** Downloads pieces and verifies them. A shared object is downloaded whole, since its other pieces are needed next. */
export class PieceReader {
  readonly skipsDamaged: boolean;
  private readonly source: RestoreSource;
  /** The least recently used comes first. */
  private readonly cache = new Map<string, Promise<Buffer>>();

  constructor(source: RestoreSource, skipsDamaged: boolean) {
    this.source = source;
    this.skipsDamaged = skipsDamaged;
  }

  /** The result must not be changed. It is empty for a corrupt piece that is skipped. Throws {@link ToolError}. */
  async read(partition: string, piece: Piece, isInTransaction = false): Promise<Buffer> {
    const { folder, corrupt, lost } = this.source;
    const key = folder.objectKey(piece.object);
    try {
      const object = await (piece.level === SEALED ? this.download(key) : this.cached(key));
      const bytes = object.subarray(piece.position, piece.position + piece.sizeInBytes);
      if (crc32c(bytes) !== piece.crc) throw new MalformedError('a checksum is wrong');
      return bytes;
    } catch (error) {
      if (!isCorruption(error)) throw error;
      const problem =
        `${folder.placeOf(key)} cannot be read: ${error.message}. It has the offsets ${piece.startOffset} to ` +
        `${add64(piece.endOffset, -1)} of ${partition}`;
      if (!this.skipsDamaged) {
        throw new ToolError(
          `${problem}.\nPut a good copy of the object there and run this again, or restore without these records: ` +
            '--skip-damaged. Transactions that had records or markers among them may then be wrong',
        );
      }
      corrupt.add(problem);
      lost.push({ partition, from: piece.startOffset, to: piece.endOffset, isInTransaction });
      return Buffer.alloc(0);
    }
  }

  private download(key: string): Promise<Buffer> {
    return this.source.folder.store.get(key, OBJECT_MAX_BYTES);
  }

  private cached(key: string): Promise<Buffer> {
    const { cache } = this;
    const object = cache.get(key) ?? this.download(key);
    cache.delete(key);
    cache.set(key, object);
    if (cache.size > CACHED_OBJECTS) cache.delete(cache.keys().next().value!);
    return object;
  }
}
