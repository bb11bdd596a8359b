import { createHash, timingSafeEqual } from 'node:crypto';
import { DerTag, DerValue } from '../../base/bytes/der.ts';
import { decryptPbe } from './password-encryption.ts';
import { type LockedContents, type LockedKey, StoreError, type StorePasswords } from './store-contents.ts';

const JKS_MAGIC = 0xfeedfeed;
const JCEKS_MAGIC = 0xcececece;
const PRIVATE_KEY_ENTRY = 1;
const TRUSTED_CERTIFICATE_ENTRY = 2;
/** Only in JCEKS. It is a serialized Java object without a length, so the entries behind it cannot be found. */
const SECRET_KEY_ENTRY = 3;
const SHA1_BYTES = 20;
/** The algorithm that Java protects the keys of JKS with. */
const JAVA_KEY_PROTECTOR = '1.3.6.1.4.1.42.2.17.1.1';

/** Whether a store is in one of Java's own formats, JKS and JCEKS. */
export function isJks(content: Buffer): boolean {
  return content.length >= 4 && [JKS_MAGIC, JCEKS_MAGIC].includes(content.readUInt32BE(0));
}

/**
 * Reads a Java key store. JKS and JCEKS have the same layout, and differ in the encryption of keys.
 *
 * ```text
 *  magic 4 ─ version 4 ─ count 4 ─ entries ─ SHA-1 over password, a constant, and all before
 *  entry: kind 4 ─ alias ─ created 8 ┬ 1: encrypted key ─ count 4 ─ certificates
 *                                    └ 2: certificate
 *  certificate: type (in version 2) ─ length 4 ─ DER
 * ```
 *
 * Without a password the trusted certificates are read unchecked, as Java does. Throws {@link StoreError}.
 */
export function readJks(content: Buffer, passwords: StorePasswords): LockedContents {
  const end = content.length - SHA1_BYTES;
  if (passwords.store !== undefined) checkIntegrity(content, end, passwords.store);
  const reader = new JksReader(content.subarray(0, end));
  reader.uint32();
  const version = reader.uint32();
  if (version !== 1 && version !== 2)
    throw new StoreError(`is JKS of version ${version}, which is not known`);
  const certificate = (): Buffer => {
    if (version === 2) reader.text();
    return reader.bytes(reader.uint32());
  };
  const keys: LockedKey[] = [];
  const trusted: Buffer[] = [];
  for (let count = reader.uint32(); count > 0; count--) {
    const kind = reader.uint32();
    const alias = reader.text();
    reader.bytes(8);
    if (kind === TRUSTED_CERTIFICATE_ENTRY) {
      trusted.push(certificate());
    } else if (kind === PRIVATE_KEY_ENTRY) {
      const encrypted = reader.bytes(reader.uint32());
      const certificates: Buffer[] = [];
      for (let left = reader.uint32(); left > 0; left--) certificates.push(certificate());
      const password = passwords.key ?? passwords.store;
      keys.push({ alias, certificates, decrypt: () => decryptKey(encrypted, password, alias) });
    } else if (kind === SECRET_KEY_ENTRY) {
      throw new StoreError(
        `holds the secret key '${alias}', which is not supported. Use a copy of the store without it: ` +
          `keytool -delete -alias '${alias}' -storetype JCEKS -keystore COPY`,
      );
    } else {
      throw new StoreError(`holds an entry of kind ${kind}, which is not known`);
    }
  }
  return { keys, trusted };
}

function checkIntegrity(content: Buffer, end: number, password: string): void {
  if (end < 12) throw new StoreError('ends too early');
  const digest = createHash('sha1')
    .update(passwordBytes(password))
    .update('Mighty Aphrodite')
    .update(content.subarray(0, end))
    .digest();
  if (!timingSafeEqual(digest, content.subarray(end))) {
    throw new StoreError('cannot be opened: its password is another one, or the file is corrupt');
  }
}

function decryptKey(encrypted: Buffer, password: string | undefined, alias: string): Buffer {
  if (password === undefined) throw new StoreError('holds a private key, and no password is given for it');
  const info = DerValue.parse(encrypted);
  const algorithm = info.child(0);
  const data = info.child(1, DerTag.OCTET_STRING).content;
  const isOfJks = algorithm.child(0).objectIdentifier() === JAVA_KEY_PROTECTOR;
  const key = isOfJks ? unprotect(data, password) : decryptPbe(algorithm, password, data);
  if (key?.[0] === DerTag.SEQUENCE) return key;
  throw new StoreError(`does not give the key '${alias}': its password is another one (ssl.key.password)`);
}

/**
 * The protection of JKS: the key is combined with SHA-1 digests, each over the password and the one before. Returns
 * `undefined` for a wrong password.
 */
function unprotect(data: Buffer, password: string): Buffer | undefined {
  const secret = passwordBytes(password);
  const sha1 = (bytes: Uint8Array): Buffer => createHash('sha1').update(secret).update(bytes).digest();
  const key = Buffer.from(data.subarray(SHA1_BYTES, Math.max(SHA1_BYTES, data.length - SHA1_BYTES)));
  let digest: Uint8Array = data.subarray(0, SHA1_BYTES);
  for (let at = 0; at < key.length; at += SHA1_BYTES) {
    digest = sha1(digest);
    const length = Math.min(SHA1_BYTES, key.length - at);
    for (let index = 0; index < length; index++) key[at + index]! ^= digest[index]!;
  }
  return sha1(key).equals(data.subarray(-SHA1_BYTES)) ? key : undefined;
}

function passwordBytes(password: string): Buffer {
  return Buffer.from(password, 'utf16le').swap16();
}

class JksReader {
  private readonly content: Buffer;
  private at = 0;

  constructor(content: Buffer) {
    this.content = content;
  }

  bytes(length: number): Buffer {
    const end = this.at + length;
    if (end > this.content.length) throw new StoreError('ends too early');
    const bytes = this.content.subarray(this.at, end);
    this.at = end;
    return bytes;
  }

  uint32(): number {
    return this.bytes(4).readUInt32BE(0);
  }

  text(): string {
    return this.bytes(this.bytes(2).readUInt16BE(0)).toString('utf8');
  }
}
