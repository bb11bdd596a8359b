import { createHash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import type { Disk, DiskEntry, DiskError, DiskFile, Runtime } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../../log/disk/list-directory.ts';
import { statPath } from '../../log/disk/stat-path.ts';
import { DiskLane } from './disk-lane.ts';
import { sortedByKey } from './key-order.ts';
import {
  type ObjectSource,
  type ObjectStore,
  STORE_FULL,
  type StoredObject,
  StoreError,
} from './object-store.ts';

/** The folder, beside the objects, in which files are written before they get their names. */
const UPLOADS = '.uploads';
/** An unfinished upload of this age belongs to a process that has ended. */
const ABANDONED_MS = 24 * 3_600_000;
const NAME_MAX_BYTES = 255;
/** A longer name, as that of a topic with its id, is cut into a folder with this ending and a name in that folder. */
const CONTINUED = '%continued';
/** A piece stays in the processor's cache between its read and its write. */
const PIECE_BYTES = 1024 * 1024;
/** An upload is fsynced in steps: one large fsync would hold up the writes of logs on the same disk. */
const SYNC_BYTES = 32 * PIECE_BYTES;

/**
 * Objects as files below a directory, which several brokers may share. The store never creates its root: a missing
 * root may be a disk that is not mounted. All that it creates is shared like the root, so that brokers with other user
 * ids can use it, also if a command of root has made it.
 */
export class DirectoryStore implements ObjectStore {
  readonly name: string;
  private readonly runtime: Runtime;
  private readonly disk: Disk;
  private readonly reads: DiskLane;
  private readonly writes: DiskLane;
  private readonly freePieces: Buffer[] = [];

  /** `root` is absolute. */
  constructor(runtime: Runtime, root: string) {
    this.name = root;
    this.runtime = runtime;
    this.disk = runtime.disk;
    const threads = Math.max(1, Math.floor(runtime.disk.parallelOperations / 4));
    this.reads = new DiskLane(runtime.timers, threads);
    this.writes = new DiskLane(runtime.timers, threads);
  }

  async put(key: string, content: Buffer | ObjectSource): Promise<void> {
    const { disk, clock, random } = this.runtime;
    const path = this.pathOf(key);
    const name = `${uploadTag(path)}-${clock.wallMs()}-${random.bytes(8).toString('hex')}`;
    const temporary = join(dirname(path), UPLOADS, name);
    const step = <T>(work: () => Promise<T>): Promise<T> => this.call(this.writes, 'write', key, work);
    const file = await this.call(this.writes, 'write', key, async proceed => {
      const created = await this.create(temporary);
      try {
        proceed();
      } catch (error) {
        await created.close();
        throw error;
      }
      return created;
    });
    // A call that was given up may still use the file, and its descriptor must not be reused before that call ends.
    let lastUse: Promise<unknown> = Promise.resolve();
    const use = (work: () => Promise<void>): Promise<void> =>
      step(() => {
        const done = work();
        lastUse = done.catch(() => {});
        return done;
      });
    let closed: Promise<void> | undefined;
    const close = (): Promise<void> => {
      closed ??= lastUse.then(() => file.close());
      return closed;
    };
    try {
      if (Buffer.isBuffer(content)) await writeInPieces(content, file, use);
      else await this.copy(content, file, use);
      await use(() => file.sync());
      await this.call(this.writes, 'write', key, async proceed => {
        await close();
        // An upload that was given up must not replace a later one.
        proceed();
        await disk.rename(temporary, path);
        await disk.syncDirectory(dirname(path));
      });
    } catch (error) {
      const removed = close()
        .catch(() => {})
        .then(() => disk.removeTree(temporary))
        .catch(() => {});
      await this.writes.run(() => removed).catch(() => {});
      throw error;
    }
  }

  get(key: string, maxBytes: number): Promise<Buffer> {
    return this.read(key, async (file, proceed) => {
      // Asking the open file for its size would hold the event loop. The name may belong to a newer file by now.
      const guess = (await statPath(this.disk, file.path))?.size ?? 0;
      let bytes = Buffer.allocUnsafe(Math.min(guess, maxBytes) + 1);
      for (let size = 0; size <= maxBytes;) {
        proceed();
        if (size === bytes.length) bytes = Buffer.concat([bytes], 2 * size);
        const length = Math.min(PIECE_BYTES, bytes.length - size);
        const count = await file.read(bytes, size, length, size);
        size += count;
        if (count < length && size <= maxBytes) return bytes.subarray(0, size);
      }
      throw this.corrupt(key, `it has more than ${maxBytes} bytes`);
    });
  }

  readRange(key: string, position: number, target: Buffer): Promise<void> {
    return this.read(key, async (file, proceed) => {
      if (target.length === 0) return;
      // A read that hangs cannot be called back, so it must not have the caller's memory.
      const memory = this.takePiece();
      for (let done = 0; done < target.length; done += PIECE_BYTES) {
        const length = Math.min(PIECE_BYTES, target.length - done);
        const count = await file.read(memory, 0, length, position + done);
        if (count < length) throw this.corrupt(key, `it has fewer than ${position + target.length} bytes`);
        proceed();
        memory.copy(target, done, 0, length);
      }
      this.releasePiece(memory);
    });
  }

  async list(prefix: string): Promise<StoredObject[]> {
    const found: StoredObject[] = [];
    const step = <T>(work: () => Promise<T>): Promise<T> => this.call(this.reads, 'list', prefix, work);
    const visit = async (folder: string, start: string): Promise<void> => {
      for (const { name, isDirectory } of await step(() => this.entriesOf(folder))) {
        if (isDirectory) {
          const below = start + (name.endsWith(CONTINUED) ? name.slice(0, -CONTINUED.length) : `${name}/`);
          const isWanted = below.startsWith(prefix) || prefix.startsWith(below);
          if (isWanted && name !== UPLOADS) await visit(join(folder, name), below);
        } else if ((start + name).startsWith(prefix)) {
          const stat = await step(() => statPath(this.disk, join(folder, name)));
          if (stat !== undefined) found.push({ key: start + name, sizeInBytes: stat.size });
        }
      }
    };
    const start = prefix.slice(0, prefix.lastIndexOf('/') + 1);
    await visit(start === '' ? this.name : this.pathOf(start.slice(0, -1)), start);
    return sortedByKey(found, this.runtime.turns.background);
  }

  async remove(keys: readonly string[]): Promise<void> {
    const folders = new Map<string, { key: string; tags: Set<string> }>();
    for (const key of keys) {
      const path = this.pathOf(key);
      await this.call(this.writes, 'delete', key, () => this.disk.removeTree(path));
      const folder = folders.get(dirname(path)) ?? { key, tags: new Set() };
      folders.set(dirname(path), folder);
      folder.tags.add(uploadTag(path));
    }
    for (const [folder, { key, tags }] of folders) {
      await this.call(this.writes, 'delete', key, async () => {
        for (const { name } of await this.entriesOf(join(folder, UPLOADS))) {
          const [tag = '', startedMs] = name.split('-');
          const isAbandoned = this.runtime.clock.wallMs() - Number(startedMs) > ABANDONED_MS;
          if (tags.has(tag) || isAbandoned) await this.disk.removeTree(join(folder, UPLOADS, name));
        }
        await this.disk.syncDirectory(folder).catch(ignoreMissing);
      });
    }
  }

  async removeAll(prefix: string): Promise<void> {
    if (!prefix.endsWith('/')) throw new RangeError(`the prefix '${prefix}' does not end with a slash`);
    const path = this.pathOf(prefix.slice(0, -1));
    const step = <T>(work: () => Promise<T>): Promise<T> => this.call(this.writes, 'delete', prefix, work);
    // One call for each file: removing a whole tree at once would take all threads of the process.
    const empty = async (folder: string): Promise<void> => {
      for (const { name, isDirectory } of await step(() => this.entriesOf(folder))) {
        if (isDirectory) await empty(join(folder, name));
        await step(() => this.disk.removeTree(join(folder, name)));
      }
    };
    await empty(path);
    await step(async () => {
      await this.disk.removeTree(path);
      await this.disk.syncDirectory(dirname(path)).catch(ignoreMissing);
      for (const parent of this.foldersDownTo(dirname(path)).reverse()) {
        // Fails, as it should, while the parent has other entries.
        await this.disk.removeEmptyDirectory?.(parent).catch(() => {});
      }
    });
  }

  close(): void {
    this.reads.close();
    this.writes.close();
  }

  private async copy(
    source: ObjectSource,
    file: DiskFile,
    use: (work: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const isLarge = source.sizeInBytes >= PIECE_BYTES;
    const memory = isLarge ? this.takePiece() : Buffer.allocUnsafe(source.sizeInBytes);
    for (let position = 0; position < source.sizeInBytes; position += PIECE_BYTES) {
      const piece = memory.subarray(0, Math.min(PIECE_BYTES, source.sizeInBytes - position));
      await source.read(piece, position);
      // An object is rarely read soon. In the page cache it would displace the records that consumers need.
      const isWhole = piece.length === PIECE_BYTES;
      await use(() => (isWhole && file.writeUncached?.(piece, position)) || file.write([piece], position));
      if ((position + PIECE_BYTES) % SYNC_BYTES === 0) await use(() => file.sync());
    }
    // After a failure the memory is not reused: a write that was given up may still read it.
    if (isLarge) this.releasePiece(memory);
  }

  private releasePiece(memory: Buffer): void {
    if (this.freePieces.length < 8) this.freePieces.push(memory);
  }

  private takePiece(): Buffer {
    return this.freePieces.pop() ?? this.disk.alignedBuffer?.(PIECE_BYTES) ?? Buffer.allocUnsafe(PIECE_BYTES);
  }

  private read<T>(key: string, use: (file: DiskFile, proceed: () => void) => Promise<T>): Promise<T> {
    return this.call(this.reads, 'read', key, async proceed => {
      const file = await this.disk.open(this.pathOf(key), 'read').catch(async (error: unknown) => {
        ignoreMissing(error);
        await this.requireRoot();
        throw new StoreError('not-found', `Cannot read ${join(this.name, key)}: there is no such file`);
      });
      try {
        return await use(file, proceed);
      } finally {
        await file.close();
      }
    });
  }

  /**
   * Creates the file of an upload. A folder gets its {@link UPLOADS} only when all names from the root to the folder
   * are durable. So a process that finds it need not sync them, even if another process has made the folders anew.
   */
  private async create(path: string): Promise<DiskFile> {
    const { disk } = this;
    const file =
      (await disk.open(path, 'create').catch(ignoreMissing)) ?? (await this.createWithFolders(path));
    await disk.share?.(path, this.name, true);
    return file;
  }

  private async createWithFolders(path: string): Promise<DiskFile> {
    const { disk } = this;
    await this.requireRoot();
    const uploads = dirname(path);
    for (const folder of this.foldersDownTo(uploads)) {
      const isNew = await disk.makeDirectory(folder).then(
        () => true,
        (error: DiskError) => {
          if (error.code !== 'EEXIST') throw error;
          return false;
        },
      );
      // A process may have ended before it had shared the folder that it made.
      await disk.share?.(folder, this.name, isNew);
      if (folder !== uploads) await disk.syncDirectory(dirname(folder));
    }
    return disk.open(path, 'create');
  }

  private foldersDownTo(folder: string): string[] {
    return folder.length <= this.name.length ? [] : [...this.foldersDownTo(dirname(folder)), folder];
  }

  /** A missing folder has no entries, unless the root is missing too. */
  private async entriesOf(folder: string): Promise<DiskEntry[]> {
    try {
      return await listDirectory(this.disk, folder);
    } catch (error) {
      ignoreMissing(error);
      await this.requireRoot();
      return [];
    }
  }

  private async requireRoot(): Promise<void> {
    const stat = await statPath(this.disk, this.name);
    if (stat?.isDirectory) return;
    throw new StoreError(
      'no-bucket',
      `The store ${this.name} is not a directory. Mount its disk, or create the directory if the store is new`,
    );
  }

  /** Throws `StoreError` for a key that could name a file outside of the root, or one of the store's own. */
  private pathOf(key: string): string {
    const names = key.split('/');
    const isUnsafe = (name: string): boolean =>
      ['', '.', '..', UPLOADS].includes(name) || /[\\\0]/.test(name) || name.endsWith(CONTINUED);
    if (names.some(isUnsafe)) {
      throw new StoreError(
        'corrupt',
        `${JSON.stringify(key)} cannot be the name of a file below ${this.name}`,
      );
    }
    const cut = (name: string): string[] =>
      Buffer.byteLength(name) <= NAME_MAX_BYTES
        ? [name]
        : [name.slice(0, 64) + CONTINUED, ...cut(name.slice(64))];
    return join(this.name, ...names.flatMap(cut));
  }

  private corrupt(key: string, reason: string): StoreError {
    return new StoreError('corrupt', `${join(this.name, key)} is corrupt: ${reason}`);
  }

  private async call<T>(
    lane: DiskLane,
    verb: string,
    key: string,
    work: (proceed: () => void) => Promise<T>,
  ): Promise<T> {
    try {
      return await lane.run(work);
    } catch (error) {
      if (error instanceof StoreError) throw error;
      const { code = '', message } = error as DiskError;
      const failure = ['EACCES', 'EPERM', 'EROFS'].includes(code) ? 'denied' : 'unavailable';
      const reason = ['ENOSPC', 'EDQUOT'].includes(code) ? `${code}: ${STORE_FULL}` : message;
      throw new StoreError(failure, `Cannot ${verb} ${join(this.name, key)}: ${reason}`);
    }
  }
}

async function writeInPieces(
  content: Buffer,
  file: DiskFile,
  use: (work: () => Promise<void>) => Promise<void>,
): Promise<void> {
  for (let position = 0; position < content.length; position += PIECE_BYTES) {
    await use(() => file.write([content.subarray(position, position + PIECE_BYTES)], position));
  }
}

/** The start of the names of all unfinished uploads to `path`. */
function uploadTag(path: string): string {
  return createHash('sha256').update(basename(path)).digest('hex').slice(0, 32);
}

function ignoreMissing(error: unknown): undefined {
  if ((error as DiskError).code !== 'ENOENT') throw error;
}
