/** Temporal has no times beyond this distance from the epoch, which is about 270,000 years. */
const TIME_MAX_MS = 8.64e15;

/**
 * Parses `2026-01-31`, with a time as `T08:00`, `T08:00:30.5`, and `Z` or an offset as `+01:00`; without one it is UTC.
 * Returns milliseconds since the epoch, or `undefined` for anything else.
 */
export function parseTime(text: string): number | undefined {
  // Temporal takes more forms, and 20260131 could also be a number of milliseconds.
  const [, date, time = 'T00:00', zone = 'Z'] =
    /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d(?::[0-5]\d(?:\.\d{1,3})?)?)?(Z|[+-]\d\d:?\d\d)?$/.exec(text) ?? [];
  try {
    return date === undefined ? undefined : Temporal.Instant.from(date + time + zone).epochMilliseconds;
  } catch {
    return undefined;
  }
}

/** Parses a duration as Java prints it, `P1DT2H30M5.5S`, to milliseconds; `undefined` for anything else. */
export function parseDuration(text: string): number | undefined {
  try {
    const duration = Temporal.Duration.from(text);
    // `total` refuses weeks, months and years, as Java does.
    return duration.sign < 0 ? undefined : Math.round(duration.total('milliseconds'));
  } catch {
    return undefined;
  }
}

/** `2026-01-31 08:00:30`, in the time zone of this machine. */
export function timeText(ms: number): string {
  // Sweden writes dates as ISO 8601 does.
  return new Intl.DateTimeFormat('sv-SE', { dateStyle: 'short', timeStyle: 'medium' }).format(ms);
}

/** `45 s`, `12 min`, `3 h` or `2 days`. */
export function durationText(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** `2026-01-31T08:00:30.500Z`. A producer may give a record a timestamp that is no time: that stays a number. */
export function formatTime(timestamp: number): string {
  return Math.abs(timestamp) <= TIME_MAX_MS
    ? Temporal.Instant.fromEpochMilliseconds(Math.floor(timestamp)).toString({ fractionalSecondDigits: 3 })
    : String(timestamp);
}
