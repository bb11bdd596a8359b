import { dirname } from 'node:path';
import { readMetaProperties } from '../../../broker/log/directories/meta-properties.ts';
import { registeredNodes } from '../../../broker/membership/unowned-data.ts';
import type { BrokerDescription } from '../../../common/client/cluster/cluster-nodes.ts';
import { nodesOf } from '../host/host-nodes.ts';
import { hostOf } from '../security/bundle.ts';
import { formatDirectories } from './first-format.ts';
import type { Installation } from './installation.ts';
import { CONFIGURATION_PATH, DROP_IN, SERVICE } from './layout.ts';
import { unitProperty } from './service.ts';

/* The brokers that `odradek host start` runs beside the node of the bundle. They are lost with its disk. */

async function runsHost({ admin }: Installation): Promise<boolean> {
  return (await unitProperty(admin, SERVICE, 'ExecStart')).includes(' host start ');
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
  if (!(await runsHost(installation))) return;
  const registered = registeredNodes(disk, config.metadataLogDir);
  let count = 1;
  while (registered?.has(config.nodeId + count)) count++;
  const { clusterId } = readMetaProperties(disk, config.metadataLogDir)!;
  const kind = config.quorumVoters.length > 0 ? 'fixed' : 'none';
  for (const node of nodesOf(context, { config: CONFIGURATION_PATH, override: [] }, count).slice(1)) {
    if (readMetaProperties(disk, node.config.metadataLogDir) !== undefined) continue;
    const broker = { ...installation, config: node.config };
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
    ({ id, host, fenced }) => fenced && host === hostOf(config) && id !== config.nodeId,
  );
  if (missing.length === 0 || (await runsHost(installation))) return;
  context.complain(
    `Warning: the cluster also has broker ${missing.map(({ id }) => id).join(', ')} on this machine, and the service ` +
      `runs only node ${config.nodeId}. To run all of them:`,
  );
  context.complain(`  sudo cp /usr/lib/odradek/config/systemd/host.conf ${dirname(DROP_IN)}/`);
  context.complain(`  sudo systemctl stop ${SERVICE} && sudo odradek node install`);
}
