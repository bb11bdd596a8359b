import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { ToolError } from '../../../common/base/tool-error.ts';
import {
  type IssuedCertificate,
  issueCertificate,
} from '../../../common/security/tls/certificate-authority.ts';
import { OWN_AUTHORITY } from '../../../common/security/tls/listener-tls.ts';
import { pemOf, readPemCertificates } from '../../../common/security/tls/pem.ts';
import { StoreError } from '../../../common/security/tls/store-contents.ts';
import type { FolderFiles } from './folder-files.ts';
import { NODE_COMMON_NAME } from './secured-configuration.ts';
import { AUTHORITY_FILE, AUTHORITY_KEY_FILE, type NewFile } from './secured-files.ts';

export const NODE_DAYS = 730;

/** The authority of a secured directory, which issues the certificates of its nodes. */
export class FolderAuthority {
  readonly current: X509Certificate;
  /** The certificates in the trust file, which may include those of a company. */
  readonly trusted: readonly X509Certificate[];
  private readonly issuer: IssuedCertificate;
  private readonly folder: FolderFiles;

  /** Throws {@link ToolError} if its files are missing, or do not belong together. */
  constructor(folder: FolderFiles) {
    const privateKey = folder.text(AUTHORITY_KEY_FILE);
    let key: KeyObject;
    try {
      key = createPrivateKey(privateKey);
    } catch {
      throw new ToolError(
        `${folder.pathOf(AUTHORITY_KEY_FILE)} has no private key. Put your saved copy back`,
      );
    }
    this.folder = folder;
    this.trusted = certificatesOf(folder, AUTHORITY_FILE);
    const current = this.trusted.find(each => each.checkPrivateKey(key));
    if (current === undefined)
      throw new ToolError(
        `${folder.pathOf(AUTHORITY_FILE)}: no certificate in it belongs to ${AUTHORITY_KEY_FILE}`,
      );
    this.current = current;
    this.issuer = { certificate: pemText([current]), privateKey };
  }

  /** The earlier authorities of this cluster that are still trusted. */
  get earlier(): X509Certificate[] {
    return this.trusted.filter(each => each !== this.current && OWN_AUTHORITY.test(each.subject));
  }

  /** The certificate in a key store of the folder, if this authority or an earlier one has issued it to a node. */
  issuedIn(name: string): X509Certificate | undefined {
    const [certificate] = this.folder.has(name) ? certificatesOf(this.folder, name) : [];
    if (certificate?.subject !== `CN=${NODE_COMMON_NAME}`) return undefined;
    return OWN_AUTHORITY.test(certificate.issuer) || this.hasSigned(certificate) ? certificate : undefined;
  }

  hasSigned(certificate: X509Certificate): boolean {
    return certificate.verify(this.current.publicKey);
  }

  /** A new private key and a new certificate for a node. */
  keyStoreFor(name: string, hosts: readonly string[]): NewFile {
    const { runtime } = this.folder.context;
    const issued = issueCertificate(this.issuer, hosts, {
      commonName: NODE_COMMON_NAME,
      validDays: NODE_DAYS,
      nowMs: runtime.clock.wallMs(),
      randomBytes: size => runtime.random.bytes(size),
    });
    return {
      path: this.folder.pathOf(name),
      content: issued.privateKey + issued.certificate,
      isPrivate: true,
    };
  }
}

/** The certificates in the PEM text of a file of the folder. Throws {@link ToolError} if one is corrupt. */
export function certificatesOf(
  folder: FolderFiles,
  name: string,
  text = folder.text(name),
): X509Certificate[] {
  try {
    return readPemCertificates(text).map(encoded => new X509Certificate(encoded));
  } catch (error) {
    if (error instanceof StoreError) throw new ToolError(`${folder.pathOf(name)} ${error.message}`);
    throw new ToolError(`${folder.pathOf(name)}: a certificate in it is corrupt. Put your saved copy back`);
  }
}

export function pemText(certificates: readonly X509Certificate[]): string {
  return certificates.map(({ raw }) => pemOf('CERTIFICATE', raw)).join('');
}
