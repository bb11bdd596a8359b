import { KafkaError } from '../../protocol/errors.ts';
import type { AdminClient } from '../admin/admin-client.ts';
import { withAdmin } from '../admin/with-admin.ts';
import type { SupervisedNode } from '../node-supervisor.ts';
import { holders, stopServers } from '../server-stop.ts';
import { type ToolContext, ToolError } from '../tool-context.ts';

const POLL_MS = 200;
const STOP_SECONDS = 120;

interface RestartOptions {
  readonly commandConfig: string | undefined;
  /** In seconds, for each broker. */
  readonly timeout: number;
}

/**
 * Stops the nodes that run one after the other, and waits until their supervisor has started each again and all its
 * replicas are in sync. The first node, which may be the controller, is the last.
 */
export async function restartInTurn(
  context: ToolContext,
  nodes: readonly SupervisedNode[],
  { commandConfig, timeout }: RestartOptions,
): Promise<void> {
  const running = nodes.filter(node => processOf(context, node) !== undefined);
  if (running.length === 0)
    throw new ToolError("none of the brokers runs: start them with 'odradek host start'");
  const bootstrapServer = running
    .map(
      ({
        config: {
          advertisedListeners: [first],
        },
      }) => `${first!.host}:${first!.port}`,
    )
    .join();
  await withAdmin(context, { bootstrapServer, commandConfig }, async admin => {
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

/** Whether the broker serves, and all its replicas are in sync, as it knows itself. */
async function isInSync(admin: AdminClient, { config }: SupervisedNode): Promise<boolean> {
  const { host, port } = config.advertisedListeners[0]!;
  try {
    const { brokers } = await admin.describeCluster();
    if (brokers.find(({ id }) => id === config.nodeId)?.fenced !== false) return false;
    const partitions = await admin.partitions({ host, port });
    return partitions.every(
      ({ replicas, isr }) => !replicas.includes(config.nodeId) || isr.includes(config.nodeId),
    );
  } catch (error) {
    // It does not listen yet, or no other broker does.
    if (!(error instanceof KafkaError)) throw error;
    return false;
  }
}

async function waitFor(
  { runtime: { clock, timers } }: ToolContext,
  seconds: number,
  problem: string,
  condition: () => Promise<boolean>,
): Promise<void> {
  const deadlineMs = clock.monotonicMs() + seconds * 1_000;
  while (!(await condition())) {
    if (clock.monotonicMs() >= deadlineMs) {
      throw new ToolError(
        `${problem} after ${seconds} s: the other brokers go on as they are. See its log for why`,
      );
    }
    await new Promise<void>(resolve => timers.after(POLL_MS, resolve));
  }
}
