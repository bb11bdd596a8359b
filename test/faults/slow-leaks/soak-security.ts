import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { CertificateAuthority } from '../../support/security/certificate-authority.ts';

export const USER = 'soak';
export const PASSWORD = 'soak-secret';

/**
 * The certificates of a soak. The listener SSL demands a certificate and a login, and the controller listener a
 * certificate. Nodes use both, and send their whole chains.
 */
export class SoakSecurity {
  /** Clients with EC and RSA keys, both versions of TLS, and chains of two and three certificates. */
  readonly clients: readonly SecureContext[];
  /** A client of an authority that the nodes do not trust. */
  readonly stranger: SecureContext;
  readonly withoutCertificate: SecureContext;
  private readonly root = new CertificateAuthority('Root');
  private readonly intermediate = new CertificateAuthority('Intermediate', { parent: this.root });

  constructor() {
    const { root, intermediate } = this;
    const ca = root.certificate;
    this.clients = (['ec', 'rsa'] as const).flatMap(keyType =>
      [identity(keyType, root), identity(keyType, intermediate, root)].flatMap(own =>
        (['TLSv1.2', 'TLSv1.3'] as const).map(maxVersion => createSecureContext({ ...own, ca, maxVersion })),
      ),
    );
    this.stranger = createSecureContext({ ...identity('ec', new CertificateAuthority('Stranger')), ca });
    this.withoutCertificate = createSecureContext({ ca });
  }

  /** Writes the stores of the nodes into `folder`, and returns the properties that use them. */
  properties(folder: string): Record<string, string> {
    const { key, cert } = identity('ec', this.intermediate, this.root);
    const [keyStore, trustStore] = [join(folder, 'node.pem'), join(folder, 'trusted.pem')];
    writeFileSync(keyStore, key + cert, { mode: 0o600 });
    writeFileSync(trustStore, this.root.certificate);
    const login = `username="${USER}" password="${PASSWORD}" user_${USER}="${PASSWORD}"`;
    return {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SASL_SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyStore,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': trustStore,
      'listener.name.ssl.ssl.client.auth': 'required',
      'listener.name.controller.ssl.client.auth': 'required',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.inter.broker.protocol': 'PLAIN',
      'listener.name.ssl.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${login};`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
      // The quorum forms before any ACL can be read.
      'super.users': 'User:CN=soak',
    };
  }
}

/** A new key, and its certificate followed by those of `issuers`, as Java and librdkafka send them. */
function identity(keyType: 'ec' | 'rsa', ...issuers: CertificateAuthority[]): { key: string; cert: string } {
  const own = issuers[0]!.issue({ subject: [['CN', 'soak']], hosts: ['127.0.0.1'], keyType });
  return { key: own.privateKey, cert: [own, ...issuers].map(each => each.certificate).join('') };
}
