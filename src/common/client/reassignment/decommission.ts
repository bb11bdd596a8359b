import { removeVoter } from '../admin/quorum.ts';
import { quorumHealth } from '../admin/quorum-health.ts';
import { markLeaving } from '../admin/reassignments.ts';
import { unregisterBroker } from '../admin/unregister-nodes.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import type { Plan } from './plan.ts';
import { PlanError } from './plan-error.ts';
import { type ExecutionOptions, ReassignmentExecutor } from './reassignment-executor.ts';
import { planDecommission, planFewerReplicas, type PlanOptions } from './reassignment-planner.ts';
import { ifAnswered } from './settled-cluster.ts';

/* The steps that take a node out of a cluster. The cluster holds all progress, so each step can be repeated. */

export interface EmptyingOptions extends ExecutionOptions, PlanOptions {
  /** Brokers that must not get any of the replicas, because they leave too. */
  readonly avoided?: readonly number[] | undefined;
  /** Called before each round of moves. */
  onPlanned(plan: Plan): void;
}

/** The cluster may place new partitions on a broker while it is being emptied. Each round moves them off again. */
const ROUNDS_MAX = 10;
const UNREGISTER_MS = 10_000;
/** Apache Kafka tries to join the voters every two seconds, by default. */
const REJOIN_MS = 6_000;
const POLL_MS = 200;
/** The time for which the controller keeps the mark of a leaving broker, and the interval at which it is renewed. */
const MARK_MS = 30_000;
const RENEW_MS = 3_000;

/** Runs `work` with the broker marked as leaving, so that the controller and other commands give it no replicas. */
export async function whileLeaving<T>(
  client: ClusterClient,
  broker: number,
  work: () => Promise<T>,
): Promise<T> {
  await markLeaving(client, broker, MARK_MS);
  let renewal: Promise<void> | undefined;
  const renew = (): void => {
    // If a renewal fails, the next one repeats it, and `work` reports a cluster that does not answer.
    renewal ??= markLeaving(client, broker, MARK_MS)
      .catch(() => {})
      .then(() => (renewal = undefined));
    timer = client.runtime.timers.after(RENEW_MS, renew);
  };
  let timer = client.runtime.timers.after(RENEW_MS, renew);
  try {
    return await work();
  } finally {
    timer.cancel();
    await renewal;
    await ifAnswered(markLeaving(client, broker, 0));
  }
}

/** Moves every replica off a broker, and keeps all replication factors. */
export async function emptyBroker(
  client: ClusterClient,
  broker: number,
  options: EmptyingOptions,
): Promise<void> {
  const { brokers } = await describeCluster(client);
  const executor = new ReassignmentExecutor(client, options);
  if (!brokers.some(({ id }) => id === broker)) {
    await executor.cleanUp();
    throw new PlanError(
      { kind: 'unknown-broker', broker },
      `there is no broker ${broker} in this cluster; its brokers are ${brokers.map(({ id }) => id).join(', ')}`,
    );
  }
  const leaving = [broker, ...(options.avoided ?? [])];
  for (let round = 0; ; round++) {
    const plan = planDecommission(await executor.readAfterMoves({ leaving }), broker, options);
    if (plan.changes.length === 0) return;
    if (round === ROUNDS_MAX) {
      throw new PlanError(
        { kind: 'broker-active', broker },
        `broker ${broker} gets new partitions as fast as it loses them, ${plan.changes.length} of them now`,
      );
    }
    options.onPlanned(plan);
    try {
      // Another command may move the same partitions on, which is no failure while they stay off this broker.
      await executor.execute(plan.changes, replicas => !replicas.includes(broker));
    } catch (error) {
      const isOutdated = error instanceof PlanError && error.obstacle.kind === 'outdated';
      if (!isOutdated || round === ROUNDS_MAX - 1) throw error;
      options.onNotice(`Planning again, because ${error.message}`);
    }
  }
}

/**
 * Drops replicas on the `leaving` brokers until no partition has more replicas than brokers will remain. It drops none
 * if these brokers could not be emptied afterwards.
 */
export async function lowerReplicationFactors(
  client: ClusterClient,
  leaving: readonly number[],
  options: ExecutionOptions & { onPlanned(plan: Plan, factorMax: number): void },
): Promise<void> {
  const executor = new ReassignmentExecutor(client, options);
  const cluster = await executor.readAfterMoves({ leaving });
  // Brokers that are down count too, because they will be back.
  const factorMax = cluster.brokers.length - leaving.length;
  const plan = planFewerReplicas(cluster, factorMax);
  if (plan.changes.length === 0) return;
  options.onPlanned(plan, factorMax);
  await executor.execute(plan.changes);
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

/**
 * Takes a node out of a dynamic metadata quorum, and watches for a few seconds that it stays out. Resolves to the
 * remaining voters; `undefined` if it was no voter.
 */
export async function leaveQuorum(
  client: ClusterClient,
  clusterId: string,
  node: number,
): Promise<number[] | undefined> {
  const voter = (await quorumHealth(client)).voters.find(({ id }) => id === node);
  if (voter === undefined) return undefined;
  await removeVoter(client, node, voter.directoryId, clusterId);
  await client.pause(REJOIN_MS);
  const voters = (await quorumHealth(client)).voters.map(({ id }) => id);
  if (voters.includes(node))
    throw new PlanError(
      { kind: 'voter-rejoined' },
      `node ${node} was removed from the voters, but has joined them again`,
    );
  return voters;
}
