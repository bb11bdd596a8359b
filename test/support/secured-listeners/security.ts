import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CertificateAuthority } from '../security/certificate-authority.ts';

export type Properties = Readonly<Record<string, string>>;

const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required';

/** The settings of nodes and clients for one kind of security. */
export interface Security {
  readonly nodes: Properties;
  readonly formatArguments: readonly string[];
  /** The client settings of the administrator, of the applications, and for the listener of controllers. */
  readonly clients: Readonly<Record<'admin' | 'app' | 'controller', Properties>>;
}

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' };

export const PLAIN: Security = {
  nodes: { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' },
  formatArguments: [],
  clients: { admin: {}, app: {}, controller: {} },
};

/** Writes certificates into `folder`. Clients log in at the listener CLIENTS; nodes use BROKERS and CONTROLLER. */
export function secured(folder: string): Security {
  const authority = new CertificateAuthority();
  const { certificate, privateKey } = authority.issue({ subject: [['CN', 'node']], hosts: ['127.0.0.1'] });
  const [keyStore, trustStore] = [join(folder, 'node.pem'), join(folder, 'authority.pem')];
  writeFileSync(keyStore, privateKey + certificate);
  writeFileSync(trustStore, authority.certificate);
  const trust = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': trustStore };
  const stores = { ...trust, 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': keyStore };
  const login = (user: string): Properties => ({
    ...trust,
    'security.protocol': 'SASL_SSL',
    'sasl.mechanism': 'SCRAM-SHA-256',
    'sasl.jaas.config': `${SCRAM} username="${user}" password="${user}-secret";`,
  });
  return {
    nodes: {
      ...AUTHORIZER,
      ...stores,
      'super.users': 'User:CN=node;User:admin',
      'ssl.client.auth': 'required',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL',
      'listener.name.clients.sasl.enabled.mechanisms': 'SCRAM-SHA-256',
      'listener.name.clients.scram-sha-256.sasl.jaas.config': `${SCRAM};`,
    },
    formatArguments: ['admin', 'app'].flatMap(user => [
      '--add-scram',
      `SCRAM-SHA-256=[name=${user},password=${user}-secret]`,
    ]),
    clients: {
      admin: login('admin'),
      app: login('app'),
      controller: { ...stores, 'security.protocol': 'SSL' },
    },
  };
}
