import { minInsyncReplicasOf } from '../admin/min-insync-replicas.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import type { Plan } from './plan.ts';
import { type ExecutionOptions, ReassignmentExecutor } from './reassignment-executor.ts';
import { type PlanOptions, planReplicationFactor } from './reassignment-planner.ts';
import { Errors, KafkaError } from '../../protocol/errors.ts';

/** Gives each partition of the topics `factor` replicas, after the moves in progress. */
export async function changeReplicationFactor(
  client: ClusterClient,
  topics: readonly string[],
  factor: number,
  options: ExecutionOptions & PlanOptions & { onPlanned(plan: Plan): void },
): Promise<void> {
  const executor = new ReassignmentExecutor(client, options);
  // Read once before the wait too: an unknown topic fails at once. It may have been deleted after an interrupted run.
  await minInsyncReplicasOf(client, topics).catch(async (error: unknown) => {
    if (error instanceof KafkaError && error.code === Errors.UNKNOWN_TOPIC_OR_PARTITION)
      await executor.cleanUp();
    throw error;
  });
  const cluster = await executor.readAfterMoves();
  const minimums = await minInsyncReplicasOf(client, topics, { isSetOnly: true });
  const plan = planReplicationFactor(cluster, minimums, factor, options);
  if (plan.changes.length === 0) return;
  options.onPlanned(plan);
  await executor.execute(plan.changes);
}
