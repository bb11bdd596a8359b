import { dirname } from 'node:path';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { registeredNodes } from '../../../broker/membership/unowned-data.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { nodesOf } from '../host/host-nodes.ts';
import { formatDirectories } from './first-format.ts';
import type { Installation } from './installation.ts';
import { CONFIGURATION_PATH, DROP_IN, HOST_FILE, SERVICE } from '../layout.ts';
import { unitProperty } from './service.ts';
import { BROKERS_MAX, formattedIndexes } from '../host/host-plan.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { interBrokerListenerOf } from '../node-client.ts';
import { brokerCountIn, startCommandsIn } from '../host/host-drop-in.ts';
import type { Finding } from './machine-checks.ts';

/* The brokers that `odradek host start` runs beside the node of the bundle. They are lost with its disk. */

/** Whether the drop-in of an earlier bundle is to be removed, so that the service runs one broker again. */
export function endsHost({ bundle, previous }: Installation): boolean {
  return previous?.files.has(HOST_FILE) === true && !bundle.files.has(HOST_FILE);
}

/** The command line of the service after this installation, if it runs several brokers. */
async function hostCommand(installation: Installation): Promise<string | undefined> {
  const { admin, files } = installation;
  if (endsHost(installation)) return undefined;
  const bundled = startCommandsIn(files.get(HOST_FILE)?.toString() ?? '').at(-1);
  const command = bundled ?? (await unitProperty(admin, SERVICE, 'ExecStart'));
  return command.includes(' host start ') ? command : undefined;
}

/** A further broker must leave the cluster before the service stops running it. */
export function checkFurtherBrokers(installation: Installation): Finding[] {
  const { context, config, files } = installation;
  const { disk } = context.runtime;
  const command = startCommandsIn(files.get(HOST_FILE)?.toString() ?? '').at(-1) ?? '';
  const count = endsHost(installation) ? 1 : brokerCountIn(command);
  if (count === undefined || command.includes(' --resize')) return [];
  const surplus = formattedIndexes(disk, config).flatMap(index =>
    index >= count ? config.nodeId + index : [],
  );
  const registered = surplus.length > 0 ? registeredNodes(disk, config.metadataLogDir) : undefined;
  const left = surplus.filter(id => registered?.has(id) ?? true);
  if (left.length === 0) return [];
  const message =
    `the service would no longer run broker ${left.join(', ')}. First roll out a ${HOST_FILE} with ` +
    `'--brokers ${count} --resize', and wait until 'odradek cluster status' no longer lists that broker`;
  return [{ check: 'data', message }];
}

/** The directories of the further brokers that the service has or will start. They lie beside those of the node. */
export async function furtherDirectories(installation: Installation, cores: number): Promise<string[]> {
  const { context, config, configuration } = installation;
  const command = await hostCommand(installation);
  if (command === undefined) return [];
  const wanted = brokerCountIn(command) ?? cores;
  const formatted = formattedIndexes(context.runtime.disk, config).map(index => index + 1);
  const count = Math.min(Math.max(1, wanted, ...formatted), BROKERS_MAX);
  return nodesOf(context, { config: configuration, override: [] }, count)
    .slice(1)
    .flatMap(node => directoriesOf(node.config));
}

/**
 * `odradek host start` formats only the brokers that the node's metadata does not know. This formats the others.
 * `requireMounts` throws if the directories of a broker are on a disk that is not mounted.
 */
export async function formatFurtherBrokers(
  installation: Installation,
  requireMounts: (broker: Installation) => void,
): Promise<void> {
  const { context, config } = installation;
  const { disk } = context.runtime;
  if ((await hostCommand(installation)) === undefined) return;
  const registered = registeredNodes(disk, config.metadataLogDir);
  let count = 1;
  while (registered?.has(config.nodeId + count)) count++;
  const { clusterId } = readMetaProperties(disk, config.metadataLogDir)!;
  const kind = config.quorumVoters.length > 0 ? 'fixed' : 'none';
  for (const node of nodesOf(context, { config: CONFIGURATION_PATH, override: [] }, count).slice(1)) {
    if (readMetaProperties(disk, node.config.metadataLogDir) !== undefined) continue;
    const broker = { ...installation, config: node.config, directories: directoriesOf(node.config) };
    requireMounts(broker);
    await formatDirectories(broker, { clusterId, initialVoters: { kind } });
  }
}

/** Warns of the brokers that the cluster expects on this machine, if its service runs only one. */
export async function warnOfMissingBrokers(
  installation: Installation,
  brokers: readonly BrokerDescription[],
): Promise<void> {
  const { context, config } = installation;
  const missing = brokers.filter(
    ({ id, host, fenced }) => fenced && host === interBrokerListenerOf(config).host && id !== config.nodeId,
  );
  if (missing.length === 0 || (await hostCommand(installation)) !== undefined) return;
  context.complain(
    `Warning: the cluster also has broker ${missing.map(({ id }) => id).join(', ')} on this machine, and the service ` +
      `runs only node ${config.nodeId}. To run all of them:`,
  );
  context.complain(`  sudo cp /usr/lib/odradek/config/systemd/host.conf ${dirname(DROP_IN)}/`);
  context.complain(`  sudo systemctl stop ${SERVICE} && sudo odradek node install`);
}
