import { floatText } from '../../common/base/text/float-text.ts';
import type { Int64 } from '../../common/base/int64.ts';
import { formatTime } from '../../common/base/text/time-text.ts';
import { SCALE_MAX } from '../../common/schemas/limits.ts';

/** The seconds of the years 1 to 9999. */
const SECONDS_MIN = -62_135_596_800n;
const SECONDS_MAX = 253_402_300_799n;
/** Longer decimals stay bytes: the time to print an integer grows faster than its length. */
const DECIMAL_BYTES_MAX = 128;

/** The member of an object that names its type, in an Avro union and in Protobuf's `Any`. */
export const TYPE_MEMBER = '@type';

/** `object` is the JSON of an object. */
export function withTypeName(name: string, object: string): string {
  return `{"${TYPE_MEMBER}":${JSON.stringify(name)}${object === '{}' ? '' : ','}${object.slice(1)}`;
}

/** JSON has no numbers for NaN and the infinities, so they become strings. */
export function doubleJson(value: number): string {
  if (Object.is(value, -0)) return '-0.0';
  return Number.isFinite(value) ? String(value) : `"${value}"`;
}

/** A 32-bit number, with the fewest digits that tell it from its neighbours. */
export function floatJson(value: number): string {
  return doubleJson(Number.isFinite(value) && value !== 0 ? Number(floatText(value)) : value);
}

export function base64Json(bytes: Buffer): string {
  return `"${bytes.toString('base64')}"`;
}

/**
 * `2026-01-31T08:00:30.500`, for a count of 10^-`digits` seconds since the epoch. Returns `undefined` outside of the
 * years 1 to 9999.
 */
export function dateTimeText(count: Int64, digits: number): string | undefined {
  const perSecond = 10n ** BigInt(digits);
  const fraction = ((BigInt(count) % perSecond) + perSecond) % perSecond;
  const seconds = (BigInt(count) - fraction) / perSecond;
  if (seconds < SECONDS_MIN || seconds > SECONDS_MAX) return undefined;
  return `${formatTime(Number(seconds) * 1000).slice(0, 19)}.${String(fraction).padStart(digits, '0')}`;
}

/**
 * A big-endian two's-complement integer, divided by 10^`scale`, as an exact JSON number. Returns `undefined` if it
 * would be too long.
 */
export function decimalJson(bytes: Buffer, scale: number): string | undefined {
  if (bytes.length > DECIMAL_BYTES_MAX || !Number.isInteger(scale) || Math.abs(scale) > SCALE_MAX)
    return undefined;
  const unscaled =
    bytes.length === 0 ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${bytes.toString('hex')}`));
  if (scale <= 0) return String(unscaled * 10n ** BigInt(-scale));
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0');
  const text = `${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
  return unscaled < 0n ? `-${text}` : text;
}
