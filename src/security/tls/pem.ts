import { createPrivateKey, type KeyObject } from 'node:crypto';
import { type StoreContents, StoreError } from './store-contents.ts';

/** A part between BEGIN and END. Values of a properties file may have lost their line breaks. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g;
const CERTIFICATE_LABELS: ReadonlySet<string> = new Set([
  'CERTIFICATE',
  'X509 CERTIFICATE',
  'TRUSTED CERTIFICATE',
]);

/** Whether `content` holds anything in PEM. */
export function isPem(content: Buffer): boolean {
  return content.includes('-----BEGIN ');
}

/**
 * Reads PEM: private keys, encrypted or not, and certificates in the order in which they stand. The certificates belong
 * to the key if there is one. Throws {@link StoreError}.
 */
export function readPem(text: string, password: string | undefined): StoreContents {
  const keys: KeyObject[] = [];
  const certificates: Buffer[] = [];
  for (const [, label, body] of text.matchAll(BLOCK)) {
    if (CERTIFICATE_LABELS.has(label!)) certificates.push(Buffer.from(body!, 'base64'));
    else if (label!.endsWith('PRIVATE KEY')) keys.push(readKey(label!, body!, password));
  }
  const [key] = keys;
  if (key === undefined) return { keys: [], trusted: certificates };
  const privateKey = key.export({ format: 'der', type: 'pkcs8' });
  return { keys: [{ alias: '', privateKey, certificates }], trusted: [] };
}

function readKey(label: string, body: string, password: string | undefined): KeyObject {
  // The older form of encryption has headers, whose lines count.
  const lines = body.includes(':') ? body.trim() : body.replace(/\s+/g, '').replace(/.{64}(?!$)/g, '$&\n');
  const isEncrypted = label.startsWith('ENCRYPTED') || body.includes('ENCRYPTED');
  if (isEncrypted && password === undefined) {
    throw new StoreError('holds an encrypted key, and no password is given for it (ssl.key.password)');
  }
  const key = `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
  try {
    return createPrivateKey({ key, format: 'pem', ...(isEncrypted ? { passphrase: password! } : {}) });
  } catch (error) {
    throw new StoreError(
      isEncrypted
        ? 'does not give its key: the password is another one (ssl.key.password), or the key is damaged'
        : `holds a key that cannot be read: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

/** `der` as a block of PEM. */
export function pemOf(label: 'CERTIFICATE' | 'PRIVATE KEY', der: Buffer): string {
  const lines = der.toString('base64').replace(/.{64}(?!$)/g, '$&\n');
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`;
}
