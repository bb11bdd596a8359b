import { dateOf } from '../../base/text/calendar.ts';
import { DerTag } from '../../base/bytes/der.ts';

const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const DAY_MS = 86_400_000;

/** One value of DER (X.690): `tag`, then the length of `parts` together, then `parts`. */
export function derValue(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Buffer.from([tag, length]), content]);
  const lengthBytes = Math.ceil((32 - Math.clz32(length)) / 8);
  const header = Buffer.alloc(2 + lengthBytes);
  header[0] = tag;
  header[1] = 0x80 | lengthBytes;
  header.writeUIntBE(length, 2, lengthBytes);
  return Buffer.concat([header, content]);
}

/** A SEQUENCE of encoded values. */
export function derSequence(...values: readonly Buffer[]): Buffer {
  return derValue(DerTag.SEQUENCE, ...values);
}

/** An OBJECT IDENTIFIER, given with dots: `2.5.4.3`. */
export function derObjectIdentifier(text: string): Buffer {
  const [first, second, ...others] = text.split('.').map(Number);
  const bytes = [first! * 40 + second!, ...others].flatMap(number => {
    const groups = [number & 0x7f];
    for (let rest = number >>> 7; rest > 0; rest >>>= 7) groups.unshift((rest & 0x7f) | 0x80);
    return groups;
  });
  return derValue(DerTag.OBJECT_IDENTIFIER, Buffer.from(bytes));
}

/**
 * A time of a certificate, to the second, from ms since the epoch. Years before 2050 have two digits (UTCTime), later
 * ones four (GeneralizedTime): RFC 5280, section 4.1.2.5.
 */
export function derTime(ms: number): Buffer {
  const { year, month, day } = dateOf(Math.floor(ms / DAY_MS));
  const seconds = Math.floor((ms % DAY_MS) / 1_000);
  const parts = [month, day, Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60];
  const rest = parts.map(part => String(part).padStart(2, '0')).join('');
  return year < 2050
    ? derValue(UTC_TIME, Buffer.from(`${String(year).slice(2)}${rest}Z`))
    : derValue(GENERALIZED_TIME, Buffer.from(`${year}${rest}Z`));
}
