import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join, resolve } from 'node:path';
import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import {
  type IssuedCertificate,
  issueCertificate,
} from '../../../common/security/tls/certificate-authority.ts';
import { loadConfig } from '../configuration-files.ts';
import { readTextFile, type NodeContext } from '../node-context.ts';
import { ToolError } from '../../../common/base/tool-error.ts';
import { NODE_COMMON_NAME } from './secured-configuration.ts';
import { AUTHORITY_FILE, AUTHORITY_KEY_FILE, checkFinished, type NewFile } from './secured-files.ts';

export const NODE_DAYS = 730;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/g;
const NODE_FILE = /^node-(\d+)\.properties$/;

/** The files of one node of a secured cluster. */
export interface NodeFiles {
  readonly id: number;
  readonly configuration: string;
  /** The file with the node's private key and certificate. */
  readonly keyStore: string;
  readonly config: KafkaConfig;
}

/** The directory that `security init` has written. */
export class SecuredDirectory {
  readonly path: string;
  /** The authority that issues certificates now. */
  readonly authority: IssuedCertificate;
  /** All certificates of authorities that nodes and clients trust (PEM), the current one among them. */
  readonly trusted: readonly string[];
  private readonly context: NodeContext;

  /** Throws {@link ToolError} if files are missing, or do not belong together. */
  constructor(context: NodeContext, path: string) {
    this.context = context;
    this.path = path;
    checkFinished(context, path);
    const privateKey = readTextFile(context, join(path, AUTHORITY_KEY_FILE));
    const key = createPrivateKey(privateKey);
    this.trusted = certificatesIn(readTextFile(context, join(path, AUTHORITY_FILE)));
    const certificate = this.trusted.find(each => new X509Certificate(each).checkPrivateKey(key));
    if (certificate === undefined) {
      throw new ToolError(
        `${join(path, AUTHORITY_FILE)}: no certificate in it belongs to ${AUTHORITY_KEY_FILE}`,
      );
    }
    this.authority = { certificate, privateKey };
  }

  /** The nodes that have a configuration in the directory. */
  nodes(): NodeFiles[] {
    const { context, path } = this;
    const absolute = resolve(context.workingDirectory, path);
    const ids = context.runtime.disk
      .readDirectorySync(absolute)
      .flatMap(({ name }) => (NODE_FILE.test(name) ? [Number(NODE_FILE.exec(name)![1])] : []))
      .sort((a, b) => a - b);
    if (ids.length === 0) throw new ToolError(`${path}: there is no node-ID.properties in it`);
    return ids.map(id => {
      const configuration = join(path, `node-${id}.properties`);
      const { config } = loadConfig(context, configuration);
      return { id, configuration, keyStore: join(path, `node-${id}.pem`), config };
    });
  }

  /** A new private key and a new certificate for a node. */
  keyStoreFor(path: string, hosts: readonly string[]): NewFile {
    const { runtime } = this.context;
    const issued = issueCertificate(this.authority, hosts, {
      commonName: NODE_COMMON_NAME,
      validDays: NODE_DAYS,
      nowMs: runtime.clock.wallMs(),
      randomBytes: size => runtime.random.bytes(size),
    });
    return { path, content: issued.privateKey + issued.certificate, isPrivate: true };
  }

  /** The first certificate in a key store, with the authority among {@link trusted} that has issued it. */
  certificateOf({ keyStore }: NodeFiles): { certificate: X509Certificate; issuer: string | undefined } {
    const [text] = certificatesIn(readTextFile(this.context, keyStore));
    if (text === undefined) throw new ToolError(`${keyStore}: there is no certificate in it`);
    const certificate = new X509Certificate(text);
    const issuer = this.trusted.find(each => certificate.verify(new X509Certificate(each).publicKey));
    return { certificate, issuer };
  }
}

function certificatesIn(text: string): string[] {
  return Array.from(text.matchAll(CERTIFICATE), ([certificate]) => `${certificate.trimEnd()}\n`);
}
