import { createHash, createPrivateKey, createPublicKey, generateKeyPairSync, sign } from 'node:crypto';
import { addressBytes } from '../../base/text/ip-address.ts';
import { certificateFields } from './certificate.ts';
import { DerTag, DerValue } from '../../base/bytes/der.ts';
import { derObjectIdentifier, derSequence, derTime, derValue } from './der-writer.ts';
import { pemOf } from './pem.ts';

/*
 * Node's crypto cannot issue certificates. A library could replace this file and der-writer.ts, but it would add about
 * 2 MB to every installation for less than 200 lines. der.ts compares the libraries.
 */

const ECDSA_WITH_SHA256 = derSequence(derObjectIdentifier('1.2.840.10045.4.3.2'));
const COMMON_NAME = '2.5.4.3';
/** Four numbers with dots, or anything with a colon. All other hosts are names. */
const IP_ADDRESS = /^\d{1,3}(\.\d{1,3}){3}$|:/;
const SERIAL_BYTES = 16;
const DAY_MS = 86_400_000;
/** A certificate is valid from one day before it is made: the clocks of other machines may be behind. */
const CLOCK_SKEW_MS = DAY_MS;

/** The bits of the extension keyUsage, with the number of unused bits in front. */
const KeyUsage = {
  DIGITAL_SIGNATURE: Buffer.from([7, 0x80]),
  SIGN_CERTIFICATES_AND_REVOCATIONS: Buffer.from([1, 0x06]),
} as const;

/** A certificate with its private key, both PEM. The key is PKCS#8, not encrypted. */
export interface IssuedCertificate {
  readonly certificate: string;
  readonly privateKey: string;
}

export interface IssueOptions {
  /** The only attribute of the subject. */
  readonly commonName: string;
  readonly validDays: number;
  readonly nowMs: number;
  /** Cryptographically strong. */
  readonly randomBytes: (size: number) => Buffer;
}

/** Makes a certificate authority: an ECDSA key on P-256 with a certificate that it has signed itself. */
export function createAuthority(options: IssueOptions): IssuedCertificate {
  const { privateKey, publicKey } = newKeyPair();
  const extensions = [
    extension('2.5.29.19', true, derSequence(derValue(0x01, Buffer.from([0xff])))),
    extension('2.5.29.15', true, derValue(DerTag.BIT_STRING, KeyUsage.SIGN_CERTIFICATES_AND_REVOCATIONS)),
    extension('2.5.29.14', false, derValue(DerTag.OCTET_STRING, keyIdentifier(publicKey))),
  ];
  const issuer = nameOf(options.commonName);
  return { certificate: signed(options, issuer, publicKey, extensions, privateKey), privateKey };
}

/**
 * Issues a certificate with a new ECDSA key on P-256, for both ends of a connection: nodes connect to each other.
 * `hosts` are the names and IP addresses that it is for.
 */
export function issueCertificate(
  authority: IssuedCertificate,
  hosts: readonly string[],
  options: IssueOptions,
): IssuedCertificate {
  const { privateKey, publicKey } = newKeyPair();
  const authorityKey = createPublicKey(authority.certificate).export({ format: 'der', type: 'spki' });
  const names = hosts.map(host =>
    IP_ADDRESS.test(host) ? derValue(0x87, addressBytes(host)) : derValue(0x82, Buffer.from(host, 'latin1')),
  );
  const serverAndClient = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'].map(derObjectIdentifier);
  const extensions = [
    extension('2.5.29.19', true, derSequence()),
    extension('2.5.29.15', true, derValue(DerTag.BIT_STRING, KeyUsage.DIGITAL_SIGNATURE)),
    extension('2.5.29.37', false, derSequence(...serverAndClient)),
    extension('2.5.29.14', false, derValue(DerTag.OCTET_STRING, keyIdentifier(publicKey))),
    extension('2.5.29.35', false, derSequence(derValue(0x80, keyIdentifier(authorityKey)))),
    extension('2.5.29.17', false, derSequence(...names)),
  ];
  const encoded = Buffer.from(authority.certificate.replace(/-----[A-Z ]+-----|\s/g, ''), 'base64');
  const issuer = certificateFields(encoded)[3]!.encoded;
  return { certificate: signed(options, issuer, publicKey, extensions, authority.privateKey), privateKey };
}

function newKeyPair(): { privateKey: string; publicKey: Buffer } {
  return generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { format: 'pem', type: 'pkcs8' },
    publicKeyEncoding: { format: 'der', type: 'spki' },
  });
}

/** Encodes a certificate of version 3 (RFC 5280, section 4.1) and signs it. Returns PEM. */
function signed(
  { commonName, validDays, nowMs, randomBytes }: IssueOptions,
  issuer: Buffer,
  publicKey: Buffer,
  extensions: readonly Buffer[],
  signingKey: string,
): string {
  const serial = Buffer.from(randomBytes(SERIAL_BYTES));
  // A positive number without leading zeros.
  serial[0] = (serial[0]! & 0x7f) | 0x40;
  const content = derSequence(
    derValue(0xa0, derValue(DerTag.INTEGER, Buffer.from([2]))),
    derValue(DerTag.INTEGER, serial),
    ECDSA_WITH_SHA256,
    issuer,
    derSequence(derTime(nowMs - CLOCK_SKEW_MS), derTime(nowMs + validDays * DAY_MS)),
    nameOf(commonName),
    publicKey,
    derValue(0xa3, derSequence(...extensions)),
  );
  const signature = sign('sha256', content, createPrivateKey(signingKey));
  const bits = derValue(DerTag.BIT_STRING, Buffer.from([0]), signature);
  return pemOf('CERTIFICATE', derSequence(content, ECDSA_WITH_SHA256, bits));
}

function nameOf(commonName: string): Buffer {
  const text = derValue(DerTag.UTF8_STRING, Buffer.from(commonName, 'utf8'));
  return derSequence(derValue(DerTag.SET, derSequence(derObjectIdentifier(COMMON_NAME), text)));
}

function extension(id: string, isCritical: boolean, value: Buffer): Buffer {
  const critical = isCritical ? [derValue(0x01, Buffer.from([0xff]))] : [];
  return derSequence(derObjectIdentifier(id), ...critical, derValue(DerTag.OCTET_STRING, value));
}

/**
 * RFC 5280, section 4.2.1.2: SHA-1 of the bits of the public key. It only identifies the issuer; security does not
 * depend on it.
 */
function keyIdentifier(publicKey: Buffer): Buffer {
  const bits = DerValue.parse(publicKey).child(1, DerTag.BIT_STRING).content.subarray(1);
  return createHash('sha1').update(bits).digest();
}
