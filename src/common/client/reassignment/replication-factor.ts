import { type ClusterView, sizedPartitions } from '../admin/cluster-view.ts';
import { ConfigType, describeConfigs } from '../admin/configs.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import { Placement, type PlannedBroker } from './placement.ts';
import { PlanError } from './plan-error.ts';
import { ReassignmentExecutor, type TakeOverOptions } from './reassignment-executor.ts';
import { bestTarget, changes, type PlannedChange } from './reassignment-planner.ts';
import { type RebalancePlan, verify } from './rebalance.ts';
import { readSettledCluster } from './settled-cluster.ts';

const NO_BROKER = -1;

/** Gives each partition of the topics `factor` replicas, after the reassignments in progress. */
export async function changeReplicationFactor(
  client: ClusterClient,
  topics: readonly string[],
  factor: number,
  options: TakeOverOptions & { onPlanned(plan: RebalancePlan): void },
): Promise<void> {
  const { brokers } = await describeCluster(client);
  // Read once before the wait too: an unknown topic fails at once.
  await minInsyncReplicasOf(client, topics);
  const executor = new ReassignmentExecutor(client, brokers, options);
  await executor.takeOver(options.onWaiting);
  const view = await readSettledCluster(client);
  const plan = planReplicationFactor(view, await minInsyncReplicasOf(client, topics), factor);
  options.onPlanned({ view, changes: plan });
  if (plan.length === 0) return;
  await executor.execute(plan);
  await verify(client, plan);
}

async function minInsyncReplicasOf(
  client: ClusterClient,
  topics: readonly string[],
): Promise<Map<string, number>> {
  const configs = await describeConfigs(client, ConfigType.topic, topics);
  const minimumOf = (topic: string) =>
    configs.get(topic)?.find(({ name }) => name === 'min.insync.replicas')?.value;
  return new Map(topics.map(topic => [topic, Number(minimumOf(topic) ?? 1)]));
}

/**
 * Adds or drops replicas of the topics in `minInsyncReplicas`, and moves none. A new replica goes to the rack with the
 * fewest replicas of its partition, and there to the emptiest running broker. For dropping, see {@link nextToDrop}.
 */
export function planReplicationFactor(
  view: ClusterView,
  minInsyncReplicas: ReadonlyMap<string, number>,
  factor: number,
): PlannedChange[] {
  const running = new Set(view.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
  const partitions = sizedPartitions(view);
  const placement = new Placement(brokersOf(view), partitions);
  for (const [index, partition] of view.partitions.entries()) {
    const minimum = minInsyncReplicas.get(partition.topic);
    if (minimum === undefined || partition.replicas.length === factor) continue;
    checkChange(partition, factor, minimum, running);
    const replicas = placement.replicas[index]!;
    while (replicas.length < factor) placement.add(index, bestTarget(placement, index, NO_BROKER, running));
    while (replicas.length > factor)
      placement.drop(index, nextToDrop(placement, index, partition.isr, running));
  }
  return changes(placement, partitions);
}

/** The registered brokers, and unregistered ones that still have replicas. */
function brokersOf({ brokers, partitions }: ClusterView): PlannedBroker[] {
  const all = new Map<number, PlannedBroker>(brokers.map(broker => [broker.id, broker]));
  // With a rack of `null`, one such broker would make the plan ignore the racks of all others.
  for (const id of partitions.flatMap(({ replicas }) => replicas))
    if (!all.has(id)) all.set(id, { id, rack: '' });
  return [...all.values()];
}

function checkChange(
  { topic, partition, leader, replicas }: ClusterView['partitions'][number],
  factor: number,
  minInsyncReplicas: number,
  running: ReadonlySet<number>,
): void {
  const name = partitionKey(topic, partition);
  const isLowered = factor < replicas.length;
  const down = replicas.filter(id => !running.has(id));
  if (isLowered && factor < minInsyncReplicas) {
    const text = `${topic} has min.insync.replicas=${minInsyncReplicas}, so it cannot have a replication factor of ${factor}`;
    throw new PlanError({ kind: 'factor-too-low', topic, factor }, text);
  }
  if (!isLowered && factor > running.size + down.length) {
    const text = `${name} cannot have ${factor} replicas: ${running.size} brokers are running`;
    throw new PlanError({ kind: 'factor-too-high' }, text);
  }
  if (leader < 0) {
    throw new PlanError(
      { kind: 'partition-offline' },
      `${name} has no leader, because its last in-sync broker is down`,
    );
  }
  // The controller drops replicas only when all that remain are in sync.
  if (isLowered && replicas.length - down.length < factor) {
    const text = `${name} would keep a replica on broker ${down[0]}, which is not running`;
    throw new PlanError({ kind: 'broker-down', broker: down[0]! }, text);
  }
}

/**
 * Chooses by these rules, in order: the broker is down; the replica is not in sync; its rack has the most replicas of
 * the partition; it is not the preferred leader; its broker has the most replicas of the topic, then of all topics.
 */
function nextToDrop(
  placement: Placement,
  partition: number,
  isr: readonly number[],
  running: ReadonlySet<number>,
): number {
  const replicas = placement.replicas[partition]!;
  const reasons = (broker: number): number[] => {
    const { id } = placement.brokers[broker]!;
    return [
      Number(!running.has(id)),
      Number(!isr.includes(id)),
      placement.besides(partition, broker, broker),
      Number(broker !== replicas[0]),
      placement.topicCount(partition, broker),
      placement.counts[broker]!,
    ];
  };
  return replicas.reduce((chosen, broker) => {
    const [before, now] = [reasons(chosen), reasons(broker)];
    const at = now.findIndex((reason, index) => reason !== before[index]);
    return at >= 0 && now[at]! < before[at]! ? chosen : broker;
  });
}
