import type { Disk } from '../../../common/runtime/runtime.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import type { UnifiedLog } from '../unified-log.ts';

/**
 * The file `pending-deletions` of a log directory has a line `<topic id> <partition>` for each replica that the metadata
 * has removed and whose directory is renamed later. A startup after a crash finishes these deletions. The file needs no
 * fsync and its errors are ignored, because without it the replicas are only kept as strays.
 */
export class PendingDeletions {
  private readonly disk: Disk;
  private readonly dir: LogDirectoryState;
  private readonly path: string;
  private lines = new Set<string>();

  constructor(disk: Disk, dir: LogDirectoryState) {
    this.disk = disk;
    this.dir = dir;
    this.path = `${dir.path}/pending-deletions`;
    // The text after the last line break is an incomplete line.
    this.attempt(() => {
      this.lines = new Set(disk.readFileSync(this.path).toString().split('\n').slice(0, -1));
    });
  }

  has(log: UnifiedLog): boolean {
    return log.topicId !== undefined && this.lines.has(lineOf(log));
  }

  /** Records those of `logs` that are in this log directory. */
  add(logs: readonly UnifiedLog[]): void {
    const own = logs.filter(log => log.logDirectory === this.dir.path);
    if (own.length === 0) return;
    this.lines = new Set([...this.lines, ...own.map(lineOf)]);
    this.attempt(() => {
      const file = this.disk.openSync(this.path, 'write');
      try {
        file.writeSync([Buffer.from(`${[...this.lines].join('\n')}\n`)], 0);
      } finally {
        file.closeSync();
      }
    });
  }

  /** Call it when all recorded logs are deleted. It waits for the renames that a slow disk has deferred. */
  async clear(): Promise<void> {
    const { lines } = this;
    await this.dir.changesDone(this.dir.path)?.catch(() => {});
    if (lines !== this.lines || lines.size === 0) return;
    lines.clear();
    this.attempt(() => this.disk.removeFileSync(this.path));
  }

  private attempt(operation: () => void): void {
    try {
      if (!this.dir.isOffline) operation();
    } catch {
      // The file is missing, or the disk is full or has failed.
    }
  }
}

function lineOf({ topicId, topicPartition }: UnifiedLog): string {
  return `${topicId} ${topicPartition.partition}`;
}
