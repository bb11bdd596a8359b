import { DerError, DerTag } from '../../base/bytes/der.ts';
import { decodeText } from '../../config/properties/text-encoding.ts';
import { isJks, readJks } from './jks.ts';
import { isPem, readPem, readPemCertificates } from './pem.ts';
import { readPkcs12 } from './pkcs12.ts';
import {
  type LockedContents,
  type StoreContents,
  StoreError,
  type StorePasswords,
} from './store-contents.ts';

/**
 * Reads a key store. Its first bytes tell the format, as in Java, where a store that is said to be JKS may as well be
 * PKCS12. Throws {@link StoreError}.
 */
export function readStore(content: Buffer, passwords: StorePasswords): StoreContents {
  return parsing(() => {
    if (isPemStore(content)) return readPem(decodeText(content), passwords.key ?? passwords.store);
    const { keys, trusted } = readBinaryStore(content, passwords);
    return { keys: keys.map(({ decrypt, ...key }) => ({ ...key, privateKey: decrypt() })), trusted };
  });
}

/**
 * Returns the certificates that Apache Kafka trusts in a trust store: all certificates of a PEM file; of other formats
 * the trusted entries, and the first certificate of each key. No private key is decrypted. Throws {@link StoreError}.
 */
export function readTrustStore(content: Buffer, password: string | undefined): Buffer[] {
  if (isPemStore(content)) return readPemCertificates(decodeText(content));
  const { keys, trusted } = parsing(() => readBinaryStore(content, { store: password, key: undefined }));
  return [...trusted, ...keys.flatMap(({ certificates }) => certificates.slice(0, 1))];
}

function isPemStore(content: Buffer): boolean {
  return !isJks(content) && isPem(content);
}

function readBinaryStore(content: Buffer, passwords: StorePasswords): LockedContents {
  if (isJks(content)) return readJks(content, passwords);
  if (content[0] === DerTag.SEQUENCE) return readPkcs12(content, passwords);
  throw new StoreError('is in no format that is known: PEM, PKCS12, JKS and JCEKS are');
}

function parsing<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof DerError)) throw error;
    throw new StoreError(`is corrupt, or no key store: ${error.message}`);
  }
}
