import { keepSettingsOf } from './point-keeping.ts';
import { mapLimited } from '../base/slots.ts';
import { logDirectoryName } from '../log/log-file-names.ts';
import { type Loss, LostRecords } from './lost-records.ts';
import type { MetadataImage } from '../metadata/metadata-image.ts';
import { isInternalTopic } from '../metadata/topic-name.ts';
import { Errors, KafkaError } from '../protocol/errors.ts';
import type { BackupContext } from './backup-context.ts';
import { type BackupObject, type BackupSurvey, isNewer } from './backup-folder.ts';
import {
  encodeManifest,
  entryKey,
  failedEntry,
  type PartitionEntry,
  realEntry,
  SEALED,
  sizeOfPieces,
} from './backup-format.ts';
import { levelOfRound } from './copy-plan.ts';
import type { Capture, Leaderships } from './leaderships.ts';
import { lostObjects, type ObjectPart } from './lost-objects.ts';
import { type LedPartition, PartitionCopier } from './partition-copier.ts';
import { endsWithin } from './time-limit.ts';
import { UnpublishedPieces } from './unpublished-pieces.ts';
import { Uploads } from './uploads.ts';

const COPIES_AT_ONCE = 4;
/** After this time a round goes on without the partitions that need a survey. */
const SURVEY_WAIT_MS = 3_000;
const SURVEYS_AT_ONCE = 3;

/** The reason why a manifest does not cover all that its broker leads. */
interface Gap {
  readonly problem: string;
  /** Whether it comes with starts and elections, and the next round will probably close it. */
  readonly isUsual: boolean;
}

/** The outcome of a round that has written its manifest. */
export interface RoundResult {
  /** When the round read the high watermarks, on the monotonic clock. */
  readonly capturedAtMs: number;
  readonly sizeInBytes: number;
  /** `undefined` if the round is complete. */
  readonly gap: Gap | undefined;
}

/**
 * The rounds of one broker in one backup. A round reads all high watermarks at one moment, copies the records that the
 * store lacks, and ends with a manifest. A round that fails changes no restore, and the next one uses its uploads.
 */
export class BackupRounds {
  readonly uploads: Uploads;
  /** A sentence while the last manifest needs objects that the store has lost, and that this broker can replace. */
  damage: string | undefined;
  readonly lostRecords: LostRecords;
  private readonly context: BackupContext;
  private readonly leaderships: Leaderships;
  private readonly unpublished = new UnpublishedPieces();
  /** The last round that this broker has begun; `undefined` until the folder was read. */
  private round: number | undefined;
  /** While a round runs: the objects of earlier rounds that it may use. */
  private reusable: readonly ObjectPart[] | undefined;
  /** The entries of the last manifest. An entry stays after the broker's leadership, until a later leader has one. */
  private entries = new Map<string, PartitionEntry>();
  private metadata: (ObjectPart & { readonly image: MetadataImage }) | undefined;
  /** The last survey: the newest entries of other brokers, and the epochs in which this broker led at its start. */
  private surveyed = {
    number: 0,
    entries: new Map() as BackupSurvey['entries'],
    epochs: new Map<string, number>(),
  };
  private surveysBegun = 0;
  private surveysRunning = 0;
  private missing: ReadonlySet<string> = new Set();

  constructor(context: BackupContext, leaderships: Leaderships) {
    this.context = context;
    this.leaderships = leaderships;
    this.lostRecords = new LostRecords(context);
    this.uploads = new Uploads(context);
  }

  /** One round. Call it again only when it has ended. Rejects if it has written no manifest. */
  async run(): Promise<RoundResult> {
    this.uploads.beginRound();
    const unsurveyed = await this.prepare();
    if (this.round === undefined) throw new Error(unsurveyed);
    const { holds } = this.context;
    const capture = this.leaderships.capture();
    holds.beginRound(capture.led.map(({ log }) => log));
    let result: RoundResult | undefined;
    try {
      result = await this.write(++this.round, capture, unsurveyed);
      return result;
    } finally {
      holds.endRound(result !== undefined);
      this.reusable = undefined;
      this.unpublished.keep(() => true);
    }
  }

  /** Reads the folder, and notes the objects that it has lost. It may run beside a round. */
  async survey(): Promise<BackupSurvey> {
    const number = ++this.surveysBegun;
    const { led } = this.leaderships.capture();
    // A round may add objects that the listing does not show yet.
    const own = this.ownParts();
    this.surveysRunning++;
    const survey = await this.context.folder.survey(this.context.pause).finally(() => this.surveysRunning--);
    if (number < this.surveyed.number) return survey;
    if (this.round === undefined) this.resume(survey);
    const { brokerId } = this.context;
    const ownEntries = new Set(survey.manifests.find(({ object }) => object.brokerId === brokerId)?.entries);
    const entries = new Map([...survey.entries].filter(([, entry]) => !ownEntries.has(entry)));
    this.surveyed = { number, entries, epochs: new Map(led.map(each => [entryKey(each), each.leaderEpoch])) };
    this.missing = lostObjects(survey, [...own, ...[...entries.values()].flatMap(({ pieces }) => pieces)]);
    const damage = this.damageOf(led);
    if (damage !== undefined && this.damage === undefined) this.context.logger.warn(damage);
    this.damage = damage;
    return survey;
  }

