import { max64, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import type { Disk, DiskError } from '../../../common/runtime/runtime.ts';
import { listDirectory } from '../disk/list-directory.ts';
import { isNoRoom } from '../disk/log-dir-space.ts';
import type { LogDirectoryState } from '../disk/log-directory-state.ts';
import {
  LOG_SUFFIX,
  offsetPrefix,
  parseJournalTokenName,
  parseLogDirectoryName,
  UNBROKEN_PART,
} from '../format/log-file-names.ts';
import { isSpent, journalsIn, removeJournal } from './journal-files.ts';
import { entriesOf, framesIn, type JournalEntry, type JournalFrame } from './journal-format.ts';

/** Enough to keep a volume busy. */
const FILES_AT_ONCE = 16;

/** What a journal knows about the records that a log has confirmed to producers, consumers and its leader. */
export interface ConfirmedEnd {
  /** The records below this offset were durable. */
  readonly offset: Offset;
  /** No later record was confirmed. Only an intact journal shows that. */
  readonly isExact: boolean;
}

interface Folder {
  readonly path: string;
  readonly dir: LogDirectoryState;
}

/**
 * Copies the batches in the journals of earlier processes into their segments, and fsyncs them. It creates no file and
 * writes only what a file had at that place, so it can be repeated after a crash at any point. The logs are found by
 * their tokens in all log directories, because an operator may have moved a folder.
 */
export class JournalReplay {
  /** By token. */
  readonly ends = new Map<string, ConfirmedEnd>();
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly directories: readonly LogDirectoryState[];
  /** The paths of the parts of each journal. */
  private readonly journals: {
    readonly dir: LogDirectoryState;
    readonly id: string;
    readonly paths: string[];
  }[] = [];
  private readonly folders = new Map<string, Folder[]>();
  private noRoom: DiskError | undefined;
  private readonly corrupt = new Set<LogDirectoryState>();

  constructor(disk: Disk, logger: Logger, directories: readonly LogDirectoryState[]) {
    this.disk = disk;
    this.logger = logger;
    this.directories = directories;
  }

  /** Rejects if a disk has no room for the batches. Any other disk error takes its log directory offline. */
  async run(): Promise<void> {
    const { directories, journals } = this;
    await Promise.all(directories.map(dir => this.guarded(dir, () => this.findJournals(dir))));
    if (journals.length === 0) return;
    await Promise.all(directories.map(dir => this.guarded(dir, () => this.findTokens(dir))));
    // One at a time, because a journal is read into memory.
    for (const { dir, id, paths } of journals) await this.guarded(dir, () => this.replay(dir, id, paths));
  }

  /** Whether the logs of `dir` have all records that they have confirmed, also those without a token. */
  isUnbroken(dir: LogDirectoryState): boolean {
    const paths = this.journals.flatMap(each => (each.dir === dir ? each.paths : []));
    return paths.some(path => path.endsWith(UNBROKEN_PART)) && !this.corrupt.has(dir) && !dir.isOffline;
  }

  /** Removes the journals that {@link run} has replayed. */
  async removeJournals(): Promise<void> {
    for (const { dir, id, paths } of this.journals)
      await this.guarded(dir, () => removeJournal(this.disk, dir, id, paths));
  }

  private async guarded(dir: LogDirectoryState, work: () => Promise<void>): Promise<void> {
    if (dir.isOffline) return;
    await work().catch((error: Error) => {
      if (error === this.noRoom) throw error;
      dir.fail(error);
    });
  }

  private async findJournals(dir: LogDirectoryState): Promise<void> {
    for (const [id, paths] of journalsIn(this.disk, dir.path)) {
      if (isSpent(paths)) await removeJournal(this.disk, dir, id, paths);
      else this.journals.push({ dir, id, paths });
    }
  }

  private async findTokens(dir: LogDirectoryState): Promise<void> {
    const entries = this.disk.readDirectorySync(dir.path).filter(({ name, isDirectory }) => {
      const kind = isDirectory ? parseLogDirectoryName(name)?.kind : undefined;
      return kind !== undefined && kind !== 'delete';
    });
    await mapLimited(entries, FILES_AT_ONCE, async entry => {
      const path = `${dir.path}/${entry.name}`;
      for (const { name } of await listDirectory(this.disk, path)) {
        const token = parseJournalTokenName(name)?.token;
        if (token !== undefined) this.folders.set(token, [...(this.folders.get(token) ?? []), { path, dir }]);
      }
    });
  }

  private async replay(dir: LogDirectoryState, id: string, paths: readonly string[]): Promise<void> {
    const parts = await mapLimited(paths, 2, path => this.read(path));
    const { frames, lostFrames } = neededFrames(
      parts.flatMap(part => [...framesIn(part, Buffer.from(id, 'hex'))]),
    );
    const isExact = lostFrames === 0;
    const files = new Map<string, { readonly folder: Folder; readonly entries: JournalEntry[] }>();
    for (const frame of frames) {
      for (const entry of entriesOf(frame)) {
        for (const folder of this.folders.get(entry.token) ?? []) {
          const offset = max64(entry.endOffset, this.ends.get(entry.token)?.offset ?? 0);
          this.ends.set(entry.token, { offset, isExact });
          if (entry.chunks.length === 0) continue;
          const path = `${folder.path}/${offsetPrefix(entry.baseOffset)}${LOG_SUFFIX}`;
          files.getOrInsertComputed(path, () => ({ folder, entries: [] })).entries.push(entry);
        }
      }
    }
    if (!isExact) {
      this.corrupt.add(dir);
      const message =
        'a journal is corrupt: logs may lack their newest records, unless other replicas have them';
      this.logger.error(message, { logDir: dir.path, lostFrames });
    }
    await mapLimited([...files], FILES_AT_ONCE, async ([path, { folder, entries }]) => {
      if (folder.dir.isOffline) return;
      await this.restore(path, entries, isExact).catch((error: DiskError) => {
        if (isNoRoom(error)) this.noRoom = error;
        // Retention or a truncation has removed the segment.
        else if (error.code !== 'ENOENT') folder.dir.fail(error);
      });
    });
    if (this.noRoom !== undefined) throw this.noRoom;
    this.logger.info('a journal was replayed', {
      logDir: dir.path,
      frames: frames.length,
      segments: files.size,
    });
  }

  private async read(path: string): Promise<Buffer> {
    const file = await this.disk.open(path, 'read');
    try {
      const content = Buffer.allocUnsafeSlow(file.sizeSync());
      return content.subarray(0, await file.read(content, 0, content.length, 0));
    } finally {
      file.closeSync();
    }
  }

  /**
   * A log journals only batches that follow durable ones. So in an intact journal, an entry behind the end of the file
   * is for a segment that was removed. After lost frames the hole stays, and recovery finds it as corruption.
   */
  private async restore(path: string, entries: readonly JournalEntry[], isExact: boolean): Promise<void> {
    const file = await this.disk.open(path, 'existing');
    try {
      for (const { position, chunks } of joined(entries))
        if (!isExact || position <= file.sizeSync()) await file.write(chunks, position);
      await file.sync();
    } finally {
      file.closeSync();
    }
  }
}

/**
 * The frames that the newest one calls needed, in order. A frame is written only when the one before it is on disk, so
 * a missing one is corruption. A torn last frame is simply not among `found`.
 */
export function neededFrames(found: JournalFrame[]): { frames: JournalFrame[]; lostFrames: number } {
  const newest = found.sort((a, b) => a.sequence - b.sequence).at(-1);
  if (newest === undefined) return { frames: [], lostFrames: 0 };
  const frames = found.filter(({ sequence }) => sequence >= newest.firstNeeded);
  // A write that found no room may have left a frame whose sequence was used again.
  const present = new Set(frames.map(({ sequence }) => sequence)).size;
  return { frames, lostFrames: newest.sequence - newest.firstNeeded + 1 - present };
}

/** Joins the entries that continue each other, each group for one gathered write. */
function joined(entries: readonly JournalEntry[]): { position: number; chunks: Buffer[] }[] {
  const groups: ReturnType<typeof joined> = [];
  let end = -1;
  for (const { position, chunks } of entries) {
    if (position !== end) groups.push({ position, chunks: [] });
    groups.at(-1)!.chunks.push(...chunks);
    end = chunks.reduce((sum, chunk) => sum + chunk.length, position);
  }
  return groups;
}
