import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import { ongoingText } from '../../../../common/client/reassignment/rebalance.ts';
import { changeReplicationFactor } from '../../../../common/client/reassignment/replication-factor.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { withPlanAdvice } from '../cluster/plan-advice.ts';
import { progressPrinter } from '../cluster/progress-line.ts';
import { printPlan } from '../cluster/rebalance.ts';

/** `odradek topic alter -r`: prints the plan, and the progress until all partitions have `factor` replicas. */
export async function alterReplicas(
  context: ToolContext,
  client: ClusterClient,
  topics: readonly string[],
  factor: number,
  { throttle, concurrency }: MoveLimits,
): Promise<void> {
  await withPlanAdvice(
    changeReplicationFactor(client, topics, factor, {
      throttle,
      concurrency,
      onWaiting: ongoing => context.print(`Waiting for ${ongoingText(ongoing)}`),
      onPlanned: ({ view, changes }) => {
        if (changes.length > 0) printPlan(context, view, changes);
      },
      onProgress: progressPrinter(context),
    }),
  );
  for (const topic of topics) context.print(`${topic} has a replication factor of ${factor}`);
}
