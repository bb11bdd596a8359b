import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import type { KeepSettings, Point } from '../format/point-format.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
/** The epoch was a Thursday, and weeks begin on Monday. */
const WEEK_SHIFT_MS = 3 * DAY_MS;
const POINTS_PER_HISTORY = 12;

export interface KeptPoint {
  /** The rule that keeps the point longest. */
  readonly kind: 'recent' | 'daily' | 'weekly';
  /** The point stays at least this long. */
  readonly leftMs: number;
}

export interface KeepingFacts {
  /** By sequence. */
  readonly points: readonly Point[];
  readonly settings: KeepSettings;
  readonly clockMs: number;
  /** Whether the backup is written no more. Its last point then ages like the others, and stands for its day too. */
  readonly isReplaced: boolean;
  /** The point with the highest grade stands for its day or week; among equals, the first one. */
  gradeOf(point: Point): number;
}

export function keepSettingsOf(config: KafkaConfig): KeepSettings {
  return {
    historyMs: config.long('backup.history.ms'),
    keepDaily: config.int('backup.keep.daily'),
    keepWeekly: config.int('backup.keep.weekly'),
  };
}

export function mostGenerous(all: readonly KeepSettings[]): KeepSettings {
  const highest = (name: keyof KeepSettings): number => Math.max(...all.map(each => each[name]));
  return {
    historyMs: highest('historyMs'),
    keepDaily: highest('keepDaily'),
    keepWeekly: highest('keepWeekly'),
  };
}

/** The time between two points. */
export function periodOf({ historyMs }: KeepSettings, intervalMs: number): number {
  return Math.max(intervalMs, Math.min(HOUR_MS, Math.floor(historyMs / POINTS_PER_HISTORY)));
}

/**
 * Returns the points that stay. Only the backup's own clock makes a point old. The wall clock merely sorts the points
 * into days and weeks, so a wrong one keeps too many points, and never too few.
 */
export function keptPoints(facts: KeepingFacts): Map<Point, KeptPoint> {
  const { points, settings, clockMs, isReplaced, gradeOf } = facts;
  const kept = new Map<Point, KeptPoint>();
  const keep = (point: Point, kind: KeptPoint['kind'], lifeMs: number): void => {
    const leftMs = Math.max(0, lifeMs - Math.max(0, clockMs - point.clockMs));
    if (leftMs > (kept.get(point)?.leftMs ?? -1)) kept.set(point, { kind, leftMs });
  };
  const last = points.at(-1);
  // The history begins at the newest point that is older than it.
  const start = points.findLastIndex(point => clockMs - point.clockMs >= settings.historyMs);
  if (!(isReplaced && start === points.length - 1))
    for (const point of points.slice(Math.max(0, start))) keep(point, 'recent', settings.historyMs);
  for (const [kind, lengthMs, count] of [
    ['daily', DAY_MS, settings.keepDaily],
    ['weekly', WEEK_MS, settings.keepWeekly],
  ] as const) {
    const best = new Map<number, Point>();
    for (const point of points) {
      const span = Math.floor((point.timeMs + WEEK_SHIFT_MS) / lengthMs);
      if (!best.has(span) || gradeOf(point) > gradeOf(best.get(span)!)) best.set(span, point);
    }
    for (const point of [...best.values(), ...(isReplaced && last !== undefined ? [last] : [])])
      if (count > 0 && clockMs - point.clockMs < count * lengthMs) keep(point, kind, count * lengthMs);
  }
  return kept;
}
