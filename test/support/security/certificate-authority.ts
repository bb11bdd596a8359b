import { createHash, createPublicKey, createSign, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { isIPv4 } from 'node:net';

/** A certificate with its key, as PEM. */
export interface Issued {
  readonly certificate: string;
  /** PKCS#8, not encrypted. */
  readonly privateKey: string;
}

export interface CertificateOptions {
  /** Attributes in the order of the certificate, the first one the most general: `[['O', 'Example'], ['CN', 'app']]`. */
  readonly subject: readonly (readonly [type: string, value: string])[];
  /** Host names and IPv4 addresses that it is for. */
  readonly hosts?: readonly string[];
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  /** Made by {@link Extension}. */
  readonly extensions?: readonly Buffer[];
  readonly keyType?: 'ec' | 'rsa' | 'ed25519';
  readonly digest?: 'sha256' | 'sha1';
}

export interface AuthorityOptions extends Pick<CertificateOptions, 'notAfter' | 'extensions'> {
  /** The authority that signs this one. Default: itself. */
  readonly parent?: CertificateAuthority;
  /** The authority whose key this one has. Default: a new key. */
  readonly keyOf?: CertificateAuthority;
}

export const Extension = {
  /** Basic constraints with the most authorities that may follow. */
  authority: (pathLength?: number): Buffer =>
    extension(
      '2.5.29.19',
      sequence(
        tagged(0x01, Buffer.from([0xff])),
        ...(pathLength === undefined ? [] : [tagged(0x02, Buffer.from([pathLength]))]),
      ),
    ),
  noAuthority: (): Buffer => extension('2.5.29.19', sequence()),
  /** Name constraints that permit only this domain. */
  onlyDomain: (domain: string): Buffer =>
    extension('2.5.29.30', sequence(tagged(0xa0, sequence(tagged(0x82, Buffer.from(domain)))))),
  /** Netscape's comment, which only makes a certificate larger. */
  comment: (text: string): Buffer =>
    sequence(objectIdentifier('2.16.840.1.113730.1.13'), tagged(0x04, tagged(0x16, Buffer.from(text)))),
  /** An extended key usage with one purpose. */
  onlyFor: (role: 'server' | 'client'): Buffer =>
    extension('2.5.29.37', sequence(objectIdentifier(`1.3.6.1.5.5.7.3.${role === 'server' ? 1 : 2}`))),
};

const DAY_MS = 86_400_000;
const ATTRIBUTES: Readonly<Record<string, string>> = {
  CN: '2.5.4.3',
  C: '2.5.4.6',
  O: '2.5.4.10',
  OU: '2.5.4.11',
  EMAILADDRESS: '1.2.840.113549.1.9.1',
};

/**
 * A certificate authority for tests.
 *
 * ```ts
 * const authority = new CertificateAuthority();
 * const { certificate, privateKey } = authority.issue({ subject: [['CN', 'broker']], hosts: ['localhost'] });
 * ```
 */
export class CertificateAuthority {
  /** PEM. */
  readonly certificate: string;
  private readonly key: KeyObject;
  private readonly name: Buffer;

  constructor(commonName = 'Test Authority', options: AuthorityOptions = {}) {
    const { parent = this, keyOf, extensions = [Extension.authority()] } = options;
    this.key = keyOf?.key ?? newKey('ec');
    this.name = nameOf([['CN', commonName]]);
    this.certificate = parent.sign(createPublicKey(this.key), this.name, extensions, options);
  }

  issue(options: CertificateOptions): Issued {
    const privateKey = newKey(options.keyType ?? 'ec');
    const publicKey = createPublicKey(privateKey);
    const hosts = (options.hosts ?? []).map(host =>
      isIPv4(host) ? tagged(0x87, Buffer.from(host.split('.').map(Number))) : tagged(0x82, Buffer.from(host)),
    );
    const extensions = hosts.length === 0 ? [] : [extension('2.5.29.17', sequence(...hosts))];
    extensions.push(...(options.extensions ?? []));
    return {
      certificate: this.sign(publicKey, nameOf(options.subject), extensions, options),
      privateKey: privateKey.export({ format: 'pem', type: 'pkcs8' }) as string,
    };
  }

  private sign(
    publicKey: KeyObject,
    subject: Buffer,
    extensions: readonly Buffer[],
    { notBefore, notAfter, digest = 'sha256' }: Pick<CertificateOptions, 'notBefore' | 'notAfter' | 'digest'>,
  ): string {
    const algorithm = sequence(
      objectIdentifier(digest === 'sha1' ? '1.2.840.10045.4.1' : '1.2.840.10045.4.3.2'),
    );
    const subjectKey = publicKey.export({ format: 'der', type: 'spki' });
    const serial = createHash('sha256').update(subjectKey).digest().subarray(0, 8);
    serial[0] = 0x01;
    const content = sequence(
      tagged(0xa0, tagged(0x02, Buffer.from([2]))),
      tagged(0x02, serial),
      algorithm,
      this.name,
      sequence(
        time(notBefore ?? new Date(Date.now() - DAY_MS)),
        time(notAfter ?? new Date(Date.now() + 365 * DAY_MS)),
      ),
      subject,
      subjectKey,
      ...(extensions.length === 0 ? [] : [tagged(0xa3, sequence(...extensions))]),
    );
    const signature = createSign(digest).update(content).sign(this.key);
    const der = sequence(content, algorithm, tagged(0x03, Buffer.concat([Buffer.from([0]), signature])));
    const lines = der.toString('base64').replace(/.{64}(?!$)/g, '$&\n');
    return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
  }
}

function newKey(type: NonNullable<CertificateOptions['keyType']>): KeyObject {
  if (type === 'ec') return generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  if (type === 'rsa') return generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
  return generateKeyPairSync('ed25519').privateKey;
}

function nameOf(attributes: CertificateOptions['subject']): Buffer {
  return sequence(
    ...attributes.map(([type, value]) => {
      // An email address is an IA5String, the rest UTF8String.
      const text = tagged(type === 'EMAILADDRESS' ? 0x16 : 0x0c, Buffer.from(value));
      return tagged(0x31, sequence(objectIdentifier(ATTRIBUTES[type]!), text));
    }),
  );
}

function extension(id: string, value: Buffer): Buffer {
  return sequence(objectIdentifier(id), tagged(0x04, value));
}

function time(date: Date): Buffer {
  return tagged(0x18, Buffer.from(date.toISOString().replace(/[-:T]|\.\d+/g, '')));
}

function objectIdentifier(text: string): Buffer {
  const [first, second, ...rest] = text.split('.').map(Number);
  const bytes = [first! * 40 + second!, ...rest].flatMap(number => {
    const digits = [number & 0x7f];
    for (let left = number >>> 7; left > 0; left >>>= 7) digits.unshift((left & 0x7f) | 0x80);
    return digits;
  });
  return tagged(0x06, Buffer.from(bytes));
}

function sequence(...parts: Buffer[]): Buffer {
  return tagged(0x30, Buffer.concat(parts));
}

function tagged(tag: number, content: Buffer): Buffer {
  const { length } = content;
  const header =
    length < 0x80
      ? [tag, length]
      : length < 0x100
        ? [tag, 0x81, length]
        : [tag, 0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(header), content]);
}
