import { X509Certificate } from 'node:crypto';
import { pathOf } from '../../runtime/certificate-path.ts';

/** Returns a certificate followed by the chain of its issuers that `others` contains. All in DER. */
export function issuedBy(certificate: Buffer, others: readonly Buffer[]): Buffer[] {
  const given = new Map(others.map(der => [new X509Certificate(der), der]));
  const issuers = pathOf(new X509Certificate(certificate), [...given.keys()]).slice(1);
  return [certificate, ...issuers.map(issuer => given.get(issuer)!)];
}
