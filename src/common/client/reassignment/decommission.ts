import { sizedPartitions } from '../admin/cluster-view.ts';
import { removeVoter } from '../admin/quorum.ts';
import { quorumHealth } from '../admin/quorum-health.ts';
import { listPartitions, type PartitionDescription } from '../admin/topics.ts';
import { unregisterBroker } from '../admin/unregister-nodes.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { partitionKey } from '../cluster/topic-partition.ts';
import { PlanError } from './plan-error.ts';
import {
  type ExecutionOptions,
  ReassignmentExecutor,
  type TakeOverOptions,
} from './reassignment-executor.ts';
import { type PlannedChange, planDecommission, planFewerReplicas } from './reassignment-planner.ts';
import { readSettledCluster, runningBrokers } from './settled-cluster.ts';

/* The steps that take a node out of a cluster. The cluster holds all progress, so each step can be repeated. */

export interface EmptyingOptions extends TakeOverOptions {
  /** Brokers that must not get any of the replicas, because they leave too. */
  readonly avoided?: readonly number[] | undefined;
  /** Called before each round of moves. */
  onPlanned(plan: readonly PlannedChange[]): void;
}

/** The cluster may place new partitions on a broker while it is being emptied. Each round moves them off again. */
const ROUNDS_MAX = 10;
const UNREGISTER_MS = 10_000;
const POLL_MS = 200;

/** Moves every replica off a broker, and keeps all replication factors. */
export async function emptyBroker(
  client: ClusterClient,
  broker: number,
  options: EmptyingOptions,
): Promise<void> {
  const { brokers } = await describeCluster(client);
  const leaving = brokers.find(({ id }) => id === broker);
  if (leaving === undefined) {
    throw new PlanError(
      { kind: 'unknown-broker', broker },
      `there is no broker ${broker} in this cluster; its brokers are ${brokers.map(({ id }) => id).join(', ')}`,
    );
  }
  const executor = new ReassignmentExecutor(client, brokers, options);
  refuseOfflinePartitions(broker, await listPartitions(client));
  await executor.takeOver(options.onWaiting);
  for (let round = 0; ; round++) {
    const view = await readSettledCluster(client);
    refuseOfflinePartitions(broker, view.partitions);
    const others = runningBrokers(view).filter(({ id }) => id !== broker && !options.avoided?.includes(id));
    const plan = planDecommission(leaving, others, sizedPartitions(view));
    if (plan.length === 0) return;
    if (round === ROUNDS_MAX) {
      throw new PlanError(
        { kind: 'broker-active', broker },
        `broker ${broker} gets new partitions as fast as it loses them, ${plan.length} of them now`,
      );
    }
    options.onPlanned(plan);
    await executor.execute(plan);
  }
}

/** A partition without a leader has no replica to copy from, so its move would never end. */
function refuseOfflinePartitions(broker: number, partitions: readonly PartitionDescription[]): void {
  const offline = partitions.filter(({ leader, replicas }) => leader < 0 && replicas.includes(broker));
  if (offline.length === 0) return;
  const { topic, partition, replicas, isr } = offline[0]!;
  const complete = isr.length > 0 ? isr : replicas;
  const more = offline.length === 1 ? '' : `, and ${offline.length - 1} more partitions are like it`;
  throw new PlanError(
    { kind: 'partition-offline' },
    `${partitionKey(topic, partition)} cannot be moved off broker ${broker}: the only complete replica is on broker ` +
      `${complete.join(', ')}, which is not running${more}`,
  );
}

/** Drops replicas on the `leaving` brokers until no partition has more replicas than brokers will remain. */
export async function lowerReplicationFactors(
  client: ClusterClient,
  leaving: readonly number[],
  options: ExecutionOptions & { onPlanned(plan: readonly PlannedChange[], factorMax: number): void },
): Promise<void> {
  const { brokers } = await describeCluster(client);
  const executor = new ReassignmentExecutor(client, brokers, options);
  await executor.finishOngoing();
  // Brokers that are down count too, because they will be back.
  const factorMax = brokers.length - leaving.length;
  const plan = planFewerReplicas(leaving, factorMax, sizedPartitions(await readSettledCluster(client)));
  if (plan.length === 0) return;
  options.onPlanned(plan, factorMax);
  await executor.execute(plan);
}

/** Unregisters an empty broker, and waits until the cluster no longer lists it. */
export async function unregisterEmptyBroker(client: ClusterClient, broker: number): Promise<void> {
  await unregisterBroker(client, broker);
  const retry = new RetryTimer(client.runtime, UNREGISTER_MS, POLL_MS);
  while ((await describeCluster(client)).brokers.some(({ id }) => id === broker)) {
    if (retry.isExpired) {
      throw new PlanError(
        { kind: 'broker-active', broker },
        `broker ${broker} is empty, but has registered again`,
      );
    }
    await retry.pause();
  }
}

/** Takes a node out of a dynamic metadata quorum. Resolves to the remaining voters; `undefined` if it was no voter. */
export async function leaveQuorum(
  client: ClusterClient,
  clusterId: string,
  node: number,
): Promise<number[] | undefined> {
  const voter = (await quorumHealth(client)).voters.find(({ id }) => id === node);
  if (voter === undefined) return undefined;
  await removeVoter(client, node, voter.directoryId, clusterId);
  const { voters } = await quorumHealth(client);
  return voters.map(({ id }) => id).filter(id => id !== node);
}
