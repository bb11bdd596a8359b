import { timeText } from '../../common/base/text/time-text.ts';

const UNITS = [
  ['year', 365 * 86_400_000],
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const;

/**
 * `2026-01-31 08:00:30 UTC+09:00`, in the time zone of this machine. The reader of a finding may be in another zone, and
 * the console's page turns this form into the zone of its user.
 */
export function zonedTimeText(ms: number): string {
  const { offset } = Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(Temporal.Now.timeZoneId());
  return `${timeText(ms)} UTC${offset === '+00:00' ? '' : offset}`;
}

/** `2.5 hours`. It rounds as the console's page does, which shows the same age beside a finding. */
export function ageText(ms: number): string {
  const [unit, length] = UNITS.find(([, length]) => ms >= length) ?? [];
  if (unit === undefined) return `${Math.round(ms)} ms`;
  const value = Number((ms / length).toFixed(1));
  return `${value} ${unit}${value === 1 ? '' : 's'}`;
}
