import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import type { PlanOptions } from '../../../../common/client/reassignment/reassignment-planner.ts';
import { changeReplicationFactor } from '../../../../common/client/reassignment/replication-factor.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { whileMoving } from '../cluster/plan-advice.ts';
import { progressPrinter } from '../cluster/progress-line.ts';
import { printPlan } from '../cluster/print-plan.ts';

/** `odradek topic alter -r`: prints the plan, and the progress until all partitions have `factor` replicas. */
export async function alterReplicas(
  context: ToolContext,
  client: ClusterClient,
  topics: readonly string[],
  factor: number,
  { throttle, concurrency, acceptCrowding }: MoveLimits & PlanOptions,
): Promise<void> {
  await whileMoving(
    context,
    changeReplicationFactor(client, topics, factor, {
      throttle,
      concurrency,
      acceptCrowding,
      onNotice: text => context.print(text),
      onPlanned: plan => printPlan(context, plan),
      onProgress: progressPrinter(context),
    }),
  );
  for (const topic of topics) context.print(`${topic} has a replication factor of ${factor}`);
}
