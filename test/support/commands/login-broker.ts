import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestBroker } from '../in-process/test-broker.ts';
import { temporaryFolder } from '../processes/broker-target.ts';

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required';

/** The lines of a client's file for a login without TLS. */
export function loginLines(mechanism: string, user: string, password: string): string[] {
  return [
    'security.protocol=SASL_PLAINTEXT',
    `sasl.mechanism=${mechanism}`,
    `sasl.jaas.config=${mechanism === 'PLAIN' ? PLAIN : SCRAM} username="${user}" password="${password}";`,
  ];
}

/**
 * A broker with an open listener, and one at `secured` for SCRAM and for the PLAIN user `shop` with the password
 * `shop-secret`. `file` writes a file into a folder of its own, and returns its path.
 */
export async function loginBroker(properties: Readonly<Record<string, string>> = {}) {
  const broker = await TestBroker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,CONTROLLER://127.0.0.1:0',
      'advertised.listeners': 'PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      'listener.name.clients.plain.sasl.jaas.config': `${PLAIN} user_shop="shop-secret";`,
      'metrics.listener': '127.0.0.1:0',
      ...properties,
    },
  });
  const folder = temporaryFolder('logins');
  return {
    broker,
    directory: folder.path,
    secured: `127.0.0.1:${broker.portOf('CLIENTS')}`,
    file(name: string, content: string | Buffer | readonly string[]): string {
      const path = join(folder.path, name);
      writeFileSync(path, Array.isArray(content) ? content.join('\n') : (content as string | Buffer));
      return path;
    },
    /** The number of logins that the broker has refused. */
    async refusals(): Promise<number> {
      const page = await (await fetch(`http://127.0.0.1:${broker.metricsPort}/metrics`)).text();
      const counts = page.matchAll(/^\w*failed_authentication_total\S* (\d+)/gm);
      return Array.from(counts).reduce((sum, [, count]) => sum + Number(count), 0);
    },
    async close(): Promise<void> {
      await broker.close();
      folder.remove();
    },
  };
}

export type LoginBroker = Awaited<ReturnType<typeof loginBroker>>;
