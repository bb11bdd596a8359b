import * as fs from 'node:fs';
import { promisify } from 'node:util';
import type { DiskError, DiskFile } from '../../runtime.ts';
import { readDirect } from './direct-read.ts';
import { LOCAL_FILE_SYSTEMS } from './local-file-systems.ts';
import { checkNatively, hasNativeBatchCheck } from './native-batch-check.ts';
import { pageCache } from './page-cache.ts';
import { spareDescriptors } from './spare-descriptors.ts';
import { setImmediate } from '../real-time.ts';

/** Chunks in one system call; Linux takes 1024 at most. */
const GATHER_MAX = 1024;

/**
 * A file descriptor. The system may read or write less than it was asked for; every method goes on until all is done,
 * so a count below what was asked means the end of the file.
 */
export class NodeDiskFile implements DiskFile {
  readonly path: string;
  readonly checkBatches: DiskFile['checkBatches'];
  readonly fd: number;
  private readonly isDurable: boolean;
  /** An fsync follows each write. */
  private readonly syncsWrites: boolean;
  /** A second descriptor of this file, with O_DIRECT. `undefined` before its first use; `null` if it is not usable. */
  private direct: NodeDiskFile | null | undefined;

  constructor(path: string, fd: number, isDurable = true, syncsWrites = false) {
    this.syncsWrites = syncsWrites;
    this.path = path;
    this.fd = fd;
    this.isDurable = isDurable;
    if (hasNativeBatchCheck) this.checkBatches = (search, target) => checkNatively(fd, search, target);
  }

  readSync(target: Buffer, offset: number, length: number, position: number): number {
    let done = 0;
    while (done < length) {
      const count = fs.readSync(this.fd, target, offset + done, length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  async read(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    let done = 0;
    while (done < length) {
      const count = await this.readOnce(target, offset + done, length - done, position + done);
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  private readOnce(target: Buffer, offset: number, length: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.fd, target, offset, length, position, (error, count) => {
        if (error === null) resolve(count);
        else reject(error);
      });
    });
  }

  async readUncached(target: Buffer, length: number, position: number): Promise<number> {
    return (await readDirect(this.fd, target, length, position)) ?? this.read(target, 0, length, position);
  }

  canSend(): boolean {
    return pageCache.canSend;
  }

  sendCached(socket: number, position: number, length: number): number {
    return pageCache.send(socket, this.fd, position, length);
  }

  writeSync(chunks: readonly Uint8Array[], position: number): void {
    let rest = nonEmpty(chunks);
    let at = position;
    while (rest.length > 0) {
      const first = rest[0]!;
      const count =
        rest.length === 1
          ? fs.writeSync(this.fd, first, 0, first.length, at)
          : fs.writevSync(this.fd, rest.length > GATHER_MAX ? rest.slice(0, GATHER_MAX) : rest, at);
      if (count === 0) throw stuckError(this.path);
      at += count;
      rest = afterBytes(rest, count);
    }
    if (this.syncsWrites) this.syncSync();
  }

  async write(chunks: readonly Uint8Array[], position: number): Promise<void> {
    let rest = nonEmpty(chunks);
    let at = position;
    while (rest.length > 0) {
      const count = await this.writeOnce(rest.length > GATHER_MAX ? rest.slice(0, GATHER_MAX) : rest, at);
      if (count === 0) throw stuckError(this.path);
      at += count;
      rest = afterBytes(rest, count);
    }
    if (this.syncsWrites) await this.sync();
  }

  private writeOnce(chunks: readonly Uint8Array[], position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.writev(this.fd, chunks, position, (error, count) => {
        if (error === null) resolve(count);
        else reject(error);
      });
    });
  }

  /** One call at a time. */
  async writeUncached(bytes: Buffer, position: number): Promise<void> {
    if (this.direct === undefined) this.direct = await this.openDirect();
    try {
      if (this.direct !== null) return await this.direct.write([bytes], position);
    } catch (error) {
      // The memory is not aligned as this disk needs it.
      if ((error as DiskError).code !== 'EINVAL') throw error;
      await this.closeDirect();
    }
    await this.write([bytes], position);
  }

  private async openDirect(): Promise<NodeDiskFile | null> {
    if (process.platform !== 'linux') return null;
    // `path` may name another file by now.
    const link = `/proc/self/fd/${this.fd}`;
    try {
      // On a network file system each direct write would wait for the server.
      if (!LOCAL_FILE_SYSTEMS.includes((await promisify(fs.statfs)(link)).type)) return null;
      const fd = await promisify(fs.open)(link, fs.constants.O_WRONLY | fs.constants.O_DIRECT);
      return new NodeDiskFile(this.path, fd);
    } catch {
      // The write through the cache reports a fault of the disk.
      return null;
    }
  }

  private async closeDirect(): Promise<void> {
    const { direct } = this;
    this.direct = null;
    await direct?.close();
  }

  truncateSync(size: number): void {
    fs.ftruncateSync(this.fd, size);
  }

  truncate(size: number): Promise<void> {
    return whenDone(callback => fs.ftruncate(this.fd, size, callback));
  }

  sizeSync(): number {
    return fs.fstatSync(this.fd).size;
  }

  syncSync(): void {
    if (this.isDurable) fs.fsyncSync(this.fd);
  }

  sync(): Promise<void> {
    // Callers that sync in a loop rely on a turn of the event loop.
    return whenDone(callback =>
      this.isDurable ? fs.fsync(this.fd, callback) : setImmediate(() => callback(null)),
    );
  }

  closeSync(): void {
    try {
      fs.closeSync(this.fd);
    } finally {
      spareDescriptors.refill();
      this.direct?.closeSync();
    }
  }

  close(): Promise<void> {
    const closed = whenDone(callback => fs.close(this.fd, callback)).finally(() => spareDescriptors.refill());
    return this.direct ? closed.finally(() => this.closeDirect()) : closed;
  }
}

function whenDone(start: (callback: fs.NoParamCallback) => void): Promise<void> {
  return new Promise((resolve, reject) => start(error => (error === null ? resolve() : reject(error))));
}

/** Drops empty chunks: a write of only empty chunks would look like a disk that accepts no bytes. */
function nonEmpty(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
  for (const chunk of chunks) if (chunk.length === 0) return chunks.filter(each => each.length > 0);
  return chunks;
}

/** Returns `chunks` without their first `count` bytes. */
function afterBytes(chunks: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let index = 0;
  let left = count;
  while (index < chunks.length && left >= chunks[index]!.length) left -= chunks[index++]!.length;
  if (index === chunks.length) return [];
  const rest = chunks.slice(index);
  if (left > 0) rest[0] = rest[0]!.subarray(left);
  return rest;
}

function stuckError(path: string): DiskError {
  return Object.assign(new Error(`EIO: the file system took no bytes of a write to '${path}'`), {
    code: 'EIO',
  });
}
