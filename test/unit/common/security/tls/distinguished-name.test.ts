import { expect, test } from 'vitest';
import { subjectName } from '../../../../../src/common/security/tls/distinguished-name.ts';
import {
  CertificateAuthority,
  type CertificateOptions,
} from '../../../../support/security/certificate-authority.ts';

const authority = new CertificateAuthority();

function nameOf(subject: CertificateOptions['subject']): string {
  const { certificate } = authority.issue({ subject });
  return subjectName(Buffer.from(certificate.replace(/-----[^-]+-----/g, ''), 'base64'));
}

/* The expected texts are those of X500Principal.getName() in Java 17. */
test.each([
  [
    [
      ['C', 'DE'],
      ['O', 'Example'],
      ['OU', 'Services'],
      ['CN', 'app'],
    ],
    'CN=app,OU=Services,O=Example,C=DE',
  ],
  [[['CN', 'Müller & Söhne']], 'CN=Müller & Söhne'],
  [[['CN', ' a, b+c="d" <e>;f\\g#h ']], 'CN=\\ a\\, b\\+c\\=\\"d\\" \\<e\\>\\;f\\\\g\\#h\\ '],
  [[['CN', '   ']], 'CN=\\ \\ \\ '],
  [
    [
      ['CN', 'a'],
      ['EMAILADDRESS', 'a@b.c'],
    ],
    '1.2.840.113549.1.9.1=#16056140622e63,CN=a',
  ],
] as [CertificateOptions['subject'], string][])('the name of %j is %s', (subject, expected) => {
  expect(nameOf(subject)).toBe(expected);
});
