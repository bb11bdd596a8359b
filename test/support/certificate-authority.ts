import { createHash, createSign, generateKeyPairSync, type KeyObject } from 'node:crypto';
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
}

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

  constructor(commonName = 'Test Authority') {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    this.key = privateKey;
    this.name = nameOf([['CN', commonName]]);
    const isAuthority = extension('2.5.29.19', sequence(tagged(0x01, Buffer.from([0xff]))));
    this.certificate = this.sign(publicKey, this.name, [isAuthority], {});
  }

  issue(options: CertificateOptions): Issued {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const hosts = (options.hosts ?? []).map(host =>
      isIPv4(host) ? tagged(0x87, Buffer.from(host.split('.').map(Number))) : tagged(0x82, Buffer.from(host)),
    );
    const extensions = hosts.length === 0 ? [] : [extension('2.5.29.17', sequence(...hosts))];
    return {
      certificate: this.sign(publicKey, nameOf(options.subject), extensions, options),
      privateKey: privateKey.export({ format: 'pem', type: 'pkcs8' }) as string,
    };
  }

  private sign(
    publicKey: KeyObject,
    subject: Buffer,
    extensions: readonly Buffer[],
    { notBefore, notAfter }: Pick<CertificateOptions, 'notBefore' | 'notAfter'>,
  ): string {
    const algorithm = sequence(objectIdentifier('1.2.840.10045.4.3.2'));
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
    const signature = createSign('sha256').update(content).sign(this.key);
    const der = sequence(content, algorithm, tagged(0x03, Buffer.concat([Buffer.from([0]), signature])));
    const lines = der.toString('base64').replace(/.{64}(?!$)/g, '$&\n');
    return `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`;
  }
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
