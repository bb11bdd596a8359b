import { bytesText, textTable } from '../../frame/text-table.ts';
import { type ToolContext, ToolError } from '../../frame/tool-context.ts';
import {
  type ClusterView,
  loadOf,
  plannedPartitions,
  readSettledCluster,
  runningBrokers,
} from '../../../client/reassignment/cluster-view.ts';
import type { PlannedPartition } from '../../../client/reassignment/placement.ts';
import { progressPrinter } from './progress-line.ts';
import { type MoveLimits, ReassignmentExecutor } from '../../../client/reassignment/reassignment-executor.ts';
import { type PlannedChange, planRebalance } from '../../../client/reassignment/reassignment-planner.ts';
import type { ClusterClient } from '../../../client/cluster/cluster-client.ts';
import { partitionKey } from '../../../client/cluster/topic-partition.ts';
import { describeCluster } from '../../../client/cluster/cluster-nodes.ts';
import { listReassignments } from '../../../client/admin/reassignments.ts';
import { listPartitions } from '../../../client/admin/topics.ts';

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
  const onProgress = json ? () => {} : progressPrinter(context);
  const { brokers } = await describeCluster(client);
  const executor = new ReassignmentExecutor(client, brokers, {
    throttle,
    concurrency,
    onProgress,
  });
  const ongoing = await listReassignments(client);
  if (ongoing.length > 0) {
    const first = partitionKey(ongoing[0]!.topic, ongoing[0]!.partition);
    const what = `${ongoing.length} partitions that are being moved already, the first is ${first}`;
    if (!execute) throw new ToolError(`there are ${what}: wait for the end of that, then ask again`);
    if (!json) context.print(`Waiting for ${what}`);
    await executor.finishOngoing();
  } else if (execute) {
    await executor.removeThrottles();
  }
  const view = await readSettledCluster(client);
  const partitions = plannedPartitions(view);
  const moves = planRebalance(runningBrokers(view), partitions);
  const plan = [...moves, ...elections(view, moves)];
  if (json) printJson(context, plan);
  else printPlan(context, view, partitions, plan);
  if (plan.length === 0 || !execute) {
    if (plan.length > 0 && !json) context.print('\nNothing has been moved: --execute carries the plan out.');
    return;
  }
  await executor.execute(plan);
  await verify(client, plan);
  if (!json) context.print('Done: replicas and leaders are where the plan has them.');
}

/** Partitions that stay where they are, but are not led by their first replica although that is in sync. */
function elections({ partitions }: ClusterView, moves: readonly PlannedChange[]): PlannedChange[] {
  const moved = new Set(moves.map(({ topic, partition }) => partitionKey(topic, partition)));
  return partitions
    .filter(({ leader, replicas, isr }) => leader !== replicas[0] && isr.includes(replicas[0]!))
    .filter(({ topic, partition }) => !moved.has(partitionKey(topic, partition)))
    .map(({ topic, partition, replicas }) => ({ topic, partition, from: replicas, to: replicas, bytes: 0 }));
}

function printJson(context: ToolContext, plan: readonly PlannedChange[]): void {
  // The form that kafka-reassign-partitions takes and prints, with what is besides.
  const partitions = plan.map(({ topic, partition, from, to, bytes }) => ({
    topic,
    partition,
    replicas: to,
    currentReplicas: from,
    bytes,
  }));
  context.print(JSON.stringify({ version: 1, partitions }, null, 2));
}

function printPlan(
  context: ToolContext,
  view: ClusterView,
  before: readonly PlannedPartition[],
  plan: readonly PlannedChange[],
): void {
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
  context.print(`\n${plan.length} partitions change, ${bytesText(bytes)} are copied.`);
}

/** Holds what the cluster says against the plan. */
async function verify(client: ClusterClient, plan: readonly PlannedChange[]): Promise<void> {
  const now = new Map(
    (await listPartitions(client)).map(each => [partitionKey(each.topic, each.partition), each]),
  );
  const wrong = plan.flatMap(({ topic, partition, to }) => {
    const name = partitionKey(topic, partition);
    const found = now.get(name);
    if (found === undefined || found.replicas.join() === to.join()) return [];
    return [`${name}: replicas ${found.replicas.join(', ')} instead of ${to.join(', ')}`];
  });
  if (wrong.length > 0) {
    throw new ToolError(
      `somebody else has moved partitions meanwhile, or has cancelled the move:\n${wrong.join('\n')}`,
    );
  }
}
