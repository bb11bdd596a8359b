import { REPLACES_KEY } from '../../../common/config/dynamic/dynamic-broker-keys.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { BackupContext } from '../backup-context.ts';
import { type BackupFolder, listBackups } from '../format/backup-folder.ts';
import { BackupHistory } from '../points/backup-history.ts';
import { newestPoint } from '../points/newest-point.ts';
import {
  isBackupName,
  type KeepSettings,
  type Point,
  pointName,
  type ReplacedBackup,
} from '../format/point-format.ts';
import { keptPoints } from '../points/point-keeping.ts';
import { removeUnkept } from './unkept-objects.ts';

/** The state of the cluster's own backup. */
export interface OwnBackup {
  readonly settings: KeepSettings;
  readonly clockMs: number;
  /** The clock by which points are removed. */
  readonly ageByMs: number;
  readonly isComplete: boolean;
}

/**
 * Lets the backups from which a cluster's own descends age, and removes them in the end. These are the backup from
 * which the cluster was restored, its own backups under earlier ids of the catalog, and all that those had replaced.
 */
export class ReplacedBackups {
  private readonly context: Pick<
    BackupContext,
    'runtime' | 'logger' | 'brokerId' | 'folder' | 'metadata' | 'pause' | 'mayWrite' | 'mayDelete'
  >;
  /** The replaced backups that the last sweep has left; `undefined` before the search. */
  private found: readonly string[] | undefined;

  constructor(context: ReplacedBackups['context']) {
    this.context = context;
  }

  /** `known` is from the last point. Resolves with the list for the next point. */
  async sweep(known: readonly ReplacedBackup[], own: OwnBackup): Promise<ReplacedBackup[]> {
    const { folder, pause } = this.context;
    this.found ??= await this.search(this.context.metadata());
    const names = new Set([...known.map(({ name }) => name), ...this.found]);
    const left: ReplacedBackup[] = [];
    for (const name of names) {
      if (name === folder.name) continue;
      const history = await BackupHistory.read(folder.sibling(name), pause);
      for (const each of history.lastContent?.replaced ?? []) names.add(each.name);
      const before = known.find(each => each.name === name);
      const after = await this.sweepOne(history, before, own);
      if (after !== undefined) left.push(after);
    }
    this.found = left.map(({ name }) => name);
    return left;
  }

  /** Resolves with `undefined` when the folder is gone. */
  private async sweepOne(
    history: BackupHistory,
    before: ReplacedBackup | undefined,
    { settings, clockMs, ageByMs, isComplete }: OwnBackup,
  ): Promise<ReplacedBackup | undefined> {
    const { runtime, logger, brokerId, mayWrite, mayDelete } = this.context;
    const { folder, points, pins, survey } = history;
    const { name } = folder;
    const last = points.at(-1);
    const lastSequence = last?.sequence ?? 0;
    if (survey.objects.length === 0 && last === undefined && pins.length === 0) return undefined;
    const isUnchanged = before?.lastSequence === lastSequence && !history.hasNews;
    const waiting = { name, lastSequence, sinceClockMs: -1 };
    if (!isComplete || !mayWrite()) return isUnchanged ? before : waiting;
    if (history.hasNews) {
      // Its newest state becomes its last point. If it is still written, the next sweep finds news again.
      const { timeMs, content } = newestPoint(history, runtime.clock.wallMs());
      const point = { sequence: lastSequence + 1, clockMs: last?.clockMs ?? 0, timeMs, brokerId };
      await folder.putPoint(pointName(point), content);
      return { name, lastSequence: point.sequence, sinceClockMs: clockMs };
    }
    if (!isUnchanged || before.sinceClockMs < 0) return { ...waiting, sinceClockMs: clockMs };

    const agedToMs = (last?.clockMs ?? 0) + ageByMs - before.sinceClockMs;
    const gradeOf = (point: Point) => history.gradeOf(point);
    const kept = keptPoints({ points, settings, clockMs: agedToMs, isReplaced: true, gradeOf });
    if (kept.size > 0 || pins.length > 0 || ageByMs - before.sinceClockMs < settings.historyMs) {
      const stays = { has: (point: Point) => kept.has(point) || point === last };
      await removeUnkept(history, stays, agedToMs - settings.historyMs, mayDelete);
      return before;
    }
    if (!mayDelete()) return before;
    await folder.removeAll(survey);
    logger.info('removed a backup that this one has replaced', { backup: name });
    return undefined;
  }

  private async search(image: MetadataImage): Promise<string[]> {
    const { folder } = this.context;
    const source = image.configs.defaultBroker().get(REPLACES_KEY);
    const found = source !== undefined && isBackupName(source) ? [source] : [];
    const clusterPart = folder.name.slice(0, folder.name.indexOf('.') + 1);
    for (const name of (await listBackups(folder.store, folder.root, clusterPart)).keys()) {
      if (name !== folder.name && (await this.isOwnEarlier(folder.sibling(name), image))) found.push(name);
    }
    return found;
  }

  /** The cluster id proves nothing: a cluster that is formatted again can have it too, but never a topic id. */
  private async isOwnEarlier(other: BackupFolder, image: MetadataImage): Promise<boolean> {
    const { manifests, entries } = await other.survey(this.context.pause);
    return (
      manifests.every(({ metadataOffset }) => metadataOffset < image.highestOffset) &&
      [...entries.values()].some(({ topicId }) => image.topics.topicById(topicId) !== undefined)
    );
  }
}
