import { readFileSync } from 'node:fs';
import type { BrokerLaunch } from '../../support/processes/broker-process.ts';
import { snippetWith } from '../../support/manual/document-snippets.ts';
import { addSecuredListeners } from '../../support/secured-listeners/add-secured-listeners.ts';
import { type Properties, secured } from '../../support/secured-listeners/security.ts';
import type { Address } from './shop.ts';
import { KraftCluster, type AdministeredCluster, testFolder } from './administered-cluster.ts';

const SOURCE_FILE = snippetWith('^# /etc/odradek/mirrors/old.properties');

export interface Side<Kind extends AdministeredCluster> {
  readonly site: Kind;
  readonly address: Address;
}

/** Three nodes with TLS, SCRAM and ACLs. Only the administrator of the check uses the listener without a login. */
export async function startSecured(
  launch: BrokerLaunch,
  more: readonly string[] = [],
  properties: Properties = {},
): Promise<Side<KraftCluster>> {
  const { nodes, formatArguments, clients } = secured(testFolder('keys'));
  const site = await KraftCluster.create({
    launch,
    properties: { ...nodes, ...properties, 'super.users': `${nodes['super.users']};User:ANONYMOUS` },
    formatArguments: [...formatArguments, ...more],
  });
  const addresses = await Promise.all(
    site.cluster.nodes.map(node => addSecuredListeners(node.process.configFile)),
  );
  await site.cluster.start();
  return { site, address: { bootstrap: addresses.join(','), login: clients.app } };
}

/** Gives `target` the manual's file for the mirror `old`. */
export function placeSourceFile(
  target: KraftCluster,
  { address }: Side<AdministeredCluster>,
  password: string,
): void {
  const file = SOURCE_FILE.replace('old-1:9094,old-2:9094', address.bootstrap);
  target.place('old.properties', file.replace('change-me', password));
  target.place('old-authority.pem', readFileSync(address.login!['ssl.truststore.location']!, 'utf8'));
}
