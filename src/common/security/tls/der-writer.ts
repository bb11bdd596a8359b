import { formatTime } from '../../base/text/time-text.ts';
import { DerTag } from '../../base/bytes/der.ts';

const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;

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
  const text = formatTime(ms).replace(/[-T:]|\.\d+/g, '');
  return text < '2050'
    ? derValue(UTC_TIME, Buffer.from(text.slice(2)))
    : derValue(GENERALIZED_TIME, Buffer.from(text));
}
