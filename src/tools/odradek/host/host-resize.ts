import { GROWTH_DELAY_MS } from '../../../controller/internal-topics.ts';
import type { AdminClient } from '../../../client/admin/admin-client.ts';
import { plannedPartitions, readSettledCluster } from '../cluster/cluster-view.ts';
import { decommission } from '../cluster/decommission.ts';
import type { MoveLimits } from '../cluster/move-limits.ts';
import { progressPrinter } from '../cluster/progress-line.ts';
import { ReassignmentExecutor } from '../cluster/reassignment-executor.ts';
import { planFewerReplicas } from '../../../client/reassignment/reassignment-planner.ts';
import { rebalance } from '../cluster/rebalance.ts';
import { withAdmin } from '../../frame/with-admin.ts';
import type { NodeSupervisor, SupervisedNode } from '../../../nodes/node-supervisor.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { addressesOf, type HostAccess, isInSync, waitFor } from './host-nodes.ts';

export interface HostSize {
  /** The brokers that the host is to have; they have been started. */
  readonly nodes: readonly SupervisedNode[];
  /** Further brokers that have run on it before. */
  readonly surplus: readonly SupervisedNode[];
}

/**
 * Makes the cluster fit the number of brokers of a host, while clients are served. Surplus brokers that are still
 * registered are started, emptied, unregistered and stopped; if there are none, partitions are spread over all brokers.
 * The cluster itself holds all progress, so that a second run goes on after an interruption.
 */
export function resizeHost(
  context: ToolContext,
  supervisor: NodeSupervisor,
  { nodes, surplus }: HostSize,
  { commandConfig, timeout, throttle, concurrency }: HostAccess & MoveLimits,
): Promise<void> {
  const limits = { throttle, concurrency };
  return withAdmin(context, { bootstrapServer: addressesOf(nodes), commandConfig }, async admin => {
    let leaving = surplus;
    await waitFor(context, timeout, 'no broker answers', async () => {
      const { brokers } = await admin.describeCluster();
      leaving = surplus.filter(({ config }) => brokers.some(({ id }) => id === config.nodeId));
      return true;
    });
    for (const node of leaving) supervisor.start(node);
    for (const node of [...nodes, ...leaving]) {
      await waitFor(context, timeout, `broker ${node.config.nodeId} is not in sync`, () =>
        isInSync(admin, node),
      );
    }
    // Internal topics get replicas on brokers that have just joined: that must not cross a plan.
    await new Promise<void>(resolve => context.runtime.timers.after(GROWTH_DELAY_MS + 1_000, resolve));
    if (leaving.length === 0) return rebalance(context, admin, { execute: true, json: false, ...limits });
    const ids = leaving.map(({ config }) => config.nodeId);
    await dropReplicas(context, admin, ids, limits);
    for (const id of ids.toReversed()) {
      const stop = () => supervisor.retire(id);
      await decommission(context, admin, id, { removeVoter: false, avoided: ids, stop, ...limits });
    }
  });
}

/** A partition cannot have more replicas than there will be brokers. */
async function dropReplicas(
  context: ToolContext,
  admin: AdminClient,
  leaving: readonly number[],
  limits: MoveLimits,
): Promise<void> {
  const { brokers } = await admin.describeCluster();
  const options = { onProgress: progressPrinter(context), ...limits };
  const executor = new ReassignmentExecutor(context.runtime, admin, brokers, options);
  await executor.finishOngoing();
  // Brokers that are down count: they will be back.
  const factorMax = brokers.length - leaving.length;
  const partitions = plannedPartitions(await readSettledCluster(context.runtime, admin));
  const plan = planFewerReplicas(leaving, factorMax, partitions);
  if (plan.length === 0) return;
  const topics = [...new Set(plan.map(({ topic }) => topic))].join(', ');
  context.print(
    `Lowering the replication factor to ${factorMax}, the number of brokers that stay: ${topics}`,
  );
  await executor.execute(plan);
}
