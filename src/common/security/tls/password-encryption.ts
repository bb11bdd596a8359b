import { createDecipheriv, createHash, pbkdf2Sync } from 'node:crypto';
import { DerTag, type DerValue } from '../../base/bytes/der.ts';
import { decryptRc2 } from './rc2.ts';
import { decryptRc4 } from './rc4.ts';
import { StoreError } from './store-contents.ts';

/** What a key of {@link deriveKey} is for; the numbers are those of RFC 7292, appendix B.3. */
export const KeyPurpose = { ENCRYPTION: 1, IV: 2, MAC: 3 } as const;

interface Salt {
  readonly salt: Buffer;
  readonly iterations: number;
}

/** More iterations than any tool uses. Each takes about a microsecond. */
const ITERATIONS_MAX = 5_000_000;
const PBES2 = '1.2.840.113549.1.5.13';
const PBKDF2 = '1.2.840.113549.1.5.12';
/** Java's PBEWithMD5AndTripleDES, which protects the keys of JCEKS stores. */
const JCEKS_SCHEME = '1.3.6.1.4.1.42.2.19.1';

const DIGESTS: ReadonlyMap<string, string> = new Map([
  ['1.3.14.3.2.26', 'sha1'],
  ['2.16.840.1.101.3.4.2.1', 'sha256'],
  ['2.16.840.1.101.3.4.2.2', 'sha384'],
  ['2.16.840.1.101.3.4.2.3', 'sha512'],
  ['2.16.840.1.101.3.4.2.4', 'sha224'],
]);

/** The HMACs of PBKDF2. */
const PSEUDO_RANDOM_FUNCTIONS: ReadonlyMap<string, string> = new Map([
  ['1.2.840.113549.2.7', 'sha1'],
  ['1.2.840.113549.2.8', 'sha224'],
  ['1.2.840.113549.2.9', 'sha256'],
  ['1.2.840.113549.2.10', 'sha384'],
  ['1.2.840.113549.2.11', 'sha512'],
]);

const CIPHERS: ReadonlyMap<string, { readonly name: string; readonly keyBytes: number }> = new Map([
  ['1.2.840.113549.3.7', { name: 'des-ede3-cbc', keyBytes: 24 }],
  ['2.16.840.1.101.3.4.1.2', { name: 'aes-128-cbc', keyBytes: 16 }],
  ['2.16.840.1.101.3.4.1.22', { name: 'aes-192-cbc', keyBytes: 24 }],
  ['2.16.840.1.101.3.4.1.42', { name: 'aes-256-cbc', keyBytes: 32 }],
]);

/** The older schemes of PKCS12, all with SHA-1. */
const PKCS12_SCHEMES: ReadonlyMap<
  string,
  { readonly name: 'des-ede3-cbc' | 'rc2' | 'rc4'; readonly keyBytes: number }
> = new Map([
  ['1.2.840.113549.1.12.1.1', { name: 'rc4', keyBytes: 16 }],
  ['1.2.840.113549.1.12.1.2', { name: 'rc4', keyBytes: 5 }],
  ['1.2.840.113549.1.12.1.3', { name: 'des-ede3-cbc', keyBytes: 24 }],
  ['1.2.840.113549.1.12.1.5', { name: 'rc2', keyBytes: 16 }],
  ['1.2.840.113549.1.12.1.6', { name: 'rc2', keyBytes: 5 }],
]);

/** The schemes of PBES1 (RFC 8018, section 6.1). MD5 with DES was the default of `openssl pkcs8` before 1.1. */
const PBES1_SCHEMES: ReadonlyMap<string, { readonly hash: string; readonly name: 'des' | 'rc2' }> = new Map([
  ['1.2.840.113549.1.5.3', { hash: 'md5', name: 'des' }],
  ['1.2.840.113549.1.5.6', { hash: 'md5', name: 'rc2' }],
  ['1.2.840.113549.1.5.10', { hash: 'sha1', name: 'des' }],
  ['1.2.840.113549.1.5.11', { hash: 'sha1', name: 'rc2' }],
]);

/** The name of a digest for `node:crypto`; `undefined` if it is not known. */
export function digestName(objectIdentifier: string): string | undefined {
  return DIGESTS.get(objectIdentifier);
}

/**
 * Decrypts `data` with a password, by an `AlgorithmIdentifier` of PKCS#5, PKCS12 or JCEKS. Returns `undefined` if the
 * padding shows that the password is wrong. Throws {@link StoreError} for an algorithm that is not known.
 */
