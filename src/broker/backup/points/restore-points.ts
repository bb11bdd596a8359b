import type { Uuid } from '../../../common/base/uuid.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { BackupFolder, BackupState } from '../format/backup-folder.ts';
import { realEntry } from '../format/backup-format.ts';
import { BackupHistory, CorruptPointError } from './backup-history.ts';
import { newestPoint } from './newest-point.ts';
import {
  type Ceiling,
  PINS,
  type Pin,
  type Point,
  type PointContent,
  startOfRun,
} from '../format/point-format.ts';
import { type KeptPoint, keptPoints } from './point-keeping.ts';
import type { PointNeeds } from './point-needs.ts';

export interface TopicCoverage {
  /** The number of topics with a partition that nobody had backed up. */
  readonly uncoveredTopics: number;
  /** The number of topics in `backup.exclude.topics`. */
  readonly excludedTopics: number;
  /** Whether the numbers come from the point's own metadata. Otherwise more topics may lack records. */
  readonly isCoverageKnown: boolean;
}

/** A state of a backup that a restore can choose. */
export interface RestorePoint extends TopicCoverage {
  /** The time for `--until`. */
  readonly timeMs: number;
  readonly kind: KeptPoint['kind'] | 'newest' | 'pinned';
  /** The point stays at least this long; `undefined` for a pin and for the newest state. */
  readonly leftMs: number | undefined;
  /** The time of the oldest backup of a partition in it. */
  readonly oldestMs: number;
  readonly pin: { readonly label: string; readonly reason: string } | undefined;
  /** Why the point is not whole; `undefined` if the store has all that it needs. */
  readonly problem: string | undefined;
}

export interface PointList {
  /** The newest first. */
  readonly points: readonly RestorePoint[];
  /** Every time from this one on can be restored too. */
  readonly everyTimeFromMs: number | undefined;
}

export interface PinOptions {
  readonly pause?: () => Promise<void>;
  readonly untilMs?: number;
  /** Leaves later leaders of these partitions out of the state. */
  readonly ceilings?: readonly Ceiling[];
}

export function isPinLabel(label: string): boolean {
  return /^[\w.-]{1,200}$/.test(label);
}

/**
 * Keeps the newest state of a backup, or that of `untilMs`, with all that it needs, until the operator releases it. A
 * label that has a pin already keeps that one. Resolves with `undefined` if the backup has no manifest.
 */
export async function pinState(
  folder: BackupFolder,
  label: string,
  reason: string,
  { pause, untilMs, ceilings }: PinOptions = {},
): Promise<Pin | undefined> {
  if (!isPinLabel(label)) throw new RangeError(`'${label}' is not a label of a pin`);
  const history = await BackupHistory.read(folder, pause, untilMs);
  const known = history.pins.find(pin => pin.label === label);
  const { manifests } = history.survey;
  if (known !== undefined || manifests.length === 0) return known;
  const newestMs = Math.max(...manifests.map(({ capturedMs }) => capturedMs));
  let { timeMs, content } = newestPoint(history, newestMs);
  content = { ...content, reason, ceilings: [...(ceilings ?? history.survey.ceilings ?? [])] };
  // A restore chooses a pin by its time. A pin with ceilings must not hide the point with the same manifests.
  if (content.ceilings.length > 0) timeMs++;
  while (history.pins.some(pin => pin.timeMs === timeMs)) timeMs++;
  return { key: await folder.putPoint(`${PINS}${timeMs}-${label}`, content), label, timeMs };
}

/**
 * Lists the restore points of a backup, and checks that the store has their objects. `storedSegments` returns the ids
 * of the remote segments in the store. It is called only if a point names any. `topicsOf` reads the metadata.
 */
