import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { AUDIENCE, ISSUER } from './token-issuer.ts';

type Members = Record<string, unknown>;

/** One way in which an identity provider writes its key or its token. */
interface Quirk {
  readonly name: string;
  readonly isAccepted: boolean;
  /** Apache Kafka accepts the token, and this broker refuses it on purpose. */
  readonly isStricter?: boolean;
  readonly key?: Members;
  readonly header?: Members;
  readonly claims?: Members;
  /** Default: RS256 with the published key. */
  readonly signer?: { readonly alg: string; readonly key: KeyObject };
}

const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const weak = generateKeyPairSync('rsa', { modulusLength: 1024 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const otherEc = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const rsaKey = rsa.publicKey.export({ format: 'jwk' });
const ecKey = ec.publicKey.export({ format: 'jwk' });
const byEc = { alg: 'ES256', key: ec.privateKey };

function withSignByte(number: string | undefined): string {
  return Buffer.concat([Buffer.alloc(1), Buffer.from(number!, 'base64url')]).toString('base64url');
}

export const QUIRKS: readonly Quirk[] = [
  { name: 'key_ops with sign and verify', isAccepted: true, key: { key_ops: ['sign', 'verify'] } },
  {
    name: 'key_ops with more',
    isAccepted: true,
    key: { key_ops: ['encrypt', 'verify', 'verify', 'wrapKey'] },
  },
  { name: 'members that are null', isAccepted: true, key: { alg: null, use: null } },
  { name: 'an alg that names no algorithm', isAccepted: true, key: { alg: 'RSA' } },
  { name: 'an unknown member', isAccepted: true, key: { ext: 'yes' } },
  { name: 'a modulus with a sign byte', isAccepted: true, key: { n: withSignByte(rsaKey.n) } },
  {
    name: 'a modulus in base64',
    isAccepted: true,
    key: { n: Buffer.from(rsaKey.n!, 'base64url').toString('base64') },
  },
  {
    name: 'a coordinate with a sign byte',
    isAccepted: true,
    key: { ...ecKey, x: withSignByte(ecKey.x) },
    signer: byEc,
  },
  { name: 'a token whose kid is null', isAccepted: true, header: { kid: null } },
  { name: 'claims that are null', isAccepted: true, claims: { nbf: null, scope: null, jti: null } },
  { name: 'a key for encryption', isAccepted: false, key: { use: 'enc' } },
  { name: 'key_ops without verify', isAccepted: false, key: { key_ops: ['encrypt'] } },
  { name: 'a key of an unknown type', isAccepted: false, key: { kty: 'other' } },
  { name: 'an end that is null', isAccepted: false, claims: { exp: null } },
  { name: 'a critical header', isAccepted: false, header: { crit: ['x'], x: 1 } },
  {
    name: 'a key of 1024 bits',
    isAccepted: false,
    key: { ...weak.publicKey.export({ format: 'jwk' }) },
    signer: { alg: 'RS256', key: weak.privateKey },
  },
  {
    name: 'the signature of another key',
    isAccepted: false,
    key: { ...ecKey, alg: null },
    signer: { alg: 'ES256', key: otherEc.privateKey },
  },
  {
    name: 'the signature of another key, and a kid that is null',
    isAccepted: false,
    header: { kid: null },
    signer: { alg: 'ES256', key: otherEc.privateKey },
  },
  { name: 'a key for another algorithm', isAccepted: false, isStricter: true, key: { alg: 'RS512' } },
  {
    name: 'a published private key',
    isAccepted: false,
    isStricter: true,
    key: { ...rsa.privateKey.export({ format: 'jwk' }) },
  },
];

/** A key set with one key for each quirk. */
export function quirkyKeySet(): string {
  const keys = QUIRKS.map(({ name, key }) => ({
    ...(key?.['kty'] === 'EC' ? {} : rsaKey),
    kid: name,
    ...key,
  }));
  return JSON.stringify({ keys });
}

/** A token for `alice` that is valid at `nowMs`. */
export function quirkyToken(quirk: Quirk, nowMs: number): string {
  const { name, signer = { alg: 'RS256', key: rsa.privateKey } } = quirk;
  const iat = Math.floor(nowMs / 1000);
  const claims = { sub: 'alice', iss: ISSUER, aud: AUDIENCE, iat, exp: iat + 300, ...quirk.claims };
  const signed = [{ alg: signer.alg, kid: name, ...quirk.header }, claims]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = sign('sha256', Buffer.from(signed), { key: signer.key, dsaEncoding: 'ieee-p1363' });
  return `${signed}.${signature.toString('base64url')}`;
}
