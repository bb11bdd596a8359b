import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type {
  Disk,
  DiskEntry,
  DiskError,
  DiskFile,
  DiskLock,
  DiskSpace,
  DiskStat,
  OpenMode,
  Paging,
} from '../../runtime.ts';
import { takeLock } from '../platform/directory-lock.ts';
import { placeOf, siteOf } from '../platform/directory-place.ts';
import {
  closeToOthers,
  directoryMode,
  fileMode,
  leaveToOwnerOfDirectory,
  parentMode,
} from '../platform/permissions.ts';
import { removeFileSync, removeTreeSync } from '../platform/remove-files.ts';
import { lateFrees } from './late-frees.ts';
import { NodeDiskFile } from './node-disk-file.ts';
import { pagingAt } from './node-paging.ts';
import { spareDescriptors } from './spare-descriptors.ts';
import { SpaceMeter } from '../platform/disk-space.ts';
import { outlastRefusals } from '../platform/refusals.ts';
import { shareLike } from '../platform/shared-entries.ts';
import { Renamer } from '../platform/renamer.ts';

const { O_RDONLY, O_RDWR, O_CREAT, O_EXCL, O_DSYNC } = fs.constants;

/** Elsewhere O_DSYNC is missing, or leaves the data in the drive's cache, so an fsync follows each durable write. */
const HAS_DURABLE_WRITES = process.platform === 'linux';

const OPEN_FLAGS: Readonly<Record<OpenMode, number>> = {
  read: O_RDONLY,
  write: O_RDWR | O_CREAT,
  create: O_RDWR | O_CREAT | O_EXCL,
  'create-private': O_RDWR | O_CREAT | O_EXCL,
  'create-public': O_RDWR | O_CREAT | O_EXCL,
  existing: O_RDWR,
  durable: O_RDWR | O_CREAT | (HAS_DURABLE_WRITES ? O_DSYNC : 0),
};

/** The errors of `link` on a file system without hard links. Windows gives EISDIR. */
const NO_HARD_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EISDIR'];

/** The number of threads that libuv has for files, DNS and cryptography, unless UV_THREADPOOL_SIZE says another. */
const POOL_THREADS = 4;
const POOL_THREADS_MAX = 1024;

/** The file system of the machine. */
export class NodeDisk implements Disk {
  readonly parallelOperations = poolThreads(process.env.UV_THREADPOOL_SIZE);
  private readonly renamer = new Renamer();
  private readonly meter = new SpaceMeter();
  private readonly isDurable: boolean;
  private readonly syncsDirectories: boolean;

  /** Without `isDurable` nothing is fsynced, which suits files that do not outlive the process. */
  constructor(isDurable = true) {
    this.isDurable = isDurable;
    // Windows has no handle of a directory that could be synced.
    this.syncsDirectories = isDurable && process.platform !== 'win32';
  }

  openSync(path: string, mode: OpenMode): DiskFile {
    return this.fileOf(
      path,
      mode,
      spareDescriptors.openSync(() => openNow(path, mode)),
    );
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.fileOf(path, mode, await openDescriptor(path, mode));
  }

  private fileOf(path: string, mode: OpenMode, fd: number): DiskFile {
    return new NodeDiskFile(path, fd, this.isDurable, mode === 'durable' && !HAS_DURABLE_WRITES);
  }

  lacksDescriptors(): boolean {
    return !spareDescriptors.refill();
  }

  alignedBuffer(size: number): Buffer {
    return Buffer.allocUnsafeSlow(size, 4096);
  }

  pagingAt(directory: string): Paging | undefined {
    return this.isDurable ? pagingAt(directory) : undefined;
  }

  readFileSync(path: string): Buffer {
    return spareDescriptors.during(() => fs.readFileSync(path));
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    const temporary = `${path}.tmp`;
    const fd = spareDescriptors.openSync(() => fs.openSync(temporary, 'w', fileMode()));
    try {
      leaveToOwnerOfDirectory(fd, temporary);
      let done = 0;
      while (done < content.length) done += fs.writeSync(fd, content, done, content.length - done, done);
      if (this.isDurable) fs.fsyncSync(fd);
    } finally {
      fs.closeSync(fd);
    }
    this.renamer.renameSync(temporary, path);
    this.syncDirectorySync(dirname(path));
  }

  statSync(path: string): DiskStat | undefined {
    const stat = fs.statSync(path, { throwIfNoEntry: false });
    return stat && statOf(stat);
  }

  stat(path: string): Promise<DiskStat | undefined> {
    return fs.promises.stat(path).then(statOf, (error: DiskError) => {
      if (error.code !== 'ENOENT') throw error;
      return undefined;
    });
  }

  readDirectorySync(path: string): DiskEntry[] {
    return this.entriesOf(
      path,
      spareDescriptors.during(() => fs.readdirSync(path, { withFileTypes: true })),
    );
  }

  async readDirectory(path: string): Promise<DiskEntry[]> {
    // `readdir` would make the objects of all entries in one turn: 180 ms for 250,000 files.
    const entries: DiskEntry[] = [];
    for await (const entry of await fs.promises.opendir(path, { bufferSize: 1024 }))
      entries.push(...this.entriesOf(path, [entry]));
    return entries;
  }

