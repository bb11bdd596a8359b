import type { Logger } from '../base/logger.ts';
import { durationText } from '../base/time-text.ts';
import { Turns } from '../base/turns.ts';
import type { KafkaConfig } from '../config/kafka-config.ts';
import { logDirectoryName } from '../log/log-file-names.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import type { MetadataImage } from '../metadata/metadata-image.ts';
import { InternalTopic, isInternalTopic } from '../metadata/topic-name.ts';
import { Errors, KafkaError } from '../protocol/errors.ts';
import type { Partition } from '../replication/partition.ts';
import type { Runtime, Timer } from '../runtime/runtime.ts';
import type { Lineage } from '../tiered/lineage.ts';
import type { ObjectStore } from '../tiered/store/object-store.ts';
import { mapLimited } from '../base/slots.ts';
import { BackupFolder, backupName, type BackupSurvey, isNewer } from './backup-folder.ts';
import {
  encodeManifest,
  entryKey,
  failedEntry,
  type PartitionEntry,
  realEntry,
  sizeOfPieces,
} from './backup-format.ts';
import type { BackupKey } from './backup-key.ts';
import type { BackupStatus } from './backup-status.ts';
import { BackupSweeper } from './backup-sweeper.ts';
import { levelOfRound, RECENT_MS } from './copy-plan.ts';
import { type LedPartition, PartitionCopier } from './partition-copier.ts';
import { isStoreReadOnly } from './store-read-only.ts';

const COPIES_AT_ONCE = 4;
const TURN_MS = 2;
const SWEEPS_PER_HISTORY = 12;
/** The pause while the broker waits for `__remote_log_metadata`, or for the take-over. */
const WAIT_MS = 1_000;

export interface BackupWriterOptions {
  readonly brokerId: number;
  readonly clusterId: string;
  readonly config: KafkaConfig;
  readonly key: BackupKey;
  readonly store: ObjectStore;
  /** The prefix of the keys of all backups. */
  readonly root: string;
  metadata(): MetadataImage;
  partitions(): Iterable<Partition>;
  lineageOf(log: UnifiedLog): Lineage | undefined;
}

/** The knowledge of a broker about one backup. */
interface Progress {
  readonly folder: BackupFolder;
  readonly sweeper: BackupSweeper;
  /** The last round that this broker has begun; `undefined` until the folder was read. */
  round: number | undefined;
  /** The entries of the next manifest. An entry stays after the broker's leadership, until a later leader has one. */
  entries: Map<string, PartitionEntry>;
  missing: ReadonlySet<string>;
  metadata: { readonly image: MetadataImage; readonly object: string } | undefined;
  nextSweepMs: number;
}

/**
 * Backs up the metadata, and the partitions that this broker leads. A round reads all high watermarks at one moment,
 * copies the records that the store lacks, and ends with a manifest. A round that fails leaves only unused objects.
 */
export class BackupWriter {
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly options: BackupWriterOptions;
  private readonly intervalMs: number;
  private readonly historyMs: number;
  private readonly pause: () => Promise<void>;
  private progress: Progress | undefined;
  private timer: Timer | undefined;
  private isClosed = false;
  /** The times below are on the monotonic clock. */
  private writableSinceMs: number;
  private completeAtMs: number;
  private sizeInBytes = 0;
  private roundProblem: string | undefined;
  private surveyProblem: string | undefined;

  constructor(runtime: Runtime, logger: Logger, options: BackupWriterOptions) {
    this.runtime = runtime;
    this.logger = logger;
    this.options = options;
    this.intervalMs = options.config.int('backup.interval.ms');
    this.historyMs = options.config.long('backup.history.ms');
    this.pause = new Turns(runtime, TURN_MS).pause;
    this.writableSinceMs = runtime.clock.monotonicMs();
    this.completeAtMs = this.writableSinceMs;
  }

  get status(): BackupStatus {
    return {
      state: isStoreReadOnly(this.options.metadata()) ? 'read-only' : 'on',
      ageMs: Math.round(this.runtime.clock.monotonicMs() - this.completeAtMs),
      sizeInBytes: this.sizeInBytes,
      problem: this.roundProblem ?? this.surveyProblem,
    };
  }

  start(): void {
    this.runAfter(0);
  }

  /** A running round ends at its next write. */
  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private runAfter(delayMs: number): void {
    if (!this.isClosed) this.timer = this.runtime.timers.after(Math.max(0, delayMs), () => void this.run());
  }

  private async run(): Promise<void> {
    const { clock } = this.runtime;
    const startedMs = clock.monotonicMs();
    const progress = this.currentProgress();
    if (progress === undefined) {
      this.runAfter(Math.min(WAIT_MS, this.intervalMs));
      return;
    }
    try {
      this.report(await this.backUp(progress));
      if (clock.monotonicMs() >= progress.nextSweepMs) await this.sweep(progress);
    } catch (error) {
      this.report(`the backup has failed: ${(error as Error).message}`);
    }
    this.runAfter(startedMs + this.intervalMs - clock.monotonicMs());
  }

