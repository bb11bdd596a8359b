import { type ClusterView, sizedPartitions } from '../admin/cluster-view.ts';
import { listReassignments, type Reassignment } from '../admin/reassignments.ts';
import { listPartitions } from '../admin/topics.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import { PlanError } from './plan-error.ts';
import { ReassignmentExecutor, type TakeOverOptions } from './reassignment-executor.ts';
import { type PlannedChange, planRebalance } from './reassignment-planner.ts';
import { readSettledCluster, runningBrokers } from './settled-cluster.ts';

export interface RebalancePlan {
  /** The cluster before the changes. */
  readonly view: ClusterView;
  readonly changes: readonly PlannedChange[];
}

/** Plans an even spread of replicas and leaders, and changes nothing. Rejects while reassignments are in progress. */
export async function previewRebalance(client: ClusterClient): Promise<RebalancePlan> {
  // The client learns the addresses of all brokers from this request.
  await describeCluster(client);
  const ongoing = await listReassignments(client);
  if (ongoing.length > 0)
    throw new PlanError({ kind: 'already-moving' }, `there are ${ongoingText(ongoing)}`);
  return await makePlan(client);
}

/** Spreads replicas and leaders evenly, after the reassignments in progress. Resolves to the plan that it has run. */
export async function rebalanceCluster(
  client: ClusterClient,
  options: TakeOverOptions & { onPlanned(plan: RebalancePlan): void },
): Promise<RebalancePlan> {
  const { brokers } = await describeCluster(client);
  const executor = new ReassignmentExecutor(client, brokers, options);
  await executor.takeOver(options.onWaiting);
  const plan = await makePlan(client);
  options.onPlanned(plan);
  if (plan.changes.length > 0) {
    await executor.execute(plan.changes);
    await verify(client, plan.changes);
  }
  return plan;
}

/** Describes reassignments in progress; there must be at least one. */
export function ongoingText(ongoing: readonly Reassignment[]): string {
  const { topic, partition } = ongoing[0]!;
  return `${ongoing.length} partitions that are being moved already, the first is ${partitionKey(topic, partition)}`;
}

async function makePlan(client: ClusterClient): Promise<RebalancePlan> {
  const view = await readSettledCluster(client);
  const moves = planRebalance(runningBrokers(view), sizedPartitions(view));
  return { view, changes: [...moves, ...elections(view, moves)] };
}

/** Elections for the partitions that do not move, and whose preferred leader is in sync but does not lead. */
function elections({ partitions }: ClusterView, moves: readonly PlannedChange[]): PlannedChange[] {
  const moved = new Set(moves.map(({ topic, partition }) => partitionKey(topic, partition)));
  return partitions
    .filter(({ leader, replicas, isr }) => leader !== replicas[0] && isr.includes(replicas[0]!))
    .filter(({ topic, partition }) => !moved.has(partitionKey(topic, partition)))
    .map(({ topic, partition, replicas }) => ({ topic, partition, from: replicas, to: replicas, bytes: 0 }));
}

/** Rejects unless the partitions have the replicas of the plan. */
export async function verify(client: ClusterClient, plan: readonly PlannedChange[]): Promise<void> {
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
    throw new PlanError(
      { kind: 'overridden' },
      `somebody else has moved partitions meanwhile, or has cancelled the move:\n${wrong.join('\n')}`,
    );
  }
}
