import { ALLOCATION_BYTES, VIEW_BYTES } from '../../../common/base/bytes/buffer-overhead.ts';
import { decompress } from '../../../common/compression/codecs.ts';
import { CompressionType } from '../../../common/compression/compression-type.ts';
import type { ObjectStore } from '../store/object-store.ts';
import type { CompressedChunks } from './aiven-manifest.ts';
import { corruptObject, parseObject } from './segment-objects.ts';

const CACHE_BYTES = 32 * 1024 * 1024;
/** The memory of a cached chunk beside its content. The rest is its entry, and the name and positions of its log. */
const ENTRY_BYTES = ALLOCATION_BYTES + VIEW_BYTES + 650;

/** A `.log` object that Aiven's plug-in has compressed. */
export interface CompressedLog extends CompressedChunks {
  readonly key: string;
  /** Before compression. */
  readonly sizeInBytes: number;
}

interface CachedChunk {
  readonly log: CompressedLog;
  readonly memoryBytes: number;
  readonly bytes: Promise<Buffer>;
}

/** Reads compressed logs. A chunk is larger than a read, so the newest chunks of all logs stay in memory. */
export class CompressedLogReader {
  /** The memory of the cached chunks. */
  cachedBytes = 0;
  private readonly objects: ObjectStore;
  /** The chunks by key and number, from the least recently used one on. */
  private readonly cache = new Map<string, CachedChunk>();

  constructor(objects: ObjectStore) {
    this.objects = objects;
  }

  async read(log: CompressedLog, target: Buffer, position: number): Promise<void> {
    const end = position + target.length;
    if (end > log.sizeInBytes) throw corruptObject(this.objects, log.key, `it has fewer than ${end} bytes`);
    for (let next = position; next < end;) {
      const chunk = Math.floor(next / log.chunkBytes);
      next += (await this.chunkOf(log, chunk)).copy(target, next - position, next - chunk * log.chunkBytes);
    }
  }

  private chunkOf(log: CompressedLog, chunk: number): Promise<Buffer> {
    const name = `${chunk} ${log.key}`;
    const known = this.cache.get(name);
    this.forget(name);
    const size = Math.min(log.chunkBytes, log.sizeInBytes - chunk * log.chunkBytes);
    const memoryBytes = ENTRY_BYTES + size;
    // A segment is opened again after corruption was found in it, and then must be downloaded again.
    const entry = known?.log === log ? known : { log, memoryBytes, bytes: this.download(log, chunk, size) };
    if (entry !== known) entry.bytes.catch(() => this.cache.get(name) === entry && this.forget(name));
    for (const oldest of this.cache.keys()) {
      if (this.cachedBytes + memoryBytes <= CACHE_BYTES) break;
      this.forget(oldest);
    }
    this.cache.set(name, entry);
    this.cachedBytes += memoryBytes;
    return entry.bytes;
  }

  private forget(name: string): void {
    this.cachedBytes -= this.cache.get(name)?.memoryBytes ?? 0;
    this.cache.delete(name);
  }

  private async download({ key, positions }: CompressedLog, chunk: number, size: number): Promise<Buffer> {
    const { objects } = this;
    const packed = Buffer.allocUnsafe(positions[chunk + 1]! - positions[chunk]!);
    await objects.readRange(key, positions[chunk]!, packed);
    const bytes = parseObject(objects, key, () => decompress(CompressionType.ZSTD, packed, size));
    if (bytes.length === size) return bytes;
    throw corruptObject(objects, key, `chunk ${chunk} has ${bytes.length} of ${size} bytes`);
  }
}