export function decryptPbe(algorithm: DerValue, password: string, data: Buffer): Buffer | undefined {
  const scheme = algorithm.child(0).objectIdentifier();
  const parameters = algorithm.child(1);
  if (scheme === PBES2) return decryptPbes2(parameters, password, data);
  if (scheme === JCEKS_SCHEME) return decryptJceks(saltOf(parameters), password, data);
  const pbes1 = PBES1_SCHEMES.get(scheme);
  if (pbes1 !== undefined) {
    const { salt, iterations } = saltOf(parameters);
    let digest = Buffer.concat([Buffer.from(password, 'utf8'), salt]);
    for (let round = 0; round < iterations; round++) digest = createHash(pbes1.hash).update(digest).digest();
    const [key, iv] = [digest.subarray(0, 8), digest.subarray(8, 16)];
    if (pbes1.name === 'rc2') return decryptRc2(key, 64, iv, data);
    // OpenSSL 3 lacks DES. Triple DES with three equal keys is the same cipher.
    return decipher('des-ede3-cbc', Buffer.concat([key, key, key]), iv, data);
  }
  const cipher = PKCS12_SCHEMES.get(scheme);
  if (cipher === undefined) throw new StoreError(`is encrypted with ${scheme}, which is not supported`);
  const salt = saltOf(parameters);
  const key = deriveKey('sha1', KeyPurpose.ENCRYPTION, cipher.keyBytes, password, salt);
  if (cipher.name === 'rc4') return decryptRc4(key, data);
  const iv = deriveKey('sha1', KeyPurpose.IV, 8, password, salt);
  return cipher.name === 'rc2'
    ? decryptRc2(key, cipher.keyBytes * 8, iv, data)
    : decipher(cipher.name, key, iv, data);
}

function saltOf(parameters: DerValue): Salt {
  return {
    salt: parameters.child(0, DerTag.OCTET_STRING).content,
    iterations: checkedIterations(parameters.child(1).integer()),
  };
}

/** Each half of the salt is hashed with the password again and again. The two digests are the key and the IV. */
function decryptJceks({ salt, iterations }: Salt, password: string, data: Buffer): Buffer | undefined {
  const secret = Buffer.from(password, 'latin1');
  const digests = [salt.subarray(0, 4), salt.subarray(4)].map(half => {
    let digest = half;
    for (let round = 0; round < iterations; round++) {
      digest = createHash('md5').update(digest).update(secret).digest();
    }
    return digest;
  });
  const derived = Buffer.concat(digests);
  return decipher('des-ede3-cbc', derived.subarray(0, 24), derived.subarray(24), data);
}

function decryptPbes2(parameters: DerValue, password: string, data: Buffer): Buffer | undefined {
  const [derivation, encryption] = parameters.children();
  if (derivation === undefined || encryption === undefined)
    throw new StoreError('lacks the names of its ciphers');
  const function_ = derivation.child(0).objectIdentifier();
  const cipher = CIPHERS.get(encryption.child(0).objectIdentifier());
  const [salt, iterations, ...rest] = derivation.child(1).children();
  const hashes = rest.find(({ tag }) => tag === DerTag.SEQUENCE);
  const hash =
    hashes === undefined ? 'sha1' : PSEUDO_RANDOM_FUNCTIONS.get(hashes.child(0).objectIdentifier());
  if (function_ !== PBKDF2 || cipher === undefined || hash === undefined) {
    throw new StoreError('is encrypted in a way that is not supported: use AES and PBKDF2');
  }
  const rounds = checkedIterations(iterations!.integer());
  const saltBytes = salt!.expect(DerTag.OCTET_STRING).content;
  const key = pbkdf2Sync(password, saltBytes, rounds, cipher.keyBytes, hash);
  return decipher(cipher.name, key, encryption.child(1, DerTag.OCTET_STRING).content, data);
}

function decipher(name: string, key: Buffer, iv: Buffer, data: Buffer): Buffer | undefined {
  const cipher = createDecipheriv(name, key, iv);
  try {
    return Buffer.concat([cipher.update(data), cipher.final()]);
  } catch {
    // Bad padding means a wrong key.
    return undefined;
  }
}

function checkedIterations(iterations: number): number {
  if (iterations >= 1 && iterations <= ITERATIONS_MAX) return iterations;
  throw new StoreError(`asks for ${iterations} rounds of its password; ${ITERATIONS_MAX} are allowed`);
}

/** The derivation of keys of PKCS12 (RFC 7292, appendix B.2). */
export function deriveKey(
  hash: string,
  purpose: number,
  length: number,
  password: string,
  { salt, iterations }: Salt,
): Buffer {
  checkedIterations(iterations);
  const blockBytes = hash === 'sha384' || hash === 'sha512' ? 128 : 64;
  // The password ends with a zero character, also where it is empty.
  const secret = Buffer.from(`${password}\0`, 'utf16le').swap16();
  const diversifier = Buffer.alloc(blockBytes, purpose);
  const input = Buffer.concat([filled(salt, blockBytes), filled(secret, blockBytes)]);
  const chunks: Buffer[] = [];
  for (let bytes = 0; bytes < length;) {
    let digest = createHash(hash).update(diversifier).update(input).digest();
    for (let round = 1; round < iterations; round++) digest = createHash(hash).update(digest).digest();
    chunks.push(digest);
    bytes += digest.length;
    const increment = filled(digest, blockBytes).subarray(0, blockBytes);
    for (let at = 0; at < input.length; at += blockBytes)
      addOneMore(input.subarray(at, at + blockBytes), increment);
  }
  return Buffer.concat(chunks).subarray(0, length);
}

/** `bytes` over and over, up to a multiple of `blockBytes`. */
function filled(bytes: Buffer, blockBytes: number): Buffer {
  return Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes);
}

/** `block = block + increment + 1`, as big-endian numbers without a carry beyond their length. */
function addOneMore(block: Buffer, increment: Buffer): void {
  let carry = 1;
  for (let index = block.length - 1; index >= 0; index--) {
    carry += block[index]! + increment[index]!;
    block[index] = carry & 0xff;
    carry >>= 8;
  }
}
