import { createHmac, timingSafeEqual } from 'node:crypto';
import { DerTag, DerValue } from '../../base/bytes/der.ts';
import { decryptPbe, deriveKey, digestName, KeyPurpose } from './password-encryption.ts';
import { type LockedContents, type LockedKey, StoreError, type StorePasswords } from './store-contents.ts';
import { issuedBy } from './certificate-chain.ts';

/*
 * DER, PKCS12 and the issuing of certificates are implemented by this project, because no library reads all the stores
 * that Java reads. Node's crypto does the hashes, the signatures, and all ciphers but RC2 and RC4. The table has the
 * CPU time to load each alternative on Node 20, and its size with its dependencies. None of them reads JKS or JCEKS.
 *
 *                        load    size    lacks
 *   this code            10 ms   43 KB
 *   Node's `pfx` option  -       -       trust stores, RC2 (the default of older tools), RC4
 *   node-forge 1.7       80 ms   1.8 MB  certificates with EC keys, which `security init` issues; RC4
 *   pkijs 4.0            140 ms  2.3 MB  stores that are encrypted with triple DES, RC2 or RC4
 *   @peculiar/x509 3.1   380 ms  1.8 MB  PKCS12
 */

const DATA = '1.2.840.113549.1.7.1';
const ENCRYPTED_DATA = '1.2.840.113549.1.7.6';
const X509_CERTIFICATE = '1.2.840.113549.1.9.22.1';
const FRIENDLY_NAME = '1.2.840.113549.1.9.20';
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21';
/** The attribute with which keytool marks a trusted certificate. */
const TRUSTED_KEY_USAGE = '2.16.840.1.113894.746875.1.1';
const BAGS = '1.2.840.113549.1.12.10.1.';
const KEY_BAG = `${BAGS}1`;
const SHROUDED_KEY_BAG = `${BAGS}2`;
const CERTIFICATE_BAG = `${BAGS}3`;

interface Bag {
  readonly kind: string;
  readonly value: DerValue;
  readonly friendlyName: string;
  /** The id that a key and its certificate have in common, in hexadecimal. */
  readonly localKeyId: string | undefined;
  readonly isMarkedTrusted: boolean;
}

/**
 * Reads a PKCS12 store (RFC 7292). Node itself cannot read trust stores in this format, nor stores that are encrypted
 * with RC2, the default of most tools before 2021. Throws {@link StoreError}, `DerError`.
 */
export function readPkcs12(content: Buffer, passwords: StorePasswords): LockedContents {
  const password = passwords.store ?? '';
  const [, authSafe, mac] = DerValue.parse(content).expect(DerTag.SEQUENCE).children();
  if (authSafe === undefined || authSafe.child(0).objectIdentifier() !== DATA) {
    throw new StoreError('is no PKCS12 store that is protected by a password');
  }
  const safes = authSafe.child(1).child(0, DerTag.OCTET_STRING).content;
  if (mac !== undefined) checkMac(mac, safes, password);
  const bags = DerValue.parse(safes)
    .children()
    .flatMap(safe => readSafe(safe, password));
  const certificates = bags
    .filter(({ kind }) => kind === CERTIFICATE_BAG)
    .flatMap(bag => {
      const isX509 = bag.value.child(0).objectIdentifier() === X509_CERTIFICATE;
      return isX509 ? [{ ...bag, der: bag.value.child(1).child(0, DerTag.OCTET_STRING).content }] : [];
    });
  const keys: LockedKey[] = [];
  const used = new Set<Buffer>();
  for (const { kind, value, friendlyName: alias, localKeyId } of bags) {
    if (kind !== KEY_BAG && kind !== SHROUDED_KEY_BAG) continue;
    const decrypt = (): Buffer =>
      kind === KEY_BAG ? value.encoded : decryptKey(value, passwords.key ?? password, password, alias);
    const own = certificates.find(certificate => certificate.localKeyId === localKeyId) ?? certificates[0];
    const chain =
      own === undefined
        ? []
        : issuedBy(
            own.der,
            certificates.map(({ der }) => der),
          );
    for (const der of chain) used.add(der);
    keys.push({ alias, certificates: chain, decrypt });
  }
  // An issuer in the chain of a key is trusted only if it is marked, as in Java.
  const trusted = certificates.filter(({ der, isMarkedTrusted }) => isMarkedTrusted || !used.has(der));
  return { keys, trusted: trusted.map(({ der }) => der) };
}

/** `MacData`: DigestInfo, salt, iterations. */
function checkMac(mac: DerValue, safes: Buffer, password: string): void {
  const [digestInfo, salt, iterations] = mac.children();
  const hash = digestName(digestInfo!.child(0).child(0).objectIdentifier());
  if (hash === undefined) throw new StoreError('is sealed with a digest that is not known');
  const expected = digestInfo!.child(1, DerTag.OCTET_STRING).content;
  const key = deriveKey(hash, KeyPurpose.MAC, expected.length, password, {
    salt: salt!.expect(DerTag.OCTET_STRING).content,
    iterations: iterations?.integer() ?? 1,
  });
  const digest = createHmac(hash, key).update(safes).digest();
  if (digest.length !== expected.length || !timingSafeEqual(digest, expected)) {
    throw new StoreError('cannot be opened: its password is another one, or the file is corrupt');
  }
}

/** A `ContentInfo` with `SafeContents`, encrypted or not. */
function readSafe(safe: DerValue, password: string): Bag[] {
  const kind = safe.child(0).objectIdentifier();
  const value = safe.child(1).child(0);
  let contents: Buffer;
  if (kind === DATA) {
    contents = value.expect(DerTag.OCTET_STRING).content;
  } else if (kind === ENCRYPTED_DATA) {
    const [, algorithm, encrypted] = value.child(1).children();
    if (algorithm === undefined || encrypted === undefined)
      throw new StoreError('lacks its encrypted content');
    const plain = decryptPbe(algorithm, password, encrypted.content);
    if (plain === undefined) throw new StoreError('cannot be decrypted: its password is another one');
    contents = plain;
  } else {
    throw new StoreError('is encrypted for a public key, which is not supported: use a password');
  }
  return DerValue.parse(contents).children().map(readBag);
}

function readBag(bag: DerValue): Bag {
  const [id, value, attributes] = bag.children();
  if (id === undefined || value === undefined) throw new StoreError('holds an entry without a value');
  let friendlyName = '';
  let localKeyId: string | undefined;
  let isMarkedTrusted = false;
  for (const attribute of attributes?.children() ?? []) {
    const type = attribute.child(0).objectIdentifier();
    const content = attribute.child(1).children()[0]?.content;
    if (content === undefined) continue;
    if (type === FRIENDLY_NAME && content.length % 2 === 0) {
      friendlyName = Buffer.from(content).swap16().toString('utf16le');
    }
    if (type === LOCAL_KEY_ID) localKeyId = content.toString('hex');
    if (type === TRUSTED_KEY_USAGE) isMarkedTrusted = true;
  }
  return { kind: id.objectIdentifier(), value: value.child(0), friendlyName, localKeyId, isMarkedTrusted };
}

/** A key may have a password of its own; most tools give it that of the store. */
function decryptKey(value: DerValue, keyPassword: string, storePassword: string, alias: string): Buffer {
  const [algorithm, data] = value.children();
  for (const password of new Set([keyPassword, storePassword])) {
    const key = decryptPbe(algorithm!, password, data!.expect(DerTag.OCTET_STRING).content);
    if (key !== undefined && key[0] === DerTag.SEQUENCE) return key;
  }
  throw new StoreError(`does not give the key '${alias}': its password is another one (ssl.key.password)`);
}
