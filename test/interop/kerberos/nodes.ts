import { join } from 'node:path';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import type { BrokerProcess } from '../../support/processes/broker-process.ts';
import { ClusterProcess, type NodeOptions } from '../../support/processes/cluster-process.ts';
import { propertiesOf, snippetWith } from '../../support/manual/document-snippets.ts';
import { freePort } from '../../support/processes/free-ports.ts';
import { type NodeProperties, ONE_REPLICA } from '../../support/config/node-properties.ts';
import { odradek } from '../../support/processes/odradek-process.ts';
import type { CommandResult } from '../../support/processes/run-command.ts';
import { runTool } from '../../support/commands/tool-runner.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';
import { REALM, type Realm } from './realm.ts';

/** The principal of all nodes. */
export const NODE = 'kafka/localhost';

/** The file of the manual for the tickets of `kinit`. */
export const CACHE_CLIENT = snippetWith('Krb5LoginModule required useTicketCache=true');

/** Formats nodes with the file of the manual, which has GSSAPI on every listener. Starts nothing. */
export async function createNodes(
  realm: Realm,
  label: string,
  nodes: readonly NodeOptions[],
): Promise<ClusterProcess> {
  return ClusterProcess.create({
    workDirectory: join(realm.folder, label),
    nodes: await Promise.all(nodes.map(node => withKerberos(realm, node))),
    baseProperties: ONE_REPLICA,
  });
}

/** As {@link createNodes}, for one node that is broker and controller. */
export async function createNode(
  realm: Realm,
  label: string,
  properties: NodeProperties = {},
): Promise<BrokerProcess> {
  const node: NodeOptions = { id: 1, roles: ['broker', 'controller'], launch: odradek(), properties };
  return (await createNodes(realm, label, [node])).node(1).process;
}

async function withKerberos(realm: Realm, node: NodeOptions): Promise<NodeOptions> {
  const [port, controllerPort] = [await freePort(), await freePort()];
  const manual = snippetWith('listener.name.controller.gssapi.sasl.jaas.config')
    .replaceAll('kafka1.example.com', 'localhost')
    .replaceAll('EXAMPLE.COM', REALM)
    .replaceAll('/etc/kafka/kafka.keytab', realm.keytabOf(NODE))
    .replace(/:909([23])\b/g, (_, last) => `:${last === '2' ? port : controllerPort}`);
  const isBroker = node.roles.includes('broker');
  const properties = {
    'advertised.listeners': null,
    ...propertiesOf(manual),
    ...(!isBroker && {
      listeners: `CONTROLLER://localhost:${controllerPort}`,
      'inter.broker.listener.name': null,
    }),
    ...(!node.roles.includes('controller') && { listeners: `CLIENTS://localhost:${port}` }),
    ...node.properties,
  };
  const ready = () => answersVersions(isBroker ? port : controllerPort);
  return { ...node, host: 'localhost', port, controllerPort, properties, ready };
}

/** ApiVersions is answered before a login. */
async function answersVersions(port: number): Promise<boolean> {
  let client: WireClient | undefined;
  try {
    client = await WireClient.open(port, { patienceMs: BRIEF_PATIENCE_MS });
    await client.send(API_VERSIONS, 0, {});
    return true;
  } catch {
    await new Promise(resolve => setTimeout(resolve, 100));
    return false;
  } finally {
    client?.close();
  }
}

/** Runs a command of `odradek` at a broker, with a client's file and no ticket of an earlier command. */
export function command(bootstrap: string, clientFile: string, ...words: string[]): Promise<CommandResult> {
  return runTool([...words, '-b', bootstrap, '--command-config', clientFile], { environment: process.env });
}

/** The arguments with which kcat uses the tickets of `kinit`. */
export function kcatArguments(bootstrap: string): string[] {
  const settings = ['security.protocol=SASL_PLAINTEXT', 'sasl.kerberos.min.time.before.relogin=0'];
  return ['-b', bootstrap, ...settings.flatMap(setting => ['-X', setting])];
}