  private entriesOf(path: string, entries: readonly fs.Dirent[]): DiskEntry[] {
    return entries.map(entry => ({
      name: entry.name,
      isDirectory: entry.isSymbolicLink()
        ? (this.statSync(join(path, entry.name))?.isDirectory ?? false)
        : entry.isDirectory(),
    }));
  }

  makeDirectorySync(path: string, access?: 'public'): void {
    if (access === 'public') this.makeWithParents(path, 0o755, 0o755);
    else this.makeWithParents(path, directoryMode(), parentMode());
  }

  private makeWithParents(path: string, mode: number, ofParents: number): void {
    if (this.makeOneDirectory(path, mode)) return;
    this.makeWithParents(dirname(path), ofParents, ofParents);
    if (this.makeOneDirectory(path, mode)) return;
    throw Object.assign(new Error(`ENOENT: no directory can be made at '${path}'`), {
      code: 'ENOENT',
      syscall: 'mkdir',
      path,
    });
  }

  /**
   * Creates one directory. Returns whether it exists now; `false` if its parent is missing. (With `recursive`, Node
   * retries forever where mkdir fails with ENOENT, as in /proc.)
   */
  private makeOneDirectory(path: string, mode: number): boolean {
    try {
      fs.mkdirSync(path, mode);
      return true;
    } catch (error) {
      if ((error as { code?: string }).code === 'ENOENT') return false;
      if (fs.statSync(path, { throwIfNoEntry: false })?.isDirectory() === true) return true;
      throw error;
    }
  }

  makeDirectory(path: string): Promise<void> {
    return fs.promises.mkdir(path, directoryMode());
  }

  renameSync(from: string, to: string): void {
    lateFrees.during(to, () => this.renamer.renameSync(from, to));
  }

  rename(from: string, to: string): Promise<void> {
    return this.renamer.rename(from, to);
  }

  linkSync(from: string, to: string): boolean {
    try {
      fs.linkSync(from, to);
      return true;
    } catch (error) {
      if (NO_HARD_LINKS.includes((error as DiskError).code ?? '')) return false;
      throw error;
    }
  }

  removeFileSync(path: string): void {
    lateFrees.during(path, () => removeFileSync(path));
  }

  removeTreeSync(path: string): void {
    spareDescriptors.during(() => removeTreeSync(path));
  }

  removeTree(path: string): Promise<void> {
    const remove = () => outlastRefusals(() => fs.promises.rm(path, { force: true, recursive: true }));
    return spareDescriptors.open(remove, () => this.removeTreeSync(path));
  }

  syncFileSystems(paths: readonly string[]): boolean {
    return spawnSync('sync', ['-f', ...paths], { stdio: 'ignore' }).status === 0;
  }

  share(path: string, model: string, isNew: boolean): Promise<void> {
    return shareLike(path, model, isNew);
  }

  closeToOthers(path: string): Promise<boolean> {
    return closeToOthers(path);
  }

  removeEmptyDirectory(path: string): Promise<void> {
    return fs.promises.rmdir(path);
  }

  syncDirectorySync(path: string): void {
    if (!this.syncsDirectories) return;
    const directory = new NodeDiskFile(
      path,
      spareDescriptors.openSync(() => openNow(path, 'read')),
    );
    try {
      directory.syncSync();
    } finally {
      directory.closeSync();
    }
  }

  async syncDirectory(path: string): Promise<void> {
    if (!this.syncsDirectories) return;
    const directory = new NodeDiskFile(path, await openDescriptor(path, 'read'));
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  }

  spaceSync(path: string): DiskSpace {
    return { ...this.meter.spaceOf(path, fs.statfsSync(path)), device: deviceOf(fs.statSync(path)) };
  }

  async space(path: string): Promise<DiskSpace> {
    const space = this.meter.spaceOf(path, await fs.promises.statfs(path));
    return { ...space, device: deviceOf(await fs.promises.stat(path)) };
  }

  lockSync(path: string): DiskLock {
    return this.renamer.under(path, takeLock(path));
  }

  placeOfSync(directory: string): string {
    return placeOf(directory);
  }

  siteOfSync(directory: string): string {
    return siteOf(directory);
  }
}

function openDescriptor(path: string, mode: OpenMode): Promise<number> {
  const open = () => promisify(fs.open)(path, OPEN_FLAGS[mode], permissionsOf(mode));
  return spareDescriptors.open(open, () => openNow(path, mode));
}

function openNow(path: string, mode: OpenMode): number {
  return fs.openSync(path, OPEN_FLAGS[mode], permissionsOf(mode));
}

function permissionsOf(mode: OpenMode): number {
  if (mode === 'create-private') return 0o600;
  return mode === 'create-public' ? 0o644 : fileMode();
}

function statOf(stat: fs.Stats): DiskStat {
  return { isDirectory: stat.isDirectory(), size: stat.size, modifiedMs: Math.floor(stat.mtimeMs) };
}

/** The size of libuv's thread pool under a value of `UV_THREADPOOL_SIZE`. */
export function poolThreads(setting: string | undefined): number {
  const threads = Number.parseInt(setting ?? '', 10);
  return threads > 0 ? Math.min(threads, POOL_THREADS_MAX) : POOL_THREADS;
}

function deviceOf({ dev }: fs.Stats): number | undefined {
  return Number.isSafeInteger(dev) && dev >= 0 ? dev : undefined;
}
