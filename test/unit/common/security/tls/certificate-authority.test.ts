import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  createAuthority,
  issueCertificate,
  type IssueOptions,
} from '../../../../../src/common/security/tls/certificate-authority.ts';
import { runCommand } from '../../../../support/processes/run-command.ts';

const NOW_MS = Date.UTC(2027, 1, 28, 23, 59, 58);

function options(commonName: string, nowMs = NOW_MS): IssueOptions {
  let seed = 0;
  return { commonName, nowMs, validDays: 2, randomBytes: size => Buffer.alloc(size, ++seed) };
}

describe('a certificate authority', () => {
  const authority = createAuthority(options('Cluster authority'));

  test('is one that has signed itself', () => {
    const certificate = new X509Certificate(authority.certificate);
    expect(certificate.ca).toBe(true);
    expect(certificate.subject).toBe('CN=Cluster authority');
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(authority.privateKey))).toBe(true);
  });

  test('issues certificates for host names and addresses', () => {
    const hosts = ['broker1.example', '10.1.2.3', '::1', '2001:db8::a:0:7', '::ffff:10.0.0.1'];
    const issued = issueCertificate(authority, hosts, options('node'));
    const certificate = new X509Certificate(issued.certificate);
    const issuer = new X509Certificate(authority.certificate);
    expect(certificate.ca).toBe(false);
    expect(certificate.checkIssued(issuer)).toBe(true);
    expect(certificate.verify(issuer.publicKey)).toBe(true);
    expect(certificate.checkPrivateKey(createPrivateKey(issued.privateKey))).toBe(true);
    expect(certificate.checkHost('broker1.example')).toBe('broker1.example');
    expect(certificate.checkHost('broker2.example')).toBeUndefined();
    for (const address of hosts.slice(1)) expect(certificate.checkIP(address)).toBe(address);
    expect(certificate.checkIP('10.1.2.4')).toBeUndefined();
  });

  test.each([
    ['2027-02-28T23:59:58', 'Feb 27 23:59:58 2027 GMT', 'Mar  2 23:59:58 2027 GMT'],
    ['2028-02-28T00:00:00', 'Feb 27 00:00:00 2028 GMT', 'Mar  1 00:00:00 2028 GMT'],
    ['2049-12-31T12:00:00', 'Dec 30 12:00:00 2049 GMT', 'Jan  2 12:00:00 2050 GMT'],
    ['2100-02-28T01:02:03', 'Feb 27 01:02:03 2100 GMT', 'Mar  2 01:02:03 2100 GMT'],
  ])('issues certificates on %s that are valid from the day before', (now, from, until) => {
    const nowMs = Date.parse(`${now}Z`);
    const { certificate } = issueCertificate(authority, ['a'], options('node', nowMs));
    const parsed = new X509Certificate(certificate);
    expect([parsed.validFrom, parsed.validTo]).toEqual([from, until]);
    expect({ fromMs: +parsed.validFromDate, untilMs: +parsed.validToDate }).toEqual({
      fromMs: nowMs - 86_400_000,
      untilMs: nowMs + 2 * 86_400_000,
    });
  });
});

describe.runIf(process.platform === 'linux')('the openssl of Linux', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'odradek-authority-'));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  test('finds nothing wrong with a chain, in its strict mode too', async () => {
    const now = { ...options('node', Date.now()), validDays: 30 };
    const authority = createAuthority({ ...now, commonName: 'Cluster authority' });
    writeFileSync(join(directory, 'authority.pem'), authority.certificate);
    const issued = issueCertificate(authority, ['broker1.example', '127.0.0.1'], now);
    writeFileSync(join(directory, 'node.pem'), issued.certificate);
    const verify = (...more: string[]): Promise<{ exitCode: number }> =>
      runCommand('openssl', ['verify', '-x509_strict', '-CAfile', 'authority.pem', ...more, 'node.pem'], {
        cwd: directory,
        allowedExitCodes: [2],
      });
    expect(await verify('-purpose', 'sslserver', '-verify_hostname', 'broker1.example')).toMatchObject({
      exitCode: 0,
    });
    expect(await verify('-purpose', 'sslclient', '-verify_ip', '127.0.0.1')).toMatchObject({ exitCode: 0 });
    expect(await verify('-verify_hostname', 'broker2.example')).toMatchObject({ exitCode: 2 });
  });
});
