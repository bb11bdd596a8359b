import { dateOf, daysSinceEpoch } from './calendar.ts';

const DAY_MS = 86_400_000;

/**
 * Parses `2026-01-31`, with a time as `T08:00`, `T08:00:30.5`, and `Z` or an offset as `+01:00`; without one it is UTC.
 * Returns milliseconds since the epoch, or `undefined` for anything else.
 */
export function parseTime(text: string): number | undefined {
  const match =
    /^(\d{4})-(\d\d)-(\d\d)(?:T(\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,3}))?)?)?(Z|[+-]\d\d:?\d\d)?$/.exec(text);
  if (match === null) return undefined;
  const [year, month, day, hours, minutes, seconds] = match.slice(1, 7).map(part => Number(part ?? 0));
  const milliseconds = Number((match[7] ?? '').padEnd(3, '0'));
  const isTime = hours! < 24 && minutes! < 60 && seconds! < 60;
  if (!isTime || month! < 1 || month! > 12 || day! < 1 || day! > daysIn(year!, month!)) return undefined;
  const clock = ((hours! * 60 + minutes!) * 60 + seconds!) * 1000 + milliseconds;
  return daysSinceEpoch(year!, month!, day!) * DAY_MS + clock - offsetMs(match[8]);
}

function offsetMs(zone: string | undefined): number {
  const [, sign, hours, minutes] = /^([+-])(\d\d):?(\d\d)$/.exec(zone ?? '') ?? [];
  if (sign === undefined) return 0;
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

function daysIn(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return [4, 6, 9, 11].includes(month) ? 30 : 31;
}

/** Parses a duration as Java prints it, `P1DT2H30M5.5S`, to milliseconds; `undefined` for anything else. */
export function parseDuration(text: string): number | undefined {
  const match = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/i.exec(text);
  if (match === null || match.slice(1).every(part => part === undefined) || /T$/i.test(text))
    return undefined;
  const [days, hours, minutes, seconds] = match.slice(1).map(part => Number(part ?? 0));
  return Math.round((((days! * 24 + hours!) * 60 + minutes!) * 60 + seconds!) * 1000);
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

/** `2026-01-31T08:00:30.500Z` */
export function formatTime(timestamp: number): string {
  const days = Math.floor(timestamp / DAY_MS);
  const clock = timestamp - days * DAY_MS;
  const { year, month, day } = dateOf(days);
  const digits = (value: number, count = 2): string => String(Math.floor(value)).padStart(count, '0');
  const date = `${digits(year, 4)}-${digits(month)}-${digits(day)}`;
  const time = `${digits(clock / 3_600_000)}:${digits((clock / 60_000) % 60)}:${digits((clock / 1000) % 60)}`;
  return `${date}T${time}.${digits(clock % 1000, 3)}Z`;
}