  private report(problem: string | undefined): void {
    if (this.isClosed || problem === this.roundProblem) return;
    if (problem === undefined) this.logger.info('the backup is complete again');
    else if (this.roundProblem === undefined) this.logger.warn('the backup is not complete', { problem });
    this.roundProblem = problem;
  }

  /** Returns `undefined` while nothing may be written. */
  private currentProgress(): Progress | undefined {
    const { metadata, clusterId, store, root } = this.options;
    const nowMs = this.runtime.clock.monotonicMs();
    if (isStoreReadOnly(metadata())) {
      this.writableSinceMs = nowMs;
      return undefined;
    }
    const catalog = metadata().topics.topic(InternalTopic.REMOTE_LOG_METADATA);
    if (catalog === undefined) {
      if (nowMs - this.writableSinceMs > RECENT_MS)
        this.report(`the backup waits until the topic ${InternalTopic.REMOTE_LOG_METADATA} is created`);
      return undefined;
    }
    const name = backupName(clusterId, catalog.id);
    if (this.progress?.folder.name !== name) {
      this.logger.info('backing up', { store: store.name, backup: name });
      this.progress = {
        folder: new BackupFolder(store, root, name),
        sweeper: new BackupSweeper(this.historyMs),
        round: undefined,
        entries: new Map(),
        missing: new Set(),
        metadata: undefined,
        nextSweepMs: 0,
      };
    }
    return this.progress;
  }

  /** One round. Resolves with the problem of a partition that it has left out. */
  private async backUp(progress: Progress): Promise<string | undefined> {
    const { runtime, options, pause } = this;
    const { folder } = progress;
    const isKnown = (each: LedPartition) =>
      progress.entries.get(entryKey(each))?.leaderEpoch === each.leaderEpoch;
    const led = this.ledPartitions();
    const image = options.metadata();
    const capturedMs = runtime.clock.wallMs();
    const capturedAtMs = runtime.clock.monotonicMs();
    // A new leader goes on with the pieces of the leader before it.
    const others =
      progress.round === undefined || !led.every(isKnown) ? await this.survey(progress) : undefined;

    const round = ++progress.round!;
    let serial = 0;
    const nextName = (): string => `${options.brokerId}-${round}-${serial++}`;
    const put = (name: string, content: Buffer): Promise<void> => this.put(folder.objectKey(name), content);
    const copier = new PartitionCopier({
      level: levelOfRound(round),
      capturedMs,
      missing: progress.missing,
      nextName,
      put,
      pause,
      lineageOf: log => options.lineageOf(log),
      onDiverged: (log, previous) => this.warnOfLoss(log, previous),
    });
    const entries = new Map(
      [...progress.entries].filter(([, { topicId }]) => image.topics.topicById(topicId)),
    );
    let problem: string | undefined;
    let isComplete = true;
    await mapLimited(led, COPIES_AT_ONCE, async each => {
      const key = entryKey(each);
      const previous = realEntry(entries.get(key)) ?? realEntry(others?.entries.get(key));
      const { topicPartition } = each.log;
      try {
        entries.set(
          key,
          this.isLeftOut(topicPartition.topic) ? copier.leftOut(each) : await copier.copy(each, previous),
        );
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        if (previous === undefined) entries.set(key, failedEntry(each));
        if (!each.isStillLed()) return;
        isComplete = false;
        // Retention has deleted records during the copy, or the catalog is being read. The next round can go on.
        if (error.code === Errors.OFFSET_OUT_OF_RANGE || error.code === Errors.REPLICA_NOT_AVAILABLE) return;
        problem ??= `the backup cannot read ${logDirectoryName(topicPartition)}: ${error.message}`;
      }
      await pause();
    });
    await copier.flush();

    let { metadata } = progress;
    if (
      metadata === undefined ||
      progress.missing.has(metadata.object) ||
      !hasSameContent(metadata.image, image)
    ) {
      metadata = { image, object: nextName() };
      await put(metadata.object, await options.key.encrypt(image, runtime.random, pause));
    }
    const head = { capturedMs, intervalMs: this.intervalMs, metadataOffset: image.highestOffset };
    const manifest = { ...head, metadataObject: metadata.object, entries: [...entries.values()] };
    const name = `${options.brokerId}-${round}-${capturedMs}`;
    await this.put(folder.manifestKey(name), await encodeManifest(manifest, pause));
    progress.entries = entries;
    progress.metadata = metadata;
    this.sizeInBytes = led.reduce(
      (sum, each) => sum + sizeOfPieces(entries.get(entryKey(each))?.pieces ?? []),
      0,
    );
    if (isComplete) this.completeAtMs = capturedAtMs;
    return problem;
  }

