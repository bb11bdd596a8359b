import { KafkaError } from '../../protocol/errors.ts';
import { type ClusterOutline, type ClusterView, readOutline, withSizes } from '../admin/cluster-view.ts';
import { listPartitions, type PartitionDescription } from '../admin/topics.ts';
import type { ClusterClient } from '../cluster/cluster-client.ts';
import { RetryTimer } from '../cluster/retry-timer.ts';
import type { PlannedBroker } from './placement.ts';
import { PlanError } from './plan-error.ts';

const POLL_MS = 200;
const SETTLE_MS = 30_000;

/**
 * Reads the cluster once all running brokers report the same replicas. A broker that is behind the controller would
 * still list the replicas that a finished move has removed, and a plan would count them.
 */
export async function readSettledCluster(client: ClusterClient): Promise<ClusterView> {
  const retry = new RetryTimer(client.runtime, SETTLE_MS, POLL_MS);
  for (;;) {
    await retry.pause();
    const outline = await readOutline(client);
    const behind = await brokerThatDiffers(client, outline);
    if (behind === undefined) return await withSizes(client, outline);
    if (retry.isExpired) {
      throw new PlanError(
        { kind: 'broker-behind', broker: behind },
        `broker ${behind} knows other replicas than the rest of the cluster after ${SETTLE_MS / 1000} s: no plan can be made`,
      );
    }
  }
}

async function brokerThatDiffers(
  client: ClusterClient,
  { brokers, partitions }: ClusterOutline,
): Promise<number | undefined> {
  const replicasOf = (known: readonly PartitionDescription[]): string =>
    JSON.stringify(known.map(({ topic, partition, replicas }) => [topic, partition, replicas]));
  const expected = replicasOf(partitions);
  for (const { id, fenced, host, port } of brokers) {
    if (fenced) continue;
    try {
      if (replicasOf(await listPartitions(client, { host, port })) !== expected) return id;
    } catch (error) {
      // A broker that does not answer is skipped.
      if (!(error instanceof KafkaError)) throw error;
    }
  }
  return undefined;
}

/** The running brokers. Only they may take replicas. */
export function runningBrokers({ brokers }: ClusterView): PlannedBroker[] {
  return brokers.filter(({ fenced }) => !fenced).map(({ id, rack, host }) => ({ id, rack, host }));
}
