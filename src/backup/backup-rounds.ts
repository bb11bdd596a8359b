import { mapLimited } from '../base/slots.ts';
import { logDirectoryName } from '../log/log-file-names.ts';
import type { UnifiedLog } from '../log/unified-log.ts';
import type { MetadataImage } from '../metadata/metadata-image.ts';
import { InternalTopic, isInternalTopic } from '../metadata/topic-name.ts';
import { Errors, KafkaError } from '../protocol/errors.ts';
import type { BackupContext } from './backup-context.ts';
import { type BackupSurvey, isNewer } from './backup-folder.ts';
import {
  encodeManifest,
  entryKey,
  failedEntry,
  type PartitionEntry,
  realEntry,
  sizeOfPieces,
} from './backup-format.ts';
import { levelOfRound } from './copy-plan.ts';
import { type LedPartition, PartitionCopier } from './partition-copier.ts';

const COPIES_AT_ONCE = 4;

/** The outcome of a round that has written its manifest. */
export interface RoundResult {
  /** When the round read the high watermarks, on the monotonic clock. */
  readonly capturedAtMs: number;
  readonly isComplete: boolean;
  readonly sizeInBytes: number;
  /** The problem of a partition that the round has left out. */
  readonly problem: string | undefined;
}

/**
 * The rounds of one broker in one backup. A round reads all high watermarks at one moment, copies the records that the
 * store lacks, and ends with a manifest. A round that fails leaves only unused objects.
 */
export class BackupRounds {
  private readonly context: BackupContext;
  /** The last round that this broker has begun; `undefined` until the folder was read. */
  private round: number | undefined;
  /** The entries of the last manifest. An entry stays after the broker's leadership, until a later leader has one. */
  private entries = new Map<string, PartitionEntry>();
  /** The newest entries of all brokers, as of the last survey. */
  private surveyed: ReadonlyMap<string, PartitionEntry> = new Map();
  private missing: ReadonlySet<string> = new Set();
  private metadata: { readonly image: MetadataImage; readonly object: string } | undefined;

  constructor(context: BackupContext) {
    this.context = context;
  }

  /** One round. Call it again only when it has ended. Rejects if it has written no manifest. */
  async run(): Promise<RoundResult> {
    let result: RoundResult | undefined;
    try {
      result = await this.write();
      return result;
    } finally {
      this.context.holds.endRound(result !== undefined);
    }
  }

  private async write(): Promise<RoundResult> {
    const { context } = this;
    const { runtime, folder, pause } = context;
    const isKnown = (each: LedPartition) =>
      this.entries.get(entryKey(each))?.leaderEpoch === each.leaderEpoch;
    const led = this.ledPartitions();
    context.holds.beginRound(led.map(({ log }) => log));
    const image = context.metadata();
    const capturedMs = runtime.clock.wallMs();
    const capturedAtMs = runtime.clock.monotonicMs();
    // A new leader goes on with the pieces of the leader before it.
    const others = this.round === undefined || !led.every(isKnown) ? await this.survey() : undefined;
    if (this.round === undefined) this.resume(others!);

    const round = ++this.round!;
    let serial = 0;
    const nextName = (): string => `${context.brokerId}-${round}-${serial++}`;
    const put = (name: string, content: Buffer): Promise<void> => this.put(folder.objectKey(name), content);
    const copier = new PartitionCopier({
      level: levelOfRound(round),
      capturedMs,
      missing: this.missing,
      nextName,
      put,
      pause,
      lineageOf: log => context.lineageOf(log),
      compactionOf: log => context.holds.compactionOf(log),
      onDiverged: (log, previous) => this.warnOfLoss(log, previous),
    });
    const entries = new Map(
      [...this.entries].filter(
        ([key, entry]) => image.topics.topicById(entry.topicId) && !this.isReplaced(key, entry),
      ),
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

    let { metadata } = this;
    if (
      metadata === undefined ||
      this.missing.has(metadata.object) ||
      !hasSameContent(metadata.image, image)
    ) {
      metadata = { image, object: nextName() };
      await put(metadata.object, await context.key.encrypt(image, runtime.random, pause));
    }
    const intervalMs = context.config.int('backup.interval.ms');
    const head = { capturedMs, intervalMs, metadataOffset: image.highestOffset };
    const manifest = { ...head, metadataObject: metadata.object, entries: [...entries.values()] };
    const name = `${context.brokerId}-${round}-${capturedMs}`;
    await this.put(folder.manifestKey(name), await encodeManifest(manifest, pause));
    this.entries = entries;
    this.metadata = metadata;
    const sizeInBytes = led.reduce(
      (sum, each) => sum + sizeOfPieces(entries.get(entryKey(each))?.pieces ?? []),
      0,
    );
    return { capturedAtMs, isComplete, sizeInBytes, problem };
  }

  /** Reads the folder, and notes the objects that it has lost. It may run beside a round. */
  async survey(): Promise<BackupSurvey> {
    // A round may add objects that the listing does not show yet.
    const { entries, metadata } = this;
    const survey = await this.context.folder.survey(this.context.pause);
    const present = new Set(survey.objects.map(({ name }) => name));
    const needed = [...survey.entries.values(), ...entries.values()].flatMap(({ pieces }) =>
      pieces.map(({ object }) => object),
    );
    if (metadata !== undefined) needed.push(metadata.object);
    this.missing = new Set(needed.filter(name => !present.has(name)));
    this.surveyed = survey.entries;
    return survey;
  }

  /** Goes on after this broker's last round before its start. */
  private resume(survey: BackupSurvey): void {
    const { brokerId } = this.context;
    const own = survey.objects.filter(object => object.brokerId === brokerId);
    this.round = own.reduce((highest, { round }) => Math.max(highest, round), 0);
    const manifest = survey.manifests.find(({ object }) => object.brokerId === brokerId);
    this.entries = new Map(manifest?.entries.map(entry => [entryKey(entry), entry]));
  }

  private isReplaced(key: string, entry: PartitionEntry): boolean {
    const newest = this.surveyed.get(key);
    return newest !== undefined && isNewer(newest, entry);
  }

  private async put(key: string, content: Buffer): Promise<void> {
    if (!this.context.mayWrite()) throw new Error('the broker may not write to the store any more');
    await this.context.store.put(key, content);
  }

  /** The catalog is left out: a restore writes it anew from the segments in the store. */
  private ledPartitions(): LedPartition[] {
    return [...this.context.partitions()].flatMap(hosted => {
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
    return !isInternalTopic(topic) && this.context.config.list('backup.exclude.topics').some(matches);
  }

  private warnOfLoss(log: UnifiedLog, { capturedMs, endOffset }: PartitionEntry): void {
    this.context.logger.warn(
      'the backup has records that this leader lacks; they stay in the store for backup.history.ms',
      {
        partition: logDirectoryName(log.topicPartition),
        backupEndOffset: String(endOffset),
        backupTimeMs: capturedMs,
      },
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
