/* Numbers, sizes and times as text. A `Long` is never rounded, unless the name of the function says so. */
import type { Long } from '../../api.ts';
import { isUtc } from '../state/time-zone.ts';

/** Stands for a value that is unknown or absent. */
export const UNKNOWN = '–';

export function count(value: number | Long | null): string {
  return value === null ? UNKNOWN : BigInt(value).toLocaleString('en-US');
}

/** `1 record`, `2,000 records`. */
export function counted(value: number | Long, noun: string): string {
  return `${count(value)} ${noun}${Number(value) === 1 ? '' : 's'}`;
}

/** `0.4`, `950`, `12.3K`. */
export function rounded(value: number): string {
  return value.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
}

export function size(bytes: number | null): string {
  if (bytes === null) return UNKNOWN;
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let [value, unit] = [bytes, 0];
  for (; value >= 1024 && unit < units.length - 1; unit++) value /= 1024;
  return `${value.toFixed(unit === 0 || value >= 100 ? 0 : 1)} ${units[unit]}`;
}

const TIME_UNITS = [
  ['year', 365 * 86_400_000],
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1000],
] as const;

/** A length of time, rounded, in the largest unit that fits. */
export function duration(ms: number): string {
  const [unit, length] = TIME_UNITS.find(([, length]) => ms >= length) ?? [];
  if (unit === undefined) return `${Math.round(ms)} ms`;
  const value = Number((ms / length).toFixed(1));
  return `${value.toLocaleString('en-US')} ${unit}${value === 1 ? '' : 's'}`;
}

/** A value of `retention.ms`. */
export function retention(ms: Long | null): string {
  if (ms === null) return UNKNOWN;
  return Number(ms) < 0 || Number(ms) > Number.MAX_SAFE_INTEGER ? 'forever' : duration(Number(ms));
}

/** `2026-01-31 08:00:00.000` in the page's time zone. A time that no calendar has stays a number. */
export function localTime(ms: number | Long): string {
  const date = new Date(Number(ms));
  const shifted = isUtc() ? date : new Date(date.getTime() - date.getTimezoneOffset() * 60_000);
  if (!(shifted.getUTCFullYear() >= 0 && shifted.getUTCFullYear() <= 9999)) return String(ms);
  return shifted.toISOString().slice(0, 23).replace('T', ' ');
}

/** `08:00:00` in the page's time zone. */
export function clockTime(ms: number): string {
  return localTime(ms).slice(11, 19);
}

/** {@link localTime} with the name that the time zone has at that time. */
export function zonedTime(ms: Long): string {
  const date = new Date(Number(ms));
  if (Number.isNaN(date.getTime())) return ms;
  if (isUtc()) return `${localTime(ms)} UTC`;
  const parts = new Intl.DateTimeFormat('en-US', { timeZoneName: 'short' }).formatToParts(date);
  return `${localTime(ms)} ${parts.find(part => part.type === 'timeZoneName')!.value}`;
}

/** {@link zonedTime} to the second. */
export function zonedSecond(ms: number): string {
  return zonedTime(String(ms)).replace(/\.\d{3}/, '');
}

/** The two forms in which the server writes a time. The value of a command's option is no such time. */
const TOLD_TIME =
  /(?<=^|[\s(])(?<!--[\w-]+ )(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d)(?:\.\d{3})?(?:Z| UTC([+-]\d\d:\d\d)?)/g;

/** A text of the server, with its times in the page's time zone. */
export function withLocalTimes(text: string): string {
  return text.replace(TOLD_TIME, (whole, date, time, offset = 'Z') => {
    const ms = Date.parse(`${date}T${time}${offset}`);
    return Number.isNaN(ms) ? whole : zonedSecond(ms);
  });
}

/** The milliseconds in the unit that a word of a key's name stands for. */
const KEY_UNITS: Readonly<Record<string, number>> = {
  ms: 1,
  secs: 1000,
  seconds: 1000,
  minutes: 60_000,
  hours: 3_600_000,
};

/** The value of a setting in words, such as `7 days` or `1.0 GiB`; `undefined` if the number says as much. */
export function meaningOf(key: string, value: string): string | undefined {
  if (!/^-?\d+$/.test(value)) return undefined;
  const amount = Number(value);
  const unit = /(?:^|\.)(ms|secs|seconds|minutes|hours|bytes)(?:\.m(?:ax|in))?$/.exec(
    key.replace(/Ms$/, '.ms'),
  )?.[1];
  if (unit === undefined) return undefined;
  const isEndless = amount > Number.MAX_SAFE_INTEGER || (amount === -1 && key.includes('retention'));
  if (unit === 'bytes') return isEndless ? 'no limit' : amount >= 1000 ? size(amount) : undefined;
  if (isEndless) return key.includes('retention') ? 'forever' : 'no limit';
  const ms = amount * KEY_UNITS[unit]!;
  return ms >= 1000 ? duration(ms) : undefined;
}

/** `0–3, 7` for 0, 1, 2, 3 and 7. */
export function ranges(numbers: readonly (number | bigint)[]): string {
  const runs: [bigint, bigint][] = [];
  for (const number of numbers.map(BigInt).sort((a, b) => Number(a - b))) {
    const last = runs.at(-1);
    if (last?.[1] === number - 1n) last[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([from, to]) => (from === to ? from : `${from}–${to}`)).join(', ');
}
