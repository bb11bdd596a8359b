import type { X509Certificate } from 'node:crypto';

/** Whether the key of `issuer` has signed `certificate` under its name. Two authorities may have the same name. */
export function hasSigned(issuer: X509Certificate, certificate: X509Certificate): boolean {
  if (certificate.issuer !== issuer.subject && !certificate.checkIssued(issuer)) return false;
  try {
    return certificate.verify(issuer.publicKey);
  } catch {
    // OpenSSL does not know the type of the key.
    return false;
  }
}

/**
 * Returns `leaf` followed by its issuers, up to the first certificate of `trusted` or as far as they are known. Among
 * several certificates of an issuer, the first one counts, and `trusted` goes before `others`. The path only describes
 * a certificate: it does not show that the certificate is valid.
 */
export function pathOf(
  leaf: X509Certificate,
  others: readonly X509Certificate[],
  trusted: readonly X509Certificate[] = [],
): X509Certificate[] {
  const path = [leaf];
  const candidates = [...trusted, ...others];
  for (let last = leaf; !isAmong(last, trusted); last = path.at(-1)!) {
    const issuer = candidates.find(each => hasSigned(each, last));
    if (issuer === undefined || isAmong(issuer, path)) break;
    path.push(issuer);
  }
  return path;
}

export function isAmong(certificate: X509Certificate, others: readonly X509Certificate[]): boolean {
  return others.some(({ raw }) => raw.equals(certificate.raw));
}
