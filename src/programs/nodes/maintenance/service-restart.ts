import { ToolError } from '../../../common/base/tool-error.ts';
import type { HostAndPort } from '../../../common/config/listeners.ts';
import type { Administration } from '../../../common/runtime/administration.ts';
import { loadConfig } from '../configuration-files.ts';
import { formattedNodes, hasReplicas, type HostFile, supervisorOf } from '../host/host-nodes.ts';
import { SERVICE, STATE_DIRECTORY } from '../layout.ts';
import { serviceAccount, serviceEnvironment, serviceFailure, unitProperty } from '../install/service.ts';
import type { NodeContext } from '../node-context.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import type { Restart } from './maintenance.ts';
import { ownMetadata } from './own-metadata.ts';

/* The nodes that this machine's service runs, and their restart by systemd. */

/** Returns the nodes of the service, the first one first, and the context in which the service reads its files. */
export async function serviceNodes<Context extends NodeContext>(
  caller: Context,
  admin: Administration,
  file: HostFile,
): Promise<{ context: Context; nodes: SupervisedNode[] }> {
  if (!admin.isRoot) throw new ToolError("only root can read the node's file: run this with sudo");
  await serviceAccount(admin);
  const environment = await serviceEnvironment(admin, caller.runtime.disk);
  const context = { ...caller, workingDirectory: STATE_DIRECTORY, environment };
  const { config } = loadConfig(context, file.config, file.override);
  const isHost = (await unitProperty(admin, SERVICE, 'ExecStart')).includes(' host start ');
  // The service may still run several brokers although its drop-in is gone.
  const own = { path: file.config, overrides: file.override, config };
  const nodes = isHost || supervisorOf(context, own) !== undefined ? formattedNodes(context, file) : [];
  return {
    context,
    nodes: nodes.length > 0 ? nodes : [own],
  };
}

/** Runs `work` with the rights of the service, or with those of root if a drop-in has given the service other ones. */
export async function asService<T>(admin: Administration, work: () => Promise<T>): Promise<T> {
  const account = await serviceAccount(admin);
  const isUsual =
    (await unitProperty(admin, SERVICE, 'User')) === account.name &&
    (await unitProperty(admin, SERVICE, 'Group')) === account.name &&
    (await unitProperty(admin, SERVICE, 'SupplementaryGroups')) === '';
  return await (isUsual ? admin.as(account, work) : work());
}

/** The addresses of the brokers in a node's own metadata, for a node that does not answer. Empty if it is unreadable. */
export function knownBrokers(
  context: NodeContext,
  node: SupervisedNode,
  listenerName: string,
): HostAndPort[] {
  const brokers = ownMetadata(context, node)?.cluster.brokers.values() ?? [];
  return [...brokers].flatMap(({ listeners }) => listeners.get(listenerName) ?? []);
}

/** The nodes that must run after a start. With fewer cores, a host leaves out brokers without replicas. */
export function awaitedIds(context: NodeContext, nodes: readonly SupervisedNode[]): number[] {
  return nodes
    .filter((node, slot) => slot === 0 || hasReplicas(context, node))
    .map(node => node.config.nodeId);
}

export function serviceRestart(
  context: NodeContext,
  admin: Administration,
  nodes: readonly SupervisedNode[],
): Restart {
  let pid: string | undefined;
  return {
    awaited: awaitedIds(context, nodes),
    status: () => unitProperty(admin, SERVICE, 'StatusText'),
    async run() {
      context.print(`Restarting ${SERVICE}.service`);
      await admin.run('systemctl', ['reset-failed', SERVICE]);
      if ((await unitProperty(admin, SERVICE, 'NeedDaemonReload')) === 'yes')
        await admin.run('systemctl', ['daemon-reload']);
      const { exitCode, errorOutput } = await admin.run('systemctl', ['restart', SERVICE]);
      pid = await unitProperty(admin, SERVICE, 'MainPID');
      if (exitCode !== 0 || pid === '0') throw await serviceFailure(admin, errorOutput);
    },
    async lack() {
      if ((await unitProperty(admin, SERVICE, 'MainPID')) !== pid) throw await serviceFailure(admin);
      return undefined;
    },
  };
}