export async function listRestorePoints(
  folder: BackupFolder,
  storedSegments: () => Promise<ReadonlySet<Uuid>>,
  topicsOf?: (state: BackupState) => Promise<{ image: MetadataImage; coverage: TopicCoverage } | undefined>,
): Promise<PointList> {
  const history = await BackupHistory.read(folder);
  const { points, pins, survey, lastContent } = history;
  const sizes = new Map(survey.objects.map(({ name, sizeInBytes }) => [name, sizeInBytes]));
  const recorded = (content: PointContent | undefined): TopicCoverage => ({
    uncoveredTopics: content?.uncoveredTopics.length ?? 0,
    excludedTopics: 0,
    isCoverageKnown: false,
  });
  const lackOf = async (needs: PointNeeds): Promise<string | undefined> => {
    const object = [...needs.objects()].find(name => !sizes.has(name));
    if (object !== undefined) return `${folder.placeOf(folder.objectKey(object))} is missing`;
    for (const { pieces } of needs.entries.values()) {
      const cut = pieces.find(each => each.position + each.sizeInBytes > sizes.get(each.object)!);
      if (cut !== undefined) return `${folder.placeOf(folder.objectKey(cut.object))} is truncated`;
    }
    const ids = [...needs.entries.values()].flatMap(({ segmentIds }) => segmentIds ?? []);
    const stored = ids.length > 0 ? await storedSegments() : undefined;
    const id = ids.find(each => !stored!.has(each));
    return id && `the remote segment with the id ${id} is missing`;
  };
  const factsOf = async (timeMs: number, all: PointNeeds) => {
    const topics = await topicsOf?.(all.state);
    const needs = topics === undefined ? all : all.within(topics.image);
    const times = [...needs.entries.values()].flatMap(entry => realEntry(entry)?.capturedMs ?? []);
    const oldestMs = times.reduce((a, b) => Math.min(a, b), timeMs);
    return { timeMs, oldestMs, problem: await lackOf(needs), ...topics?.coverage };
  };
  const describe = async (point: Point | Pin) => {
    const { timeMs } = point;
    const coverage = recorded(history.contentOf(point));
    const broken = (problem: string) => ({ timeMs, oldestMs: timeMs, ...coverage, problem });
    if (history.isBroken(point)) return broken('one of its manifests is missing');
    try {
      return { ...coverage, ...(await factsOf(timeMs, await history.needsOf(point))) };
    } catch (error) {
      if (!(error instanceof CorruptPointError)) throw error;
      return broken(error.corruption);
    }
  };

  const listed: RestorePoint[] = [];
  const newestMs = Math.max(0, ...survey.manifests.map(({ capturedMs }) => capturedMs));
  if (survey.manifests.length > 0) {
    const facts = { ...recorded(lastContent), ...(await factsOf(newestMs, history.newestNeeds)) };
    const problem = survey.corrupt[0] ?? facts.problem;
    listed.push({ ...facts, kind: 'newest', leftMs: undefined, pin: undefined, problem });
  }
  for (const pin of pins) {
    const about = { label: pin.label, reason: history.contentOf(pin)?.reason ?? '' };
    listed.push({ ...(await describe(pin)), kind: 'pinned', leftMs: undefined, pin: about });
  }
  const kept = keptPoints({
    points,
    settings: lastContent ?? { historyMs: Infinity, keepDaily: 0, keepWeekly: 0 },
    clockMs: points.at(-1)?.clockMs ?? 0,
    isReplaced: false,
    gradeOf: point => history.gradeOf(point),
  });
  for (const [point, why] of kept) {
    if (point.timeMs === newestMs) continue;
    const facts = await describe(point);
    // A sweep may have removed the point meanwhile.
    const isGone =
      facts.problem !== undefined && !(await folder.listPoints()).points.some(({ key }) => key === point.key);
    if (!isGone) listed.push({ ...facts, ...why, pin: undefined });
  }
  const offered = points.filter(point => kept.has(point));
  const run = offered.slice(startOfRun(offered, offered.length - 1));
  const whole = run.slice(run.findLastIndex(point => history.isBroken(point)) + 1);
  return { points: listed.sort((a, b) => b.timeMs - a.timeMs), everyTimeFromMs: whole[0]?.timeMs };
}
