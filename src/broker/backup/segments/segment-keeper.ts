import { add64, max64, min64 } from '../../../common/base/int64.ts';
import type { Logger } from '../../../common/base/logger.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import type { SegmentCatalog } from '../../tiered/catalog/segment-catalog.ts';
import {
  type Deleted,
  type DeletionNote,
  listNotes,
  readNote,
  writeNote,
} from '../../tiered/layout/deletion-notes.ts';
import type { SegmentStore } from '../../tiered/layout/segment-store.ts';
import { type RemoteSegment, SegmentState } from '../../tiered/remote-segment.ts';
import { StoreError } from '../../tiered/store/object-store.ts';
import { abandonedSegments } from './abandoned-segments.ts';
import { BackupFolder, backupName, isCorruption, listBackups } from '../format/backup-folder.ts';
import { entryKey, type PartitionEntry, realEntry } from '../format/backup-format.ts';
import { BackupHistory } from '../points/backup-history.ts';
import { backupKeyOf, hasBackupKey } from '../format/backup-key.ts';
import { type Point, startOfRun } from '../format/point-format.ts';
import { keepSettingsOf, periodOf } from '../points/point-keeping.ts';
import { SweepTimer } from '../sweep/sweep-timer.ts';

const DELETIONS_AT_ONCE = 4;
/** A broker leaves so many sweeps in a row to the broker that writes the points. */
const SKIPS_MAX = 11;

export interface SegmentKeeperOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly brokerId: number;
  readonly clusterId: string;
  readonly config: KafkaConfig;
  readonly store: SegmentStore;
  readonly catalog: Pick<SegmentCatalog, 'of' | 'catchUp'>;
  readonly keyPrefix: string;
  /** The prefix of the keys of all backups. */
  readonly root: string;
  metadata(): MetadataImage;
  isReadOnly(): boolean;
  isOnProbation(): boolean;
}

/**
 * Keeps the remote segments that the cluster deletes, as long as a restore point of any backup in the store needs them:
 *
 *     the tier deletes -> a note is written -> no point needs the segment -> its objects go -> the note goes
 *
 * All of its state is in the store. It runs on a broker without `backup.key` too, and needs no key.
 */
export class SegmentKeeper {
  /** The store for those who delete segments. */
  readonly store: SegmentStore;
  private readonly options: SegmentKeeperOptions;
  private readonly hasKey: boolean;
  private readonly pause: () => Promise<void>;
  private readonly timer: SweepTimer;
  private isClosed = false;
  /** A broker without a key has found a backup in the store since the last sweep. */
  private hasSeenBackup = false;
  /** `undefined` before the first look. A broker without a key looks again only while there are notes. */
  private hasNotes: boolean | undefined;
  private writtenNotes = 0;
  private folder: BackupFolder | undefined;
  /** The replaced backups whose abandoned segments have notes. */
  private readonly searched = new Set<string>();
  private lastPoint: string | undefined;
  private skips = 0;
  /** The newest manifests of the cluster's backup, and the monotonic time since which they are the newest. */
  private newest = { names: '', sinceMs: 0 };

  constructor(options: SegmentKeeperOptions) {
    const { runtime, config, store } = options;
    this.options = options;
    this.hasKey = hasBackupKey(config);
    const periodMs = periodOf(keepSettingsOf(config), config.int('backup.interval.ms'));
    this.timer = new SweepTimer(options, async () => {
      try {
        await this.sweep();
        return periodMs;
      } catch (error) {
        // Without notes there is nothing to free, and others report a store that fails.
        if (this.hasNotes) throw error;
        return undefined;
      }
    });
    this.pause = runtime.turns.background.pause;
    this.store = Object.assign(Object.create(store) as SegmentStore, {
      remove: segment => this.delete({ partition: segment.partition, segment }),
      removePartition: partition => this.delete({ partition }),
    } satisfies Partial<SegmentStore>);
  }

  /** Why the last sweep has failed, as a sentence for the operator. */
  get problem(): string | undefined {
    return this.timer.problem;
  }

  start(): void {
    this.timer.start();
  }

  close(): void {
    this.isClosed = true;
    this.timer.close();
  }

