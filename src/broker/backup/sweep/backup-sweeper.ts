import { invariant } from '../../../common/base/assert.ts';
import type { MetadataImage } from '../../metadata/image/metadata-image.ts';
import type { BackupContext } from '../backup-context.ts';
import { BackupHistory } from '../points/backup-history.ts';
import { newestPoint } from '../points/newest-point.ts';
import { type KeepSettings, type Point, pointName } from '../format/point-format.ts';
import { keepSettingsOf, keptPoints, mostGenerous, periodOf } from '../points/point-keeping.ts';
import { ReplacedBackups } from './replaced-backups.ts';
import { removeUnkept } from './unkept-objects.ts';

export type SweepContext = Pick<
  BackupContext,
  'runtime' | 'logger' | 'brokerId' | 'config' | 'folder' | 'metadata' | 'pause' | 'mayWrite' | 'mayDelete'
>;

/**
 * Writes the restore points of a backup, and removes those that are too old, with the objects that only they need.
 * Any broker does this for the whole folder: the first one that finds the last point one period old.
 */
export class BackupSweeper {
  private readonly context: SweepContext;
  private readonly intervalMs: number;
  private readonly replaced: ReplacedBackups;
  private periodMs: number;
  /** The last point, and the monotonic time at which the backup's clock had the value of that point. */
  private seen: { readonly key: string | undefined; readonly atMs: number } | undefined;
  /** The last sweep has failed, or found no backup, or there was none since the start. */
  private isOwed = true;
  private hasWrittenPoint = false;

  constructor(context: SweepContext) {
    this.context = context;
    this.intervalMs = context.config.int('backup.interval.ms');
    this.periodMs = periodOf(keepSettingsOf(context.config), this.intervalMs);
    this.replaced = new ReplacedBackups(context);
  }

  /** Sweeps if that is due. Resolves with the time until the next call. */
  async run(): Promise<number> {
    const { folder, pause } = this.context;
    const waitMs = this.periodMs - (await this.sinceMs((await folder.listPoints()).points.at(-1)));
    if (waitMs > 0 && !this.isOwed) return waitMs;
    this.isOwed = true;
    const history = await BackupHistory.read(folder, pause);
    await this.sweep(history);
    this.isOwed = history.survey.manifests.length === 0;
    return this.isOwed ? this.intervalMs : this.periodMs;
  }

  private async sweep(history: BackupHistory): Promise<void> {
    const { context } = this;
    const { folder, runtime, brokerId } = context;
    const last = history.points.at(-1);
    const image = context.metadata();
    const settings = this.settingsOf(history, image);
    this.periodMs = periodOf(settings, this.intervalMs);
    const clockMs = (last?.clockMs ?? 0) + Math.floor(await this.sinceMs(last));
    const clockAtMs = runtime.clock.monotonicMs();
    const { timeMs, content } = newestPoint(history, runtime.clock.wallMs(), image);
    // The oldest points stay one period longer than they are listed, for a restore that has just begun.
    const ageByMs = clockMs - this.periodMs;
    // Each step is tried even if one before it fails: a full store takes no point, and needs its sweep most.
    const errors: unknown[] = [];
    const attempt = (step: () => Promise<void>) => step().catch((error: unknown) => void errors.push(error));
    let replaced = history.lastContent?.replaced ?? [];
    await attempt(async () => {
      const { isComplete } = content;
      replaced = await this.replaced.sweep(replaced, { settings, clockMs, ageByMs, isComplete });
    });
    const isPointDue = last === undefined || !this.hasWrittenPoint || clockMs - last.clockMs >= this.periodMs;
    if (isPointDue && history.hasNews && history.survey.corrupt.length === 0) {
      await attempt(async () => {
        const name = pointName({ sequence: (last?.sequence ?? 0) + 1, clockMs, timeMs, brokerId });
        if (!context.mayWrite()) return;
        const key = await folder.putPoint(name, { ...content, ...settings, replaced: [...replaced] });
        this.seen = { key, atMs: clockAtMs };
        this.hasWrittenPoint = true;
      });
    }
    const { points } = history;
    const gradeOf = (point: Point) => history.gradeOf(point);
    const kept = keptPoints({ points, settings, clockMs: ageByMs, isReplaced: false, gradeOf });
    invariant(last === undefined || kept.has(last), 'B4', () => `the newest point ${last!.key} is not kept`);
    await attempt(() => removeUnkept(history, kept, ageByMs - settings.historyMs, context.mayDelete));
    if (errors.length > 0) throw errors[0];
  }

  /** A broker's settings count until it is unregistered, so a broker with lower ones removes nothing early. */
  private settingsOf({ survey }: BackupHistory, { cluster }: MetadataImage): KeepSettings {
    const others = survey.manifests.filter(
      ({ object: { brokerId } }) => brokerId !== this.context.brokerId && cluster.brokers.has(brokerId),
    );
    return mostGenerous([keepSettingsOf(this.context.config), ...others]);
  }

  /** The time that the backup's clock has run since its last point. */
  private async sinceMs(last: Point | undefined): Promise<number> {
    const { runtime, folder } = this.context;
    const { clock } = runtime;
    if (this.seen === undefined) {
      // Only the wall clock knows the time before a restart. It is believed for one period at most.
      const writtenMs = last && (await folder.readPoint(last))?.writtenMs;
      const gapMs = Math.min(this.periodMs, Math.max(0, clock.wallMs() - (writtenMs ?? Infinity)));
      this.seen = { key: last?.key, atMs: clock.monotonicMs() - gapMs };
    }
    if (last === undefined || this.seen.key !== last.key)
      this.seen = { key: last?.key, atMs: clock.monotonicMs() };
    return clock.monotonicMs() - this.seen.atMs;
  }
}
