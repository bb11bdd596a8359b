import type { ClusterClient } from '../cluster/cluster-client.ts';
import { describeCluster } from '../cluster/cluster-nodes.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import { TIGHT } from './goals.ts';
import type { Plan } from './plan.ts';
import { type ExecutionOptions, movesInProgress, ReassignmentExecutor } from './reassignment-executor.ts';
import { planRebalance } from './reassignment-planner.ts';
import { readDisks, readSettledCluster, refuseMoving, reserveOf } from './settled-cluster.ts';

/** A broker deletes a replica that has moved after `file.delete.delay.ms`, which is a minute by default. */
const DELETION_MS = 90_000;
const POLL_MS = 1_000;

/** Plans an even spread of bytes and leaders, and changes nothing. Rejects while partitions are being moved. */
export async function previewRebalance(client: ClusterClient): Promise<Plan> {
  refuseMoving(await movesInProgress(client));
  return planRebalance(await readSettledCluster(client, { withTraffic: true }));
}

/**
 * Spreads bytes and leaders evenly, after the moves in progress. Resolves to the plan that it has run, and to whether
 * all preferred leaders of that plan lead.
 */
export async function rebalanceCluster(
  client: ClusterClient,
  options: ExecutionOptions & { onPlanned(plan: Plan): void },
): Promise<{ plan: Plan; hasLeaders: boolean }> {
  const executor = new ReassignmentExecutor(client, options);
  const plan = planRebalance(await executor.readAfterMoves({ withTraffic: true }));
  options.onPlanned(plan);
  const hasLeaders = plan.changes.length === 0 || (await executor.execute(plan.changes));
  await waitForRoom(client, plan, options);
  return { plan, hasLeaders };
}

/** Until the moved replicas are deleted, their disk looks as full as before, and the next plan would move more. */
async function waitForRoom(
  client: ClusterClient,
  { relieved }: Plan,
  { onNotice }: ExecutionOptions,
): Promise<void> {
  const retry = new RetryTimer(client.runtime, DELETION_MS, POLL_MS);
  for (const { broker: id, path } of relieved) {
    const broker = (await describeCluster(client)).brokers.find(each => each.id === id);
    if (broker === undefined) continue;
    const reserveBytes = await reserveOf(client, broker);
    const isTight = async (): Promise<boolean> => {
      const found = (await readDisks(client, [broker], [])).get(id)?.find(each => each.path === path);
      return found !== undefined && found.usableBytes < reserveBytes + TIGHT * Number(found.totalBytes);
    };
    if (await isTight()) onNotice(`Waiting for broker ${id} to delete the moved replicas in ${path}`);
    while (!retry.isExpired && (await isTight())) await retry.pause();
    if (await isTight())
      onNotice(`${path} of broker ${id} is still nearly full. 'odradek why disk' shows what it holds.`);
  }
}
