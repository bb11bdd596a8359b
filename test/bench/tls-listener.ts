import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerOptions } from '../support/broker-process.ts';
import { CertificateAuthority } from '../support/certificate-authority.ts';
import { freePort } from '../support/free-ports.ts';

/** How clients reach the listener with TLS of a broker. */
export interface TlsAccess {
  readonly port: number;
  /** The authority that its certificate is from, PEM. */
  readonly authorityFile: string;
  /** Its key and certificate, PEM. */
  readonly ownFile: string;
}

/** What a broker needs for a listener with TLS beside its usual ones. Its key is one of P-256. */
export async function tlsListener(
  workDirectory: string,
): Promise<{ readonly access: TlsAccess; readonly options: Omit<BrokerOptions, 'workDirectory'> }> {
  const authority = new CertificateAuthority();
  const { certificate, privateKey } = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
  const authorityFile = join(workDirectory, 'authority.pem');
  const ownFile = join(workDirectory, 'broker.pem');
  writeFileSync(authorityFile, authority.certificate);
  writeFileSync(ownFile, `${privateKey}${certificate}`);
  const [port, controllerPort, tlsPort] = [await freePort(), await freePort(), await freePort()];
  const listeners = `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${tlsPort}`;
  return {
    access: { port: tlsPort, authorityFile, ownFile },
    options: {
      port,
      controllerPort,
      properties: {
        listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
        'advertised.listeners': listeners,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
        // With the default of 50, clients of both brokers wait for seconds until they try again.
        'socket.listen.backlog.size': '1024',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': ownFile,
      },
    },
  };
}
