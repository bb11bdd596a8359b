import type { Disk, Paging } from '../../../common/runtime/runtime.ts';
import type { DirectoryLane } from '../disk/directory-lane.ts';
import { listDirectory } from '../disk/list-directory.ts';
import {
  lastBatchesName,
  offsetFromFileName,
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  MANIFEST,
  OFFSET_INDEX_SUFFIX,
  PARTITION_METADATA,
  PRODUCER_SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
} from '../format/log-file-names.ts';
import { SHORT_SEGMENT_BYTES } from '../segment/log-segment.ts';

/** The number of logs that are preloaded beyond the one that is opened. */
export const LOGS_AHEAD = 32;
/** While the files are in the page cache, only one log in this many is examined. */
const SAMPLE_PERIOD = 16;
const PAGE_BYTES = 4096;
const TAIL_BYTES = 32 * 1024;

/**
 * Brings the files that a start reads into the page cache, for many logs at once. The logs themselves are opened one
 * after the other, which alone would leave a volume idle for most of the time. It changes nothing, and ignores errors.
 */
export class LogPreloader {
  private readonly disk: Disk;
  private readonly lane: DirectoryLane;
  private readonly paging: Paging | undefined;
  private readonly folders: readonly string[];
  /** By index in {@link folders}. Empty until a log was found outside the page cache. */
  private readonly preloads: Promise<void>[] = [];

  /** `disk` is the runtime's own, since the operations are counted in `lane` here. */
  constructor(disk: Disk, lane: DirectoryLane, folders: readonly string[]) {
    this.disk = disk;
    this.lane = lane;
    this.paging = folders.length > 1 ? lane.pagingOn(disk) : undefined;
    this.folders = folders;
  }

  /** Call it for each folder in turn. Resolves when its log can be opened; returns `undefined` if it can be now. */
  before(index: number): Promise<void> | undefined {
    const { preloads, folders, paging } = this;
    if (paging === undefined) return undefined;
    if (preloads.length === 0 && (index % SAMPLE_PERIOD !== 0 || this.isCached(paging, folders[index]!)))
      return undefined;
    const end = Math.min(folders.length, index + 1 + LOGS_AHEAD);
    for (let next = Math.max(index, preloads.length); next < end; next++)
      preloads[next] = this.lane.run(() => this.preload(paging, folders[next]!), 'read').catch(() => {});
    return preloads[index];
  }

  /** Only a start reads `partition.metadata`, so it is the first file to leave the page cache. */
  private isCached(paging: Paging, folder: string): boolean {
    try {
      const file = this.disk.openSync(`${folder}/${PARTITION_METADATA}`, 'read');
      try {
        return paging.cachedBytes(file, 0, 1) === 1;
      } finally {
        file.closeSync();
      }
    } catch {
      return true;
    }
  }

  private async preload(paging: Paging, folder: string): Promise<void> {
    const names = (await listDirectory(this.disk, folder)).map(({ name }) => name).sort();
    const sizeOf = async (name: string) => (await this.disk.stat?.(`${folder}/${name}`))?.size ?? 0;
    const load = async (name: string, position: number, length: number): Promise<void> => {
      const file = await this.disk.open(`${folder}/${name}`, 'read');
      // The load has its own descriptor, so the file need not stay open for it.
      await Promise.all([paging.load(file, position, length), file.close()]);
    };
    const loadTail = (name: string, size: number, bytes: number) =>
      load(name, Math.max(0, size - bytes), bytes);

    const snapshot = names.findLast(name => name.endsWith(PRODUCER_SNAPSHOT_SUFFIX));
    const lastBatches = lastBatchesName(offsetFromFileName(snapshot ?? '') ?? 0);
    const producers = names.find(name => name === lastBatches) ?? snapshot;
    for (const name of [MANIFEST, LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, producers])
      if (name !== undefined && names.includes(name)) await load(name, 0, SHORT_SEGMENT_BYTES);
    let last: { name: string; size: number } | undefined;
    for (const name of names.filter(each => each.endsWith(LOG_SUFFIX))) {
      const size = await sizeOf(name);
      if (size > 0) last = { name, size };
    }
    if (last === undefined) return;
    if (last.size <= SHORT_SEGMENT_BYTES) return load(last.name, 0, last.size);
    await load(last.name, 0, PAGE_BYTES);
    await loadTail(last.name, last.size, TAIL_BYTES);
    for (const suffix of [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX]) {
      const name = last.name.slice(0, -LOG_SUFFIX.length) + suffix;
      await loadTail(name, await sizeOf(name), PAGE_BYTES);
    }
  }
}
