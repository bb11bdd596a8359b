import { bytesText } from '../../../../common/base/text/bytes-text.ts';
import { textTable } from '../../frame/text-table.ts';
import type { ToolContext } from '../../frame/tool-context.ts';
import { type ClusterView, loadOf, sizedPartitions } from '../../../../common/client/admin/cluster-view.ts';
import { progressPrinter } from './progress-line.ts';
import { withPlanAdvice } from './plan-advice.ts';
import type { MoveLimits } from '../../../../common/client/reassignment/reassignment-executor.ts';
import type { PlannedChange } from '../../../../common/client/reassignment/reassignment-planner.ts';
import {
  ongoingText,
  previewRebalance,
  rebalanceCluster,
  type RebalancePlan,
} from '../../../../common/client/reassignment/rebalance.ts';
import type { ClusterClient } from '../../../../common/client/cluster/cluster-client.ts';
import { partitionKey } from '../../../../common/client/cluster/topic-partition.ts';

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
  const show = ({ view, changes }: RebalancePlan): void =>
    json ? printJson(context, changes) : printPlan(context, view, changes);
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
  const { changes } = await withPlanAdvice(
    rebalanceCluster(client, {
      throttle,
      concurrency,
      onWaiting: ongoing => say(`Waiting for ${ongoingText(ongoing)}`),
      onPlanned: show,
      onProgress: json ? () => {} : progressPrinter(context),
    }),
  );
  if (changes.length > 0) say('Done: replicas and leaders are where the plan has them.');
}

function printJson(context: ToolContext, plan: readonly PlannedChange[]): void {
  // The JSON format of kafka-reassign-partitions, with additional fields.
  const partitions = plan.map(({ topic, partition, from, to, bytes }) => ({
    topic,
    partition,
    replicas: to,
    currentReplicas: from,
    bytes,
  }));
  context.print(JSON.stringify({ version: 1, partitions }, null, 2));
}

export function printPlan(context: ToolContext, view: ClusterView, plan: readonly PlannedChange[]): void {
  if (plan.length === 0) {
    const waiting = view.partitions.filter(({ leader, replicas }) => leader !== replicas[0]).length;
    context.print(
      waiting === 0
        ? 'Replicas and leaders are spread evenly: there is nothing to move.'
        : `Replicas are spread evenly, but ${waiting} partitions are not led by their first replica, which is not in ` +
            'sync. Run this again when it is.',
    );
    return;
  }
  const before = sizedPartitions(view);
  const targets = new Map(plan.map(each => [partitionKey(each.topic, each.partition), each.to]));
  const after = before.map(each => ({
    ...each,
    replicas: targets.get(partitionKey(each.topic, each.partition)) ?? each.replicas,
  }));
  const rows = plan.map(({ topic, partition, from, to, bytes }) => [
    partitionKey(topic, partition),
    from.join(', '),
    to.join(', '),
    bytes === 0 && to.every(id => from.includes(id)) ? 'leader only' : bytesText(bytes),
  ]);
  for (const line of textTable(['partition', 'replicas', 'will be', 'copied'], rows)) context.print(line);
  context.print('');
  const change = (from: number | string, to: number | string): string =>
    from === to ? `${to}` : `${from} -> ${to}`;
  const loads = view.brokers.map(({ id, rack }) => {
    const [was, will] = [loadOf(id, before), loadOf(id, after)];
    return [
      String(id),
      rack ?? '',
      change(was.replicas, will.replicas),
      change(view.partitions.filter(({ leader }) => leader === id).length, will.preferred),
      change(bytesText(was.bytes), bytesText(will.bytes)),
    ];
  });
  for (const line of textTable(['broker', 'rack', 'replicas', 'leaders', 'size'], loads)) context.print(line);
  const bytes = plan.reduce((sum, each) => sum + each.bytes, 0);
  context.print('');
  context.print(`${plan.length} partitions change, ${bytesText(bytes)} are copied.`);
}
