import { readFileSync, writeFileSync } from 'node:fs';
import { freePorts } from '../processes/free-ports.ts';

/**
 * Adds the listeners CLIENTS and BROKERS to a broker's file, and returns the address of CLIENTS. The plain listener
 * stays for the probes of `ClusterProcess`; its anonymous user has no rights.
 */
export async function addSecuredListeners(configFile: string): Promise<string> {
  const [clients, brokers] = (await freePorts(2)).map(port => `127.0.0.1:${port}`);
  const text = readFileSync(configFile, 'utf8')
    .replace(/^(advertised\.)?listeners=/gm, `$&CLIENTS://${clients},BROKERS://${brokers},`)
    .replace('inter.broker.listener.name=PLAINTEXT', 'inter.broker.listener.name=BROKERS');
  writeFileSync(configFile, text);
  return clients!;
}
