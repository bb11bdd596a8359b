import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import type { Plan } from '../../../../common/client/reassignment/plan.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import { previewRebalance, rebalanceCluster } from '../../../../common/client/reassignment/rebalance.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { whileMoving, withPlanAdvice } from './plan-advice.ts';
import { printPlan } from './print-plan.ts';
import { progressPrinter } from './progress-line.ts';

export interface RebalanceOptions extends MoveLimits {
  readonly execute: boolean;
  readonly json: boolean;
}

/** `odradek cluster rebalance`: shows a plan, and carries it out if that is wanted. */
export async function rebalance(
  context: ToolContext,
  client: ClusterClient,
  { execute, json, throttle, concurrency }: RebalanceOptions,
): Promise<void> {
  const show = (plan: Plan): void => (json ? printJson(context, plan) : printPlan(context, plan));
  const say = (line: string): void => {
    if (!json) context.print(line);
  };
  if (!execute) {
    const plan = await withPlanAdvice(previewRebalance(client));
    show(plan);
    if (plan.changes.length > 0) {
      say('');
      say('Nothing has been moved: --execute carries the plan out.');
    }
    return;
  }
  const { plan, hasLeaders } = await whileMoving(
    context,
    rebalanceCluster(client, {
      throttle,
      concurrency,
      onNotice: text => (json ? context.complain(text) : context.print(text)),
      onPlanned: show,
      onProgress: json ? () => {} : progressPrinter(context),
    }),
  );
  if (plan.changes.length > 0)
    say(`Done: replicas ${hasLeaders ? 'and leaders ' : ''}are where the plan has them.`);
}

/** Prints the JSON format of kafka-reassign-partitions, with additional fields. */
function printJson(context: ToolContext, { changes, brokers, notes }: Plan): void {
  const partitions = changes.map(({ topic, partition, from, to, directories, bytes }) => ({
    topic,
    partition,
    replicas: to,
    ...(directories.length === 0
      ? {}
      : { log_dirs: to.map(id => directories.find(({ broker }) => broker === id)?.to ?? 'any') }),
    currentReplicas: from,
    bytes,
  }));
  context.print(JSON.stringify({ version: 1, partitions, brokers, notes }, null, 2));
}
