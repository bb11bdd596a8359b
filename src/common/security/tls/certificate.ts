import { DerTag, DerValue } from '../../base/bytes/der.ts';

/** The field `version` of a certificate, which certificates of version 1 leave out. */
const EXPLICIT_VERSION = 0xa0;
const EXPLICIT_EXTENSIONS = 0xa3;
const BASIC_CONSTRAINTS = '2.5.29.19';
/** The bits with which OpenSSL lets a certificate issue others: keyCertSign of keyUsage, and Netscape's types of CA. */
const ISSUER_BITS: ReadonlyMap<string, number> = new Map([
  ['2.5.29.15', 0x04],
  ['2.16.840.1.113730.1.1', 0x07],
]);

/** The fields behind version and serial number: signature, issuer, validity, subject. Throws `DerError`. */
export function certificateFields(certificate: Buffer): readonly DerValue[] {
  const fields = DerValue.parse(certificate).child(0, DerTag.SEQUENCE).children();
  return fields.slice(fields[0]?.tag === EXPLICIT_VERSION ? 2 : 1);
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
