import { createPrivateKey, type KeyObject } from 'node:crypto';
import { DerTag, DerValue } from '../../base/bytes/der.ts';
import { decodeText } from '../../config/properties/text-encoding.ts';
import { decryptPbe } from './password-encryption.ts';
import { type StoreContents, StoreError } from './store-contents.ts';

/** A part between BEGIN and END. Values of a properties file may have lost their line breaks. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;
const CERTIFICATE_LABELS: ReadonlySet<string> = new Set([
  'CERTIFICATE',
  'X509 CERTIFICATE',
  'TRUSTED CERTIFICATE',
]);

const WRONG_PASSWORD =
  'does not give its key: the password is another one (ssl.key.password), or the key is corrupt';
const OLD_ENCRYPTION =
  'holds a key with an encryption that is not supported. Encrypt the key with AES, and put the result in place of the ' +
  'old key: openssl pkcs8 -topk8 -provider legacy -provider default -in OLD_FILE -out NEW_KEY';

/** Whether `content` holds anything in PEM. */
export function isPem(content: Buffer): boolean {
  return decodeText(content).includes('-----BEGIN ');
}

/**
 * Reads PEM: private keys, encrypted or not, and certificates in the order in which they stand. The certificates belong
 * to the key if there is one. Throws {@link StoreError}.
 */
export function readPem(text: string, password: string | undefined): StoreContents {
  const keys = blocksIn(text)
    .filter(([, label]) => label!.endsWith('PRIVATE KEY'))
    .map(([, label, body]) => readKey(label!, body!, password));
  const certificates = readPemCertificates(text);
  const [key] = keys;
  if (key === undefined) return { keys: [], trusted: certificates };
  const privateKey = key.export({ format: 'der', type: 'pkcs8' });
  return { keys: [{ alias: '', privateKey, certificates }], trusted: [] };
}

/** Returns the certificates of PEM text in their order, in DER. */
export function readPemCertificates(text: string): Buffer[] {
  return blocksIn(text)
    .filter(([, label]) => CERTIFICATE_LABELS.has(label!))
    .map(([, , body]) => Buffer.from(body!, 'base64'));
}

function blocksIn(text: string): RegExpExecArray[] {
  // Without this, a certificate that Windows has appended would be skipped in silence.
  if (text.includes('-\0-\0-'))
    throw new StoreError('has a part in UTF-16. Save each part as UTF-8, and join them again');
  return [...text.matchAll(BLOCK)];
}

function readKey(label: string, body: string, password: string | undefined): KeyObject {
  // The legacy encryption format has header lines, so its line breaks must be kept.
  const lines = body.includes(':') ? body.trim() : body.replace(/\s+/g, '').replace(/.{64}(?!$)/g, '$&\n');
  const isEncrypted = label.startsWith('ENCRYPTED') || body.includes('ENCRYPTED');
  if (isEncrypted && password === undefined) {
    throw new StoreError('holds an encrypted key, and no password is given for it (ssl.key.password)');
  }
  const key = `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
  try {
    return createPrivateKey({ key, format: 'pem', ...(isEncrypted ? { passphrase: password! } : {}) });
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    if (!isEncrypted) throw new StoreError(`holds a key that cannot be read: ${message}`);
    if (code !== 'ERR_OSSL_EVP_UNSUPPORTED') throw new StoreError(WRONG_PASSWORD);
    return decryptOldKey(Buffer.from(body, 'base64'), password!);
  }
}

/** Decrypts PKCS#8 with a cipher that Java reads and OpenSSL 3 does not: DES, RC2 or RC4. */
function decryptOldKey(encrypted: Buffer, password: string): KeyObject {
  let key: Buffer | undefined;
  try {
    const info = DerValue.parse(encrypted);
    key = decryptPbe(info.child(0), password, info.child(1, DerTag.OCTET_STRING).content);
  } catch {
    throw new StoreError(OLD_ENCRYPTION);
  }
  if (key === undefined) throw new StoreError(WRONG_PASSWORD);
  try {
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  } catch {
    throw new StoreError(WRONG_PASSWORD);
  }
}

/** `der` as a block of PEM. */
export function pemOf(label: 'CERTIFICATE' | 'PRIVATE KEY', der: Buffer): string {
  const lines = der.toString('base64').replace(/.{64}(?!$)/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
}