  /** Returns a test for the objects of this broker that a later manifest can name. It holds for this turn only. */
  inUse(): (object: BackupObject) => boolean {
    const names = new Set(this.ownParts().map(({ object }) => object));
    for (const { object } of this.reusable ?? []) names.add(object);
    return ({ name, round }) => names.has(name) || (this.reusable !== undefined && round === this.round);
  }

  /** Surveys the folder if the round needs that. Resolves with the reason that a partition without a survey has. */
  private async prepare(): Promise<string> {
    const { runtime, config } = this.context;
    const isNew = (each: LedPartition) => this.entries.get(entryKey(each))?.leaderEpoch !== each.leaderEpoch;
    const isFirst = this.round === undefined;
    // A new leader goes on with the pieces of the leader before it. Unpublished pieces may have been removed.
    const isNeeded = isFirst || this.leaderships.capture().led.some(isNew) || this.unpublished.all.length > 0;
    const waitMs = Math.max(SURVEY_WAIT_MS, isFirst ? config.int('backup.interval.ms') : 0);
    try {
      const isSurveyed =
        !isNeeded ||
        (this.surveysRunning < SURVEYS_AT_ONCE && (await endsWithin(runtime.timers, waitMs, this.survey())));
      return isSurveyed
        ? 'the broker has only just become its leader'
        : 'the store is slow to list the backup';
    } catch (error) {
      return (error as Error).message;
    }
  }

  private async write(
    round: number,
    { led, confirmedMs }: Capture,
    unsurveyed: string,
  ): Promise<RoundResult> {
    const { context, uploads, unpublished, missing } = this;
    const { runtime, folder, pause } = context;
    const image = context.metadata();
    const capturedMs = runtime.clock.wallMs();
    const capturedAtMs = runtime.clock.monotonicMs();
    const gaps = this.gapsAtCapture(led);
    unpublished.keep(({ object }) => !missing.has(object));
    unpublished.keepFor(led);
    this.reusable = unpublished.all;
    const copier = new PartitionCopier({
      level: levelOfRound(round),
      capturedMs,
      missing,
      unpublished,
      nextName: () => uploads.nextName(round),
      put: (name, content) => uploads.putRecords(name, content).then(() => unpublished.confirm(name)),
      pause,
      lineageOf: log => context.lineageOf(log),
      compactionOf: log => context.holds.compactionOf(log),
    });
    const { surveyed } = this;
    const isCurrent = ([key, entry]: [string, PartitionEntry]): boolean => {
      const newest = surveyed.entries.get(key);
      return image.topics.topicById(entry.topicId) !== undefined && !(newest && isNewer(newest, entry));
    };
    const entries = new Map([...this.entries].filter(isCurrent));
    const losses: Loss[] = [];
    await mapLimited(led, COPIES_AT_ONCE, async each => {
      const key = entryKey(each);
      const previous = realEntry(entries.get(key)) ?? realEntry(surveyed.entries.get(key));
      try {
        if (previous?.leaderEpoch !== each.leaderEpoch && surveyed.epochs.get(key) !== each.leaderEpoch)
          throw new KafkaError(Errors.REPLICA_NOT_AVAILABLE, unsurveyed);
        if ((surveyed.entries.get(key)?.leaderEpoch ?? -1) > each.leaderEpoch)
          throw new KafkaError(
            Errors.NOT_LEADER_OR_FOLLOWER,
            'another broker has backed it up in a later leader epoch',
          );
        const isLoss = previous !== undefined && this.lostRecords.isLoss(previous, each.log);
        const isLeftOut = this.isLeftOut(each.log.topicPartition.topic);
        const entry = isLeftOut ? copier.leftOut(each) : await copier.copy(each, previous);
        if (isLoss) losses.push({ led: each, previous });
        entries.set(key, { ...entry, capturedMs: Math.min(capturedMs, confirmedMs) });
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error;
        if (previous === undefined) entries.set(key, failedEntry(each));
        if (this.leads(each)) gaps.push(gapOf(each, error));
      }
      await pause();
    });
    await copier.flush();
    if (losses.length > 0) await this.lostRecords.keep(losses);

    const metadata = await this.storeMetadata(round, image);
    const intervalMs = context.config.int('backup.interval.ms');
    const head = {
      capturedMs,
      intervalMs,
      metadataOffset: image.highestOffset,
      ...keepSettingsOf(context.config),
    };
    const manifest = { ...head, metadataObject: metadata.object, entries: [...entries.values()] };
    const bytes = await encodeManifest(manifest, pause);
    // Even a write that fails may arrive. From then on the sweep may remove the objects that it does not name.
    const named = new Set(manifest.entries.flatMap(({ pieces }) => pieces.map(({ object }) => object)));
    unpublished.keep(({ object }) => named.has(object));
    await uploads.put(folder.manifestKey(`${context.brokerId}-${round}-${capturedMs}`), bytes);
    unpublished.keep(() => false);
    this.entries = entries;
    this.metadata = metadata;
    this.damage = this.damageOf(led);
    if (this.damage !== undefined) gaps.push({ problem: this.damage, isUsual: true });
    const sizeInBytes = sizeOfPieces(led.flatMap(each => entries.get(entryKey(each))?.pieces ?? []));
    return { capturedAtMs, sizeInBytes, gap: gaps.find(({ isUsual }) => !isUsual) ?? gaps[0] };
  }

