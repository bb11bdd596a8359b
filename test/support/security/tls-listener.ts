import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CertificateAuthority } from './certificate-authority.ts';
import type { NodeOptions, SingleNodeOptions } from '../processes/cluster-process.ts';
import { freePort } from '../processes/free-ports.ts';

/** How clients reach the listener with TLS of a broker. */
export interface TlsAccess {
  readonly port: number;
  /** The ports of this listener on all nodes. */
  readonly ports: readonly number[];
  /** The authority that its certificate is from, PEM. */
  readonly authorityFile: string;
  /** Its key and certificate, PEM. */
  readonly ownFile: string;
}

interface TlsListener {
  readonly access: TlsAccess;
  /** For a single broker. */
  readonly options: Omit<SingleNodeOptions, 'workDirectory'>;
  /** For a cluster, whose first node gets the port of `access`. */
  secured(nodes: readonly NodeOptions[]): NodeOptions[];
}

/** What a broker needs for a listener with TLS beside its usual ones. Its key is one of P-256. */
export async function tlsListener(workDirectory: string, nodeCount = 1): Promise<TlsListener> {
  const authority = new CertificateAuthority();
  const { certificate, privateKey } = authority.issue({ subject: [['CN', 'broker']], hosts: ['127.0.0.1'] });
  const authorityFile = join(workDirectory, 'authority.pem');
  const ownFile = join(workDirectory, 'broker.pem');
  writeFileSync(authorityFile, authority.certificate);
  writeFileSync(ownFile, `${privateKey}${certificate}`);
  const [port, controllerPort, tlsPort] = [await freePort(), await freePort(), await freePort()];
  const listeners = `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${tlsPort}`;
  const keys = {
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
    // With the default of 50, clients of both brokers wait for seconds until they try again.
    'socket.listen.backlog.size': '1024',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': ownFile,
  };
  const properties = {
    ...keys,
    'inter.broker.listener.name': 'SSL',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': authorityFile,
  };
  const ports = [tlsPort];
  while (ports.length < nodeCount) ports.push(await freePort());
  return {
    secured: nodes =>
      nodes.map((node, index) => ({
        ...node,
        properties: { ...node.properties, ...properties },
        tlsPort: ports[index]!,
      })),
    access: { port: tlsPort, ports, authorityFile, ownFile },
    options: {
      port,
      controllerPort,
      properties: {
        listeners: `${listeners},CONTROLLER://127.0.0.1:${controllerPort}`,
        'advertised.listeners': listeners,
        ...keys,
      },
    },
  };
}
