import { join } from 'node:path';
import { GROWTH_DELAY_MS } from '../../../../broker/controller/topics/internal-topics.ts';
import { sleep } from '../../../../common/runtime/waits.ts';
import { decommission } from '../cluster/decommission.ts';
import { progressPrinter } from '../cluster/progress-line.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import { lowerReplicationFactors } from '../../../../common/client/reassignment/decommission.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { describeCluster } from '../../../../common/client/cluster/cluster-nodes.ts';
import { rebalance } from '../cluster/rebalance.ts';
import { whileMoving } from '../cluster/plan-advice.ts';
import type { NodeSupervisor } from '../../../nodes/node-supervisor.ts';
import type { SupervisedNode } from '../../../nodes/supervised-node.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { waitPatiently } from '../../../nodes/maintenance/patient-wait.ts';
import { type HostAccess, isInSync, withHost } from './host-client.ts';
import { parseLogDirectoryName } from '../../../../broker/log/format/log-file-names.ts';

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
  { login, timeout, throttle, concurrency }: HostAccess & MoveLimits,
): Promise<void> {
  const limits = { throttle, concurrency };
  return withHost(context, nodes, login, async host => {
    const { client } = host;
    let leaving = surplus;
    await waitPatiently(context, timeout, { reason: 'no broker answers' }, async () => {
      const { brokers } = await describeCluster(client);
      leaving = surplus.filter(({ config }) => brokers.some(({ id }) => id === config.nodeId));
      return undefined;
    });
    for (const node of leaving) supervisor.start(node);
    for (const node of [...nodes, ...leaving]) {
      const lack = { reason: `broker ${node.config.nodeId} is not in sync`, advice: 'Its log says why.' };
      await waitPatiently(context, timeout, lack, async () =>
        (await isInSync(host, node)) ? undefined : lack,
      );
    }
    // Internal topics gain replicas on brokers that have just joined. Wait for that, so that it does not disturb the
    // plan.
    await sleep(context.runtime.timers, GROWTH_DELAY_MS + 1_000);
    if (leaving.length === 0) return rebalance(context, client, { execute: true, json: false, ...limits });
    const ids = leaving.map(({ config }) => config.nodeId);
    await dropReplicas(context, client, ids, limits);
    for (const { config } of leaving.toReversed()) {
      const stop = () => supervisor.retire(config.nodeId);
      const options = { removeVoter: false, avoided: ids, stop, ...limits };
      if (await decommission(context, client, config.nodeId, options))
        await removeDeletedReplicas(context, config.logDirs);
    }
  });
}

/** The broker has stopped for good before `file.delete.delay.ms` was over, so nobody else would free this space. */
async function removeDeletedReplicas(
  { runtime: { disk } }: ToolContext,
  logDirs: readonly string[],
): Promise<void> {
  for (const directory of logDirs) {
    for (const { name } of disk.readDirectorySync(directory))
      if (parseLogDirectoryName(name)?.kind === 'delete') await disk.removeTree(join(directory, name));
  }
}

/** A partition cannot have more replicas than there will be brokers. */
async function dropReplicas(
  context: ToolContext,
  client: ClusterClient,
  leaving: readonly number[],
  limits: MoveLimits,
): Promise<void> {
  await whileMoving(
    context,
    lowerReplicationFactors(client, leaving, {
      ...limits,
      onPlanned({ changes }, factorMax) {
        const topics = [...new Set(changes.map(({ topic }) => topic))].join(', ');
        context.print(
          `Lowering the replication factor to ${factorMax}, the number of brokers that stay: ${topics}`,
        );
      },
      onNotice: text => context.print(text),
      onProgress: progressPrinter(context),
    }),
  );
}