  private async storeMetadata(
    round: number,
    image: MetadataImage,
  ): Promise<NonNullable<typeof this.metadata>> {
    const { metadata, uploads } = this;
    const { key, runtime, folder, pause } = this.context;
    if (metadata !== undefined && !this.missing.has(metadata.object) && hasSameContent(metadata.image, image))
      return metadata;
    const object = uploads.nextName(round);
    const bytes = await key.encrypt(image, runtime.random, pause);
    await uploads.put(folder.objectKey(object), bytes);
    return { image, object, position: 0, sizeInBytes: bytes.length, level: SEALED };
  }

  private gapsAtCapture(led: readonly LedPartition[]): Gap[] {
    const { leaderships } = this;
    const gaps = leaderships
      .withoutLog(led)
      .map(name => ({ problem: `${name} is not covered: its log is not open`, isUsual: true }));
    if (leaderships.isInDoubt && led.length > 0) {
      const problem =
        'the broker has no session with the controller, so its partitions may have other leaders and later records';
      gaps.push({ problem, isUsual: true });
    }
    return gaps;
  }

  /** Also true in a later leader epoch. */
  private leads({ topicId, partition, isStillLed }: LedPartition): boolean {
    const { metadata, brokerId } = this.context;
    return isStillLed() || metadata().topics.topicById(topicId)?.partitions[partition]?.leader === brokerId;
  }

  private ownParts(): ObjectPart[] {
    const published = [...this.entries.values()].flatMap(({ pieces }) => pieces);
    return [...published, ...this.unpublished.all, ...(this.metadata === undefined ? [] : [this.metadata])];
  }

  private damageOf(led: readonly LedPartition[]): string | undefined {
    if (this.missing.size === 0) return undefined;
    const { folder } = this.context;
    const pieces = led.flatMap(each => this.entries.get(entryKey(each))?.pieces ?? []);
    const lost = [...pieces, this.metadata].find(part => part !== undefined && this.missing.has(part.object));
    if (lost === undefined) return undefined;
    return `${folder.placeOf(folder.objectKey(lost.object))} is missing or has a wrong size; the broker uploads its content again`;
  }

  /** Goes on after this broker's last round before its start. */
  private resume(survey: BackupSurvey): void {
    const { brokerId } = this.context;
    const own = survey.objects.filter(object => object.brokerId === brokerId);
    this.round = own.reduce((highest, { round }) => Math.max(highest, round), 0);
    const manifest = survey.manifests.find(({ object }) => object.brokerId === brokerId);
    this.entries = new Map(manifest?.entries.map(entry => [entryKey(entry), entry]));
  }

  private isLeftOut(topic: string): boolean {
    const matches = (pattern: string): boolean =>
      pattern.endsWith('*') ? topic.startsWith(pattern.slice(0, -1)) : topic === pattern;
    return !isInternalTopic(topic) && this.context.config.list('backup.exclude.topics').some(matches);
  }
}

function gapOf({ log }: LedPartition, { code, message }: KafkaError): Gap {
  const name = logDirectoryName(log.topicPartition);
  // Retention has deleted records during the copy, the catalog is being read, or the leader epoch has changed.
  const usual: number[] = [
    Errors.OFFSET_OUT_OF_RANGE,
    Errors.REPLICA_NOT_AVAILABLE,
    Errors.NOT_LEADER_OR_FOLLOWER,
  ];
  return usual.includes(code)
    ? { problem: `${name} is not covered: ${message}`, isUsual: true }
    : { problem: `the backup cannot read ${name}: ${message}`, isUsual: false };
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
