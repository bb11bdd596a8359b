import { daysSinceEpoch } from '../../base/text/calendar.ts';
import { DerTag, DerValue } from '../../base/bytes/der.ts';

/** The field `version` of a certificate, which certificates of version 1 leave out. */
const EXPLICIT_VERSION = 0xa0;
/** The only type of a time with two digits for the year. */
const UTC_TIME = 0x17;
const EXPLICIT_EXTENSIONS = 0xa3;
const BASIC_CONSTRAINTS = '2.5.29.19';
/** The bits with which OpenSSL lets a certificate issue others: keyCertSign of keyUsage, and Netscape's types of CA. */
const ISSUER_BITS: ReadonlyMap<string, number> = new Map([
  ['2.5.29.15', 0x04],
  ['2.16.840.1.113730.1.1', 0x07],
]);
const DAY_MS = 86_400_000;

/** When a certificate is valid, ms since the epoch, both inclusive. */
export interface Validity {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** The fields behind version and serial number: signature, issuer, validity, subject. Throws `DerError`. */
export function certificateFields(certificate: Buffer): readonly DerValue[] {
  const fields = DerValue.parse(certificate).child(0, DerTag.SEQUENCE).children();
  return fields.slice(fields[0]?.tag === EXPLICIT_VERSION ? 2 : 1);
}

/** `certificate` is X.509 in DER. Throws `DerError`. */
export function validityOf(certificate: Buffer): Validity {
  const [from, until] = certificateFields(certificate)[2]!.expect(DerTag.SEQUENCE).children();
  return { fromMs: timeMs(from!), untilMs: timeMs(until!) };
}

/**
 * Whether a certificate that an authority has issued lacks basic constraints, and has another extension that lets it
 * issue certificates. If it is in a trust store, OpenSSL trusts what it issues and Java does not. Throws `DerError`.
 */
export function isUndeclaredAuthority(certificate: Buffer): boolean {
  const fields = certificateFields(certificate);
  if (fields[1]!.encoded.equals(fields[3]!.encoded)) return false;
  const extensions =
    fields
      .find(({ tag }) => tag === EXPLICIT_EXTENSIONS)
      ?.child(0)
      .children() ?? [];
  const values = new Map(extensions.map(each => [each.child(0).objectIdentifier(), each.children().at(-1)!]));
  if (values.has(BASIC_CONSTRAINTS)) return false;
  return [...ISSUER_BITS].some(([id, bits]) => {
    const value = values.get(id);
    // The first byte of a BIT STRING counts its unused bits.
    return value !== undefined && ((DerValue.parse(value.content).content[1] ?? 0) & bits) !== 0;
  });
}

/** `YYMMDDHHMMSSZ` or `YYYYMMDDHHMMSSZ`. */
function timeMs({ tag, content }: DerValue): number {
  const text = content.toString('latin1');
  const isShort = tag === UTC_TIME;
  // RFC 5280: two-digit years from 50 on mean 19xx.
  const full = isShort ? (text < '5' ? '20' : '19') + text : text;
  const [year, month, day, hour, minute, second] = [0, 4, 6, 8, 10, 12].map((at, index) =>
    Number(full.slice(at, at + (index === 0 ? 4 : 2))),
  ) as [number, number, number, number, number, number];
  return daysSinceEpoch(year, month, day) * DAY_MS + ((hour * 60 + minute) * 60 + second) * 1_000;
}
