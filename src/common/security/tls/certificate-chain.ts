import { X509Certificate } from 'node:crypto';

/** Returns a certificate followed by the chain of its issuers that `others` contains. All in DER. */
export function issuedBy(certificate: Buffer, others: readonly Buffer[]): Buffer[] {
  const chain = [certificate];
  for (let current = new X509Certificate(certificate); current.subject !== current.issuer; ) {
    const issuer = others.find(
      other => !chain.includes(other) && current.checkIssued(new X509Certificate(other)),
    );
    if (issuer === undefined) break;
    chain.push(issuer);
    current = new X509Certificate(issuer);
  }
  return chain;
}
