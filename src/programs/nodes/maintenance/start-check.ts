import { ToolError } from '../../../common/base/tool-error.ts';
import { checkKerberosFiles } from '../../../common/security/kerberos/node-checks.ts';
import {
  lacksClientTrust,
  NO_CLIENT_TRUST,
  trustsNobody,
} from '../../../common/security/tls/handshake-check.ts';
import { readListenerTls, TlsProblem } from '../../../common/security/tls/listener-tls.ts';
import {
  firstTlsInputOf,
  isBetweenNodes,
  tlsListenersOf,
} from '../../../common/security/tls/node-listeners.ts';
import { directoriesOf } from '../format/storage-formatter.ts';
import { attempt } from '../install/installation.ts';
import type { NodeContext } from '../node-context.ts';
import type { SupervisedNode } from '../supervised-node.ts';
import { ownMetadata } from './own-metadata.ts';

const START_MB = 10;

/**
 * A node keeps running with a full disk, and with keys that have expired or whose files are gone, but cannot start with
 * them. Throws {@link ToolError} before such a restart. Call it with the rights of the nodes.
 */
export async function requireAbleToStart(
  context: NodeContext,
  nodes: readonly SupervisedNode[],
): Promise<void> {
  for (const node of nodes) {
    const reason =
      fullDisk(context, node) ?? unusableStore(context, node) ?? (await badKeytab(context, node));
    if (reason === undefined) continue;
    throw new ToolError(
      `node ${node.config.nodeId} would not start again, so nothing was stopped: ${reason}. Then run this again`,
    );
  }
}

function fullDisk({ runtime }: NodeContext, { config }: SupervisedNode): string | undefined {
  // A node starts without a log directory that is missing or dead.
  const full = directoriesOf(config).find(path =>
    attempt(() => runtime.disk.spaceSync(path).usableBytes < START_MB * 1e6),
  );
  return full && `the disk of ${full} is full. Free ${START_MB} MB there without removing the node's files`;
}

function unusableStore(context: NodeContext, node: SupervisedNode): string | undefined {
  const { clock, disk } = context.runtime;
  const { config } = node;
  for (const name of tlsListenersOf(config)) {
    try {
      const tls = readListenerTls(firstTlsInputOf(config, name, clock.wallMs()), path =>
        disk.readFileSync(path),
      );
      const isolation = name === config.controllerListenerNames[0] ? trustsNobody(name, tls) : undefined;
      if (isolation !== undefined) return isolation;
      const serves = config.listeners.some(({ listenerName }) => listenerName === name);
      if (
        serves &&
        isBetweenNodes(config, name) &&
        lacksClientTrust(tls) &&
        !hasDynamicStores(context, node, name)
      )
        return `the listener ${name} ${NO_CLIENT_TRUST}`;
    } catch (error) {
      if (!(error instanceof TlsProblem)) throw error;
      if (!hasDynamicStores(context, node, name)) return error.message;
    }
  }
  return undefined;
}

/** A start takes these in the place of those in the file, except on the listeners of the controllers. */
function hasDynamicStores(context: NodeContext, node: SupervisedNode, name: string): boolean {
  if (node.config.controllerListenerNames.includes(name)) return false;
  const keys = ownMetadata(context, node)?.configs.broker(node.config.nodeId).keys() ?? [];
  return [...keys].some(key => key.startsWith(`listener.name.${name.toLowerCase()}.ssl.`));
}

async function badKeytab({ runtime }: NodeContext, { config }: SupervisedNode): Promise<string | undefined> {
  return (await checkKerberosFiles(runtime, config)).find(({ kind }) => kind !== 'warning')?.message;
}
