import { withAdmin } from '../admin/with-admin.ts';
import type { SupervisedNode } from '../node-supervisor.ts';
import { holders, stopServers } from '../server-stop.ts';
import { type ToolContext, ToolError } from '../tool-context.ts';
import { addressesOf, type HostAccess, isInSync, waitFor } from './host-nodes.ts';

const STOP_SECONDS = 120;

/**
 * Stops the nodes that run one after the other, and waits until their supervisor has started each again and all its
 * replicas are in sync. The first node, which may be the controller, is the last.
 */
export async function restartInTurn(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { commandConfig, timeout }: HostAccess,
): Promise<void> {
  const running = nodes.filter(node => processOf(context, node) !== undefined);
  if (running.length === 0)
    throw new ToolError("none of the brokers runs: start them with 'odradek host start'");
  await withAdmin(context, { bootstrapServer: addressesOf(running), commandConfig }, async admin => {
    for (const node of running.toReversed()) {
      const { nodeId, metadataLogDir } = node.config;
      await waitFor(context, timeout, `broker ${nodeId} is not in sync`, () => isInSync(admin, node));
      const before = processOf(context, node);
      await stopServers(context, {
        node: metadataLogDir,
        signal: 'TERM',
        timeout: STOP_SECONDS,
        ...{ all: false, nodeId: undefined, processRole: undefined },
      });
      const isBack = async (): Promise<boolean> => {
        const now = processOf(context, node);
        return now !== undefined && now !== before && (await isInSync(admin, node));
      };
      await waitFor(context, timeout, `broker ${nodeId} has not come back, or is not in sync`, isBack);
      context.print(`Broker ${nodeId} is in sync again`);
    }
  });
}

function processOf(context: ToolContext, { config }: SupervisedNode): number | undefined {
  return holders(context, [config.metadataLogDir])[0];
}
