import { compare64, type Offset } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import type { Disk, DiskFile } from '../../../common/runtime/runtime.ts';
import {
  lastBatchesName,
  parseLastBatchesName,
  offsetFromFileName,
  offsetPrefix,
  PRODUCER_SNAPSHOT_SUFFIX,
} from '../format/log-file-names.ts';
import type { ReadSteps } from '../segment/read-steps.ts';
import {
  CorruptSnapshotError,
  ProducerSnapshotFile,
  type SnapshotContent,
} from './producer-snapshot-file.ts';
import type { ProducerStateEntry } from './producer-state-entry.ts';

/** A file with the producers at `offset`. */
export interface SnapshotSource {
  readonly offset: Offset;
  readonly path: string;
  /** Without this file the state is lost, because the batches before `offset` are not on this disk. */
  readonly isLastResort: boolean;
}

/**
 * The producer snapshots of one log. Kafka's `.snapshot` has only the last batch of each producer. If a producer has
 * more, a second file with all of them is written too, and is read in its place.
 */
export class ProducerSnapshots {
  private readonly disk: Disk;
  private readonly logger: Logger;
  private readonly directory: string;
  private readonly list: Offset[];
  private readonly withLastBatches: Set<Offset>;
  private readonly unsynced = new Set<Offset>();

  /** `names` are the files in `directory`. */
  constructor(environment: { disk: Disk; logger: Logger }, directory: string, names: readonly string[]) {
    this.disk = environment.disk;
    this.logger = environment.logger;
    this.directory = directory;
    this.list = names
      .filter(name => name.endsWith(PRODUCER_SNAPSHOT_SUFFIX))
      .flatMap(name => offsetFromFileName(name) ?? [])
      .sort(compare64);
    this.withLastBatches = new Set(names.flatMap(name => parseLastBatchesName(name) ?? []));
  }

  /** Ascending. */
  get offsets(): readonly Offset[] {
    return this.list;
  }

  pathOf(offset: Offset): string {
    return `${this.directory}/${offsetPrefix(offset)}${PRODUCER_SNAPSHOT_SUFFIX}`;
  }

  private lastBatchesPath(offset: Offset): string {
    return `${this.directory}/${lastBatchesName(offset)}`;
  }

  /** Writes the snapshot at `offset`. Until {@link sync}, a power failure can tear it, which its checksum shows. */
  add(offset: Offset, { snapshot, lastBatches }: SnapshotContent): void {
    // The second file goes first. Without it, a start would take the other one for complete.
    if (lastBatches === undefined) this.removeLastBatches(offset);
    else {
      this.withLastBatches.add(offset);
      this.write(this.lastBatchesPath(offset), lastBatches);
    }
    this.write(this.pathOf(offset), snapshot);
    this.unsynced.add(offset);
    if (!this.list.includes(offset))
      this.list.splice(this.list.findLastIndex(each => each < offset) + 1, 0, offset);
  }

  private write(path: string, content: Buffer): void {
    const file = this.disk.openSync(path, 'write');
    try {
      file.writeSync([content], 0);
      // Cut after the write: ext4 flushes a file that was truncated to 0 when it is closed, and the close waits.
      file.truncateSync(content.length);
    } finally {
      file.closeSync();
    }
  }

  remove(offset: Offset): void {
    const slot = this.list.indexOf(offset);
    if (slot >= 0) {
      this.disk.removeFileSync(this.pathOf(offset));
      this.list.splice(slot, 1);
    }
    this.unsynced.delete(offset);
    this.removeLastBatches(offset);
  }

  private removeLastBatches(offset: Offset): void {
    if (!this.withLastBatches.has(offset)) return;
    this.disk.removeFileSync(this.lastBatchesPath(offset));
    this.withLastBatches.delete(offset);
  }

  /** Also removes a second file whose snapshot is missing. */
  keepOnly(isKept: (offset: Offset) => boolean): void {
    const kept = new Set(this.list.filter(isKept));
    for (const offset of [...this.list, ...this.withLastBatches]) if (!kept.has(offset)) this.remove(offset);
  }

  /** The offsets of the snapshots that this process has written and not synced. Later changes show in the set. */
  get unsyncedOffsets(): ReadonlySet<Offset> {
    return this.unsynced;
  }

  /** Makes the content of the snapshot at `offset` durable, but not its name. Rejects with a `DiskError`. */
  async sync(offset: Offset): Promise<void> {
    const paths = [this.pathOf(offset)];
    if (this.withLastBatches.has(offset)) paths.push(this.lastBatchesPath(offset));
    this.unsynced.delete(offset);
    const syncs = paths.map(async path => {
      const file = this.disk.openSync(path, 'existing');
      try {
        await file.sync();
      } finally {
        file.closeSync();
      }
    });
    await Promise.all(syncs);
  }

  /**
   * The files to try for the state at or below `upTo`, the best one first. `firstOffset` is the base offset of the
   * log's first segment. An incomplete `.snapshot` serves only there; elsewhere a replay finds all last batches.
   */
  sources(upTo: Offset, firstOffset: Offset): SnapshotSource[] {
    return this.list
      .filter(offset => offset <= upTo)
      .reverse()
      .flatMap(offset => {
        const snapshot = { offset, path: this.pathOf(offset), isLastResort: offset <= firstOffset };
        if (!this.withLastBatches.has(offset)) return [snapshot];
        const whole = { offset, path: this.lastBatchesPath(offset), isLastResort: false };
        return snapshot.isLastResort ? [whole, snapshot] : [whole];
      });
  }

  /**
   * The content of a file. `take` gets its entries. Returns `undefined` if the file is missing or corrupt, and those
   * entries must then be discarded.
   */
  *readSteps(
    { offset, path, isLastResort }: SnapshotSource,
    take?: (entry: ProducerStateEntry) => void,
  ): ReadSteps<Buffer | undefined> {
    if (!this.list.includes(offset)) return undefined;
    let file: DiskFile | undefined;
    try {
      file = this.disk.openSync(path, 'read');
      return yield* ProducerSnapshotFile.readSteps(file, take);
    } catch (error) {
      if (!isCorruptSnapshot(error)) throw error;
      const fields = { path, reason: error.message };
      if (isLastResort)
        this.logger.warn(
          'a producer snapshot is corrupt: the producers before the first segment are forgotten',
          fields,
        );
      else this.logger.info('a producer snapshot is incomplete, so its state is rebuilt', fields);
      return undefined;
    } finally {
      file?.closeSync();
    }
  }
}

function isCorruptSnapshot(error: unknown): error is Error {
  return error instanceof CorruptSnapshotError || (error as { code?: string }).code === 'ENOENT';
}
