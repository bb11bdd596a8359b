import { certificateFields } from './certificate.ts';
import { DerTag, type DerValue } from '../../base/bytes/der.ts';

/** The types of attributes that RFC 2253 has names for. Others are written as their object identifier. */
const ATTRIBUTE_NAMES: ReadonlyMap<string, string> = new Map([
  ['2.5.4.3', 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
]);

const STRING_TAGS: ReadonlySet<number> = new Set([
  DerTag.UTF8_STRING,
  DerTag.PRINTABLE_STRING,
  DerTag.T61_STRING,
  DerTag.IA5_STRING,
  DerTag.GENERAL_STRING,
  DerTag.BMP_STRING,
]);

/**
 * The name of the subject of a certificate, as Java's `X500Principal.getName()` gives it: RFC 2253, the last attribute
 * first, `CN=app,OU=Services,O=Example`. Principals and rules of existing clusters are written for exactly this text.
 * `certificate` is X.509 in DER. Throws `DerError`.
 */
export function subjectName(certificate: Buffer): string {
  const subject = certificateFields(certificate)[3];
  if (subject === undefined) return '';
  return subject
    .expect(DerTag.SEQUENCE)
    .children()
    .reverse()
    .map(relativeName => relativeName.children().map(attributeText).join('+'))
    .join(',');
}

function attributeText(attribute: DerValue): string {
  const type = attribute.child(0).objectIdentifier();
  const value = attribute.child(1);
  const name = ATTRIBUTE_NAMES.get(type);
  if (name === undefined || !STRING_TAGS.has(value.tag)) {
    return `${name ?? type}=#${value.encoded.toString('hex')}`;
  }
  return `${name}=${escaped(value.content.toString('utf8'))}`;
}

function escaped(text: string): string {
  const inner = text.replace(/[,=+<>#;"\\]/g, '\\$&').replaceAll('\0', '\\00');
  const start = /^[ \r]*/.exec(inner)![0].length;
  const end = Math.max(start, inner.length - /[ \r]*$/.exec(inner)![0].length);
  const escapeAll = (blanks: string): string => blanks.replace(/[ \r]/g, '\\$&');
  return escapeAll(inner.slice(0, start)) + inner.slice(start, end) + escapeAll(inner.slice(end));
}
