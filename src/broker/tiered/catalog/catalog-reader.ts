import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import type { TopicImage } from '../../metadata/image/topics-image.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import type { CatalogChannel } from './catalog-channel.ts';
import { CatalogCursor } from './catalog-cursor.ts';
import { CatalogFetcher, reasonOf } from './catalog-fetcher.ts';
import { catalogPartitionOf } from './catalog-records.ts';
import { readCatalogSnapshot, type SnapshotBasis, writeCatalogSnapshot } from './catalog-snapshot.ts';
import { type PartitionEntry, SegmentTable } from './segment-table.ts';

export const CATALOG_LOG_PERIOD_MS = 60_000;
/** A failure that ends within this time is an ordinary change of leader, and is not reported. */
export const CATALOG_GRACE_MS = 5_000;
const SNAPSHOT_DELAY_MS = 300_000;
/** So many records since the last snapshot lead to the next one without a delay. */
const SNAPSHOT_RECORDS = 20_000;

export interface CatalogReaderOptions {
  readonly channel: CatalogChannel;
  readonly snapshotPath: string;
  /** Called after cursors may have moved or failed. */
  readonly onProgress: () => void;
}

/** Keeps a table equal to `__remote_log_metadata`: it starts from the local snapshot, and follows all partitions. */
export class CatalogReader {
  table = new SegmentTable();
  /** One for each partition of the topic. Empty while the topic does not exist. */
  cursors: readonly CatalogCursor[] = [];
  /** The id of the topic that the cursors read. */
  topicId: Uuid | undefined;
  private readonly runtime: Runtime;
  private readonly logger: LimitedLogger;
  private readonly options: CatalogReaderOptions;
  /** The basis of the table while there are no cursors. */
  private basis: SnapshotBasis | undefined;
  private homes = new Map<PartitionEntry, number>();
  /** By leader. `assignment` names the partitions and their leader epochs. */
  private readonly fetchers = new Map<number, { assignment: string; fetcher: CatalogFetcher }>();
  private unsavedRecords = 0;
  private snapshotTimer: Timer | undefined;
  private saving: Promise<void> | undefined;

