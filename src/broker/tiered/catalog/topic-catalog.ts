import { setMaxListeners } from 'node:events';
import { add64, type Offset } from '../../../common/base/int64.ts';
import { LimitedLogger, type Logger } from '../../../common/base/logger.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import { isTieredTopic } from '../../../common/config/topic/topic-config.ts';
import { ConfigResourceType } from '../../metadata/config-resource.ts';
import type { MetadataDelta } from '../../metadata/image/metadata-delta.ts';
import { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { InternalTopic } from '../../metadata/topic-name.ts';
import { Errors, errorCodeOf, isRetriable, KafkaError } from '../../../common/protocol/errors.ts';
import type { Leadership } from '../../../common/protocol/request-stamp.ts';
import { RecordBatch } from '../../../common/record/record-batch.ts';
import type { Runtime, Timer } from '../../../common/runtime/runtime.ts';
import { sleep } from '../../../common/runtime/waits.ts';
import { type RemoteSegment, SegmentState, type TopicIdPartition } from '../remote-segment.ts';
import type { CatalogChannel } from './catalog-channel.ts';
import type { CatalogCursor } from './catalog-cursor.ts';
import { reasonOf, retryDelayMs } from './catalog-fetcher.ts';
import { CATALOG_GRACE_MS, CATALOG_LOG_PERIOD_MS, CatalogReader } from './catalog-reader.ts';
import { type CatalogRecord, catalogBatches, finishedSegmentRecords } from './catalog-records.ts';
import type { PartitionDeletion, PartitionSegments, SegmentCatalog } from './segment-catalog.ts';
import type { PartitionEntry } from './segment-table.ts';

const TOPIC = InternalTopic.REMOTE_LOG_METADATA;
const CREATE_RETRY_MS = 2_000;
const REPAIR_RETRY_MS = 5_000;

export interface TopicCatalogOptions {
  readonly brokerId: number;
  readonly channel: CatalogChannel;
  readonly snapshotPath: string;
  /** How long a write or a catch-up is retried. */
  readonly timeoutMs: number;
  /** Creates the topic also in a cluster without tiered topics. */
  readonly isAlwaysNeeded: boolean;
}

/** The catalog in `__remote_log_metadata`. It creates that topic when the first tiered topic exists. */
export class TopicCatalog implements SegmentCatalog {
  isStarting = true;
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly limitedLogger: LimitedLogger;
  private readonly options: TopicCatalogOptions;
  private readonly reader: CatalogReader;
  private readonly closing = new AbortController();
  private image = MetadataImage.EMPTY;
  private isNeeded: boolean;
  private starting: Promise<void> | undefined;
  private isStarted = false;
  private isCreating = false;
  private creationFailure: string | undefined;
  private isRepairing = false;
  /** The requests for the end offset of each partition: the latest one, and the one that is not sent yet. */
  private readonly endRequests = new WeakMap<
    CatalogCursor,
    { last: Promise<unknown>; next?: Promise<Offset> }
  >();
  private watch: Timer | undefined;
  private hasWarned = false;

  constructor(runtime: Runtime, logger: Logger, options: TopicCatalogOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.limitedLogger = new LimitedLogger(logger, () => runtime.clock.monotonicMs(), CATALOG_LOG_PERIOD_MS);
    this.options = options;
    this.isNeeded = options.isAlwaysNeeded;
    // Every waiting partition listens.
    setMaxListeners(0, this.closing.signal);
    const { channel, snapshotPath } = options;
    this.reader = new CatalogReader(runtime, logger, {
      channel,
      snapshotPath,
      onProgress: () => this.onProgress(),
    });
  }

  /** Loads the catalog in the background. */
  start(): void {
    this.starting ??= this.reader.loadSnapshot().then(() => {
      this.isStarted = true;
      this.followTopic();
    });
  }

  /** Must get every delta, from the first one on. */
  onMetadataUpdate(delta: MetadataDelta, image: MetadataImage): void {
    const hasChanged = image.topics.topic(TOPIC) !== this.image.topics.topic(TOPIC);
    this.image = image;
    if (!this.isNeeded) {
      for (const { resource } of delta.configs?.changes.values() ?? [])
        this.isNeeded ||=
          resource.type === ConfigResourceType.TOPIC && isTieredTopic(image.configs.topic(resource.name));
    }
    if (hasChanged || image.topics.topic(TOPIC) === undefined) this.followTopic();
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.watch?.cancel();
    await this.starting;
    const closed = this.reader.close();
    this.options.channel.close();
    await closed;
  }

  get problem(): string | undefined {
    const { cursors } = this.reader;
    if (!this.isStarted) return "the broker's copy of the catalog is being loaded";
    if (cursors.length === 0)
      return this.isNeeded ? (this.creationProblem ?? `${TOPIC} is being created`) : undefined;
    const loading = cursors.filter(({ isLoaded }) => !isLoaded).length;
    if (loading === 0) return this.reader.problem(CATALOG_GRACE_MS);
    return (
      this.reader.problem(0) ??
      `${loading} of the ${cursors.length} partitions of ${TOPIC} are still being read`
    );
  }

  of(partition: TopicIdPartition): PartitionSegments | undefined {
    const entry = this.reader.table.entryOf(partition);
    return this.isKnown(entry) ? entry.view : undefined;
  }

  partitions(): TopicIdPartition[] {
    const entries = [...this.reader.table.entries()];
    return entries.filter(entry => entry.isLive && this.isKnown(entry)).map(({ partition }) => partition);
  }

  catchUp(partition: TopicIdPartition): Promise<void> {
    return this.retry(partition, 'read', async (cursor, leftMs) => {
      await cursor.reach(await this.endOf(cursor), leftMs());
    });
  }

  add(segment: RemoteSegment): Promise<void> {
    return this.write(segment.partition, () => [{ ...segment, type: 'segment' }]);
  }

  adopt(partition: TopicIdPartition, segments: readonly RemoteSegment[]): Promise<void> {
    return this.write(partition, () => segments.flatMap(finishedSegmentRecords));
  }

  update(partition: TopicIdPartition, ids: readonly Uuid[], state: SegmentState): Promise<void> {
    // The partition's next leader relies on the segments that it finds, so a deletion must not begin in its epoch.
    const decidedIn = state === SegmentState.DELETE_STARTED ? this.leadershipOf(partition) : undefined;
    const { brokerId } = this.options;
    return this.write(partition, (entry, nowMs) => entry.updates(ids, state, brokerId, nowMs), decidedIn);
  }

  updateDeletion(partition: TopicIdPartition, state: PartitionDeletion): Promise<void> {
    const { brokerId } = this.options;
    return this.write(partition, (_, changedMs) => [
      { type: 'deletion', partition, state, brokerId, changedMs },
    ]);
  }

  private get creationProblem(): string | undefined {
    return this.creationFailure && `${TOPIC} cannot be created: ${this.creationFailure}`;
  }

  /** Returns `undefined` for a partition of a deleted topic. */
  private leadershipOf({ topicId, partition }: Omit<Leadership, 'leaderEpoch'>): Leadership | undefined {
    const leaderEpoch = this.image.topics.partitionById(topicId, partition)?.leaderEpoch;
    return leaderEpoch === undefined ? undefined : { topicId, partition, leaderEpoch };
  }

  private isKnown(entry: PartitionEntry): boolean {
    const cursor = this.reader.cursorOf(entry);
    return cursor?.isLoaded === true && !cursor.isStopped(entry);
  }

  private write(
    partition: TopicIdPartition,
    recordsOf: (entry: PartitionEntry, nowMs: number) => readonly CatalogRecord[],
    decidedIn?: Leadership,
  ): Promise<void> {
    return this.retry(partition, 'written', async (cursor, leftMs, entry) => {
      // An update repeats the custom metadata of its segment, which must be known by then.
      await cursor.reach(0, leftMs());
      if (cursor.isStopped(entry)) return;
      const groups = recordsOf(entry, this.runtime.clock.wallMs()).map(record => [record]);
      await cursor.reach(await this.append(cursor, groups, decidedIn), leftMs());
    });
  }

  /** Returns the offset after the last record. */
  private async append(
    cursor: CatalogCursor,
    groups: Iterable<readonly CatalogRecord[]>,
    decidedIn?: Leadership,
  ): Promise<Offset> {
    let end: Offset = 0;
    for (const batch of catalogBatches(groups, this.runtime.clock.wallMs())) {
      const { topicId, cursors } = this.reader;
      if (topicId === undefined || cursors[cursor.index] !== cursor || cursor.leader < 0)
        throw new KafkaError(Errors.LEADER_NOT_AVAILABLE);
      if (decidedIn !== undefined && this.leadershipOf(decidedIn)?.leaderEpoch !== decidedIn.leaderEpoch)
        throw new KafkaError(
          Errors.INVALID_REQUEST,
          'the leader epoch has ended in which the change was decided',
        );
      const { count } = new RecordBatch(batch);
      end = add64(
        await this.options.channel.append(cursor.leader, topicId, cursor.index, batch, decidedIn),
        count,
      );
    }
    return end;
  }

  /** Callers share a request if it is sent after their calls, so that a thousand new leaders cause few requests. */
  private endOf(cursor: CatalogCursor): Promise<Offset> {
    const known = this.endRequests.get(cursor);
    if (known?.next !== undefined) return known.next;
    const next = (known?.last ?? Promise.resolve()).then(async () => {
      this.endRequests.set(cursor, { last });
      if (cursor.leader < 0) throw new KafkaError(Errors.LEADER_NOT_AVAILABLE);
      const [end] = await this.options.channel.listOffsets(cursor.leader, [cursor], 'latest');
      if (end?.errorCode !== Errors.NONE) throw new KafkaError(end?.errorCode ?? Errors.UNKNOWN_SERVER_ERROR);
      return end.offset;
    });
    const last: Promise<unknown> = next.catch(() => undefined);
    this.endRequests.set(cursor, { last, next });
    return next;
  }

  private async retry(
    partition: TopicIdPartition,
    verb: 'read' | 'written',
    attempt: (cursor: CatalogCursor, leftMs: () => number, entry: PartitionEntry) => Promise<void>,
  ): Promise<void> {
    const { clock } = this.runtime;
    const startMs = clock.monotonicMs();
    const leftMs = (): number =>
      Math.max(0, Math.ceil(startMs + this.options.timeoutMs - clock.monotonicMs()));
    if (!this.isNeeded) {
      this.isNeeded = true;
      this.followTopic();
    }
    while (!this.closing.signal.aborted) {
      const entry = this.reader.table.entryOf(partition);
      const cursor = this.reader.cursorOf(entry);
      try {
        if (cursor === undefined) throw new KafkaError(Errors.LEADER_NOT_AVAILABLE, this.problem);
        await attempt(cursor, leftMs, entry);
        if (cursor.isStopped(entry)) throw new KafkaError(Errors.INVALID_RECORD, cursor.unreadableProblem);
        return;
      } catch (error) {
        const code = errorCodeOf(error);
        if (leftMs() === 0 || !isRetriable(code))
          throw new KafkaError(code, `${cursor?.name ?? TOPIC} cannot be ${verb}: ${reasonOf(error)}`);
      }
      const delayMs = Math.min(leftMs(), retryDelayMs(clock.monotonicMs() - startMs));
      await sleep(this.runtime.timers, delayMs, this.closing.signal);
    }
    throw new KafkaError(Errors.BROKER_NOT_AVAILABLE, 'the broker stops');
  }

  private followTopic(): void {
    if (!this.isStarted || this.closing.signal.aborted) return;
    const topic = this.image.topics.topic(TOPIC);
    this.reader.follow(topic);
    if (topic === undefined && this.isNeeded && !this.isCreating) void this.createTopic();
    this.onProgress();
  }

  private async createTopic(): Promise<void> {
    const { signal } = this.closing;
    this.isCreating = true;
    while (!signal.aborted && this.image.topics.topic(TOPIC) === undefined) {
      this.creationFailure = await this.options.channel.createTopic().then(() => undefined, reasonOf);
      this.watchProblems();
      await sleep(this.runtime.timers, CREATE_RETRY_MS, signal);
    }
    this.creationFailure = undefined;
    this.isCreating = false;
  }

  private onProgress(): void {
    this.isStarting &&= this.reader.cursors.some(
      ({ isLoaded, failure }) => !isLoaded && failure === undefined,
    );
    if (!this.isRepairing && this.nextToRepair() !== undefined) void this.repair();
    this.watchProblems();
  }

  private nextToRepair(): CatalogCursor | undefined {
    return this.reader.cursors.find(
      ({ needsRepair, isLoaded, leader }) => needsRepair && isLoaded && leader >= 0,
    );
  }

  /** Writes the finished segments that this broker knows to the partitions that have lost records. */
  private async repair(): Promise<void> {
    const { signal } = this.closing;
    this.isRepairing = true;
    for (
      let cursor = this.nextToRepair();
      cursor !== undefined && !signal.aborted;
      cursor = this.nextToRepair()
    ) {
      const { loadTarget, logStartOffset } = cursor;
      try {
        await this.append(cursor, this.finishedSegmentsOf(cursor));
        // The partition may have lost records again meanwhile.
        cursor.needsRepair =
          !cursor.isLoaded || cursor.loadTarget !== loadTarget || cursor.logStartOffset !== logStartOffset;
      } catch (error) {
        if (signal.aborted) break;
        const fields = { partition: cursor.name, reason: reasonOf(error) };
        this.limitedLogger.warn(
          'repair',
          "lost records of the tier's catalog could not be written again yet",
          fields,
        );
        await sleep(this.runtime.timers, REPAIR_RETRY_MS, signal);
      }
    }
    this.isRepairing = false;
  }

  private *finishedSegmentsOf(cursor: CatalogCursor): Generator<CatalogRecord[]> {
    for (const { view } of cursor.entries()) {
      if (view.deletion !== undefined || this.image.topics.topicById(view.partition.topicId) === undefined)
        continue;
      for (const segment of view.segments)
        if (segment.state === SegmentState.COPY_FINISHED) yield finishedSegmentRecords(segment);
    }
  }

  /** Logs a lasting problem once a minute, and its end. No timer runs while there is no problem. */
  private watchProblems(): void {
    const problemOf = (graceMs: number): string | undefined =>
      this.reader.cursors.length === 0 ? this.creationProblem : this.reader.problem(graceMs);
    if (this.watch !== undefined || this.closing.signal.aborted) return;
    if (problemOf(0) === undefined) {
      if (this.hasWarned) this.logger.info("the tier's catalog can be read again");
      this.hasWarned = false;
      return;
    }
    this.watch = this.runtime.timers.after(CATALOG_GRACE_MS, () => {
      this.watch = undefined;
      const reason = problemOf(CATALOG_GRACE_MS);
      this.hasWarned ||= reason !== undefined;
      if (reason !== undefined) {
        const message =
          "the tier's catalog is not up to date: copies and remote reads may wait. This is retried";
        this.limitedLogger.warn('late', message, { reason });
      }
      this.watchProblems();
    });
  }
}
