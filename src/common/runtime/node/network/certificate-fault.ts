import type { X509Certificate } from 'node:crypto';
import { hasSigned, isAmong, pathOf } from '../../certificate-path.ts';
import { UntrustedPeerError } from '../../tls-failure.ts';
import { wallMs } from '../real-time.ts';
import type { VerifyError } from './verify-chain.ts';

/** A peer chooses the names in its certificates, so messages have only this many characters of each. */
const NAME_LENGTH_MAX = 200;
/** OpenSSL's errors for a chain that does not end at a trusted certificate. */
const NO_ANCHOR = /^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|^CERT_SIGNATURE_FAILURE$/;
/** The object identifiers in DER of signatures with MD5 or SHA-1: two with RSA, and one each with ECDSA and DSA. */
const WEAK_SIGNATURES = [
  '06092a864886f70d010104',
  '06092a864886f70d010105',
  '06072a8648ce3d0401',
  '06072a8648ce380403',
];

type Fault = readonly [fault: string, advice: string];

/**
 * Explains why OpenSSL has refused the chain of a peer. OpenSSL reports only its last error, and not the certificate
 * that has it. `trusted` is `undefined` for the public authorities.
 */
export function explainRefusal(
  error: VerifyError,
  peer: 'client' | 'server',
  [leaf, ...others]: readonly X509Certificate[],
  trusted: readonly X509Certificate[] | undefined,
): UntrustedPeerError {
  const path = pathOf(leaf!, others, trusted);
  const isUnknownAuthority =
    trusted === undefined ? NO_ANCHOR.test(error.code) : !isAmong(path.at(-1)!, trusted);
  const [fault, advice] = isUnknownAuthority
    ? unknownAuthority(path, trusted ?? [])
    : (faultOf(error, peer, path) ?? [
        `the chain of ${nameOf(leaf!.subject)} is not valid: ${error.message}`,
        "Check it with 'openssl verify', and issue the faulty certificate again",
      ]);
  return new UntrustedPeerError(peer, error.code, { fault, advice, isUnknownAuthority });
}

/** Explains why OpenSSL does not take a chain as its own. Returns `undefined` for errors of other kinds. */
export function explainWeakness(error: Error, chain: readonly X509Certificate[]): string | undefined {
  return weakness(error, chain)?.join('. ');
}

function unknownAuthority(path: readonly X509Certificate[], trusted: readonly X509Certificate[]): Fault {
  const last = path.at(-1)!;
  const leaf = nameOf(path[0]!.subject);
  if (path.length === 1 && hasSigned(last, last))
    return [`${leaf} is self-signed`, 'Add that certificate to ssl.truststore.location'];
  const which = trusted.some(({ subject }) => subject === last.issuer)
    ? 'has another key than the trusted authority of that name'
    : 'is not in the trust store';
  return [
    `${leaf} comes from the authority ${nameOf(last.issuer)}, which ${which}`,
    'Add the certificate of that authority to ssl.truststore.location, or use a certificate of a trusted authority',
  ];
}

function faultOf(error: VerifyError, peer: string, path: readonly X509Certificate[]): Fault | undefined {
  const nowMs = wallMs();
  const leaf = nameOf(path[0]!.subject);
  const expired = path.findLast(({ validTo }) => Date.parse(validTo) <= nowMs);
  if (error.code === 'CERT_HAS_EXPIRED' && expired !== undefined) {
    return [
      `${titleOf(expired, path)} has expired on ${expired.validTo}`,
      expired === path[0]
        ? 'Renew the certificate, or correct the clock of this machine'
        : 'Renew the certificate of the authority, and replace it in the stores; with the same key, its certificates stay valid',
    ];
  }
  const early = path.find(({ validFrom }) => Date.parse(validFrom) > nowMs);
  if (error.code === 'CERT_NOT_YET_VALID' && early !== undefined)
    return [
      `${titleOf(early, path)} is not valid before ${early.validFrom}`,
      'Check the clocks of both machines',
    ];
  const namesake = path.slice(0, -1).find(({ subject, issuer }) => subject === issuer);
  if (NO_ANCHOR.test(error.code) && namesake !== undefined) {
    return [
      `${titleOf(namesake, path)} has the same name as its authority, so it counts as self-signed`,
      'Issue it again with a name of its own',
    ];
  }
  const purpose = peer === 'client' ? '1.3.6.1.5.5.7.3.2' : '1.3.6.1.5.5.7.3.1';
  // Node calls the extended key usage `keyUsage`.
  const unfit = path.find(({ keyUsage }) => keyUsage?.includes(purpose) === false);
  if (error.code === 'INVALID_PURPOSE' && unfit !== undefined)
    return [
      `${titleOf(unfit, path)} is not for ${peer}s`,
      `Issue it again with ${peer}Auth added to its extendedKeyUsage`,
    ];
  const issuer = path.slice(1).find(({ ca }) => !ca);
  if (/^INVALID_(CA|PURPOSE)$/.test(error.code) && issuer !== undefined) {
    return [
      `${nameOf(issuer.subject)} has signed in the chain of ${leaf}, and is no authority`,
      'Use a certificate of an authority with basicConstraints CA:true',
    ];
  }
  return weakness(error, path);
}

function weakness({ message }: Error, path: readonly X509Certificate[]): Fault | undefined {
  if (/(md|digest algorithm) too weak/.test(message)) {
    const weak = path.find(({ raw }) => WEAK_SIGNATURES.some(id => raw.includes(id, 0, 'hex')));
    return weak && [`${titleOf(weak, path)} is signed with SHA-1 or MD5`, 'Issue it again with SHA-256'];
  }
  if (!/key too (weak|small)/.test(message)) return undefined;
  const short = path.find(({ publicKey }) => (publicKey.asymmetricKeyDetails?.modulusLength ?? 2048) < 2048);
  return (
    short && [`${titleOf(short, path)} has too short a key`, 'Issue it again with a key of 2048 bits or more']
  );
}

function titleOf(certificate: X509Certificate, [leaf]: readonly X509Certificate[]): string {
  const name = nameOf(certificate.subject);
  return certificate === leaf
    ? `the certificate of ${name}`
    : `the authority ${name} of ${nameOf(leaf!.subject)}`;
}

/** Node puts each attribute on a line, in the reverse order of Java's names. An empty name is `undefined`. */
function nameOf(lines: string | undefined): string {
  return lines?.split('\n').reverse().join(',').slice(0, NAME_LENGTH_MAX) ?? '(no name)';
}