  constructor(runtime: Runtime, logger: Logger, options: CatalogReaderOptions) {
    this.runtime = runtime;
    this.logger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), CATALOG_LOG_PERIOD_MS);
    this.options = options;
  }

  /** Must have ended before the first call of {@link follow}. */
  async loadSnapshot(): Promise<void> {
    const path = this.options.snapshotPath;
    try {
      const snapshot = await readCatalogSnapshot(this.runtime.disk, path);
      this.basis = snapshot?.basis;
      this.table = snapshot?.table ?? this.table;
    } catch (error) {
      this.logger.warn(
        'load',
        "the local copy of the tier's catalog is unusable: the topic is read instead",
        {
          path,
          reason: reasonOf(error),
        },
      );
    }
  }

  /** `undefined` while the topic does not exist. */
  cursorOf(entry: PartitionEntry): CatalogCursor | undefined {
    return this.cursors.length === 0 ? undefined : this.cursors[this.homeOf(entry)];
  }

  /** Reads from the leaders that `topic` names. `undefined` stops all reading. */
  follow(topic: TopicImage | undefined): void {
    if (topic?.id !== this.topicId || (topic?.partitions.length ?? 0) !== this.cursors.length) {
      this.dropCursors();
      if (topic !== undefined) this.makeCursors(topic);
    }
    if (topic !== undefined) this.assignFetchers(topic);
  }

  /** A sentence about the first partition that is not up to date. `graceMs` leaves out failures that are younger. */
  problem(graceMs: number): string | undefined {
    const nowMs = this.runtime.clock.monotonicMs();
    const unreadable = this.cursors.find(cursor => cursor.unreadableProblem !== undefined);
    if (unreadable !== undefined) return unreadable.unreadableProblem;
    const failed = this.cursors.filter(
      ({ failure }) => failure !== undefined && nowMs - failure.sinceMs >= graceMs,
    );
    const [first] = failed;
    if (first === undefined) return undefined;
    const others = failed.length === 1 ? '' : ` and ${failed.length - 1} more of its partitions`;
    return `${first.name}${others} cannot be read: ${first.failure!.reason}`;
  }

  /** Writes a last snapshot. */
  async close(): Promise<void> {
    this.stopFetchers();
    await this.saving;
    const saved = this.save();
    this.dropCursors();
    await saved;
  }

  private homeOf(entry: PartitionEntry): number {
    let home = this.homes.get(entry);
    if (home === undefined) {
      home = catalogPartitionOf(entry.partition, this.cursors.length);
      this.homes.set(entry, home);
    }
    return home;
  }

  private makeCursors({ id, partitions }: TopicImage): void {
    const { basis, table, logger } = this;
    const isSame = basis?.topicId === id && basis.positions.length === partitions.length;
    const context = {
      timers: this.runtime.timers,
      logger,
      table,
      homeOf: (entry: PartitionEntry) => this.homeOf(entry),
    };
    this.topicId = id;
    this.homes = new Map();
    this.cursors = partitions.map(
      (_, index) => new CatalogCursor(context, index, isSame ? basis.positions[index] : undefined),
    );
    if (basis === undefined || isSame) return;
    logger.error(
      'replaced',
      "the topic of the tier's catalog was created again or got more partitions: this broker writes the segments " +
        'that it knows to it',
      { topic: InternalTopic.REMOTE_LOG_METADATA, formerId: basis.topicId, id },
    );
    for (const entry of table.entries()) entry.forgetUnfinishedUploads();
    for (const cursor of this.cursors) cursor.needsRepair = true;
    this.unsavedRecords++;
  }

  private dropCursors(): void {
    this.stopFetchers();
    this.basis = this.currentBasis() ?? this.basis;
    for (const cursor of this.cursors) cursor.abandon();
    this.cursors = [];
    this.topicId = undefined;
  }

  private stopFetchers(): void {
    for (const { fetcher } of this.fetchers.values()) fetcher.stop();
    this.fetchers.clear();
    this.snapshotTimer?.cancel();
    this.snapshotTimer = undefined;
  }

  private assignFetchers({ id: topicId, partitions }: TopicImage): void {
    const nowMs = this.runtime.clock.monotonicMs();
    const byLeader = new Map<number, CatalogCursor[]>();
    for (const cursor of this.cursors) {
      const { leader, leaderEpoch } = partitions[cursor.index]!;
      const sinceMs = cursor.failure?.sinceMs ?? nowMs;
      // A new leader is asked at once.
      if (leader < 0 || (leaderEpoch !== cursor.leaderEpoch && cursor.failure !== undefined))
        cursor.failure = {
          reason: leader < 0 ? 'it has no leader' : 'its leader is new',
          sinceMs,
          retryAtMs: 0,
        };
      // The log of a leader from an unclean election may never reach the end offset of its predecessor.
      if (leaderEpoch !== cursor.leaderEpoch && !cursor.isLoaded) cursor.loadTarget = undefined;
      cursor.leader = leader;
      cursor.leaderEpoch = leaderEpoch;
      if (leader >= 0) byLeader.set(leader, [...(byLeader.get(leader) ?? []), cursor]);
    }
    const assignmentOf = (leader: number): string =>
      (byLeader.get(leader) ?? []).map(({ index, leaderEpoch }) => `${index}:${leaderEpoch}`).join();
    for (const [leader, { assignment, fetcher }] of this.fetchers) {
      if (assignment === assignmentOf(leader)) continue;
      fetcher.stop();
      this.fetchers.delete(leader);
    }
    const { runtime } = this;
    const options = {
      runtime,
      channel: this.options.channel,
      topicId,
      onRound: (count: number) => this.onRound(count),
    };
    for (const [leader, cursors] of byLeader) {
      if (this.fetchers.has(leader)) continue;
      const fetcher = new CatalogFetcher(options, leader, cursors);
      this.fetchers.set(leader, { assignment: assignmentOf(leader), fetcher });
    }
  }

  private onRound(records: number): void {
    this.unsavedRecords += records;
    if (this.unsavedRecords >= SNAPSHOT_RECORDS && this.cursors.every(({ isLoaded }) => isLoaded))
      void this.save();
    if (this.unsavedRecords > 0) {
      this.snapshotTimer ??= this.runtime.timers.after(SNAPSHOT_DELAY_MS, () => {
        this.snapshotTimer = undefined;
        void this.save();
      });
    }
    this.options.onProgress();
  }

  private currentBasis(): SnapshotBasis | undefined {
    const { topicId, cursors } = this;
    const positions = cursors.map(({ offset, lastEpoch, logStartOffset }) => ({
      offset,
      lastEpoch,
      logStartOffset,
    }));
    return topicId === undefined ? undefined : { topicId, positions };
  }

  /**
   * Takes the state in this call, and writes it in the background. The former snapshot stays while a repair is due or a
   * record is unreadable, so that the next start finds out about them again.
   */
  private save(): Promise<void> | undefined {
    const basis = this.currentBasis();
    const isSettled = this.cursors.every(
      cursor => !cursor.needsRepair && cursor.unreadableProblem === undefined,
    );
    if (basis === undefined || !isSettled || this.unsavedRecords === 0 || this.saving !== undefined)
      return undefined;
    this.unsavedRecords = 0;
    const path = this.options.snapshotPath;
    const views = Array.from(this.table.entries(), entry => entry.view);
    this.saving = writeCatalogSnapshot(this.runtime.disk, path, basis, views)
      .catch(error => {
        this.unsavedRecords++;
        const message =
          "the local copy of the tier's catalog was not written: the next start reads more of the topic";
        this.logger.warn('save', message, { path, reason: reasonOf(error) });
      })
      .finally(() => {
        this.saving = undefined;
      });
    return this.saving;
  }
}
