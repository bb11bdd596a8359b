import { invariant } from '../../../common/base/assert.ts';
import { mapLimited } from '../../../common/base/slots.ts';
import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import { hasOnlyNewCheckpoints } from '../../metadata/mirrors.ts';
import { within } from '../../../common/runtime/waits.ts';
import type { BackupContext } from '../backup-context.ts';
import type { BackupObject, BackupSurvey } from '../format/backup-folder.ts';
import {
  encodeManifest,
  entryKey,
  type PartitionEntry,
  realEntry,
  removeNamed,
  SEALED,
  sizeOfPieces,
} from '../format/backup-format.ts';
import { levelOfRound } from '../upload/upload-plan.ts';
import type { Capture, Leaderships } from './leaderships.ts';
import { lostObjects, type ObjectPart } from '../format/lost-objects.ts';
import { LostRecords } from './lost-records.ts';
import { type Gap, NextEntries, type Surveyed } from './next-entries.ts';
import { type LedPartition, PartitionUploader } from '../upload/partition-uploader.ts';
import { keepSettingsOf, periodOf } from '../points/point-keeping.ts';
import { StaleObjects } from '../upload/stale-objects.ts';
import { UnpublishedPieces } from '../upload/unpublished-pieces.ts';
import { StoreError } from '../../tiered/store/object-store.ts';
import { Uploads } from './uploads.ts';
import { RESTORE_MARK_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';

const UPLOADS_AT_ONCE = 4;
/** After this time a round goes on without the partitions that need a survey. */
const SURVEY_WAIT_MS = 3_000;
const SURVEYS_AT_ONCE = 3;
/** Mirrors store a checkpoint every few seconds. An older one claims less, so the backup's may be this old. */
const CHECKPOINT_AGE_MS = 300_000;

/** The outcome of a round that has written its manifest. */
export interface RoundResult {
  readonly sizeInBytes: number;
  /** `undefined` if the round is complete. */
  readonly gap: Gap | undefined;
}

/**
 * The rounds of one broker in one backup. A round reads all high watermarks at one moment, uploads the records that the
 * store lacks, and ends with a manifest. A round that fails changes no restore, and the next one uses its uploads.
 */
export class BackupRounds {
  readonly uploads: Uploads;
  /** A sentence while the last manifest needs objects that the store has lost, and that this broker can replace. */
  corruption: string | undefined;
  readonly lostRecords: LostRecords;
  private readonly context: BackupContext;
  private readonly leaderships: Leaderships;
  private readonly unpublished = new UnpublishedPieces();
  private readonly stale: StaleObjects;
  private coveredAtMs = -Infinity;
  /** The ids of the topics that the last complete round has left out, because they were being restored. */
  private restoring: readonly Uuid[] = [];
  /** The last round that this broker has begun; `undefined` until the folder was read. */
  private round: number | undefined;
  /** While a round runs: the objects of earlier rounds that it may use. */
  private reusable: readonly ObjectPart[] | undefined;
  /** The entries of the last manifest. */
  private entries = new Map<string, PartitionEntry>();
  private metadata: (ObjectPart & { readonly image: MetadataImage }) | undefined;
  private surveyed: Surveyed & { readonly number: number } = {
    number: 0,
    entries: new Map(),
    allEntries: new Map(),
    epochs: new Map(),
  };
  private surveysBegun = 0;
  private surveysRunning = 0;
  private missing: ReadonlySet<string> = new Set();

  constructor(context: BackupContext, leaderships: Leaderships) {
    this.context = context;
    this.leaderships = leaderships;
    this.lostRecords = new LostRecords(context);
    this.uploads = new Uploads(context);
    const { config } = context;
    this.stale = new StaleObjects(periodOf(keepSettingsOf(config), config.int('backup.interval.ms')));
  }

  /** The store has the partitions of this broker up to this time, on the monotonic clock. */
  get completeAtMs(): number {
    const image = this.context.metadata();
    const lacksTopic = this.restoring.some(id => {
      const topic = image.topics.topicById(id);
      return (
        topic?.partitions.some(({ leader }) => leader === this.context.brokerId) &&
        !isMarked(image, topic.name)
      );
    });
    return lacksTopic ? -Infinity : this.coveredAtMs;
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
    const { brokerId, pause } = this.context;
    const ownEntries = new Set(survey.manifests.find(({ object }) => object.brokerId === brokerId)?.entries);
    const entries = new Map([...survey.entries].filter(([, entry]) => !ownEntries.has(entry)));
    const allEntries = new Map<string, PartitionEntry[]>();
    for (const entry of survey.manifests.flatMap(each => each.entries)) {
      allEntries.set(entryKey(entry), [...(allEntries.get(entryKey(entry)) ?? []), entry]);
      await pause();
    }
    const missing = await lostObjects(survey, [...own, ...piecesOf(entries)], pause);
    const { topics } = this.context.metadata();
    const isLive = ({ topicId }: PartitionEntry): boolean => topics.topicById(topicId) !== undefined;
    await this.stale.update(survey, isLive, this.context.runtime.clock.monotonicMs(), pause);
    if (number < this.surveyed.number) return survey;
    if (this.round === undefined) this.resume(survey);
    this.dateFrom(survey, led);
    this.surveyed = {
      number,
      entries,
      allEntries,
      epochs: new Map(led.map(each => [entryKey(each), each.leaderEpoch])),
    };
    this.missing = missing;
    const corruption = this.corruptionOf(led);
    if (corruption !== undefined && this.corruption === undefined) this.context.logger.warn(corruption);
    this.corruption = corruption;
    return survey;
  }

  /** The objects among `own` that no later manifest of this broker can name. The result holds for this turn only. */
  unused(own: readonly BackupObject[]): BackupObject[] {
    const earlier = own.filter(({ round }) => this.reusable === undefined || round !== this.round);
    if (earlier.length === 0) return [];
    const left = new Map(earlier.map(each => [each.name, each]));
    for (const parts of [...this.ownParts(), this.reusable ?? []])
      for (const { object } of parts) left.delete(object);
    return [...left.values()];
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
        (this.surveysRunning < SURVEYS_AT_ONCE &&
          (await within(runtime.timers, waitMs, this.survey())) !== undefined);
      return isSurveyed
        ? 'the broker has only just become its leader'
        : 'the store is slow to list the backup';
    } catch (error) {
      return (error as Error).message;
    }
  }

  private async write(round: number, capture: Capture, unsurveyed: string): Promise<RoundResult> {
    const { context, uploads, unpublished, missing } = this;
    const { runtime, folder, pause } = context;
    const { led } = capture;
    const image = context.metadata();
    const capturedMs = runtime.clock.wallMs();
    const capturedAtMs = runtime.clock.monotonicMs();
    const gapsAtCapture = this.gapsAtCapture(led);
    unpublished.keep(({ object }) => !missing.has(object));
    unpublished.keepFor(led);
    this.reusable = unpublished.all;
    const named: string[] = [];
    const uploader = new PartitionUploader({
      level: levelOfRound(round),
      capturedMs,
      missing,
      unpublished,
      stale: this.stale.due,
      load: piece =>
        folder.readPiece(piece).catch((error: unknown) => {
          if (error instanceof StoreError) return undefined;
          throw error;
        }),
      nextName: () => {
        named.push(uploads.nextName(round));
        return named.at(-1)!;
      },
      put: (name, content) => uploads.putRecords(name, content).then(() => unpublished.confirm(name)),
      pause,
      lineageOf: log => context.lineageOf(log),
      holds: context.holds,
    });
    const { surveyed, lostRecords } = this;
    const next = new NextEntries(context, {
      capture,
      uploader,
      before: this.entries,
      surveyed,
      unsurveyed,
    });
    await mapLimited(led, UPLOADS_AT_ONCE, each => next.add(each).then(pause));
    const { entries, losses } = next;
    await uploader.flush();
    const unwritten = named.find(name => !unpublished.objects.has(name));
    invariant(unwritten === undefined, 'B3', () => `the store has not confirmed the object ${unwritten}`);
    if (losses.length > 0) await lostRecords.keep(losses);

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
    const unnamed = new Set(unpublished.objects);
    await removeNamed(unnamed, manifest.entries, pause);
    unpublished.keep(({ object }) => !unnamed.has(object));
    await uploads.put(folder.manifestKey(`${context.brokerId}-${round}-${capturedMs}`), bytes);
    unpublished.keep(() => false);
    this.entries = entries;
    this.metadata = metadata;
    this.corruption = this.corruptionOf(led);
    const gaps = [...gapsAtCapture, ...next.gaps];
    if (this.corruption !== undefined) gaps.push({ problem: this.corruption, isUsual: true });
    const sizeInBytes = led.reduce(
      (sum, each) => sum + sizeOfPieces(entries.get(entryKey(each))?.pieces ?? []),
      0,
    );
    if (gaps.length === 0) {
      this.coveredAtMs = capturedAtMs;
      this.restoring = [...image.topics.topics()].flatMap(({ name, id }) =>
        isMarked(image, name) ? [id] : [],
      );
    }
    return { sizeInBytes, gap: gaps.find(({ isUsual }) => !isUsual) ?? gaps[0] };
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

  private ownParts(): (readonly ObjectPart[])[] {
    return [
      ...piecesOf(this.entries),
      this.unpublished.all,
      this.metadata === undefined ? [] : [this.metadata],
    ];
  }

  private corruptionOf(led: readonly LedPartition[]): string | undefined {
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
    this.coveredAtMs = this.monotonicOf(Math.max(...survey.manifests.map(({ capturedMs }) => capturedMs)));
  }

  /** A partition that this process has not backed up yet is as old as its entry in the store. */
  private dateFrom(survey: BackupSurvey, led: readonly LedPartition[]): void {
    const known = this.metadata?.image.topics;
    for (const each of led) {
      const isUploaded = this.entries.get(entryKey(each))?.leaderEpoch === each.leaderEpoch;
      const isYoung = known?.topicById(each.topicId)?.partitions[each.partition] === undefined;
      if (known !== undefined && (isUploaded || isYoung)) continue;
      const capturedMs = realEntry(survey.entries.get(entryKey(each)))?.capturedMs ?? -Infinity;
      this.coveredAtMs = Math.min(this.coveredAtMs, this.monotonicOf(capturedMs));
    }
  }

  private monotonicOf(wallMs: number): number {
    const { clock } = this.context.runtime;
    return clock.monotonicMs() - Math.max(0, clock.wallMs() - wallMs);
  }
}

function isMarked({ configs }: MetadataImage, topic: string): boolean {
  return configs.topic(topic).has(RESTORE_MARK_KEY);
}

function piecesOf(entries: ReadonlyMap<string, PartitionEntry>): (readonly ObjectPart[])[] {
  return Array.from(entries.values(), ({ pieces }) => pieces);
}

/** Most new images differ only in their offset, and share all parts with the image before. */
function hasSameContent(a: MetadataImage, b: MetadataImage): boolean {
  const parts = [
    'features',
    'topics',
    'clientQuotas',
    'producerIds',
    'acls',
    'scram',
    'delegationTokens',
  ] as const;
  return (
    parts.every(part => a[part] === b[part]) && hasOnlyNewCheckpoints(a.configs, b.configs, CHECKPOINT_AGE_MS)
  );
}
