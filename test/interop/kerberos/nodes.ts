import { join } from 'node:path';
import { API_VERSIONS } from '../../../src/common/protocol/messages/18-api-versions.ts';
import { type BrokerLaunch, type BrokerOptions, BrokerProcess } from '../../support/broker-process.ts';
import { propertiesOf, snippetWith } from '../../support/document-snippets.ts';
import { freePort } from '../../support/free-ports.ts';
import { odradek } from '../../support/odradek-process.ts';
import type { CommandResult } from '../../support/run-command.ts';
import { runTool } from '../../support/tool-runner.ts';
import { BRIEF_PATIENCE_MS, WireClient } from '../../support/wire/wire-client.ts';
import { REALM, type Realm } from './realm.ts';

/** The principal of all nodes. */
export const NODE = 'kafka/localhost';

/** The file of the manual for the tickets of `kinit`. */
export const CACHE_CLIENT = snippetWith('Krb5LoginModule required useTicketCache=true');

/** Formats a combined node with the file of the manual, which has GSSAPI on every listener. Starts nothing. */
export async function createNode(
  realm: Realm,
  label: string,
  options: Partial<BrokerOptions> = {},
  launch: BrokerLaunch = odradek(),
): Promise<BrokerProcess> {
  const { port = await freePort(), controllerPort = await freePort() } = options;
  const manual = snippetWith('listener.name.controller.gssapi.sasl.jaas.config')
    .replaceAll('kafka1.example.com', 'localhost')
    .replaceAll('EXAMPLE.COM', REALM)
    .replaceAll('/etc/kafka/kafka.keytab', realm.keytabOf(NODE))
    .replace(/:909([23])\b/g, (_, last) => `:${last === '2' ? port : controllerPort}`);
  const properties = {
    'controller.quorum.voters': `1@localhost:${controllerPort}`,
    'advertised.listeners': null,
    ...propertiesOf(manual),
    ...options.properties,
  };
  const servedPort = options.properties?.['process.roles'] === 'controller' ? controllerPort : port;
  return await BrokerProcess.create(launch, {
    workDirectory: join(realm.folder, label),
    host: 'localhost',
    ready: () => answersVersions(servedPort),
    ...options,
    port,
    controllerPort,
    properties,
  });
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
