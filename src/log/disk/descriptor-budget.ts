import type { Disk, DiskFile, OpenMode } from '../../runtime/runtime.ts';
import { isAtOrBelow } from '../log-file-names.ts';
import { type Descriptors, ParkableFile } from './parkable-file.ts';

/** The calls of a disk that open files, or change which file a path names. */
export type NamedFiles = Pick<
  Disk,
  | 'openSync'
  | 'open'
  | 'lacksDescriptors'
  | 'renameSync'
  | 'rename'
  | 'removeFileSync'
  | 'removeTreeSync'
  | 'removeTree'
  | 'replaceFileSync'
>;

/** A rename or a removal. */
interface NameChange {
  readonly paths: readonly string[];
  /** The open files that a rename moves. */
  readonly moved: readonly ParkableFile[];
}

/**
 * Keeps the open files of the logs within `maxDescriptors`. Each read, write and fsync that waits in a lane has its
 * file open, and one wide request can queue thousands. So an idle file is *parked*: its descriptor is closed, and its
 * next use opens it again by its path, on the event loop.
 *
 * A parked file follows renames. A file that is removed or replaced keeps its descriptor until it is closed, and so
 * does one whose path is in doubt. Only these and the files of running operations can exceed the budget.
 *
 * If the process has run out of descriptors all the same, idle files are parked until it has its spare ones back.
 */
export class DescriptorBudget implements NamedFiles, Descriptors {
  readonly disk: NamedFiles;
  readonly holders = new Set<ParkableFile>();
  readonly parked = new Set<ParkableFile>();
  readonly onCloseError: Descriptors['onCloseError'];
  private readonly maxDescriptors: number;
  /** The changes that run off the event loop. */
  private readonly running = new Set<NameChange>();

  constructor(disk: NamedFiles, maxDescriptors: number, onCloseError: Descriptors['onCloseError']) {
    this.onCloseError = onCloseError;
    this.disk = disk;
    this.maxDescriptors = maxDescriptors;
  }

  openSync(path: string, mode: OpenMode): DiskFile {
    const file = new ParkableFile(this, path, mode);
    file.openSync();
    if (this.changesAround([path]).length > 0) file.keep();
    return file;
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = new ParkableFile(this, path, mode);
    const opened = file.open();
    if (this.changesAround([path]).length > 0) file.keep();
    await opened;
    return file;
  }

  makeRoom(): void {
    for (const holder of this.holders) {
      if (this.holders.size < this.maxDescriptors && this.disk.lacksDescriptors?.() !== true) break;
      holder.parkIfIdle();
    }
  }

  renameSync(from: string, to: string): void {
    const { moved } = this.prepare(to, from);
    this.disk.renameSync(from, to);
    for (const file of moved) file.follow(from, to);
  }

  rename(from: string, to: string): Promise<void> {
    const change = this.prepare(to, from);
    return this.during(change, async () => {
      await this.disk.rename(from, to);
      for (const file of change.moved) file.follow(from, to);
    });
  }

  removeFileSync(path: string): void {
    this.prepare(path);
    this.disk.removeFileSync(path);
  }

  removeTreeSync(path: string): void {
    this.prepare(path);
    this.disk.removeTreeSync(path);
  }

  removeTree(path: string): Promise<void> {
    return this.during(this.prepare(path), () => this.disk.removeTree(path));
  }

  replaceFileSync(path: string, content: Uint8Array): void {
    this.prepare(path);
    this.disk.replaceFileSync(path, content);
  }

  /** Prepares the open files for a change that removes what is at `target`. A rename moves `source` there. */
  private prepare(target: string, source?: string): NameChange {
    const paths = source === undefined ? [target] : [target, source];
    const rivals = this.changesAround(paths);
    for (const { moved } of rivals) for (const file of moved) file.keep();
    const moved: ParkableFile[] = [];
    for (const file of [...this.holders, ...this.parked]) {
      if (isAtOrBelow(file.pathNow, target)) file.keep();
      else if (source === undefined || !isAtOrBelow(file.pathNow, source)) continue;
      else if (rivals.length > 0 || file.isOpening) file.keep();
      else moved.push(file);
    }
    return { paths, moved };
  }

  private async during(change: NameChange, run: () => Promise<void>): Promise<void> {
    const held = change.moved.map(file => file.hold());
    this.running.add(change);
    try {
      await run();
    } finally {
      this.running.delete(change);
      for (const release of held) release();
    }
  }

  /** The running changes that concern one of `paths`. */
  private changesAround(paths: readonly string[]): NameChange[] {
    const overlaps = (path: string) => paths.some(each => isAtOrBelow(each, path) || isAtOrBelow(path, each));
    return [...this.running].filter(change => change.paths.some(overlaps));
  }
}