  /** Removes the deleted segments that no point needs. */
  async sweep(): Promise<void> {
    const { store, keyPrefix, root } = this.options;
    const folder = this.ownFolder();
    if (folder === undefined || !this.mayWrite() || (!this.hasKey && this.hasNotes === false)) return;
    this.hasSeenBackup = false;
    const last = this.hasKey || this.hasNotes ? (await folder.listPoints()).points.at(-1) : undefined;
    if (this.isTurnOfAnother(last)) return;
    if (this.hasKey && last !== undefined) await this.noteAbandoned(folder, last);
    const { writtenNotes } = this;
    const notes = await listNotes(store.objects, keyPrefix);
    this.hasNotes = notes.length > 0 || this.writtenNotes > writtenNotes;
    if (notes.length === 0) return;
    const own = await BackupHistory.read(folder, this.pause);
    const isWritten = this.isWritten(own);
    const youngFrom = isWritten ? firstYoungPoint(own) : Infinity;
    let free = notes.filter(note => note.backup === folder.name && note.afterPoint < youngFrom);
    const foreign = notes.filter(note => note.backup !== folder.name);
    if (free.length === 0 && foreign.length === 0) return;

    const others = [...(await listBackups(store.objects, root)).keys()].filter(name => name !== folder.name);
    const replaced = new Set(own.lastContent?.replaced.map(({ name }) => name));
    const inherited = foreign.filter(({ backup }) => replaced.has(backup) || !others.includes(backup));
    const { entries } = own.newestNeeds;
    await this.forEach(
      inherited,
      deleted => this.note(folder, deleted),
      (segment, listed) =>
        mayBeForgotten(segment, listed, realEntry(entries.get(entryKey(segment.partition)))),
    );
    for (const name of [folder.name, ...others]) {
      if (free.length === 0) return;
      const history = name === folder.name ? own : await BackupHistory.read(folder.sibling(name), this.pause);
      const points = history === own && isWritten ? own.startsOfRuns(own.points) : history.points;
      for await (const needs of history.needs(points)) free = free.filter(note => !needs.needs(note));
    }
    const removed = await this.forEach(free, deleted => this.remove(deleted));
    if (removed > 0)
      this.options.logger.info('removed deleted segments that no restore point needs', {
        deletions: removed,
      });
  }

  /** Deletes in the name of the replaced backups that have begun to age. Their points keep these segments. */
  private async noteAbandoned(folder: BackupFolder, last: Point): Promise<void> {
    const { runtime, config, store, catalog, keyPrefix, metadata } = this.options;
    for (const { name, sinceClockMs } of (await folder.readPoint(last))?.replaced ?? []) {
      // The cluster's own earlier backup names segments that a new catalog has yet to find.
      const isOwn = name.split('.')[0] === folder.name.split('.')[0];
      if (sinceClockMs < 0 || isOwn || this.searched.has(name)) continue;
      const noted = new Set((await listNotes(store.objects, keyPrefix)).map(({ segment }) => segment?.id));
      const cluster = {
        store,
        catalog,
        key: backupKeyOf(runtime.disk, config)!,
        image: metadata(),
        pause: this.pause,
      };
      for await (const deleted of abandonedSegments(folder.sibling(name), cluster)) {
        if (!this.mayWrite()) return;
        if (!noted.has(deleted.segment!.id))
          await writeNote(store.objects, keyPrefix, { backup: name, afterPoint: 0 }, deleted);
      }
      this.searched.add(name);
    }
  }

  private async delete(deleted: Deleted): Promise<void> {
    const { store, root } = this.options;
    if (!this.hasKey) this.hasSeenBackup ||= (await store.objects.list(root)).length > 0;
    const isKept =
      (this.hasKey || this.hasSeenBackup) &&
      (deleted.segment === undefined || (await this.isWhole(deleted.segment)));
    if (!isKept) return await this.remove(deleted);
    const folder = this.ownFolder();
    if (folder === undefined)
      throw new StoreError(
        'unavailable',
        `Cannot delete segments without ${InternalTopic.REMOTE_LOG_METADATA}`,
      );
    await this.note(folder, deleted);
  }

  /** No restore can use an upload that has not finished, and a full store has no room for its note. */
  private async isWhole(segment: RemoteSegment): Promise<boolean> {
    try {
      await this.options.store.open(segment);
    } catch (error) {
      if (!isCorruption(error)) throw error;
      return !(error instanceof StoreError && error.failure === 'not-found');
    }
    return true;
  }

  private async note(folder: BackupFolder, deleted: Deleted): Promise<void> {
    const afterPoint = (await folder.listPoints()).points.at(-1)?.sequence ?? 0;
    await writeNote(folder.store, this.options.keyPrefix, { backup: folder.name, afterPoint }, deleted);
    this.writtenNotes++;
    this.hasNotes = true;
  }

  private remove({ partition, segment }: Deleted): Promise<void> {
    const { store } = this.options;
    return segment === undefined ? store.removePartition(partition) : store.remove(segment);
  }