  private async put(key: string, content: Buffer): Promise<void> {
    if (this.isClosed) throw new Error('the broker is stopping');
    await this.options.store.put(key, content);
  }

  /** The catalog is left out: a restore writes it anew from the segments in the store. */
  private ledPartitions(): LedPartition[] {
    return [...this.options.partitions()].flatMap(hosted => {
      const { topicId, topicPartition, log } = hosted;
      if (!hosted.isLeader || log === undefined || topicPartition.topic === InternalTopic.REMOTE_LOG_METADATA)
        return [];
      const { leaderEpoch } = hosted;
      const { life, highWatermark } = log;
      const isStillLed = () => hosted.isLeader && hosted.leaderEpoch === leaderEpoch && log.life === life;
      return [{ topicId, partition: topicPartition.partition, leaderEpoch, log, highWatermark, isStillLed }];
    });
  }

  private isLeftOut(topic: string): boolean {
    const matches = (pattern: string): boolean =>
      pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
    return !isInternalTopic(topic) && this.options.config.list('backup.exclude.topics').some(matches);
  }

  private warnOfLoss(log: UnifiedLog, { capturedMs, endOffset }: PartitionEntry): void {
    this.logger.warn(
      'the backup has records that this leader lacks; they stay in the store for backup.history.ms',
      {
        partition: logDirectoryName(log.topicPartition),
        backupEndOffset: String(endOffset),
        backupTimeMs: capturedMs,
      },
    );
  }

  /** Reads the folder, and brings `progress` in line with it. */
  private async survey(progress: Progress): Promise<BackupSurvey> {
    const { brokerId } = this.options;
    const survey = await progress.folder.survey(this.pause);
    if (progress.round === undefined) {
      const own = survey.objects.filter(object => object.brokerId === brokerId);
      progress.round = own.reduce((highest, { round }) => Math.max(highest, round), 0);
      const manifest = survey.manifests.find(({ object }) => object.brokerId === brokerId);
      progress.entries = new Map(manifest?.entries.map(entry => [entryKey(entry), entry]));
    }
    for (const [key, entry] of progress.entries) {
      const newest = survey.entries.get(key);
      if (newest !== undefined && isNewer(newest, entry)) progress.entries.delete(key);
    }
    const present = new Set(survey.objects.map(({ name }) => name));
    const needed = [...survey.entries.values(), ...progress.entries.values()].flatMap(({ pieces }) =>
      pieces.map(({ object }) => object),
    );
    if (progress.metadata !== undefined) needed.push(progress.metadata.object);
    progress.missing = new Set(needed.filter(name => !present.has(name)));
    this.surveyProblem = this.problemOf(survey);
    return survey;
  }

  private async sweep(progress: Progress): Promise<void> {
    const survey = await this.survey(progress);
    const nowMs = this.runtime.clock.monotonicMs();
    const keys = progress.sweeper.due(survey, this.options.metadata(), nowMs);
    if (keys.length > 0 && !this.isClosed) await this.options.store.remove(keys);
    // While there is a problem, look again in every round, so that its end shows soon.
    progress.nextSweepMs =
      nowMs + (this.surveyProblem === undefined ? this.historyMs / SWEEPS_PER_HISTORY : 0);
  }

  /** Names a damaged manifest, or the leaders that make no backup. They cannot report that themselves. */
  private problemOf({ manifests, damaged }: BackupSurvey): string | undefined {
    const { clock } = this.runtime;
    if (damaged.length > 0) return `${damaged[0]}. No space is freed until it is removed or has a successor`;
    if (clock.monotonicMs() - this.writableSinceMs < RECENT_MS) return undefined;
    const recent = manifests.filter(({ capturedMs }) => clock.wallMs() - capturedMs < RECENT_MS);
    const covering = new Set(recent.map(({ object }) => object.brokerId)).add(this.options.brokerId);
    const leaders = [...this.options.metadata().topics.topics()]
      .filter(({ name }) => name !== InternalTopic.REMOTE_LOG_METADATA)
      .flatMap(({ partitions }) => partitions.map(({ leader }) => leader))
      .filter(leader => leader >= 0 && !covering.has(leader));
    if (leaders.length === 0) return undefined;
    return (
      `${leaders.length} partitions are not covered: their leaders (${[...new Set(leaders)].sort((a, b) => a - b).join(', ')}) ` +
      `have made no backup for ${durationText(RECENT_MS)}. Such a broker runs Apache Kafka, has no backup.key, or cannot reach the store`
    );
  }
}

/** Most new images differ only in their offset, and share all parts with the image before. */
function hasSameContent(a: MetadataImage, b: MetadataImage): boolean {
  const parts = [
    'features',
    'topics',
    'configs',
    'clientQuotas',
    'producerIds',
    'acls',
    'scram',
    'delegationTokens',
  ] as const;
  return parts.every(part => a[part] === b[part]);
}
