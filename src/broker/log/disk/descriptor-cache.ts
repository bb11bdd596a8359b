import type { Disk } from '../../../common/runtime/runtime.ts';
import { isAtOrBelow } from '../format/log-file-names.ts';
import { PathIndex } from './path-index.ts';

export interface DescriptorLimits {
  /** The number of files that stay open between their uses. Default 512. */
  readonly maxOpenFiles?: number | undefined;
  /** The descriptors for those files and for the files of waiting operations together. Default: no limit. */
  readonly maxDescriptors?: number | undefined;
}

/** The part of a `FileInLane` that the cache uses. */
export interface CachedFile {
  /** The file's path on the disk, after the renames that the disk has carried out. */
  pathNow: string;
  /** The file's index among the holders of a descriptor, or -1. */
  slot: number;
  readonly isOpening: boolean;
  /** Closes the file if it is idle, or parks it if `isUrgent`. Spares it once if it was used since the last call. */
  evict(isUrgent: boolean): void;
  /** Gives the file a descriptor, and does not park it until the returned function is called. */
  pin(): () => void;
}

/** A rename or a removal. */
interface NameChange {
  readonly paths: readonly string[];
  /** The open files that a rename moves. */
  readonly moved: readonly CachedFile[];
}

/**
 * Limits the descriptors of logs, so that a broker with 10,000 partitions runs with `ulimit -n 1024`. Files give theirs
 * up when another file needs one, and those that were not used lately go first (second-chance algorithm):
 *
 * - Above `maxOpenFiles`, idle files are closed, off the event loop if their disk is slow.
 * - Above `maxDescriptors`, and while the process lacks its spare descriptors, files with waiting operations are
 *   *parked*: one wide request can queue thousands. A parked file stays open for its users. Its descriptor is closed,
 *   and its next use opens it again by its path, both on the event loop.
 *
 * A parked file follows renames, so all changes of names must go through the cache. A file that is removed or replaced
 * is never parked, nor is one whose path is in doubt. Only these and the files of running operations exceed the limits.
 */
export class DescriptorCache {
  readonly disk: Disk;
  /** All open files, with or without a descriptor. */
  readonly files = new PathIndex<CachedFile>();
  private readonly maxOpenFiles: number;
  private readonly maxDescriptors: number;
  /** The files that have a descriptor or are getting one. */
  private readonly holders: CachedFile[] = [];
  private hand = 0;
  /** The holders whose close is deferred. They do not count for `maxOpenFiles`. */
  private readonly closing = new Set<CachedFile>();
  /** The changes that run off the event loop. */
  private readonly running = new Set<NameChange>();

  constructor(
    disk: Disk,
    { maxOpenFiles = 512, maxDescriptors = Number.POSITIVE_INFINITY }: DescriptorLimits,
  ) {
    this.disk = disk;
    this.maxOpenFiles = maxOpenFiles;
    this.maxDescriptors = maxDescriptors;
  }

  /** Evicts files until one more can have a descriptor. Two rounds find every file that can give its own up. */
  makeRoom(): void {
    const { holders } = this;
    for (let steps = holders.length * 2; steps > 0 && holders.length > 0; steps--) {
      const isUrgent = holders.length >= this.maxDescriptors || this.disk.lacksDescriptors?.() === true;
      if (!isUrgent && holders.length - this.closing.size < this.maxOpenFiles) return;
      if (this.hand >= holders.length) this.hand = 0;
      const file = holders[this.hand]!;
      file.evict(isUrgent);
      if (file.slot >= 0) this.hand++;
    }
  }

  addHolder(file: CachedFile): void {
    file.slot = this.holders.push(file) - 1;
  }

  /** Call it when the close of `file` has been deferred. */
  noteClosing(file: CachedFile): void {
    if (file.slot >= 0) this.closing.add(file);
  }

  removeHolder(file: CachedFile): void {
    if (file.slot < 0) return;
    const last = this.holders.pop()!;
    if (last !== file) this.holders[file.slot] = last;
    last.slot = file.slot;
    file.slot = -1;
    this.closing.delete(file);
  }

  /** Call it when `file` is first opened, before any name can change. */
  register(file: CachedFile): void {
    this.files.add(file.pathNow, file);
    if (this.running.size > 0 && this.changesAround([file.pathNow]).length > 0) file.pin();
  }

  renameSync(from: string, to: string): void {
    const { moved } = this.prepare(to, from);
    this.disk.renameSync(from, to);
    this.follow(moved, from, to);
  }

  rename(from: string, to: string): Promise<void> {
    const change = this.prepare(to, from);
    return this.during(change, async () => {
      await this.disk.rename(from, to);
      this.follow(change.moved, from, to);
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
    const moved = source === undefined ? [] : this.files.atOrBelow(source);
    const inDoubt =
      rivals.length > 0
        ? [...rivals.flatMap(rival => rival.moved), ...moved]
        : moved.filter(file => file.isOpening);
    // These pins last until the files are closed.
    const kept = new Set([...this.files.atOrBelow(target), ...inDoubt]);
    for (const file of kept) file.pin();
    return { paths, moved: moved.filter(file => !kept.has(file)) };
  }

  private follow(moved: readonly CachedFile[], from: string, to: string): void {
    for (const file of moved) {
      if (!this.files.delete(file.pathNow, file)) continue;
      file.pathNow = to + file.pathNow.slice(from.length);
      this.files.add(file.pathNow, file);
    }
  }

  private async during(change: NameChange, run: () => Promise<void>): Promise<void> {
    const pins = change.moved.map(file => file.pin());
    this.running.add(change);
    try {
      await run();
    } finally {
      this.running.delete(change);
      for (const release of pins) release();
    }
  }

  /** The running changes that concern one of `paths`. */
  private changesAround(paths: readonly string[]): NameChange[] {
    const overlaps = (path: string) => paths.some(each => isAtOrBelow(each, path) || isAtOrBelow(path, each));
    return [...this.running].filter(change => change.paths.some(overlaps));
  }
}
