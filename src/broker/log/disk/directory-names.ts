import type { Disk } from '../../../common/runtime/runtime.ts';

/**
 * Tracks whether the created, renamed and removed files of one directory are on disk. Callers share an fsync of the
 * directory if it starts after all of their changes.
 */
export class DirectoryNames {
  /** Returns the current path of the directory. */
  private readonly path: () => string;
  /** Starts at 1 for changes of an earlier process, which may have ended before it synced them. */
  private changes = 1;
  private syncedChanges = 0;
  private syncing: Promise<void> | undefined;

  constructor(path: () => string) {
    this.path = path;
  }

  /** Call it when a file was created, renamed or removed. */
  onChanged(): void {
    this.changes++;
  }

  /**
   * Resolves when all changes so far are on disk; returns `undefined` if they already are. Rejects with a `DiskError`.
   */
  sync(disk: Disk): Promise<void> | undefined {
    return this.syncedChanges === this.changes ? undefined : this.syncUpTo(disk, this.changes);
  }

  private async syncUpTo(disk: Disk, changes: number): Promise<void> {
    while (this.syncedChanges < changes) {
      const syncing = this.syncing ?? this.begin(disk);
      this.syncing = syncing;
      try {
        await syncing;
      } finally {
        if (this.syncing === syncing) this.syncing = undefined;
      }
    }
  }

  private async begin(disk: Disk): Promise<void> {
    const { changes } = this;
    await disk.syncDirectory(this.path());
    this.syncedChanges = Math.max(this.syncedChanges, changes);
  }

  /** As {@link sync}, on the event loop. */
  syncNow(disk: Disk): void {
    if (this.syncedChanges === this.changes) return;
    disk.syncDirectorySync(this.path());
    this.syncedChanges = this.changes;
  }
}
