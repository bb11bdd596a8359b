import { DerError } from './der.ts';
import { isJks, readJks } from './jks.ts';
import { isPem, readPem } from './pem.ts';
import { readPkcs12 } from './pkcs12.ts';
import { type StoreContents, StoreError, type StorePasswords } from './store-contents.ts';

const DER_SEQUENCE = 0x30;

/**
 * Reads a key store or trust store. Its first bytes tell the format, as in Java, where a store that is said to be JKS
 * may as well be PKCS12. Throws {@link StoreError}.
 */
export function readStore(content: Buffer, passwords: StorePasswords): StoreContents {
  try {
    if (isJks(content)) return readJks(content, passwords);
    if (isPem(content)) return readPem(content.toString('utf8'), passwords.key ?? passwords.store);
    if (content[0] === DER_SEQUENCE) return readPkcs12(content, passwords);
  } catch (error) {
    if (!(error instanceof DerError)) throw error;
    throw new StoreError(`is damaged, or no key store: ${error.message}`);
  }
  throw new StoreError('is in no format that is known: PEM, PKCS12 and JKS are');
}