  /**
   * Runs `act` for each note whose segments the cluster does not use, and removes the notes. A cluster that was restored
   * to an earlier time uses segments that the original has deleted. Resolves with the number of calls.
   */
  private async forEach(
    notes: readonly DeletionNote[],
    act: (deleted: Deleted) => Promise<void>,
    isInDoubt = (_segment: RemoteSegment, _listed: readonly RemoteSegment[]): boolean => false,
  ): Promise<number> {
    const { store, catalog, metadata } = this.options;
    const errors: unknown[] = [];
    let count = 0;
    await mapLimited(notes, DELETIONS_AT_ONCE, async note => {
      let deleted: Deleted;
      try {
        deleted = await readNote(store.objects, note);
      } catch (error) {
        if (!isCorruption(error)) throw error;
        // Another broker has removed a note that is missing.
        if (!(error instanceof StoreError && error.failure === 'not-found')) errors.push(error);
        return;
      }
      const { partition, segment } = deleted;
      let isUsed = metadata().topics.topicById(partition.topicId) !== undefined;
      if (isUsed && segment !== undefined) {
        await catalog.catchUp(partition);
        const listed = catalog.of(partition)?.segments;
        const state = listed?.find(({ id }) => id === segment.id)?.state;
        if (listed === undefined || state === SegmentState.DELETE_STARTED) return;
        isUsed = state !== undefined;
        if (!isUsed && isInDoubt(segment, listed)) return;
      }
      if (!this.mayWrite()) return;
      if (!isUsed) {
        await act(deleted);
        count++;
      }
      await store.objects.remove([note.key]);
    });
    if (errors.length > 0) throw errors[0];
    return count;
  }

  /** Whether more manifests may come. For a broker without a key, the backup has ended after a history without any. */
  private isWritten({ survey, lastContent }: BackupHistory): boolean {
    const { runtime, config } = this.options;
    const nowMs = runtime.clock.monotonicMs();
    const names = survey.manifests.map(({ object }) => object.name).join();
    if (names !== this.newest.names) this.newest = { names, sinceMs: nowMs };
    const historyMs = Math.max(keepSettingsOf(config).historyMs, lastContent?.historyMs ?? 0);
    if (this.hasKey) return true;
    return survey.objects.length > 0 && (names === '' || nowMs - this.newest.sinceMs < historyMs);
  }

  private isTurnOfAnother(last: Point | undefined): boolean {
    const isNew = this.lastPoint !== undefined && last !== undefined && last.key !== this.lastPoint;
    this.lastPoint = last?.key;
    this.skips =
      isNew && last.brokerId !== this.options.brokerId && this.skips < SKIPS_MAX ? this.skips + 1 : 0;
    return this.skips > 0;
  }

  private ownFolder(): BackupFolder | undefined {
    const { metadata, store, root, clusterId } = this.options;
    const catalog = metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA);
    const name = catalog && backupName(clusterId, catalog.id);
    if (name !== this.folder?.name)
      this.folder = name ? new BackupFolder(store.objects, root, name) : undefined;
    return this.folder;
  }

  private mayWrite(): boolean {
    return !this.isClosed && !this.options.isReadOnly() && !this.options.isOnProbation();
  }
}

/** Whether a log may use a segment that its catalog has lost: no listed segment has those of the log's remote offsets. */
function mayBeForgotten(
  segment: RemoteSegment,
  listed: readonly RemoteSegment[],
  entry: PartitionEntry | undefined,
): boolean {
  if (entry === undefined) return true;
  let next = max64(segment.startOffset, entry.logStartOffset);
  for (const { state, startOffset, endOffset } of listed) {
    if (state === SegmentState.COPY_FINISHED && startOffset <= next) next = max64(next, add64(endOffset, 1));
  }
  return next < min64(add64(segment.endOffset, 1), entry.baseOffset);
}

/**
 * The states of the history may need any segment that was deleted after the point with this number. A broker's round
 * begins when its last manifest is out, so after a long round that can be well before the start of the history.
 */
function firstYoungPoint(history: BackupHistory): number {
  const { points, survey } = history;
  const start = points[startOfRun(points, points.length - 1)];
  if (start === undefined) return 0;
  const { manifests } = history.soundContentOf(start);
  const begun = survey.manifests.map(({ object }) => {
    const before = manifests.find(({ brokerId }) => brokerId === object.brokerId);
    return before?.name === object.name ? start.sequence : (before?.sinceSequence ?? 0);
  });
  return Math.min(start.sequence, ...begun) - 1;
}
